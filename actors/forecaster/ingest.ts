// Ingests the load stream: aggregates samples, discovers and adopts series, and closes time slots.
// - Invalid messages are counted and skipped.
// - Membership determines who owns a series; the owner reads its history from the stream once.
// - A series is dropped when its fragment is gone, or when it has been idle for the length of the history.

import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effect, type Effects, type LogRecord, none } from "../../src/base/kernel/effect.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { type FragmentId, partitionOfFragment } from "../../src/base/names/subjects.js";
import { horizonNames } from "../../src/prediction/forecast/horizons.js";
import { partsOfKey, type SeriesKey, type Slot, seriesKey } from "../../src/prediction/load/aggregator.js";
import { decodeSample } from "../../src/prediction/load/sample.js";
import { surplusTenantSeries } from "../../src/prediction/load/tenant-series.js";
import { dropEntry } from "./adopt.js";
import { rateOf } from "./learn.js";
import { createReplay, type Replayed } from "./replay.js";
import type { ForecasterState } from "./state.js";
import { publishStaleness, staleMsOf } from "./status.js";
import { heirKeys, storedKeys } from "./stored-history.js";
import { noteTotal, publishDay, publishTotal, restoreTotal } from "./total.js";

const maxReplayAttempts = 3;

/** Processes a stream record now, or queues it if the work budget of this iteration is spent. */
export function onSample(state: ForecasterState, record: LogRecord, context: Context): Effects {
  const due = state.sampleQueue.offer(record, context.wallMs);
  return due === undefined ? none : readSample(state, due, context);
}

export function readSample(state: ForecasterState, { bytes, timeMs }: LogRecord, { wallMs }: Context): Effects {
  const sample = decodeSample(bytes);
  if (!sample.ok) {
    state.counts.foreign++;
    return [rejected("load sample", sample.fault.message)];
  }
  for (const { fragment, table, group } of sample.value.cells)
    noteSeries(state, seriesKey(fragment, group), table, wallMs);
  for (const [index, aggregator] of state.aggregators.entries()) {
    const taken = aggregator.take(sample.value);
    if (taken.kind === "late") {
      correct(state, index, taken.slot);
      noteTotal(state, index, taken.slot);
    }
    // The stream had the sample in time, but this forecaster was behind.
    if (
      taken.kind === "stray" &&
      horizonNames[index] === "long" &&
      timeMs < wallMs - (state.horizons[index]?.slotMs ?? 0)
    )
      state.total.hasMissed = true;
    if (index > 0 || taken.kind === "counted") continue;
    if (taken.kind === "duplicate") state.counts.duplicates++;
    else state.counts.strays++;
  }
  return none;
}

/** Queues late values to fill the gaps of a closed slot. */
function correct(state: ForecasterState, index: number, slot: Slot): void {
  for (const key of slot.counts.keys()) {
    const entry = state.entries.get(key);
    const lane = entry?.lanes[index];
    if (entry === undefined || lane === undefined) continue;
    state.pendingWork.corrections.push({ entry, lane, slot: slot.slot, value: rateOf(state, entry, lane, slot) });
  }
}

function noteSeries(state: ForecasterState, key: SeriesKey, table: number, wallMs: number): void {
  const known = state.seen.get(key);
  if (known !== undefined) {
    known.atMs = wallMs;
    return;
  }
  if (state.seen.size >= limits.forecastsKnown) return;
  state.seen.set(key, { table, atMs: wallMs });
  if (!state.settled || !state.members.owns(key)) return;
  // A series not seen before has no history, unless a running replay finds one.
  state.pendingWork.adoptions.push({ key, table, start: state.replay === undefined ? "new" : "wait" });
}

/** Reassigns series at start-up or after a membership change, and reads the history of newly owned ones. */
export function reassignSeries(
  state: ForecasterState,
  { wallMs, nowMs }: Context,
  needsTotal = !state.settled,
): Effects {
  for (const key of [...state.entries.keys()]) if (!state.members.owns(key)) dropEntry(state, key, nowMs);
  let gained = 0;
  for (const [key, { table }] of state.seen) {
    if (state.entries.has(key) || !state.members.owns(key)) continue;
    state.pendingWork.adoptions.push({ key, table, start: "wait" });
    gained++;
  }
  state.settled = true;
  return needsTotal || gained > 0 ? readPast(state, wallMs) : none;
}

/** Builds all series again, because the stored history has gained earlier hours. */
export function rereadHistory(state: ForecasterState, context: Context): Effects {
  for (const key of [...state.entries.keys()]) dropEntry(state, key, context.nowMs);
  state.pendingWork.adoptions = [];
  if (state.replay !== undefined) state.replay.isOutdated = true;
  return reassignSeries(state, context, true);
}

export function readPast(state: ForecasterState, wallMs: number, attempt = 1): Effects {
  if (state.replay !== undefined) {
    state.replay.again = true;
    return none;
  }
  const id = `forecaster/replay/${state.replays++}`;
  state.replay = { id, again: false, attempt };
  const ready = (key: SeriesKey): boolean =>
    state.entries.get(key)?.lanes.every(({ series, lacksHistory }) => series !== undefined && !lacksHistory) === true;
  const heirsOf = heirKeys(state);
  const wants = (key: SeriesKey): boolean => heirsOf(key).some((heir) => state.members.owns(heir) && !ready(heir));
  const replay = createReplay(id, "forecaster", state.horizons, wants, wallMs);
  return [
    { kind: "spawn", id, actor: replay },
    { kind: "tell", to: id, message: { kind: "start" } },
  ];
}

/** Adopts all owned series, including those found only in the history. Each is rebuilt from its history, if any. */
export function onReplayed(state: ForecasterState, replayed: Replayed, context: Context): Effects {
  const { wallMs } = context;
  const { pasts, records, isPartial } = replayed;
  const { again = false, attempt = 1, isOutdated = false } = state.replay ?? {};
  state.replay = undefined;
  if (isOutdated) return readPast(state, wallMs);
  const warnings: Effects = isPartial
    ? [{ kind: "log", level: "warn", event: "pastIncomplete", fields: { attempt } }]
    : [];
  // A series that has been built is not built again, so it would keep the gap.
  if (isPartial && attempt < maxReplayAttempts) return [...warnings, ...readPast(state, wallMs, attempt + 1)];
  state.pasts = pasts;
  restoreTotal(state, pasts);
  const keys = new Set([...state.seen.keys(), ...storedKeys(state)]);
  for (const key of keys) {
    if (!state.members.owns(key)) continue;
    const table = state.seen.get(key)?.table ?? tableOf(state, key);
    if (table === undefined) continue;
    if (!state.seen.has(key)) state.seen.set(key, { table, atMs: wallMs });
    state.pendingWork.adoptions.push({ key, table, start: "past" });
  }
  const fields = { records, series: state.pendingWork.adoptions.length };
  const effects: Effect[] = [...warnings, { kind: "log", level: "info", event: "pastRead", fields }];
  return [...effects, ...(again ? readPast(state, wallMs) : publishTotal(state, context))];
}

function tableOf(state: ForecasterState, key: SeriesKey): number | undefined {
  const { fragment } = partsOfKey(key);
  return state.tails[partitionOfFragment(fragment)]?.view.fragments.get(fragment)?.table;
}

/** Closes the slots whose samples have all been processed. Once it has caught up, it reads those that it has missed. */
export function closeSlots(state: ForecasterState, context: Context): Effects {
  const { wallMs } = context;
  let [isNear, isFar] = [false, false];
  for (const [index, aggregator] of state.aggregators.entries())
    for (const slot of aggregator.close(wallMs, state.sampleQueue.oldestMs())) {
      state.pendingWork.slots.push({ index, slot, entries: state.entries.values() });
      noteTotal(state, index, slot);
      if (horizonNames[index] === "short") noteLoads(state, slot);
      if (horizonNames[index] === "short" && slot.heardMs.size > 0)
        state.sampledUntilMs = (slot.slot + 1) * (state.horizons[index]?.slotMs ?? 0);
      isFar ||= horizonNames[index] === "long";
      isNear = true;
    }
  // Until the total has a history, announced load is added to the current load.
  const isTotalDue = isFar || (isNear && state.total.means.size === 0);
  const hasCaughtUp = isFar && state.total.hasMissed && staleMsOf(state, wallMs) === 0;
  if (hasCaughtUp) state.total.hasMissed = false;
  return [
    ...(isNear ? publishDay(state, context) : none),
    ...(isTotalDue ? publishTotal(state, context) : none),
    ...(hasCaughtUp ? readPast(state, wallMs) : none),
    ...publishStaleness(state, context),
  ];
}

function noteLoads({ seen, declaredShares }: ForecasterState, { counts, heardMs }: Slot): void {
  const spanMs = Math.max(1, ...heardMs.values());
  for (const [key, series] of seen) series.load = ((counts.get(key) ?? 0) * 1000) / spanMs;
  declaredShares.clear();
}

export function forgetOld(state: ForecasterState, { wallMs, nowMs }: Context): void {
  const reachMs = Math.max(...state.horizons.map(({ slotMs, historySlots }) => slotMs * historySlots));
  for (const [key, { atMs }] of state.seen) {
    if (wallMs - atMs <= reachMs && !isGone(state, partsOfKey(key).fragment)) continue;
    state.seen.delete(key);
    dropEntry(state, key, nowMs);
  }
  const slotMs = Math.max(...state.horizons.map((horizon) => horizon.slotMs));
  for (const key of surplusTenantSeries(state.seen, wallMs, slotMs)) {
    state.seen.delete(key);
    dropEntry(state, key, nowMs);
  }
  state.blocks.sweep(nowMs);
  state.forecastCache.sweep(nowMs, slotMs * 6, (fragment) => isGone(state, fragment));
}

/** Whether the metadata is loaded and no longer contains the fragment. */
function isGone(state: ForecasterState, fragment: FragmentId): boolean {
  const tail = state.tails[partitionOfFragment(fragment)];
  return tail === undefined || (tail.loaded && tail.view.seq > 0 && !tail.view.fragments.has(fragment));
}
