// Caches the latest forecast of every series from all forecasters, with the ranks needed for joint sample paths.
// - An older forecast never replaces a newer one.
// - Entries expire unless refreshed, and their number is bounded.

import type { ForecasterState, ForecastNews, SeriesNews } from "../../src/api/protocol/forecast.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { DayAhead } from "../../src/prediction/forecast/day-ahead.js";
import { drawPaths, type SeriesPaths } from "../../src/prediction/forecast/paths.js";
import { pathCount, putCells } from "../../src/prediction/forecast/ranks.js";
import { type SeriesKey, seriesKey } from "../../src/prediction/load/aggregator.js";

export interface CachedForecast {
  readonly key: SeriesKey;
  news: SeriesNews;
  models: readonly string[];
  readonly cells: Uint8Array;
  heardAtMs: number;
  /** The latest that any forecast of the series has carried. */
  dayAhead?: DayAhead | undefined;
  /** Sample paths, generated on first use and invalidated by the next forecast. */
  paths: SeriesPaths | undefined;
}

export interface ForecastCache {
  post(news: ForecastNews, nowMs: number): void;
  /** The fragments that have a forecast. */
  fragments(): FragmentId[];
  /** Series of these fragments over a horizon, in a fixed order. */
  of(fragments: readonly FragmentId[], horizon: number): CachedForecast[];
  /** Series of one client group, across all fragments. */
  ofGroup(group: string, horizon: number): CachedForecast[];
  forecasters(nowMs: number): readonly ForecasterState[];
  /** Removes forecasts that are older than `keepMs`, and much sooner those of fragments that do not exist. */
  sweep(nowMs: number, keepMs: number, isGone?: (fragment: FragmentId) => boolean): void;
  size(): number;
}

/** A forecaster that publishes nothing for this long is no longer listed. */
const forecasterTtlMs = 180_000;
/** A new fragment's forecast can arrive before the ledger record that creates the fragment. */
const goneTtlMs = 60_000;

export function pathsOf(posted: CachedForecast): SeriesPaths {
  if (posted.paths === undefined) {
    const steps = posted.news.steps.length / (posted.news.max.length || 1);
    posted.paths = drawPaths(steps, posted.news.steps, posted.cells, seedOf(posted.key));
  }
  return posted.paths;
}

export function createForecastCache(maxSeries: number): ForecastCache {
  const byFragment = new Map<FragmentId, Map<string, CachedForecast>>();
  const forecasters = new Map<string, { state: ForecasterState; atMs: number }>();
  let size = 0;

  function put(news: SeriesNews, models: readonly string[], nowMs: number): void {
    let row = byFragment.get(news.fragment);
    if (row === undefined) {
      row = new Map();
      byFragment.set(news.fragment, row);
    }
    const name = nameOf(news.horizon, news.group);
    let posted = row.get(name);
    if (posted === undefined) {
      if (size >= maxSeries) return;
      size++;
      const steps = news.steps.length / news.max.length;
      posted = {
        key: seriesKey(news.fragment, news.group),
        news,
        models,
        cells: new Uint8Array(pathCount * steps),
        heardAtMs: nowMs,
        paths: undefined,
      };
      row.set(name, posted);
    }
    if (news.origin < posted.news.origin) return;
    posted.news = news;
    posted.dayAhead = news.dayAhead ?? posted.dayAhead;
    posted.models = models;
    posted.heardAtMs = nowMs;
    posted.paths = undefined;
    if (news.ranks.length === posted.cells.length) posted.cells.set(news.ranks);
    else putCells(posted.cells, news.steps.length / news.max.length, news.origin, news.ranks);
  }

  return {
    post({ forecaster, models, series }, nowMs) {
      forecasters.set(forecaster.id, { state: forecaster, atMs: nowMs });
      for (const news of series) put(news, models, nowMs);
    },
    fragments: () => [...byFragment.keys()],
    of(fragments, horizon) {
      return fragments.flatMap((fragment) =>
        [...(byFragment.get(fragment)?.values() ?? [])]
          .filter(({ news }) => news.horizon === horizon)
          .sort((a, b) => (a.key < b.key ? -1 : 1)),
      );
    },
    ofGroup(group, horizon) {
      return [...byFragment.values()].flatMap((row) => row.get(nameOf(horizon, group)) ?? []);
    },
    forecasters(nowMs) {
      for (const [id, { atMs }] of forecasters) if (nowMs - atMs > forecasterTtlMs) forecasters.delete(id);
      return [...forecasters.values()].map(({ state }) => state).sort((a, b) => (a.id < b.id ? -1 : 1));
    },
    sweep(nowMs, keepMs, isGone) {
      for (const [fragment, row] of byFragment) {
        const ttlMs = isGone?.(fragment) === true ? Math.min(keepMs, goneTtlMs) : keepMs;
        for (const [name, { heardAtMs }] of row) {
          if (nowMs - heardAtMs <= ttlMs) continue;
          row.delete(name);
          size--;
        }
        if (row.size === 0) byFragment.delete(fragment);
      }
    },
    size: () => size,
  };
}

function nameOf(horizon: number, group: string): string {
  return `${horizon} ${group}`;
}

function seedOf(key: SeriesKey): number {
  let seed = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) seed = Math.imul(seed ^ key.charCodeAt(at), 0x01000193);
  return seed >>> 0;
}
