// Adopts and drops series. An adopted series is empty, or has a history from which a worker thread rebuilds its models.

import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type FragmentId, partitionOfFragment } from "../../src/base/names/subjects.js";
import { numberOf } from "../../src/control/ledger/fold.js";
import { createReliability } from "../../src/prediction/forecast/declared-demand.js";
import { firstSlot, historyCount } from "../../src/prediction/forecast/history.js";
import { createRanks } from "../../src/prediction/forecast/ranks.js";
import { partsOfKey, type SeriesKey } from "../../src/prediction/load/aggregator.js";
import { emptySeries, enqueue, undeclaredHistory } from "./fits.js";
import { publishDeclared } from "./publish.js";
import { specialDaysFor } from "./special-days.js";
import type { Adoption, Entry, ForecasterState, Lane } from "./state.js";

/** Creates the entry if needed, and queues a rebuild if its history has been read. */
export function adoptSeries(state: ForecasterState, adoption: Adoption, context: Context): void {
  const { key, table, start, isDeclared } = adoption;
  if (!state.members.owns(key)) return;
  // Samples arrive for some time after a drop or merge. The child of an unfinished split is adopted later.
  if (!state.entries.has(key) && wasRemoved(state, partsOfKey(key).fragment)) return void state.seen.delete(key);
  const entry = state.entries.get(key) ?? adopt(state, key, table, start === "new");
  if (entry === undefined) return;
  for (const lane of entry.lanes) {
    if (isDeclared === true) publishDeclared(state, entry, lane, context.wallMs);
    if (start !== "past") continue;
    if (lane.lacksHistory) completeHistory(state, entry, lane);
    const isDue = lane.series === undefined || lane.past !== undefined;
    if (isDue && lane.fit === "none") enqueue(state, "rebuild", entry, lane, context);
  }
}

/** Replaces an heir's short history with the stored one, unless a running replay may still find more. */
function completeHistory(state: ForecasterState, entry: Entry, lane: Lane): void {
  if (state.replay !== undefined) return;
  lane.lacksHistory = false;
  const stored = undeclaredHistory(state, entry, lane);
  const known = lane.past?.first ?? (lane.series && firstSlot(lane.series.history)) ?? Number.POSITIVE_INFINITY;
  const isEmpty = (lane.past?.values.length ?? (lane.series && historyCount(lane.series.history)) ?? 0) === 0;
  if (stored.values.length > 0 && (isEmpty || stored.first < known)) lane.past = stored;
}

/** Unlike a removed fragment, one whose ledger record has not arrived yet has a number that is still unused. */
function wasRemoved({ tails }: ForecasterState, fragment: FragmentId): boolean {
  const view = tails[partitionOfFragment(fragment)]?.view;
  return view !== undefined && numberOf(fragment) < view.nextFragment && !view.fragments.has(fragment);
}

/** Returns undefined if the series limit is reached. */
export function adopt(state: ForecasterState, key: SeriesKey, table: number, isNew: boolean): Entry | undefined {
  if (state.entries.size >= limits.forecastSeries) {
    state.counts.refused++;
    return undefined;
  }
  const { fragment, group } = partsOfKey(key);
  const lanes = state.horizons.map((horizon, index): Lane => {
    const lane: Lane = {
      horizon,
      index,
      ranks: createRanks(horizon.steps),
      series: undefined,
      past: undefined,
      record: undefined,
      lacksHistory: false,
      mixedUntil: -1,
      waiting: [],
      fit: "none",
      fittedAtMs: Number.NEGATIVE_INFINITY,
      failures: 0,
      said: false,
      usual: 0,
      usualAt: -1,
      reliability: createReliability(),
      taken: new Map(),
      special: specialDaysFor(state, { horizon }),
    };
    if (isNew) lane.series = emptySeries(state, lane, { fragment, table });
    return lane;
  });
  const entry: Entry = { key, fragment, table, group, lanes };
  state.entries.set(key, entry);
  return entry;
}

export function dropEntry(state: ForecasterState, key: SeriesKey, nowMs: number): void {
  for (const lane of state.entries.get(key)?.lanes ?? []) state.blocks.assign(lane, undefined, nowMs);
  state.entries.delete(key);
}

/** A table's id is unique only within its control partition. */
export function dropTable(state: ForecasterState, partition: number, id: number, nowMs: number): void {
  for (const { key, fragment, table } of state.entries.values())
    if (table === id && partitionOfFragment(fragment) === partition) dropEntry(state, key, nowMs);
}
