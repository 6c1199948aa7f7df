// Caches new forecasts and publishes them to the other forecasters.

import type { ForecastNews, RecordNews, SeriesNews } from "../../src/api/protocol/forecast.js";
import { encodeNews } from "../../src/api/protocol/forecast-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import {
  type DayAhead,
  dayAheadHistorySteps,
  dayAheadSteps,
  forecastDayAhead,
} from "../../src/prediction/forecast/day-ahead.js";
import { addDeclared, initialTrust, shiftMax } from "../../src/prediction/forecast/declared-demand.js";
import { type History, isSeen, lastSlot, lastValues, valueAt } from "../../src/prediction/forecast/history.js";
import { daySlots } from "../../src/prediction/forecast/horizons.js";
import { modelNames } from "../../src/prediction/forecast/models/registry.js";
import { medianIndex, quantileCount } from "../../src/prediction/forecast/quantiles.js";
import { cellsOf, noteForecast, pathCount } from "../../src/prediction/forecast/ranks.js";
import { forecast, observe, record } from "../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import { declaredIn, profilesOf } from "./profiles.js";
import type { Entry, ForecasterState, Lane } from "./state.js";
import { stateNews } from "./status.js";

// Computes a series' forecast for the next day, with its special days and declared demand.

const slotsPerStep = daySlots / dayAheadSteps;

/** `lane` must be that of the long horizon. Undefined if the history is too short and no demand is declared. */
function dayAheadOf(state: ForecasterState, entry: Entry, lane: Lane, history: History): DayAhead | undefined {
  const next = lastSlot(history) + 1;
  const first = Math.floor(next / slotsPerStep);
  const begunSlots = next - first * slotsPerStep;
  const { values } = lastValues(history, dayAheadHistorySteps * slotsPerStep + begunSlots);
  const past = stepMeans(values.subarray(0, Math.max(0, values.length - begunSlots)));
  const usual = forecastDayAhead(past);
  const special = lane.special?.expectedLoads(history, daySlots);
  let isDeclared = false;
  const slots = new Float32Array(daySlots).map((_, at) => {
    const expected = special?.[Math.max(0, at - begunSlots)] ?? Number.NaN;
    const base = expected >= 0 ? expected : (usual?.[Math.floor(at / slotsPerStep)] ?? past.at(-1) ?? 0);
    let load = base;
    for (const { name, rate } of declaredIn(state, entry, lane, first * slotsPerStep + at, base)) {
      load += rate * (lane.reliability.trust.get(name) ?? initialTrust);
      isDeclared = true;
    }
    return Math.max(0, load);
  });
  if (usual === undefined && !isDeclared) return undefined;
  return { stepMs: slotsPerStep * lane.horizon.slotMs, first, loads: stepMeans(slots) };
}

/** The last step ends with the last slot. */
function stepMeans(slots: Float32Array): Float32Array {
  const skipped = slots.length % slotsPerStep;
  return new Float32Array((slots.length - skipped) / slotsPerStep).map((_, step) => {
    let sum = 0;
    for (let at = 0; at < slotsPerStep; at++) sum += slots[skipped + step * slotsPerStep + at] ?? 0;
    return sum / slotsPerStep;
  });
}

export const newsPerMessage = 48;
const recentSlots = 48;
/** Interval, in slots, at which the complete history of quantile ranks is published instead of only the newest. */
const ringEverySlots = 30;
const dayAheadEverySlots = 2 * slotsPerStep;

/** Queues the series' current forecast for publication. */
export function publishForecast(state: ForecasterState, entry: Entry, lane: Lane, series: SeriesState): void {
  const predicted = forecast(series);
  const { origin, steps, max, weights } = predicted;
  if (origin < 0) return;
  lane.special?.correct(series.history, predicted);
  lane.usual = steps[medianIndex] ?? 0;
  lane.usualAt = origin;
  const profiles = addDeclaredDemand(state, entry, lane, origin, steps, max);
  noteForecast(lane.ranks, origin, steps);
  const whole = !lane.said || (origin + entry.fragment) % ringEverySlots === 0;
  const isDayDue = lane.horizon.name === "long" && (!lane.said || (origin + entry.fragment) % dayAheadEverySlots === 0);
  lane.said = true;
  state.outgoing.push({
    fragment: entry.fragment,
    table: entry.table,
    group: entry.group,
    horizon: lane.index,
    origin,
    steps: Float32Array.from(steps),
    max: Float32Array.from(max),
    recent: recentOf(lane, series),
    ranks: whole ? lane.ranks.cells.slice(0, pathCount * lane.horizon.steps) : cellsOf(lane.ranks, origin),
    weights: weights.map(({ weight }) => weight),
    record: recordNews(series),
    profiles,
    dayAhead: isDayDue ? dayAheadOf(state, entry, lane, series.history) : undefined,
  } satisfies SeriesNews);
}

/** Publishes the forecast without waiting for the next slot. A series without one starts with a gap. */
export function publishDeclared(state: ForecasterState, entry: Entry, lane: Lane, wallMs: number): void {
  const { series, horizon } = lane;
  if (series === undefined) return;
  if (lastSlot(series.history) < 0) observe(series, Math.floor(wallMs / horizon.slotMs) - 1, Number.NaN);
  lane.said = false;
  publishForecast(state, entry, lane, series);
}

/** Adds declared demand to the forecast. Returns the profiles that are active within the horizon. */
function addDeclaredDemand(
  state: ForecasterState,
  entry: Entry,
  lane: Lane,
  origin: number,
  steps: Float64Array,
  max: Float64Array,
): SeriesNews["profiles"] {
  if (profilesOf(state).length === 0) return [];
  const before = steps.slice();
  const trusts = new Map<string, number>();
  for (let step = 0; step < lane.horizon.steps; step++) {
    const row = step * quantileCount;
    for (const { name, rate } of declaredIn(state, entry, lane, origin + step + 1, before[row + medianIndex] ?? 0)) {
      const trust = lane.reliability.trust.get(name) ?? initialTrust;
      trusts.set(name, trust);
      addDeclared(steps, row, rate, trust);
    }
  }
  if (trusts.size > 0) shiftMax(max, before, steps);
  return [...trusts].map(([name, trust]) => ({ name, trust }));
}

/** Recent values as observed, with the subtracted declared demand added back. */
function recentOf({ taken, special }: Lane, { history }: SeriesState): Float32Array {
  const first = lastSlot(history) - recentSlots + 1;
  const values = Float32Array.from({ length: recentSlots }, (_, at) =>
    isSeen(history, first + at) ? valueAt(history, first + at) : Number.NaN,
  );
  special?.restore(first, values);
  return values.map((value, at) => value + (taken.get(first + at) ?? 0));
}

function recordNews(series: SeriesState): RecordNews {
  const { duplicate: _duplicate, ...news } = record(series);
  return news;
}

/** Publishes the queued forecasts and adds them to the local cache. */
export function publish(state: ForecasterState, context: Context): Effects {
  if (state.outgoing.length === 0) return none;
  const effects: Effect[] = [];
  const series = state.outgoing;
  state.outgoing = [];
  for (let at = 0; at < series.length; at += newsPerMessage) {
    const news: ForecastNews = {
      forecaster: stateNews(state, context),
      slotMs: state.horizons.map(({ slotMs }) => slotMs),
      models: modelNames,
      series: series.slice(at, at + newsPerMessage),
    };
    state.forecastCache.post(news, context.nowMs);
    effects.push({ kind: "publish", subject: subjects.forecasts, body: encodeNews(news) });
  }
  return effects;
}
