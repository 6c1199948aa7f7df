// Applies a log record to the rows and the remembered request ids in one commit, then updates status and watchers.

import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { type Effect, type Effects, type LogRecord, none, type StoreWrite } from "../../../src/base/kernel/effect.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { rowKey } from "../../../src/data/fragment/layout.js";
import { decodeRecord, type FragmentRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import { applyRecord, isSparse } from "../../../src/data/fragment/replica.js";
import type { ReadPlan } from "../../../src/data/fragment/store.js";
import { applyWork } from "../../../src/prediction/load/work.js";
import { encodeSummary, type Link } from "../../../src/replication/tracking/summary.js";
import { endLoad } from "../bulk/index.js";
import { startDigest } from "../checks/index.js";
import { cancel } from "../core/messages.js";
import { indexesOf, isPrimary, publishStatus } from "../core/shard.js";
import { dismissWatchers, isWatched, serveWatchers } from "../feed/index.js";
import { maintainIndexes, uniquePlan, unvalidatedDefs } from "../indexes/index.js";
import {
  changedBytes,
  checkOrder,
  isReplayable,
  isWithinRange,
  noteApplied,
  reportStaleDeletions,
  withoutHarmfulDeletions,
} from "../log/index.js";
import { afterReshape, countChanges, prepareSplit, reshape, reshapePlan } from "../reshape/index.js";
import { recountChanges, trackTtlAndLocks } from "../upkeep/index.js";
import { setMode, type WithReplication } from "./state.js";

/** Applies `record` at `seq`. The caller must have classified it as `apply`. */
export function apply(state: WithReplication, record: FragmentRecord, seq: number): Effects {
  checkOrder(state.replica, record);
  if (isWithinRange(state.replica, record)) return applyChecked(state, record, seq);
  invariant(isReplayable(state.replica, record), "a record changes only rows in its fragment's range");
  return [...applyChecked(state, withoutHarmfulDeletions(state, record), seq), ...reportStaleDeletions(state, record)];
}

function applyChecked(state: WithReplication, record: FragmentRecord, seq: number): Effects {
  const { replica, wiring } = state;
  const keepsStatus = isRoutine(state, record);
  countChanges(state, record);
  recountChanges(state, record);
  const summaries = trackChanges(state, record);
  const loadEnd = endLoad(state, record);
  const bounds = loadEnd ?? reshape(state, record);
  const own = applyRecord(replica, record, seq, state.window.add(record));
  const rows = bounds.writes.length === 0 ? own : [...bounds.writes, ...own];
  const indexEntries = [...trackTtlAndLocks(state, rows), ...maintainIndexes(state, rows)];
  // There may be more entries than a call can have arguments.
  const writes = rows.concat(indexEntries, summaries);
  const work = applyWork(record.changes.length, changedBytes(record), indexEntries.length);
  wiring.load.work?.applied(replica.fragment, work, state.mode.kind === "serving");
  const { clears } = bounds;
  const effects: Effect[] = [clears.length === 0 ? { kind: "commit", writes } : { kind: "commit", writes, clears }];
  noteApplied(state, record, seq, isWatched(state));
  if (record.kind !== "data") effects.push(...afterReshape(state, record), ...rangeTransition(state, record));
  if (loadEnd !== undefined) effects.push(...state.events.transition("loadEnded"), ...prepareSplit(state));
  if (!keepsStatus) publishStatus(state);
  if (record.kind === "verify") effects.push(...startDigest(state, record, targetOf(state)));
  effects.push(...serveWatchers(state));
  if (replica.sealed) effects.push(...dismissWatchers(state));
  return effects;
}

function targetOf({ mode }: WithReplication): number | undefined {
  return mode.kind === "behind" ? mode.catchUp?.targetLsn : undefined;
}

function rangeTransition(state: WithReplication, { kind, mark }: FragmentRecord): Effects {
  if (kind === "seal") {
    if (isPrimary(state)) setMode(state, { kind: "following" });
    return [cancel("open"), ...state.events.transition("sealed")];
  }
  return mark === undefined ? none : state.events.transition(mark.kind === "split" ? "split" : "merged");
}

/** True if the record changes only the position in the replica's status, which `onDurable` publishes later. */
export function isRoutine({ mode, replica }: WithReplication, { kind, epoch }: FragmentRecord): boolean {
  const isAtTail = mode.kind === "serving" || mode.kind === "following";
  const isPlain = replica.lsn > replica.wholeLsn && !isSparse(replica) && replica.indexes.length === 0;
  return kind === "data" && isAtTail && isPlain && !replica.isLoading && epoch === replica.epoch;
}

/** Adds the record to the node's change history, in the record's commit. Call before the record changes the replica's range. */
function trackChanges(state: WithReplication, record: FragmentRecord): StoreWrite[] {
  const { fragment, lsn, previousHash, mark } = record;
  // A summary cannot list the rows of a load. The gap makes a catch-up compare all rows.
  if (record.kind === "load") return [];
  if (mark === undefined) return [summarize(state, fragment, record)];
  if (mark.kind === "split") {
    const parent = { fragment, lsn: lsn - 1, hash: previousHash, from: emptyBytes };
    return [summarize(state, fragment, record), summarize(state, mark.child, record, parent)];
  }
  const { to: from = emptyBytes } = state.replica.range;
  return [summarize(state, fragment, record, { fragment: mark.right, lsn: mark.rightLsn, hash: mark.rightHash, from })];
}

function summarize(state: WithReplication, fragment: FragmentId, record: FragmentRecord, link?: Link): StoreWrite {
  const page = { fragment, firstLsn: record.lsn, lastLsn: record.lsn, bytes: encodeSummary(record, link) };
  return state.wiring.parking.history.append(state.replica.prefix, page);
}

// The reads of applying records: old rows for index maintenance, and request ids for a split or merge.

/** Plans nothing unless the record is the replica's next one. */
export function nextRecordPlan(state: WithReplication, log: LogRecord): ReadPlan {
  const records = unapplied(state, [log]).filter((record) => lsnBefore(record) === state.replica.lsn);
  return planOf(state, records);
}

export function recordsPlan(state: WithReplication, logs: readonly LogRecord[]): ReadPlan {
  return planOf(state, unapplied(state, logs));
}

/** A serving primary has read everything when it built the record. */
function unapplied({ mode, replica, wiring }: WithReplication, logs: readonly LogRecord[]): readonly FragmentRecord[] {
  if (mode.kind === "serving" || replica.copying) return [];
  return logs.flatMap(({ bytes }) => {
    const record = decodeRecord(bytes, wiring.hash);
    return record.ok && record.value.lsn > replica.lsn ? record.value : [];
  });
}

function* planOf(state: WithReplication, records: readonly FragmentRecord[]): ReadPlan {
  for (const { mark } of records)
    if (mark !== undefined) yield* reshapePlan(state, mark.kind === "absorb" ? mark.right : undefined);
  const indexes = indexesOf(state);
  if (indexes === undefined) return;
  const changes = records.flatMap((record) => record.changes);
  yield changes.map(({ position }) => rowKey(state.replica.prefix, position));
  yield* uniquePlan(state, unvalidatedDefs(indexes), () => changes);
}
