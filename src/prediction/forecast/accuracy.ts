// Tracks the accuracy of a series by comparing past forecasts with actual values, weighting recent ones most.
// - Only forecasts made before their slot was known are counted.

import type { Carver } from "./block.js";
import { pinball, quantileCount, quantileLevels } from "./quantiles.js";
import type { Shape } from "./shape.js";

export interface SeriesRecord {
  /** Total number of step forecasts scored against actual values. */
  readonly matured: number;
  /** Share of actual values at or below each forecast quantile, over all steps; NaN until a forecast is scored. */
  readonly coverage: readonly number[];
  /** Coverage of the maximum over the horizon. */
  readonly maxCoverage: readonly number[];
  /** Mean pinball loss over levels and steps, in the unit of the series. */
  readonly pinball: number;
  /** Pinball loss of the seasonal naive forecast (the last value until a season is detected). */
  readonly naivePinball: number;
  /** Recent coverage of the 90 % interval is lower than chance can explain. */
  readonly isDrifting: boolean;
  readonly observed: number;
  readonly missing: number;
  readonly late: number;
  readonly duplicate: number;
}

export interface Accuracy {
  /** Coverage sums per quantile, first for the steps and then for the peak, followed by the fields listed in `at`. */
  readonly sums: Float64Array;
}

const at = {
  mass: 2 * quantileCount,
  maxMass: 2 * quantileCount + 1,
  pinball: 2 * quantileCount + 2,
  naive: 2 * quantileCount + 3,
  naiveMass: 2 * quantileCount + 4,
  matured: 2 * quantileCount + 5,
  fastInside: 2 * quantileCount + 6,
  fastMass: 2 * quantileCount + 7,
  observed: 2 * quantileCount + 8,
  missing: 2 * quantileCount + 9,
  late: 2 * quantileCount + 10,
  duplicate: 2 * quantileCount + 11,
} as const;
const cells = 2 * quantileCount + 12;

const slowKeep = 0.5 ** (1 / 2000);
const fastKeep = 0.5 ** (1 / 60);
/** The load is considered to have drifted if recent coverage of the 90 % interval falls below this. */
const driftShare = 0.7;
const driftMass = 20;

export function carveAccuracy(from: Carver): Accuracy {
  return { sums: from.f64(cells) };
}

export function count(accuracy: Accuracy, what: "observed" | "missing" | "late" | "duplicate"): void {
  accuracy.sums[at[what]] = (accuracy.sums[at[what]] ?? 0) + 1;
}

/** Scores a row of quantiles against the actual value. `naive` is the seasonal naive forecast, or NaN. */
export function scoreRow(
  accuracy: Accuracy,
  shape: Shape,
  target: number,
  row: ArrayLike<number>,
  from: number,
  actual: number,
  naive: number,
): void {
  const { sums } = accuracy;
  const isMax = target === shape.maxTarget;
  const first = isMax ? quantileCount : 0;
  const mass = isMax ? at.maxMass : at.mass;
  let loss = 0;
  let naiveLoss = 0;
  for (let q = 0; q < quantileCount; q++) {
    const value = row[from + q] ?? 0;
    const level = quantileLevels[q] ?? 0.5;
    const below = actual <= value + 1e-9 + 1e-6 * Math.abs(value) ? 1 : 0;
    sums[first + q] = (sums[first + q] ?? 0) * slowKeep + below;
    loss += pinball(actual, value, level);
    naiveLoss += pinball(actual, naive, level);
  }
  sums[mass] = (sums[mass] ?? 0) * slowKeep + 1;
  if (isMax) return;
  sums[at.matured] = (sums[at.matured] ?? 0) + 1;
  sums[at.pinball] = (sums[at.pinball] ?? 0) * slowKeep + loss / quantileCount;
  const inside = actual >= (row[from] ?? 0) - 1e-9 && actual <= (row[from + 6] ?? 0) * (1 + 1e-6) + 1e-9 ? 1 : 0;
  sums[at.fastInside] = (sums[at.fastInside] ?? 0) * fastKeep + inside;
  sums[at.fastMass] = (sums[at.fastMass] ?? 0) * fastKeep + 1;
  if (Number.isNaN(naive)) return;
  sums[at.naive] = (sums[at.naive] ?? 0) * slowKeep + naiveLoss / quantileCount;
  sums[at.naiveMass] = (sums[at.naiveMass] ?? 0) * slowKeep + 1;
}

/** Replaces the record with an earlier one of the same load, if that has scored more forecasts. */
export function inheritRecord({ sums }: Accuracy, record: Omit<SeriesRecord, "duplicate">): void {
  if (!(record.matured > (sums[at.matured] ?? 0))) return;
  const massOf = (keep: number): number => (1 - keep ** record.matured) / (1 - keep);
  const mass = massOf(slowKeep);
  const weighted = (first: number, massAt: number, means: readonly number[]): void => {
    const isKnown = means.every((mean) => mean >= 0);
    for (const [index, mean] of means.entries()) sums[first + index] = isKnown ? mean * mass : 0;
    sums[massAt] = isKnown ? mass : 0;
  };
  weighted(0, at.mass, record.coverage);
  weighted(quantileCount, at.maxMass, record.maxCoverage);
  weighted(at.naive, at.naiveMass, [record.naivePinball]);
  sums[at.pinball] = (record.pinball || 0) * mass;
  sums[at.fastMass] = massOf(fastKeep);
  sums[at.fastInside] = massOf(fastKeep) * (record.isDrifting ? driftShare - 0.1 : 0.9);
  for (const field of ["matured", "observed", "missing", "late"] as const) sums[at[field]] = record[field];
}

export function recordOf(accuracy: Accuracy): SeriesRecord {
  const sum = (cell: number): number => accuracy.sums[cell] ?? 0;
  const shares = (first: number, mass: number): number[] =>
    quantileLevels.map((_, q) => (mass > 0 ? sum(first + q) / mass : Number.NaN));
  const mass = sum(at.mass);
  return {
    matured: sum(at.matured),
    coverage: shares(0, mass),
    maxCoverage: shares(quantileCount, sum(at.maxMass)),
    pinball: mass > 0 ? sum(at.pinball) / mass : Number.NaN,
    naivePinball: sum(at.naiveMass) > 0 ? sum(at.naive) / sum(at.naiveMass) : Number.NaN,
    isDrifting: sum(at.fastMass) > driftMass && sum(at.fastInside) / sum(at.fastMass) < driftShare,
    observed: sum(at.observed),
    missing: sum(at.missing),
    late: sum(at.late),
    duplicate: sum(at.duplicate),
  };
}
