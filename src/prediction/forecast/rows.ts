// Computes one forecast: the point forecasts and their weighted mean, then the quantiles of each distribution model and
// their weighted mean.
// - All values are capped at a small multiple of the recent maximum.

import type { BandInput } from "./bands/band.js";
import { isCountingOf } from "./bands/counts.js";
import { bandKinds, bandNames } from "./bands/registry.js";
import { blendMax, blendPoint, disagreement } from "./blend.js";
import { boundMedian, boundsOf, within } from "./bounds.js";
import { calibrateRow } from "./calibrate.js";
import { mixRow } from "./mixture.js";
import type { Past } from "./models/model.js";
import { modelKinds, modelNames } from "./models/registry.js";
import { pendingAt } from "./pending.js";
import { medianIndex, quantileCount, repairRow } from "./quantiles.js";
import type { SeriesState } from "./series-state.js";
import { anchorBefore } from "./shape.js";
import { UsualOutlook } from "./usual-pattern.js";

/** The row of `points` at which each model's forecasts begin. */
const firstRows: readonly number[] = modelKinds.map((_, index) =>
  modelKinds.slice(0, index).reduce((sum, { names }) => sum + names.length, 0),
);
const roundBelow = 12;
/** Bias for rounding outer quantiles away from the median: most of a count's mass lies on that quantile's side. */
const roundingBias = 0.2;
/** A stored forecast holds the quantiles, the ensemble's point forecast and the seasonal naive forecast. */
export const rowWidth = quantileCount + 2;
/** The quantiles of all distribution models, followed by the value that each keeps for scoring. */
export const bandWidth = bandKinds.length * (quantileCount + 1);
export const clueAt = bandKinds.length * quantileCount;

/** Forecasts from `slot` and retains the results for scoring. */
export function issueForecast(state: SeriesState, slot: number): void {
  const { shape, models, points, rows, pendingRows, past } = state;
  const columns = shape.horizonSteps + 1;
  if (state.marks[3] === 0) state.marks[3] = slot + 1;
  const ceiling = ceilingOf(state);
  const bounds = boundsOf(past, ceiling);
  points.fill(Number.NaN);
  models.forEach((model, index) => {
    const { names } = modelKinds[index] ?? { names: [] };
    const out = new Float64Array(names.length * columns).fill(Number.NaN);
    model.predict(past, out);
    names.forEach((name, row) => {
      if (state.silent?.has(name) === true) out.fill(Number.NaN, row * columns, (row + 1) * columns);
    });
    // Keep models from diverging: steps stay within `bounds`, and the maximum within twice the recent peak.
    for (let at = 0; at < out.length; at++) {
      const value = out[at] ?? Number.NaN;
      out[at] = at % columns === columns - 1 ? Math.min(Math.max(value, 0), ceiling) : within(bounds, value);
    }
    points.set(out, (firstRows[index] ?? 0) * columns);
  });
  for (let model = 0; model < modelNames.length; model++) {
    const from = model * columns;
    if (Number.isNaN(points[from + columns - 1] ?? 0))
      points[from + columns - 1] = largest(points.subarray(from, from + columns - 1));
  }
  keepPoints(state, slot);
  const input = bandInputOf(state);
  const bandRows = forecastBands(state, slot, input);
  const isCounting = isCountingOf(past);
  const outlook = UsualOutlook.of(state.pattern, past);
  for (let target = 0; target < shape.targets; target++) {
    const isMax = target === shape.maxTarget;
    const point = input.points[target] ?? 0;
    forecastRow(state, target, point, bandRows, isCounting, 1.5 * ceiling);
    if (!isMax) boundMedian(bounds, rows, target * quantileCount);
    const at = pendingAt(pendingRows, target, slot);
    for (let q = 0; q < quantileCount; q++) pendingRows.values[at + q] = rows[target * quantileCount + q] ?? 0;
    outlook?.correct(pendingRows.values, at, isMax ? 0 : (shape.delays[target] ?? 1));
    pendingRows.values[at + quantileCount] = point;
    pendingRows.values[at + quantileCount + 1] = isMax ? Number.NaN : naiveAt(past, slot + (shape.delays[target] ?? 1));
  }
}

/** Twice the recent maximum. */
export function ceilingOf({ marks }: SeriesState): number {
  return 2 * (marks[4] ?? 0);
}

function keepPoints({ shape, points, pendingPoints }: SeriesState, slot: number): void {
  const columns = shape.horizonSteps + 1;
  for (let target = 0; target < shape.targets; target++) {
    const column = target === shape.maxTarget ? columns : (shape.delays[target] ?? 1);
    const at = pendingAt(pendingPoints, target, slot);
    for (let model = 0; model < modelNames.length; model++)
      pendingPoints.values[at + model] = points[model * columns + column - 1] ?? Number.NaN;
  }
}

function bandInputOf({ shape, blend, points, past }: SeriesState): BandInput {
  const input = { points: new Float64Array(shape.targets), disagreements: new Float64Array(shape.targets) };
  for (let target = 0; target < shape.targets; target++) {
    const step = target === shape.maxTarget ? 0 : (shape.delays[target] ?? 1);
    const point = step === 0 ? blendMax(blend, shape, points) : blendPoint(blend, shape, points, step);
    input.points[target] = Number.isNaN(point) ? past.at(past.last) : point;
    input.disagreements[target] = disagreement(blend, shape, points, target);
  }
  return input;
}

/** The forecasts of all distribution models: `bandWidth` numbers for each scored step and for the peak. */
function forecastBands(
  { shape, bands, past, pendingBands, silent }: SeriesState,
  slot: number,
  input: BandInput,
): Float64Array {
  const bandRows = new Float64Array(shape.targets * bandWidth).fill(Number.NaN);
  const rows = new Float64Array(shape.targets * quantileCount);
  const clues = new Float64Array(shape.targets);
  bands.forEach((band, index) => {
    rows.fill(Number.NaN);
    band.look(past, input, rows, clues);
    if (silent?.has(bandNames[index] ?? "") === true) rows.fill(Number.NaN);
    for (let target = 0; target < shape.targets; target++) {
      const at = target * bandWidth;
      bandRows.set(rows.subarray(target * quantileCount, (target + 1) * quantileCount), at + index * quantileCount);
      bandRows[at + clueAt + index] = clues[target] ?? 0;
    }
  });
  for (let target = 0; target < shape.targets; target++)
    pendingBands.values.set(
      bandRows.subarray(target * bandWidth, (target + 1) * bandWidth),
      pendingAt(pendingBands, target, slot),
    );
  return bandRows;
}

/** Rounds the quantiles of small counts, since actual values are never fractional. */
export function roundRow(row: Float64Array, from: number): void {
  for (let q = 0; q < quantileCount; q++) {
    const value = row[from + q] ?? 0;
    if (value < roundBelow)
      row[from + q] = Math.round(
        q < medianIndex ? value - roundingBias : q > medianIndex ? value + roundingBias : value,
      );
  }
}

function forecastRow(
  { mixture, calibration, rows, centres }: SeriesState,
  target: number,
  point: number,
  bandRows: Float64Array,
  isCounting: boolean,
  ceiling: number,
): void {
  const at = target * quantileCount;
  if (!mixRow(mixture, target, bandRows, target * bandWidth, rows, at)) rows.fill(point, at, at + quantileCount);
  repairRow(rows, at);
  calibrateRow(calibration, target, rows, at);
  for (let q = 0; q < quantileCount; q++) rows[at + q] = Math.min(rows[at + q] ?? 0, ceiling);
  if (isCounting) roundRow(rows, at);
  centres[target] = point;
}

function naiveAt(past: Past, slot: number): number {
  const seasonal = past.seasonBefore(slot, past.period(0));
  return Number.isNaN(seasonal) ? past.at(past.last) : seasonal;
}

function largest(values: Float32Array): number {
  let max = Number.NaN;
  for (const value of values) {
    if (!(value <= max)) max = Number.isNaN(value) ? max : value;
  }
  return max;
}

/** Interpolates a step's quantiles between the nearest scored steps, and recentres them on its point forecast. */
export function writeRow(
  { blend, shape, points, rows, centres }: SeriesState,
  step: number,
  out: Float64Array,
  at: number,
): void {
  const { anchor, share } = anchorBefore(shape, step);
  const point = share === 0 ? (centres[anchor] ?? 0) : blendPoint(blend, shape, points, step);
  // Quantiles above the point shift with it; those below scale proportionally, so that zero stays zero.
  const moved = (target: number, q: number): number => {
    const centre = centres[target] ?? 0;
    const row = rows[target * quantileCount + q] ?? 0;
    return centre > 0 ? row + ((Number.isNaN(point) ? centre : point) - centre) * Math.min(1, row / centre) : row;
  };
  for (let q = 0; q < quantileCount; q++) {
    const here = moved(anchor, q);
    out[at + q] = share === 0 ? here : here + share * (moved(anchor + 1, q) - here);
  }
  repairRow(out, at);
}

export function weightsOf(state: SeriesState): { model: string; weight: number }[] {
  const { blend, shape } = state;
  return modelNames.map((model, index) => {
    let sum = 0;
    for (let target = 0; target < shape.maxTarget; target++) sum += blend.weights[target * blend.models + index] ?? 0;
    return { model, weight: sum / shape.maxTarget };
  });
}
