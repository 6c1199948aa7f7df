// Runs the production forecaster over a recorded history and forecasts from given origins.
// - Neither a forecast nor the inferred interval depends on samples after the origin.

import { CalendarIndex, type SpecialCalendar } from "./calendar.js";
import { fitSeries } from "./rebuild.js";
import { createSeries, forecast, isRefitDue, observe, type SeriesForecast } from "./series.js";
import type { SeriesState } from "./series-state.js";
import { SpecialDays } from "./special-days.js";

/** A recorded load: ascending times and their values (NaN if unknown). 16 bytes per sample. */
export interface Samples {
  readonly timesMs: Float64Array;
  readonly values: Float64Array;
}

export interface ReplayShape {
  readonly horizonSteps: number;
  readonly intervalMs: number;
  /** Restricts the point and distribution models, by name prefix. */
  readonly only?: readonly string[];
  readonly calendar?: SpecialCalendar | undefined;
}

/** The most common distance between samples; the smallest of those, if several. Undefined if there is none. */
export function intervalOf({ timesMs }: Samples, untilMs: number): number | undefined {
  const counts = new Map<number, number>();
  for (let at = 1; at < timesMs.length; at++) {
    const [beforeMs = 0, hereMs = 0] = [timesMs[at - 1], timesMs[at]];
    if (hereMs > untilMs) break;
    const apartMs = hereMs - beforeMs;
    if (apartMs > 0) counts.set(apartMs, (counts.get(apartMs) ?? 0) + 1);
  }
  let best: number | undefined;
  for (const [apartMs, count] of counts) {
    const bestCount = best === undefined ? 0 : (counts.get(best) ?? 0);
    if (count > bestCount || (count === bestCount && best !== undefined && apartMs < best)) best = apartMs;
  }
  return best;
}

/** The slot of a moment, counted from the first sample. */
export function slotOf(atMs: number, firstMs: number, intervalMs: number): number {
  return Math.floor((atMs - firstMs) / intervalMs + 1e-6);
}

const progressEveryRows = 500;

/**
 * Forecasts from each of the ascending `originsMs`. `onForecast` receives each forecast with the index of its origin;
 * `onProgress` periodically receives the number of samples read.
 */
export function replay(
  { timesMs, values }: Samples,
  originsMs: readonly number[],
  shape: ReplayShape,
  onForecast: (origin: number, forecast: SeriesForecast, state: SeriesState) => void,
  onProgress: (rows: number) => void = () => undefined,
): void {
  const { intervalMs, horizonSteps, only, calendar } = shape;
  const state = createSeries({ intervalMs, horizonSteps }, undefined, only);
  const firstMs = timesMs[0] ?? 0;
  const special =
    calendar && new SpecialDays({ calendar: new CalendarIndex(calendar), startMs: firstMs, slotMs: intervalMs });
  const take = (slot: number, value: number): void => {
    observe(state, slot, special?.take(state.history, slot, value) ?? value);
    if (isRefitDue(state)) fitSeries(state);
  };
  let next = 0;
  originsMs.forEach((originMs, origin) => {
    for (; next < timesMs.length && (timesMs[next] ?? 0) <= originMs; next++) {
      take(slotOf(timesMs[next] ?? 0, firstMs, intervalMs), values[next] ?? Number.NaN);
      if (next % progressEveryRows === 0) onProgress(next);
    }
    const slot = slotOf(originMs, firstMs, intervalMs);
    // The value at the forecast origin may itself be missing.
    if (state.past.last < slot) take(slot, Number.NaN);
    const predicted = forecast(state);
    special?.correct(state.history, predicted);
    onForecast(origin, predicted, state);
  });
}
