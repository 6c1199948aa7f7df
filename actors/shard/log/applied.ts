// Tracks how far a replica has applied its log and how much of that is on disk, and keeps its recent request ids.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Effects, LogRecord, StoreWrite } from "../../../src/base/kernel/effect.js";
import { rejected } from "../../../src/base/kernel/rejected.js";
import { streamSeqOf } from "../../../src/base/names/log-segments.js";
import { lsnOfWindowKey, windowKey, windowRange } from "../../../src/data/fragment/layout.js";
import { copyRecord, decodeRecord, type FragmentRecord } from "../../../src/data/fragment/record.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { hashOf } from "../../../src/data/fragment/request-digest.js";
import type { RequestSet } from "../../../src/data/fragment/request-set.js";
import { createWindow, type RequestWindow } from "../../../src/data/fragment/window.js";
import { type Assembly, assemble } from "../../../src/data/fragment/window-transfer.js";
import { incident, publishStatus } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import { $log, type FragmentRecordAt, type Log, type WithLog } from "./state.js";

const { recentRecords: maxRecent, recentBytes, objectBytes } = shardTuning.recentRecords;

/** Call once `record` is applied. `isWatched`: a change feed will probably ask for it. */
export function noteApplied(state: WithLog, record: FragmentRecord, seq: number, isWatched: boolean): void {
  const { [$log]: log, replica, wiring } = state;
  // The stream was recreated and its sequence restarted, so none of it is known to be on disk.
  if (seq < log.durableSeq) log.durableSeq = 0;
  wiring.reports.noteAdvanced(replica.fragment, seq);
  noteStamp(state);
  // Retaining records is costly, and watchers can read the log.
  if (isWatched || isSparse(replica)) {
    const bytes = changedBytes(record) + objectBytes * (1 + record.changes.length);
    log.recent.push({ record: copyRecord(record), seq, bytes });
    log.recent.trim(maxRecent, recentBytes);
  } else if (log.recent.length > 0) log.recent.take();
}

export function changedBytes(record: FragmentRecord): number {
  return record.changes.reduce((sum, change) => sum + change.position.length + (change.document?.length ?? 0), 0);
}

/** The replica's timestamp was set in this step. */
export function noteStamp(state: WithLog): void {
  state[$log].stampedAtMs = state.stepAtMs;
}

/** How far the log has come on this replica. */
export function logProgress(state: WithLog): Readonly<Pick<Log, "stampedAtMs" | "durableSeq" | "promisedEpoch">> {
  return state[$log];
}

/** The latest consecutive records. They are kept only for watched or partially copied replicas. */
export function recentRecords(state: WithLog): readonly FragmentRecordAt[] {
  return state[$log].recent.items;
}

/** Decodes a log record. If it is corrupt or belongs to another fragment, closes the replica and returns undefined. */
export function readRecord(state: WithLog, log: LogRecord): FragmentRecord | undefined {
  const decoded = decodeRecord(log.bytes, state.wiring.hash);
  if (decoded.ok && decoded.value.fragment === state.config.fragment) return decoded.value;
  const why = decoded.ok ? `it belongs to fragment ${decoded.value.fragment}` : decoded.fault.message;
  state.deferred.push(rejected("log record", why));
  if (state[$log].blockedAtLsn === state.replica.lsn) return undefined;
  state[$log].blockedAtLsn = state.replica.lsn;
  publishStatus(state);
  incident(
    state,
    "recordCorrupt",
    "noticed",
    `the record at sequence ${streamSeqOf(log.seq)} of ${state.log.stream} cannot be used: ${why}`,
  );
  return undefined;
}

/** Records up to `seq` are on disk, so the log may be trimmed that far. */
export function onDurable(state: WithLog, seq: number): Effects {
  // Ignore a sequence from before the replica was emptied.
  if (seq <= state.replica.seq) state[$log].durableSeq = seq;
  publishStatus(state);
  return [];
}

/** Whether an undecodable record keeps the replica from catching up. */
export function isBlocked({ [$log]: log, replica, mode }: WithLog): boolean {
  return log.blockedAtLsn === replica.lsn && mode.kind !== "serving" && !replica.copying;
}

/** The replica has reached the end of the log. */
export function unblock(state: WithLog): void {
  state[$log].blockedAtLsn = undefined;
}

export function emptyWindow({ config, wiring }: Pick<WithLog, "config" | "wiring">): RequestWindow {
  return createWindow(wiring.store, config.fragment, hashOf(config.writer, 0));
}

export function loadWindow(state: WithLog): void {
  state.window = emptyWindow(state);
  const { from, to } = windowRange(state.config.fragment);
  for (const { key, value } of state.wiring.store.range(from, to, false))
    state.window.restore(lsnOfWindowKey(key), value);
}

/** Takes an entry or piece from another replica. Returns the write for an entry that is complete. */
export function receiveWindowEntry(state: WithLog, assembly: Assembly, key: Bytes, value: Bytes): StoreWrite[] {
  const entry = assemble(assembly, key, value);
  if (entry === undefined) return [];
  state.replica.stampMs = Math.max(state.replica.stampMs, state.window.restore(entry.number, entry.value) ?? 0);
  noteStamp(state);
  return [{ key: windowKey(state.config.fragment, entry.number), value: entry.value }];
}

/** Completes the requests of the primary's next record. */
export function withHorizon(state: WithLog, requests: RequestSet, stampMs: number): RequestSet {
  const { writes, receipts, outcomes, legacyMarks } = requests;
  return { writes, receipts, outcomes, legacyMarks, horizon: state.window.horizonAt(state.replica.lsn + 1, stampMs) };
}
