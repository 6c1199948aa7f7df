// Estimates the CPU time per operation of each kind from a node's own samples, by ridge regression (`ml-regression`).
// The prior enters as pseudo-observations worth `priorIntervals` intervals.
// - Costs are non-negative.
// - Only the last `intervalsKept` intervals are retained.
// - With little data, or a constant mix, costs keep the prior's proportions and only their scale is learned.

import { MultivariateLinearRegression } from "ml-regression";
import { loadKinds } from "./kinds.js";

/** A node's CPU time and operation counts in one sample interval. */
export interface WorkDone {
  readonly spanMs: number;
  readonly cpuMs: number;
  /** Operation counts, in the order of `loadKinds`. */
  readonly counts: ArrayLike<number>;
  /** Operations that were refused and never served. */
  readonly unserved?: number;
  /** Work served, applied as a follower, and rejected. */
  readonly servedWork?: number;
  readonly followerWork?: number;
  readonly unservedWork?: number;
  /** Work for backups, which explains CPU use but is no load. */
  readonly backupWork?: number;
  /** The work of applying writes, as a primary or follower. */
  readonly writeWork?: number;
  /** Mean time of a single read; undefined where there were too few. */
  readonly readMs?: number | undefined;
  /** Part of the CPU time went to copying replicas. */
  readonly isCopying?: boolean;
}

export interface OpCosts {
  /** CPU milliseconds per second used by an idle node. */
  readonly idleMsPerS: number;
  /** CPU milliseconds per operation, by index of `loadKinds`. */
  readonly perOpMs: readonly number[];
  /** Number of non-idle intervals behind this estimate; 0 for the prior. */
  readonly intervals: number;
}

export interface CostModel {
  note(work: WorkDone): void;
  costs(): OpCosts;
}

/** Approximate milliseconds on a modern core, in `loadKinds` order. Only the ratios matter; the scale is learned. */
const priorMs: readonly number[] = [0.05, 0.15, 0.15, 0.17, 0.15, 0.6, 0.6, 1.5, 0.1];
const priorIdleMsPerS = 10;
const intervalsKept = 128;
const priorIntervals = 0.5;
/** Maximum scaling of the prior in either direction, so that a broken gauge cannot yield an extreme capacity. */
const maxScale = 50;
const kinds = loadKinds.length;

export const priorCosts: OpCosts = { idleMsPerS: priorIdleMsPerS, perOpMs: priorMs, intervals: 0 };

export function createCostModel(): CostModel {
  const kept: WorkDone[] = [];
  return {
    note(work) {
      if (!(work.spanMs > 0) || !(work.cpuMs > 0) || !Number.isFinite(work.cpuMs)) return;
      kept.push({ ...work, counts: Float64Array.from(work.counts) });
      if (kept.length > intervalsKept) kept.shift();
    },
    costs: () => fitCosts(kept),
  };
}

export function fitCosts(works: readonly WorkDone[]): OpCosts {
  const busy = works.filter(({ counts }) => totalOf(counts) > 0);
  if (busy.length === 0) return { ...priorCosts, idleMsPerS: idleOf(works) };
  const prior = scaledPrior(works, busy);
  const solved = solveNonNegative(works, prior);
  return { idleMsPerS: solved[0] ?? 0, perOpMs: solved.slice(1), intervals: busy.length };
}

/** CPU milliseconds of a mix of operations, excluding idle cost. */
export function costOf({ perOpMs }: OpCosts, counts: ArrayLike<number>): number {
  let sum = 0;
  for (let kind = 0; kind < kinds; kind++) sum += (counts[kind] ?? 0) * (perOpMs[kind] ?? 0);
  return sum;
}

/** The prior, scaled to match the total CPU time: [idle per second, cost per kind…]. */
function scaledPrior(works: readonly WorkDone[], busy: readonly WorkDone[]): number[] {
  const idle = Math.min(priorIdleMsPerS, idleOf(works));
  let spent = 0;
  let expected = 0;
  for (const { cpuMs, spanMs, counts } of busy) {
    spent += Math.max(0, cpuMs - (idle * spanMs) / 1000);
    expected += costOf(priorCosts, counts);
  }
  const scale = Math.min(maxScale, Math.max(1 / maxScale, expected > 0 ? spent / expected : 1));
  return [idle, ...priorMs.map((ms) => ms * scale)];
}

/** Upper bound on the idle cost: the lowest CPU rate of any interval. */
function idleOf(works: readonly WorkDone[]): number {
  let min = priorIdleMsPerS;
  for (const { cpuMs, spanMs } of works) min = Math.min(min, (cpuMs * 1000) / spanMs);
  return min;
}

/** Non-negative least squares: drops columns with a negative coefficient and solves again. */
function solveNonNegative(works: readonly WorkDone[], prior: readonly number[]): number[] {
  const weights = ridgeWeights(works);
  let columns = prior.map((_, column) => column).filter((column) => (weights[column] ?? 0) > 0);
  const solved = [...prior];
  for (let round = 0; round <= prior.length && columns.length > 0; round++) {
    const found = solve(works, prior, columns, weights);
    const negative = columns.filter((_, at) => !((found[at] ?? 0) >= 0));
    if (negative.length === 0) {
      columns.forEach((column, at) => {
        solved[column] = found[at] ?? 0;
      });
      return solved;
    }
    for (const column of negative) solved[column] = 0;
    columns = columns.filter((column) => !negative.includes(column));
  }
  return solved;
}

function solve(
  works: readonly WorkDone[],
  prior: readonly number[],
  columns: readonly number[],
  weights: readonly number[],
): number[] {
  const inputs = works.map((work) => columns.map((column) => columnOf(work, column)));
  const outputs = works.map(({ cpuMs }) => [cpuMs]);
  columns.forEach((column, at) => {
    const weight = weights[column] ?? 0;
    inputs.push(columns.map((_, other) => (other === at ? weight : 0)));
    outputs.push([weight * (prior[column] ?? 0)]);
  });
  const { weights: found } = new MultivariateLinearRegression(inputs, outputs, { intercept: false, statistics: false });
  return columns.map((_, at) => found[at]?.[0] ?? Number.NaN);
}

/** Prior weight per column: `priorIntervals` intervals at its typical count, or 0 if it never occurred. */
function ridgeWeights(works: readonly WorkDone[]): number[] {
  return Array.from({ length: kinds + 1 }, (_, column) => {
    let squares = 0;
    for (const work of works) squares += columnOf(work, column) ** 2;
    return Math.sqrt((priorIntervals * squares) / Math.max(1, works.length));
  });
}

function columnOf({ spanMs, counts }: WorkDone, column: number): number {
  return column === 0 ? spanMs / 1000 : (counts[column - 1] ?? 0);
}

function totalOf(counts: ArrayLike<number>): number {
  let sum = 0;
  for (let kind = 0; kind < kinds; kind++) sum += counts[kind] ?? 0;
  return sum;
}
