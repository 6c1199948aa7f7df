// Predicts when a quota will be reached: storage from the last day's growth, rates from the group's load forecast.

import { horizonSteps } from "../../prediction/forecast/horizons.js";
import { medianIndex, quantileCount } from "../../prediction/forecast/quantiles.js";

export interface Point {
  readonly atMs: number;
  readonly used: number;
}

/** A shorter history is not extrapolated. */
const minHistoryMs = 5 * 60_000;
/** Later times are reported as never. */
const maxAheadMs = 3650 * 86_400_000;

/** Milliseconds since 1970, or null if the limit is not expected to be reached. */
export function fullByGrowth(oldest: Point | undefined, now: Point, limit: number): number | null {
  if (now.used >= limit) return now.atMs;
  if (oldest === undefined || now.atMs - oldest.atMs < minHistoryMs) return null;
  const perMs = (now.used - oldest.used) / (now.atMs - oldest.atMs);
  const aheadMs = perMs > 0 ? (limit - now.used) / perMs : Number.POSITIVE_INFINITY;
  return aheadMs > maxAheadMs ? null : Math.round(now.atMs + aheadMs);
}

/** One forecast series: the quantiles of each step after the slot `origin`. */
export interface SeriesForecast {
  readonly origin: number;
  readonly steps: ArrayLike<number>;
}

/** The first future slot in which the total forecast demand exceeds `limit`. */
export function fullByForecast(
  series: readonly SeriesForecast[],
  slotMs: number,
  nowMs: number,
  limit: number,
): number | null {
  const expected = new Map<number, number>();
  for (const { origin, steps } of series)
    for (let step = 0; step < horizonSteps; step++) {
      const slot = origin + 1 + step;
      expected.set(slot, (expected.get(slot) ?? 0) + (steps[step * quantileCount + medianIndex] ?? 0));
    }
  const slots = [...expected]
    .filter(([slot, load]) => load > limit && (slot + 1) * slotMs > nowMs)
    .map(([slot]) => slot);
  return slots.length === 0 ? null : Math.max(nowMs, Math.min(...slots) * slotMs);
}
