// Applies the final correction to a row of quantiles: adaptive conformal inference (Gibbs & Candès 2021) per forecast
// step and quantile. Each quantile has a shift in standard normal units. It rises when the actual value exceeds the
// quantile and falls otherwise, balancing at the nominal exceedance rate. Shifted quantiles are interpolated from the
// row itself, so they follow its scale.
// - A shift never exceeds `maxShift`, which bounds the effect of a long run of misses.

import type { Carver } from "./block.js";
import type { PooledPrior } from "./pooled-prior.js";
import { quantileCount, quantileLevels, repairRow } from "./quantiles.js";
import type { Shape } from "./shape.js";

/** Standard normal quantiles of the levels. */
const normals = [-1.6449, -1.2816, -0.6745, 0, 0.6745, 1.2816, 1.6449, 2.3263] as const;
const lowest = normals[0];
const highest = normals[quantileCount - 1] ?? 0;
const maxShift = 2.5;
const learningRate = 0.015;
/** Higher rate for the rarely exceeded 0.99 quantile, which would otherwise need thousands of slots to shift by one. */
const rareLearningRate = 0.045;
const rareLevel = 0.99;
/** Fraction of the prior's mean shift with which a new series starts. */
const learnedShare = 1;

export interface Calibration {
  /** The correction of each quantile in standard normal units, laid out as [scored step × quantile]. */
  readonly shifts: Float64Array;
}

export function carveCalibration(from: Carver, shape: Shape): Calibration {
  return { shifts: from.f64(shape.targets * quantileCount) };
}

export function beginCalibration({ shifts }: Calibration, learned?: PooledPrior["shifts"]): void {
  if (learned?.length !== shifts.length) return;
  for (let cell = 0; cell < shifts.length; cell++) shifts[cell] = learnedShare * (learned[cell] ?? 0);
}

/** Scores the calibrated row of `target` against the actual value. */
export function scoreCalibration(
  { shifts }: Calibration,
  target: number,
  row: ArrayLike<number>,
  from: number,
  actual: number,
): void {
  for (let q = 0; q < quantileCount; q++) {
    const value = row[from + q] ?? 0;
    const level = quantileLevels[q] ?? 0.5;
    // Ties are neutral. Otherwise, counts that often equal their quantile would bias the correction.
    const below = Math.abs(actual - value) <= 1e-6 * Math.abs(value) ? level : actual < value ? 1 : 0;
    const cell = target * quantileCount + q;
    const moved = (shifts[cell] ?? 0) + (level < rareLevel ? learningRate : rareLearningRate) * (level - below);
    shifts[cell] = Math.min(Math.max(moved, -maxShift), maxShift);
  }
}

/** Calibrates the quantiles of `target` in place. */
export function calibrateRow({ shifts }: Calibration, target: number, row: Float64Array, from: number): void {
  const before = row.slice(from, from + quantileCount);
  for (let q = 0; q < quantileCount; q++)
    row[from + q] = readAt(before, (normals[q] ?? 0) + (shifts[target * quantileCount + q] ?? 0));
  repairRow(row, from);
}

/** Interpolates a row at a position in standard normal units. Extrapolates with the slope of the outer three levels. */
function readAt(row: Float64Array, place: number): number {
  const last = quantileCount - 1;
  if (place < lowest) return (row[0] ?? 0) - (lowest - place) * slope(row, 0, 2);
  if (place > highest) return (row[last] ?? 0) + (place - highest) * slope(row, last - 2, last);
  let below = 0;
  while (below < last - 1 && (normals[below + 1] ?? 0) <= place) below++;
  return (row[below] ?? 0) + (place - (normals[below] ?? 0)) * slope(row, below, below + 1);
}

function slope(row: Float64Array, from: number, to: number): number {
  return ((row[to] ?? 0) - (row[from] ?? 0)) / ((normals[to] ?? 0) - (normals[from] ?? 0));
}
