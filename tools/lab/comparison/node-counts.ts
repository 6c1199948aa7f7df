// The cases of `bench node-counts`: one trace at one resize time each, with their table and verdicts.

import { cheapestFixedSize, fixedRun, optimalRun } from "../../../actors/backtest/nodes/hindsight.js";
import {
  allowedViolations,
  conditionsOf,
  defaultStepMs,
  type NodeRun,
  peakOf,
  type Scenario,
  simulate,
} from "../../../actors/backtest/nodes/model.js";
import type { ResizeCost } from "../../../actors/backtest/nodes/resize-cost.js";
import { timetableVariants, tune, tuneReactive } from "../../../actors/backtest/nodes/rivals.js";
import { learningStepsOf, overloadShareOf, type ScalerFactory } from "../../../actors/backtest/nodes/study.js";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import { keepsBudget } from "../../../src/prediction/scaling/usage.js";
import { type CheckedLine, median } from "../live/figures.js";

export interface TotalLoad {
  readonly name: string;
  readonly startMs: number;
  readonly values: Float64Array;
}

export interface Result {
  /** Node-hours, relative to the cheapest fixed cluster within the budget. */
  readonly cost: number;
  readonly overload: number;
}

export interface Case {
  readonly trace: string;
  readonly days: number;
  readonly resizeMinutes: number;
  readonly predictive: Result;
  readonly resizesPerDay: number;
  /** The size that the controller would hold instead. */
  readonly held: Result;
  readonly timetable: Result | undefined;
  readonly kubernetes: Result | undefined;
  readonly optimum: Result;
}

export const peakNodes = 12;
export const budget = 0.001;
export const longTraceDays = 14;
const bounds = { least: 3, most: 2 * peakNodes };
const maxCost = 1.05;

/** Scales the load so that `peakNodes` only just meet the budget. Undefined if the scored period has no load. */
export function scenarioOf({ values, startMs }: TotalLoad, resize: ResizeCost): Scenario | undefined {
  const stepMs = defaultStepMs;
  const learningSteps = learningStepsOf(values.length, stepMs);
  const peak = peakOf(values.subarray(learningSteps), allowedViolations({ load: values, learningSteps, budget }));
  if (peak === 0) return undefined;
  const load = values.map((value) => (value * (peakNodes - 0.01)) / peak);
  // Starting at `peakNodes` would reveal the best fixed size to a policy that merely keeps its nodes.
  const firstDay = Math.ceil(peakOf(load.subarray(0, dayMs / stepMs), 0));
  const initialNodes = Math.min(bounds.most, Math.max(bounds.least, firstDay));
  return {
    ...bounds,
    fullShare: defaultPolicy().fullShare,
    stepMs,
    startMs,
    budget,
    resize,
    load,
    learningSteps,
    initialNodes,
  };
}

export function caseOf(trace: string, scenario: Scenario, predictive: ScalerFactory, withRivals: boolean): Case {
  const allowed = allowedViolations(scenario);
  const fixed = fixedRun(scenario, cheapestFixedSize(scenario, allowed));
  const resultOf = (one: NodeRun): Result => ({
    cost: one.nodeHours / fixed.nodeHours,
    overload: overloadShareOf(one),
  });
  const run = simulate(scenario, predictive(conditionsOf(scenario)));
  return {
    trace,
    days: (scenario.load.length * scenario.stepMs) / dayMs,
    resizeMinutes: scenario.resize.moveMs / 60_000,
    predictive: resultOf(run),
    resizesPerDay: (run.resizes * dayMs) / (run.nodes.length * scenario.stepMs),
    held: resultOf(simulate(scenario, predictive(conditionsOf(scenario), { isFixed: true }))),
    timetable: withRivals ? resultOf(tune(scenario, timetableVariants(scenario)).run) : undefined,
    kubernetes: withRivals ? resultOf(tuneReactive(scenario).run) : undefined,
    optimum: resultOf(optimalRun(scenario, allowed)),
  };
}

export const caseHeads = [
  ...["trace", "days", "resize, min", "predictive", "overloaded", "resizes a day"],
  ...["timetable", "Kubernetes", "optimum", "held size", "its overload", "harmless"],
];

export function caseRow(one: Case): string[] {
  const rival = (result: Result | undefined): string =>
    result === undefined ? "-" : result.overload > budget ? "over budget" : result.cost.toFixed(2);
  return [
    ...[one.trace, one.days.toFixed(0), String(one.resizeMinutes)],
    ...[one.predictive.cost.toFixed(2), percent(one.predictive.overload, 2), one.resizesPerDay.toFixed(1)],
    ...[one.timetable, one.kubernetes, one.optimum].map(rival),
    ...[one.held.cost.toFixed(2), percent(one.held.overload, 2)],
    one.days < longTraceDays ? "-" : isHarmless(one) ? "yes" : "NO",
  ];
}

function isHarmless({ predictive, held }: Case): boolean {
  return keepsBudget(predictive.overload, held.overload, budget) && predictive.cost <= maxCost;
}

function harmlessLine(what: string, cases: readonly Case[]): CheckedLine {
  const harmless = cases.filter(isHarmless).length;
  return [what, `${harmless} of ${cases.length}`, cases.length > 0 && 10 * harmless >= 9 * cases.length];
}

/** A requirement whose cases did not run is not met. `daily` names the traces with a daily cycle. */
export function requirements(cases: readonly Case[], daily: readonly string[]): CheckedLine[] {
  const long = cases.filter(({ days }) => days >= longTraceDays);
  return [
    savingLine(dailyCases(cases, daily, 3), 3, 0.15),
    harmlessLine(
      "overload within the budget, and cost at most 5 % above the fixed cluster's, in nine of ten cases",
      long,
    ),
  ];
}

const targetSavings = [
  { minutes: 3, saving: 0.28 },
  { minutes: 30, saving: 0.18 },
];

/** `aside` names the traces that were not used for tuning. */
export function targets(cases: readonly Case[], daily: readonly string[], aside: readonly string[]): CheckedLine[] {
  const unseen = cases.filter(({ trace }) => aside.includes(trace));
  const lines = targetSavings.flatMap(({ minutes, saving }) => {
    const own = dailyCases(cases, daily, minutes);
    const ahead = (rival: "timetable" | "kubernetes", name: string): CheckedLine => {
      const what = `daily load, ${minutes}-minute resizes: median cost below ${name}`;
      const [cost, other] = [medianCost(own, "predictive"), medianCost(own, rival)];
      if (cost === undefined || other === undefined) return [what, "not run", false];
      return [what, `${cost.toFixed(3)} against ${other.toFixed(3)}`, cost < other];
    };
    return [savingLine(own, minutes, saving), ahead("timetable", "the timetable"), ahead("kubernetes", "Kubernetes")];
  });
  return [harmlessLine("the same on the traces that were set aside", unseen), ...lines];
}

/** Empty unless all the named traces ran. */
function dailyCases(cases: readonly Case[], daily: readonly string[], minutes: number): Case[] {
  const own = cases.filter(({ trace, resizeMinutes }) => daily.includes(trace) && resizeMinutes === minutes);
  return own.length === daily.length ? own : [];
}

function medianCost(cases: readonly Case[], policy: "predictive" | "timetable" | "kubernetes"): number | undefined {
  return median(cases.flatMap((one) => one[policy]?.cost ?? []));
}

function savingLine(cases: readonly Case[], minutes: number, saving: number): CheckedLine {
  const what = `daily load, ${minutes}-minute resizes: median cost ${percent(saving, 0)} below the fixed cluster`;
  const cost = medianCost(cases, "predictive");
  return cost === undefined ? [what, "not run", false] : [what, percent(1 - cost, 1), 1 - cost >= saving];
}

function percent(share: number, digits: number): string {
  return `${(100 * share).toFixed(digits)} %`;
}
