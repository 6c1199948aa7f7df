// Applies a log record to the rows and the remembered request ids in one commit, then updates status and watchers.

import { type Effect, type Effects, type LogRecord, none } from "../../src/base/kernel/effect.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { streamSeqOf } from "../../src/base/names/log-segments.js";
import { decodeRecord, type FragmentRecord } from "../../src/data/fragment/record.js";
import { applyRecord, isSparse } from "../../src/data/fragment/replica.js";
import { applyWork } from "../../src/prediction/load/work.js";
import { trackChanges } from "./change-history.js";
import { dismissWatchers, serveWatchers } from "./changes.js";
import { startDigest } from "./digest.js";
import { maintainIndexes } from "./indexes.js";
import { checkOrder } from "./invariants.js";
import { transition } from "./lifecycle.js";
import { recountChanges } from "./recount.js";
import { afterReshape, countChanges, reshape } from "./reshape.js";
import { isReplayable, isWithinRange, reportStaleDeletions, withoutHarmfulDeletions } from "./stale-deletions.js";
import type { ShardState } from "./state.js";
import { incident, publishStatus } from "./status.js";
import { trackTtlAndLocks } from "./ttl.js";
import { shardTuning } from "./tuning.js";

const { recentRecords, recentBytes, watchedForMs } = shardTuning.recentRecords;

/** Applies `record` at `seq`. The caller must have classified it as `apply`. */
export function apply(state: ShardState, record: FragmentRecord, seq: number): Effects {
  checkOrder(state.replica, record);
  if (isWithinRange(state.replica, record)) return applyChecked(state, record, seq);
  invariant(isReplayable(state.replica, record), "a record changes only rows in its fragment's range");
  return [...applyChecked(state, withoutHarmfulDeletions(state, record), seq), ...reportStaleDeletions(state, record)];
}

function applyChecked(state: ShardState, record: FragmentRecord, seq: number): Effects {
  const { replica, wiring } = state;
  const keepsStatus = isRoutine(state, record);
  countChanges(state, record);
  recountChanges(state, record);
  const summaries = trackChanges(state, record);
  const bounds = reshape(state, record);
  const own = applyRecord(replica, record, seq, state.window.add(record));
  const rows = bounds.writes.length === 0 ? own : [...bounds.writes, ...own];
  const indexEntries = [...trackTtlAndLocks(state, rows), ...maintainIndexes(state, rows)];
  // There may be more entries than a call can have arguments.
  const writes = rows.concat(indexEntries, summaries);
  const work = applyWork(record.changes.length, changedBytes(record), indexEntries.length);
  wiring.shared.work?.applied(replica.fragment, work, state.mode.kind === "serving");
  const { clears } = bounds;
  const effects: Effect[] = [clears.length === 0 ? { kind: "commit", writes } : { kind: "commit", writes, clears }];
  // The stream was recreated and its sequence restarted, so none of it is known to be on disk.
  if (seq < state.replication.durableSeq) state.replication.durableSeq = 0;
  wiring.shared.advanced.set(replica.fragment, seq);
  state.replication.stampedAtMs = state.stepAtMs;
  remember(state, record, seq);
  if (record.kind !== "data") effects.push(...afterReshape(state, record), ...rangeTransition(state, record));
  if (!keepsStatus) publishStatus(state);
  if (record.kind === "verify") effects.push(...startDigest(state, record));
  effects.push(...serveWatchers(state));
  if (replica.sealed) effects.push(...dismissWatchers(state));
  return effects;
}

function rangeTransition(state: ShardState, { kind, mark }: FragmentRecord): Effects {
  if (kind === "seal") return transition(state, "sealed");
  return mark === undefined ? none : transition(state, mark.kind === "split" ? "split" : "merged");
}

/** True if the record changes only the position in the replica's status, which `onDurable` publishes later. */
export function isRoutine({ mode, replica }: ShardState, { kind, epoch }: FragmentRecord): boolean {
  const isAtTail = mode.kind === "serving" || mode.kind === "following";
  const isPlain = replica.lsn > replica.wholeLsn && !isSparse(replica) && replica.indexes.length === 0;
  return kind === "data" && isAtTail && isPlain && epoch === replica.epoch;
}

/** Records up to `seq` are on disk, so the log may be trimmed that far. */
export function onDurable(state: ShardState, seq: number): Effects {
  // Ignore a sequence from before the replica was emptied.
  if (seq <= state.replica.seq) state.replication.durableSeq = seq;
  publishStatus(state);
  return [];
}

/**
 * Caches records only for watched or partially copied replicas: retaining them is costly, and watchers can read the
 * log.
 */
function remember(state: ShardState, record: FragmentRecord, seq: number): void {
  const isWatched = state.feed.watchers.size > 0 || state.stepAtMs - state.feed.watchedAtMs < watchedForMs;
  if (!isWatched && !isSparse(state.replica)) {
    if (state.feed.recent.length > 0) state.feed.recent.take();
    return;
  }
  state.feed.recent.push({ record, seq, bytes: changedBytes(record) + 256 });
  state.feed.recent.trim(recentRecords, recentBytes);
}

function changedBytes(record: FragmentRecord): number {
  return record.changes.reduce((sum, change) => sum + change.position.length + (change.document?.length ?? 0), 0);
}

/** Decodes a log record. If it is corrupt or belongs to another fragment, closes the replica and returns undefined. */
export function readRecord(state: ShardState, log: LogRecord): FragmentRecord | undefined {
  const decoded = decodeRecord(log.bytes, state.wiring.hash);
  if (decoded.ok && decoded.value.fragment === state.config.fragment) return decoded.value;
  const why = decoded.ok ? `it belongs to fragment ${decoded.value.fragment}` : decoded.fault.message;
  state.deferred.push(rejected("log record", why));
  if (state.replication.blockedAtLsn === state.replica.lsn) return undefined;
  state.replication.blockedAtLsn = state.replica.lsn;
  publishStatus(state);
  incident(
    state,
    "recordCorrupt",
    "noticed",
    `the record at sequence ${streamSeqOf(log.seq)} of ${state.log.stream} cannot be used: ${why}`,
  );
  return undefined;
}
