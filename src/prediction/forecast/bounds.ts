// Bounds the median of a forecast. Only seasonality justifies predicting values outside the recent range.
// - Without a season, the median stays within the range of the last slots.
// - After a level shift, only the slots since the shift count.

import type { Past } from "./models/model.js";
import { medianIndex, quantileCount } from "./quantiles.js";

export interface Bounds {
  readonly low: number;
  readonly high: number;
}

/** Number of slots that define the recent range. */
const recentSlots = 12;
/** This many slots, all above or all below the preceding ones, indicate a level shift. */
const minShiftSlots = 3;

/** Returns the range allowed for the median. `ceiling` is the upper limit for a seasonal series. */
export function boundsOf(past: Past, ceiling: number): Bounds {
  if (past.period(0) > 0) return { low: 0, high: ceiling };
  const count = Math.min(recentSlots, past.count);
  let [low, high] = [Number.POSITIVE_INFINITY, 0];
  for (let back = 0; back < count; back++) {
    const value = past.at(past.last - back);
    low = Math.min(low, value);
    high = Math.max(high, value);
    if (back + 1 >= minShiftSlots && isBeyond(past, back + 1, count, low, high)) break;
  }
  return { low: Math.min(low, high), high };
}

/** Detects a level shift: the values before the last `settled` ones are all lower than those, or all higher. */
function isBeyond(past: Past, settled: number, count: number, low: number, high: number): boolean {
  let [lowest, highest] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
  for (let back = settled; back < count; back++) {
    const value = past.at(past.last - back);
    lowest = Math.min(lowest, value);
    highest = Math.max(highest, value);
  }
  return count > settled && (highest < low || lowest > high);
}

export function within({ low, high }: Bounds, value: number): number {
  return Math.min(Math.max(value, low), high);
}

/** Clamps the median of a row to the bounds, moving any quantiles that would cross it. */
export function boundMedian(bounds: Bounds, row: Float64Array, from: number): void {
  const median = within(bounds, row[from + medianIndex] ?? 0);
  for (let q = 0; q < quantileCount; q++) {
    const value = row[from + q] ?? 0;
    row[from + q] = q < medianIndex ? Math.min(value, median) : q > medianIndex ? Math.max(value, median) : median;
  }
}
