// Corrects a forecast with the load observed so far in the current slot.
// - Upward corrections are additive and downward ones multiplicative, so no path becomes negative and sums of quantiles
//   remain sums of paths.
// - A forecast without any spread is not corrected.
// - The correction decays with distance.

import { valueAt } from "../../../src/prediction/forecast/paths.js";
import { quantileCount } from "../../../src/prediction/forecast/quantiles.js";

/** The corrected value is `factor * forecast + more`. */
export interface Correction {
  readonly factor: number;
  readonly more: number;
}

export const noCorrection: Correction = { factor: 1, more: 0 };

/** The share of a forecast error that persists one slot later. Sample paths assume the same value by default. */
const persistence = 0.7;

/**
 * Returns the correction for the slot `slots` ahead. `rows` is a forecast (steps × quantiles) in which `row` is the
 * current slot, `elapsed` is the elapsed fraction of that slot, and `now` is the recent load. Load is interpolated
 * linearly between slot midpoints.
 */
export function corrected(
  rows: Float32Array,
  row: number,
  elapsed: number,
  now: number,
): (slots: number) => Correction {
  const from = row * quantileCount;
  if (elapsed <= 0 || rows[from] === rows[from + quantileCount - 1]) return () => noCorrection;
  const here = valueAt(rows, from, 0.5);
  const next = from + quantileCount < rows.length ? valueAt(rows, from + quantileCount, 0.5) : here;
  const predicted = here + Math.max(0, elapsed - 0.5) * (next - here);
  const strength = Math.min(1, 2 * elapsed);
  return (slots) => {
    const left = strength * persistence ** Math.max(0, slots);
    return now >= predicted
      ? { factor: 1, more: left * (now - predicted) }
      : { factor: 1 - left * (1 - now / predicted), more: 0 };
  };
}
