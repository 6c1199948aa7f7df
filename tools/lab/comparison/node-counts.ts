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
import { kubernetesVariants, timetableVariants, tune } from "../../../actors/backtest/nodes/rivals.js";
import { learningStepsOf, overloadShareOf, type ScalerFactory } from "../../../actors/backtest/nodes/study.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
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
  /** The cost of predictive scaling, relative to the cheapest fixed cluster with as little overload. */
  readonly equalOverloadCost: number;
  readonly timetable: Result | undefined;
  readonly kubernetes: Result | undefined;
  readonly optimum: Result;
}

export const peakNodes = 12;
export const budget = 0.001;
export const longTraceDays = 14;
const bounds = { least: 3, most: 2 * peakNodes };
const maxEqualOverloadCost = 1.05;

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
  return { ...bounds, stepMs, startMs, budget, resize, load, learningSteps, initialNodes };
}

export function caseOf(trace: string, scenario: Scenario, predictive: ScalerFactory, withRivals: boolean): Case {
  const allowed = allowedViolations(scenario);
  const fixedHours = (violations: number): number =>
    fixedRun(scenario, cheapestFixedSize(scenario, violations)).nodeHours;
  const resultOf = (one: NodeRun): Result => ({
    cost: one.nodeHours / fixedHours(allowed),
    overload: overloadShareOf(one),
  });
  const run = simulate(scenario, predictive(conditionsOf(scenario)));
  return {
    trace,
    days: (scenario.load.length * scenario.stepMs) / dayMs,
    resizeMinutes: scenario.resize.moveMs / 60_000,
    predictive: resultOf(run),
    resizesPerDay: (run.resizes * dayMs) / (run.nodes.length * scenario.stepMs),
    equalOverloadCost: run.nodeHours / fixedHours(run.violations),
    timetable: withRivals ? resultOf(tune(scenario, timetableVariants(scenario)).run) : undefined,
    kubernetes: withRivals ? resultOf(tune(scenario, kubernetesVariants(scenario)).run) : undefined,
    optimum: resultOf(optimalRun(scenario, allowed)),
  };
}

export const caseHeads = [
  ...["trace", "days", "resize, min", "predictive", "overloaded", "resizes a day"],
  ...["timetable", "Kubernetes", "optimum", "at equal overload", "within 5 %"],
];

export function caseRow(one: Case): string[] {
  const rival = (result: Result | undefined): string =>
    result === undefined ? "-" : result.overload > budget ? "over budget" : result.cost.toFixed(2);
  return [
    ...[one.trace, one.days.toFixed(0), String(one.resizeMinutes)],
    ...[one.predictive.cost.toFixed(2), percent(one.predictive.overload, 2), one.resizesPerDay.toFixed(1)],
    ...[one.timetable, one.kubernetes, one.optimum].map(rival),
    one.equalOverloadCost.toFixed(2),
    one.days < longTraceDays ? "-" : one.equalOverloadCost <= maxEqualOverloadCost ? "yes" : "NO",
  ];
}

/** A requirement whose cases did not run is not met. `daily` names the traces with a daily cycle. */
export function requirements(cases: readonly Case[], daily: readonly string[]): CheckedLine[] {
  const own = dailyCases(cases, daily, 5);
  const worst = Math.max(...own.map(({ predictive }) => predictive.overload));
  const long = cases.filter(({ days }) => days >= longTraceDays);
  const harmless = long.filter(({ equalOverloadCost }) => equalOverloadCost <= maxEqualOverloadCost);
  return [
    savingLine(own, 5, 0.15),
    [
      "daily load, 5-minute resizes: at most twice the budget overloaded",
      own.length === 0 ? "not run" : `${percent(worst, 2)} on the worst trace`,
      own.length > 0 && worst <= 2 * budget,
    ],
    [
      "at most 5 % above a fixed cluster with as little overload, in nine of ten cases",
      `${harmless.length} of ${long.length}`,
      long.length > 0 && 10 * harmless.length >= 9 * long.length,
    ],
  ];
}

const targetSavings = [
  { minutes: 5, saving: 0.28 },
  { minutes: 30, saving: 0.18 },
];

export function targets(cases: readonly Case[], daily: readonly string[]): CheckedLine[] {
  return targetSavings.flatMap(({ minutes, saving }) => {
    const own = dailyCases(cases, daily, minutes);
    const ahead = (rival: "timetable" | "kubernetes", name: string): CheckedLine => {
      const what = `daily load, ${minutes}-minute resizes: median cost below ${name}`;
      const [cost, other] = [medianCost(own, "predictive"), medianCost(own, rival)];
      if (cost === undefined || other === undefined) return [what, "not run", false];
      return [what, `${cost.toFixed(3)} against ${other.toFixed(3)}`, cost < other];
    };
    return [savingLine(own, minutes, saving), ahead("timetable", "the timetable"), ahead("kubernetes", "Kubernetes")];
  });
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
