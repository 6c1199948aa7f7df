// Learns the cold-start prior by replaying segments of mature series as new series and averaging the models' accuracy.
// A mature series' own weights would mislead, because seasonal models need a long history.
// - The result is deterministic.
// - The cost is two passes over the segments.

import { ratioUnit } from "./bands/borrowed.js";
import { meanOf, type PooledPrior } from "./pooled-prior.js";
import { quantileLevels, quantileOfSorted } from "./quantiles.js";
import { fitSeries } from "./rebuild.js";
import { createSeries, isRefitDue, learnedState, observe, type SeriesShape } from "./series.js";
import type { SeriesState } from "./series-state.js";
import { compileShape } from "./shape.js";

/** Returns undefined if there is no training data. */
export function poolColdStarts(shape: SeriesShape, stretches: readonly ArrayLike<number>[]): PooledPrior | undefined {
  const first = poolOnce(shape, stretches, undefined);
  // Second pass: learn shifts and losses from series that start with the ratios of the first pass.
  return first === undefined ? undefined : poolOnce(shape, stretches, first);
}

function poolOnce(
  shape: SeriesShape,
  stretches: readonly ArrayLike<number>[],
  prior: PooledPrior | undefined,
): PooledPrior | undefined {
  const { targets } = compileShape(shape);
  const ratios = Array.from({ length: targets }, (): number[] => []);
  const coldStarts = stretches
    .map((values) => simulateColdStart(createSeries(shape, prior), values, ratios))
    .map(learnedState);
  if (ratios.some((of) => of.length === 0)) return undefined;
  return {
    models: meanOf(coldStarts.map(({ models }) => models)),
    bands: meanOf(coldStarts.map(({ bands }) => bands)),
    shifts: meanOf(coldStarts.map(({ shifts }) => shifts)),
    ratios: Float64Array.from(ratios.flatMap(rowOf)),
    series: stretches.length,
  };
}

function rowOf(values: readonly number[]): number[] {
  const sorted = Float64Array.from(values).sort();
  return quantileLevels.map((level) => quantileOfSorted(sorted, sorted.length, level));
}

/** Replays `values` as a new series, appending each log ratio of actual to forecast value to its step's `ratios`. */
function simulateColdStart(state: SeriesState, values: ArrayLike<number>, ratios: readonly number[][]): SeriesState {
  const { shape, centres } = state;
  const forecasts: Float64Array[] = [];
  let level = 0;
  for (let slot = 0; slot < values.length; slot++) {
    const value = values[slot] ?? Number.NaN;
    observe(state, slot, value);
    forecasts.push(centres.slice());
    if (isRefitDue(state)) fitSeries(state);
    if (Number.isNaN(value)) continue;
    level = level === 0 ? value : 0.95 * level + 0.05 * value;
    const unit = ratioUnit(level);
    shape.delays.forEach((delay, target) => {
      const point = forecasts[slot - delay]?.[target] ?? Number.NaN;
      let actual = value;
      if (target === shape.maxTarget)
        for (let back = 1; back < delay; back++) actual = Math.max(actual, values[slot - back] ?? Number.NaN);
      const ratio = Math.log((actual + unit) / (point + unit));
      if (!Number.isNaN(ratio)) ratios[target]?.push(ratio);
    });
  }
  return state;
}
