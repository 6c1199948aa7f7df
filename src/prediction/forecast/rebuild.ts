// Builds or rebuilds a series from a history. All of it is loaded, but only the last part is replayed forecast by
// forecast. A full replay would calibrate slightly better at a hundred times the cost.
// - The replay fills `ranks`, which sums of series need from the start.

import { historyCount, stretchOf } from "./history.js";
import type { PooledPrior } from "./pooled-prior.js";
import { noteActual, noteForecast, type RankRing } from "./ranks.js";
import {
  createSeries,
  createSeriesIn,
  detectSeasons,
  forecast,
  minFitSlots,
  observe,
  preload,
  refit,
  type SeriesShape,
  seriesBytes,
} from "./series.js";
import type { SeriesState } from "./series-state.js";

/** Number of slots that are forecast and scored again. */
const replayedSlots = 160;
/** Number of slots that the models train on (nine days of 5-minute slots). Older ones serve only as history. */
const learntSlots = 2592;
/** A season first detected after this many periods is considered new, so earlier learning remains valid. */
const coldStartSeasons = 4;
const maxReplayedSlots = 600;

/** Rebuilds a series from `values`, which start at slot `first`. NaN marks a missing value. */
export function rebuildSeries(
  shape: SeriesShape,
  first: number,
  values: ArrayLike<number>,
  prior?: PooledPrior,
  ranks?: RankRing,
  block: ArrayBuffer = new ArrayBuffer(seriesBytes(shape)),
): SeriesState {
  const past = Array.from(values);
  const silent = past.findIndex((value) => value > 0);
  const begun = silent > 0 ? past.slice(silent) : past;
  const replayed = Math.min(replayedSlots, Math.ceil(begun.length / 2));
  const empty = createSeriesIn(block, shape, prior);
  return replayHistory(empty, first + past.length - begun.length, begun, replayed, ranks);
}

/**
 * Runs the expensive fit. A young series that has just found its season replays its history with it; otherwise the
 * errors of non-seasonal forecasts would widen its intervals and skew its weights for many periods. The accuracy record
 * is preserved. Returns whether the history was replayed.
 */
export function fitSeries(state: SeriesState, ranks?: RankRing): boolean {
  const before = state.past.period(0);
  refit(state);
  const season = state.past.period(0);
  const count = historyCount(state.history);
  if (season === before || season === 0 || count > coldStartSeasons * season) return false;
  const { first, values } = stretchOf(state.history);
  const rebuilt = replayHistory(
    createSeries(state.shape),
    first,
    values,
    Math.min(count - season, maxReplayedSlots),
    ranks,
  );
  rebuilt.accuracy.sums.set(state.accuracy.sums);
  new Uint8Array(state.block).set(new Uint8Array(rebuilt.block));
  return true;
}

function replayHistory(
  state: SeriesState,
  first: number,
  values: ArrayLike<number>,
  replayed: number,
  ranks: RankRing | undefined,
): SeriesState {
  const remembered = values.length - replayed;
  const past = Array.from({ length: remembered }, (_, at) => values[at] ?? Number.NaN);
  detectSeasons(state, first, values);
  preload(state, first, past, learntSlots);
  if (remembered >= minFitSlots) refit(state);
  for (let at = remembered; at < values.length; at++) {
    const value = values[at] ?? Number.NaN;
    if (ranks !== undefined) noteActual(ranks, first + at, value);
    observe(state, first + at, value);
    if (ranks !== undefined) recordForecast(ranks, state);
  }
  if (values.length >= minFitSlots) refit(state);
  return state;
}

function recordForecast(ranks: RankRing, state: SeriesState): void {
  const { origin, steps } = forecast(state);
  if (origin >= 0) noteForecast(ranks, origin, steps);
}
