// Carries forecasts, load history and accuracy records over to the series of split and merged fragments.
// - The heirs' forecasts are published at once, and add up to their parents'. Their models are then rebuilt from the
//   inherited history, so any number of splits may follow meanwhile.
// - A tenant's series goes only to the pieces that can hold its keys. Other series are divided by the measured load.
// - An heir whose parent belongs to another forecaster starts from the published values, and then reads the rest.

import type { SeriesNews } from "../../src/api/protocol/forecast.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { horizonSteps } from "../../src/prediction/forecast/horizons.js";
import { modelNames } from "../../src/prediction/forecast/models/registry.js";
import { partsOfKey, type SeriesKey, seriesKey } from "../../src/prediction/load/aggregator.js";
import { mergeValues, splitValues } from "../../src/prediction/load/inherit.js";
import type { PastStretch } from "../../src/prediction/load/past.js";
import { adopt, dropEntry } from "./adopt.js";
import { enqueue, withoutDeclaredDemand } from "./fits.js";
import { readPast } from "./ingest.js";
import { observedHistory } from "./special-days.js";
import type { Entry, ForecasterState, Lane } from "./state.js";
import { stateNews } from "./status.js";
import { placesOf } from "./tenant-places.js";

/** What a series passes on for one horizon. */
interface Legacy {
  readonly news: SeriesNews | undefined;
  /** Without declared demand. Undefined if this forecaster does not have the history. */
  readonly history: PastStretch | undefined;
  readonly lane: Lane | undefined;
}

interface Parent {
  readonly load: number;
  readonly legacies: readonly Legacy[];
}

/** A side of a split that can hold a series' keys is assumed to get at least this share of its load. */
const minShare = 0.05;

/** Handles the split of `fragment`, whose upper part is now `child`. */
export function inheritSplit(
  state: ForecasterState,
  { fragment, child, upperLoad = 0.5 }: Extract<LedgerEvent, { kind: "fragmentSplit" }>,
  context: Context,
): Effects {
  const series = [...groupsOf(state, [fragment])].map(([group, table]) => {
    const holds = placesOf(state, group);
    const side = holds(child) === holds(fragment) ? undefined : Number(holds(child));
    return { group, table, side, parent: parentAt(state, seriesKey(fragment, group)) };
  });
  const loadOn = (sides: readonly (number | undefined)[]): number =>
    series.reduce((sum, { side, parent }) => sum + (sides.includes(side) ? parent.load : 0), 0);
  const rest = (upperLoad * loadOn([0, 1, undefined]) - loadOn([1])) / loadOn([undefined]);
  const isAdjusted = loadOn([0, 1]) > 0 && Number.isFinite(rest);
  const spanning = isAdjusted ? Math.min(1 - minShare, Math.max(minShare, rest)) : upperLoad;
  for (const { group, table, side, parent } of series) {
    if (side === 0) continue;
    pass(state, seriesKey(fragment, group), table, [parent], 1 - (side ?? spanning), context);
    pass(state, seriesKey(child, group), table, [parent], side ?? spanning, context);
  }
  return readMissingHistory(state, context);
}

/** `right` was merged into `left`. */
export function inheritMerge(state: ForecasterState, left: FragmentId, right: FragmentId, context: Context): Effects {
  for (const [group, table] of groupsOf(state, [right])) {
    const keys = [left, right].map((id) => seriesKey(id, group)).filter((key) => state.seen.has(key));
    const parents = keys.map((key) => parentAt(state, key));
    dropEntry(state, seriesKey(right, group), context.nowMs);
    state.seen.delete(seriesKey(right, group));
    pass(state, seriesKey(left, group), table, parents, 1, context);
  }
  return readMissingHistory(state, context);
}

function readMissingHistory(state: ForecasterState, { wallMs }: Context): Effects {
  const isMissing = [...state.entries.values()].some(({ lanes }) => lanes.some((lane) => lane.lacksHistory));
  return isMissing ? readPast(state, wallMs) : none;
}

/** Client groups that recently used any of the fragments, mapped to the table. */
function groupsOf({ seen }: ForecasterState, fragments: readonly FragmentId[]): Map<string, number> {
  const groups = new Map<string, number>();
  for (const [key, { table }] of seen) {
    const { fragment, group } = partsOfKey(key);
    if (fragments.includes(fragment)) groups.set(group, table);
  }
  return groups;
}

function parentAt({ entries, forecastCache, horizons, seen }: ForecasterState, key: SeriesKey): Parent {
  const legacies = horizons.map((_, index): Legacy => {
    const lane = entries.get(key)?.lanes[index];
    const posted = forecastCache.of([partsOfKey(key).fragment], index).find((one) => one.key === key);
    const history = lane?.past ?? (lane?.series && observedHistory(lane, lane.series));
    return {
      news: posted && { ...posted.news, ranks: posted.cells.slice(), dayAhead: posted.dayAhead },
      history,
      lane,
    };
  });
  return { load: seen.get(key)?.load ?? 0, legacies };
}

/** Gives the series `key` a share of the sum of its parents. */
function pass(
  state: ForecasterState,
  key: SeriesKey,
  table: number,
  parents: readonly Parent[],
  share: number,
  context: Context,
): void {
  const { fragment } = partsOfKey(key);
  const load = share * parents.reduce((sum, parent) => sum + parent.load, 0);
  state.seen.set(key, { table, atMs: state.seen.get(key)?.atMs ?? context.wallMs, load });
  state.declaredShares.clear();
  // A new entry, so that the results of running fits are discarded.
  dropEntry(state, key, context.nowMs);
  const entry = state.members.owns(key) ? adopt(state, key, table, false) : undefined;
  state.outgoing = state.outgoing.filter((news) => seriesKey(news.fragment, news.group) !== key);
  const slotMs = state.horizons.map((horizon) => horizon.slotMs);
  for (const index of state.horizons.keys()) {
    const legacies = parents.flatMap((parent) => parent.legacies[index] ?? []);
    const sum = sumOf(legacies.flatMap(({ news }) => news ?? []));
    const news = sum && { ...scaled(sum, share), fragment };
    // The next split needs this forecast, even if its owner's message has not arrived by then.
    if (news !== undefined)
      state.forecastCache.post(
        { forecaster: stateNews(state, context), slotMs, models: modelNames, series: [news] },
        context.nowMs,
      );
    const lane = entry?.lanes[index];
    if (entry === undefined || lane === undefined) continue;
    if (news !== undefined) state.outgoing.push(news);
    lane.record = news?.record;
    lane.mixedUntil = Math.floor(context.wallMs / lane.horizon.slotMs);
    for (const { name, trust } of news?.profiles ?? []) lane.reliability.trust.set(name, trust);
    takeHistory(state, entry, lane, legacies, share);
    enqueue(state, "rebuild", entry, lane, context);
  }
}

function takeHistory(
  state: ForecasterState,
  entry: Entry,
  lane: Lane,
  legacies: readonly Legacy[],
  share: number,
): void {
  const parts = legacies.map(({ history, news }): PastStretch => {
    if (history !== undefined) return { first: history.first, values: splitValues(history.values, share) };
    const first = (news?.origin ?? 0) - (news?.recent.length ?? 0) + 1;
    return { first, values: withoutDeclaredDemand(state, entry, lane, first, splitValues(news?.recent ?? [], share)) };
  });
  lane.past = mergeValues(parts);
  lane.lacksHistory = legacies.some(({ history, lane: parent }) => history === undefined || parent?.lacksHistory);
  for (const { lane: parent } of legacies) {
    for (const [slot, part] of parent?.taken ?? []) lane.taken.set(slot, (lane.taken.get(slot) ?? 0) + part * share);
    for (const [name, trust] of parent?.reliability.trust ?? []) lane.reliability.trust.set(name, trust);
  }
}

function scaled(news: SeriesNews, share: number): SeriesNews {
  const { steps, max, recent, record, dayAhead } = news;
  return {
    ...news,
    steps: splitValues(steps, share),
    max: splitValues(max, share),
    recent: splitValues(recent, share),
    record: { ...record, pinball: record.pinball * share, naivePinball: record.naivePinball * share },
    dayAhead: dayAhead && { ...dayAhead, loads: splitValues(dayAhead.loads, share) },
  };
}

/** Adds the quantiles, which overstates the spread until the models are rebuilt. The longest record is kept. */
function sumOf(all: readonly SeriesNews[]): SeriesNews | undefined {
  const origin = Math.max(...all.map((news) => news.origin));
  const current = all.filter((news) => news.origin > origin - horizonSteps);
  const [longest] = current.toSorted((a, b) => b.record.matured - a.record.matured);
  if (longest === undefined || current.length === 1) return longest;
  const added = (field: "steps" | "max" | "recent"): Float32Array =>
    mergeValues(current.map((news) => ({ first: 0, values: news[field] }))).values;
  const loss = (field: "pinball" | "naivePinball"): number =>
    current.reduce((sum, { record }) => sum + (record[field] || 0), 0);
  const record = { ...longest.record, pinball: loss("pinball"), naivePinball: loss("naivePinball") };
  const sums = { steps: added("steps"), max: added("max"), recent: added("recent") };
  return { ...longest, ...sums, origin, record, dayAhead: undefined };
}
