// Builds a forecaster's status report: series count, refit backlog, unreadable messages and the age of its history.

import type { ForecastNews, ForecasterState as StateNews } from "../../src/api/protocol/forecast.js";
import { encodeNews } from "../../src/api/protocol/forecast-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ForecasterState } from "./state.js";

/** Nodes send samples even when idle, so a history is stale once it lacks this many slots of the short horizon. */
const staleSlots = 5;

/** The age of the history if it is stale, and otherwise 0. */
export function staleMsOf({ sampledUntilMs, horizons }: ForecasterState, wallMs: number): number {
  const ageMs = wallMs - (sampledUntilMs ?? wallMs);
  return ageMs > staleSlots * (horizons[0]?.slotMs ?? 0) ? Math.round(ageMs) : 0;
}

/** A stale forecaster has no forecasts with which its status could travel. */
export function publishStaleness(state: ForecasterState, context: Context): Effects {
  state.sampledUntilMs ??= context.wallMs;
  const staleMs = staleMsOf(state, context.wallMs);
  if (staleMs === state.staleMs) return none;
  state.staleMs = staleMs;
  const slotMs = state.horizons.map((horizon) => horizon.slotMs);
  const news: ForecastNews = { forecaster: stateNews(state, context), slotMs, models: [], series: [] };
  state.forecastCache.post(news, context.nowMs);
  return [{ kind: "publish", subject: subjects.forecasts, body: encodeNews(news) }];
}

export function stateNews(state: ForecasterState, { nowMs }: Context): StateNews {
  const { config, entries, fits, counts } = state;
  const first = Math.min(nowMs, fits.rebuilds[0]?.queuedAtMs ?? nowMs, fits.refits[0]?.queuedAtMs ?? nowMs);
  let rebuilding = fits.rebuilds.length;
  for (const { kind, jobs } of fits.running.values()) if (kind === "rebuild") rebuilding += jobs.length;
  return {
    id: config.id,
    incarnation: config.incarnation,
    series: entries.size,
    rebuilding,
    fitsWaiting: fits.rebuilds.length + fits.refits.length,
    fitWaitMs: Math.round(nowMs - first),
    fitsFailed: fits.failed,
    foreign: counts.foreign,
    duplicates: counts.duplicates,
    strays: counts.strays,
    ...(state.staleMs > 0 && { staleMs: state.staleMs }),
  };
}
