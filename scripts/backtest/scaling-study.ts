// Compares ways to choose the node count, all in the simulated cluster of `runBacktest`.
// - A fixed cluster is compared at equal violations, and a reactive one also at equal node-hours, since either metric
//   alone can be made to look good.

import type { RunShape } from "../../actors/backtest/run.js";
import { dayMs, type Outcome } from "../../actors/backtest/score.js";
import { reactiveTarget } from "../../src/scaling/settings.js";
import { minNodes, type Strategy } from "./scaling-run.js";

export interface ScalingRow extends Pick<Outcome, "violations" | "windows" | "nodeHours" | "bytes"> {
  readonly name: string;
  readonly fewest: number;
  readonly highest: number;
  readonly changesADay: number;
  /** Billed nodes per window. */
  readonly nodes: Float32Array;
  /** Mean node count for each hour of the day, with hour 0 at the start of the trace. */
  readonly byHour: readonly number[];
}

/** Cost and violations of one strategy at one setting. */
export interface ScalingPoint {
  readonly name: string;
  readonly nodeHours: number;
  readonly violations: number;
}

export interface ScalingStudy {
  readonly rows: readonly ScalingRow[];
  readonly points: readonly ScalingPoint[];
  /** Load per window, in node capacities. */
  readonly filled: Float32Array;
}

type Run = (strategy: Strategy) => Promise<Outcome>;

export const lowerBound = "lower bound";
export const maxStaticNodes = 64;
const plottedTargets = [0.5, 0.9];
const plottedRisks = [0.2, 0.01];
const maxTargetSearches = 2;
/** Node-hours count as equal within this fraction. */
const hoursTolerance = 0.01;
const hourMs = 3_600_000;
const hoursADay = 24;

/** About how many runs a study takes. */
export function expectedRuns(plots: boolean): number {
  return 4 + maxTargetSearches + (plots ? plottedTargets.length + plottedRisks.length : 0);
}

/** With `plots`, the strategies also run at further settings. */
export async function studyScaling(
  run: Run,
  shape: RunShape,
  plots: boolean,
  targetShare = reactiveTarget,
): Promise<ScalingStudy> {
  const [predictive, reactive, oracle] = await Promise.all([
    run({ kind: "predictive" }),
    run({ kind: "reactive", target: targetShare }),
    run({ kind: "oracle" }),
  ]);
  const filled = predictive.course.load.map((load) => load / shape.capacityQps);
  const [level, fixed, ...more] = await Promise.all([
    atEqualHours(run, reactive, targetShare, predictive.nodeHours),
    smallestFixed(run, shape, filled, predictive.violations),
    ...(plots ? plottedTargets : []).map((target) => run({ kind: "reactive", target })),
    ...(plots ? plottedRisks : []).map((risk) => run({ kind: "predictive", risk })),
  ]);
  const outcomes = [...fixed, ...new Set([reactive, level]), predictive, oracle];
  return {
    rows: [...outcomes.map((outcome) => rowOf(outcome, shape)), lowerBoundOf(filled, minNodes(shape), shape)],
    points: [...outcomes, ...more].map(({ policy: name, nodeHours, violations }) => ({
      name: name.split(" ")[0] ?? name,
      nodeHours,
      violations,
    })),
    filled,
  };
}

/** The smallest fixed cluster with at most `maxViolations` violations, if there is one. */
async function smallestFixed(
  run: Run,
  shape: RunShape,
  filled: Float32Array,
  maxViolations: number,
): Promise<Outcome[]> {
  // A smaller cluster is overloaded too often even if the load is spread perfectly.
  const needed = Math.ceil(filled.toSorted().at(-1 - maxViolations) ?? 0);
  for (let nodes = Math.max(minNodes(shape), needed); nodes <= Math.max(maxStaticNodes, shape.nodes); nodes++) {
    const outcome = await run({ kind: "static", nodes, maxViolations });
    if (outcome.violations <= maxViolations) return [outcome];
  }
  return [];
}

/** Looks for the target utilization at which reactive scaling uses `nodeHours`, which vary about inversely with it. */
async function atEqualHours(run: Run, first: Outcome, firstTarget: number, nodeHours: number): Promise<Outcome> {
  const error = (outcome: Outcome): number => Math.abs(outcome.nodeHours / nodeHours - 1);
  let [best, last, target] = [first, first, firstTarget];
  for (let turn = 0; turn < maxTargetSearches && error(best) > hoursTolerance; turn++) {
    target = Math.min(2, Math.max(0.05, target * (last.nodeHours / nodeHours) ** 1.2));
    last = await run({ kind: "reactive", target });
    if (error(last) < error(best)) best = last;
  }
  return best;
}

function rowOf(outcome: Outcome, { windowMs }: RunShape): ScalingRow {
  const { policy: name, violations, windows, nodeHours, bytes, resizes, course } = outcome;
  const changesADay = (resizes * dayMs) / (windows * windowMs);
  return { name, violations, windows, nodeHours, bytes, changesADay, ...countsOf(course.nodesInUse, windowMs) };
}

/** The nodes that the load requires in each window, if they were fully used and resizing took no time. */
function lowerBoundOf(filled: Float32Array, least: number, { windowMs }: RunShape): ScalingRow {
  const nodes = filled.map((load) => Math.max(least, Math.ceil(load)));
  const changes = nodes.filter((count, window) => window > 0 && count !== nodes[window - 1]).length;
  return {
    ...{ name: lowerBound, violations: 0, windows: nodes.length, bytes: 0, ...countsOf(nodes, windowMs) },
    nodeHours: (nodes.reduce((sum, count) => sum + count, 0) * windowMs) / hourMs,
    changesADay: (changes * dayMs) / (nodes.length * windowMs),
  };
}

function countsOf(nodes: Float32Array, windowMs: number): Pick<ScalingRow, "nodes" | "fewest" | "highest" | "byHour"> {
  const sums = new Float64Array(hoursADay);
  const counts = new Float64Array(hoursADay);
  nodes.forEach((count, window) => {
    const hour = Math.floor((window * windowMs) / hourMs) % hoursADay;
    sums[hour] = (sums[hour] ?? 0) + count;
    counts[hour] = (counts[hour] ?? 0) + 1;
  });
  return {
    nodes,
    fewest: nodes.reduce((least, count) => Math.min(least, count), Number.POSITIVE_INFINITY),
    highest: nodes.reduce((most, count) => Math.max(most, count), 0),
    byHour: Array.from(sums, (sum, hour) => sum / Math.max(1, counts[hour] ?? 0)),
  };
}
