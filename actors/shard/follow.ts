// Brings a follower to the end of the log by reading missing records, or by copying if they are gone.
// - A follower that diverges from the log reports it and is copied again.
// - An empty replica prefers a copy to a long log. If copies keep failing and the log is complete, it replays the log,
//   which may be the only remaining source.
// - An interrupted copy resumes only if the log still has the records needed to finish it. Otherwise, or if the log is
//   trimmed before a finished copy has replayed it, a new copy catches those rows up.
// - A lagging NATS server may serve reads, so a read that is known to be stale is retried a bounded number of times.

import { type Effects, type LogRecord, none, type ReadOutcome } from "../../src/base/kernel/effect.js";
import { type FragmentRecord, lsnBefore } from "../../src/data/fragment/record.js";
import { classify, isConsistent, metadataWrite } from "../../src/data/fragment/replica.js";
import { apply, readRecord } from "./apply.js";
import { type AttachStep, empty, shouldAttach } from "./attach.js";
import { type CatchUpStep, onCatchUpRead, startCatchUp } from "./catchup.js";
import { type CopyStep, isDiskSpaceLow } from "./copy.js";
import { isStoreExhausted } from "./disk-space.js";
import { copyFrom, copyFromPeer, isCopying, retryMs, withTimeout } from "./follower-copy.js";
import { applyBuffered, bufferRecord, isNextBuffered } from "./record-buffer.js";
import { isReady } from "./reshape.js";
import type { Behind, ShardState } from "./state.js";
import { incident, publishStatus } from "./status.js";
import { isDeliveryDelayed } from "./subscription.js";
import { cancel, wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { recordsToRead, maxStaleReads, maxReadAhead, readAheadAfterMs } = shardTuning.following;

/** Starts or restarts the search for the end of the log. */
export function resync(state: ShardState): Effects {
  if (state.replica.sealed) return follow(state);
  const mode = behind();
  state.mode = mode;
  // A damaged replica is copied without consulting the log.
  if (state.checks.damage !== undefined) state.replica.copying = true;
  publishStatus(state);
  if (mustCopy(state)) return copyFromPeer(state, mode);
  const mustWait = state.wiring.shared.openings?.take(state.config.fragment, "follow", state.stepAtMs) === false;
  return mustWait ? none : readTail(state, mode);
}

/** Looks for records that the subscription passed before it included this replica's subjects. */
export function checkLogEnd(state: ShardState): Effects {
  const { mode } = state;
  if (mode.kind === "following") return resync(state);
  return mode.kind === "behind" && mode.tailTicket !== 0 ? readTail(state, mode) : none;
}

/** Tries once to copy from the primary. The rows here are kept until its first chunk arrives. */
export function rebuild(state: ShardState): Effects {
  const { primary, livePeers } = state.assignment;
  if (state.mode.kind !== "behind" || !livePeers.includes(primary) || isDiskSpaceLow(state)) return [];
  const mode = behind();
  state.mode = mode;
  const effects = copyFrom(state, mode, primary);
  if (mode.copy !== undefined) mode.copy.isSuspect = true;
  return effects;
}

export function behind(): Behind {
  return {
    kind: "behind",
    tailTicket: 0,
    catchUp: undefined,
    copy: undefined,
    attach: undefined,
    copyTries: 0,
    search: undefined,
    firstTicket: 0,
    placeTicket: 0,
    readsAll: false,
    staleReads: 0,
    logEnd: undefined,
    awaitsDelivery: false,
  };
}

function mustCopy(state: ShardState): boolean {
  return state.replica.copying || shouldAttach(state);
}

/** Starts a copy, because the ledger changed the fragment's range during a log read and made its result obsolete. */
function copyInstead(state: ShardState, mode: Behind): Effects {
  return isCopying(mode) ? [] : copyFromPeer(state, mode);
}

function readTail(state: ShardState, mode: Behind): Effects {
  mode.awaitsDelivery = false;
  mode.tailTicket = state.tickets.reads.issue("logEnd");
  return withTimeout(state.logReader.last(mode.tailTicket, "last"));
}

export function onFollowTail(state: ShardState, mode: Behind, outcome: ReadOutcome): Effects {
  mode.tailTicket = 0;
  if (mustCopy(state)) return copyInstead(state, mode);
  switch (outcome.kind) {
    case "none":
      return atTail(state, mode);
    case "gone":
    case "unknown":
      return [wake("follow", retryMs)];
    case "record":
      return compare(state, mode, outcome.record);
  }
}

function compare(state: ShardState, mode: Behind, log: LogRecord): Effects {
  const tail = readRecord(state, log);
  if (tail === undefined) return [wake("follow", retryMs)];
  const verdict = classify(state.replica, tail);
  if (verdict === "old" || verdict === "staleEpoch") return atTail(state, mode);
  if (verdict === "apply" && isReady(state, tail) !== "yes") return halt(state, mode, tail);
  // A record at a later sequence may be a superseded append, which only catch-up can tell.
  if (verdict === "apply" && log.seq <= state.replica.seq)
    return [...apply(state, tail, log.seq), ...atTail(state, mode)];
  if (verdict === "diverged") return diverged(state, mode);
  if (isLongToRead(state, mode, tail)) return copyFromPeer(state, mode);
  // Reading the same end of the log again must not restart the timeout.
  if (mode.logEnd?.lsn !== tail.lsn) mode.logEnd = { lsn: tail.lsn, atMs: state.stepAtMs };
  if (shouldAwaitDelivery(state, mode)) return awaitDelivery(mode);
  const { catchUp, effects } = startCatchUp(state, tail.lsn);
  mode.catchUp = catchUp;
  return effects;
}

/**
 * Whether the delayed subscription will deliver the missing records. If a later one is buffered, it has passed them.
 */
function isLeftToSubscription(state: ShardState, { logEnd }: Behind): boolean {
  return isDeliveryDelayed(state, logEnd?.atMs) && state.replication.buffer.length === 0;
}

function shouldAwaitDelivery(state: ShardState, mode: Behind): boolean {
  return (mode.logEnd?.lsn ?? 0) - state.replica.lsn > maxReadAhead && isLeftToSubscription(state, mode);
}

function awaitDelivery(mode: Behind): Effects {
  mode.catchUp = undefined;
  mode.awaitsDelivery = true;
  return [wake("follow", retryMs)];
}

/**
 * If the subscription is delayed, catch-up ends at `logEnd`. Pursuing the current end would mean reading every record.
 */
function afterCatchUp(state: ShardState, mode: Behind): Effects {
  const hasReached = mode.logEnd !== undefined && state.replica.lsn >= mode.logEnd.lsn;
  return hasReached && isDeliveryDelayed(state) ? atTail(state, mode) : proceed(state, mode);
}

/**
 * The primary is waiting for this follower to reach `lsn`, but only while it sees progress. If the backlog consists of
 * other fragments' records there is none, so the few missing records are read directly.
 */
export function readAhead(state: ShardState, lsn: number): Effects {
  const missing = lsn - state.replica.lsn;
  const isNear = state.mode.kind === "following" && missing > 0 && missing <= maxReadAhead;
  const isIdle = state.stepAtMs - state.replication.stampedAtMs > readAheadAfterMs;
  return isNear && isIdle && isDeliveryDelayed(state) ? resync(state) : none;
}

function isLongToRead(
  { replica, assignment, config }: ShardState,
  { readsAll }: Behind,
  tail: FragmentRecord,
): boolean {
  const records = tail.lsn - (config.table.firstLsn ?? 1) + 1;
  return replica.lsn === 0 && !readsAll && records > recordsToRead && assignment.livePeers.length > 0;
}

/**
 * The next record merges a neighbour whose local replica is not ready for that. Waits for it, or falls back to a copy.
 */
function halt(state: ShardState, mode: Behind, record: FragmentRecord): Effects {
  return isReady(state, record) === "never" ? copyFromPeer(state, mode) : [wake("follow", retryMs)];
}

function atTail(state: ShardState, mode: Behind): Effects {
  if (isNextBuffered(state)) return proceed(state, mode);
  if (!isConsistent(state.replica) || (isKnownToBeBehind(state) && mode.staleReads++ < maxStaleReads))
    return [wake("follow", retryMs)];
  return follow(state);
}

/** Whether the subscription, the primary or the ledger has reported a later record. */
function isKnownToBeBehind({ replica, replication, assignment, freshness }: ShardState): boolean {
  const known = Math.max(
    replication.buffer.items.at(-1)?.lsn ?? 0,
    assignment.activatedLsn,
    freshness.target?.lsn ?? 0,
  );
  return known > replica.lsn;
}

function follow(state: ShardState): Effects {
  state.mode = { kind: "following" };
  state.replication.blockedAtLsn = undefined;
  state.replication.copyFailure = undefined;
  state.replication.buffer.take();
  publishStatus(state);
  return [cancel("follow")];
}

/** The replica and the log have different records at the same LSN. The log is authoritative. */
export function diverged(state: ShardState, mode: Behind): Effects {
  const { lsn } = state.replica;
  incident(
    state,
    "replicaDiverged",
    "noticed",
    `the replica on ${state.config.node} differs from the log at LSN ${lsn}; it will be copied from another replica`,
  );
  return copyFromPeer(state, mode);
}

export function onFollowRead(state: ShardState, mode: Behind, outcome: ReadOutcome): Effects {
  const { catchUp } = mode;
  if (catchUp === undefined) return [];
  return onStep(state, mode, onCatchUpRead(state, catchUp, outcome));
}

function onStep(state: ShardState, mode: Behind, step: CatchUpStep): Effects {
  switch (step.kind) {
    case "more":
      if (shouldAwaitDelivery(state, mode)) return [...step.effects, ...awaitDelivery(mode)];
      if (!isNextBuffered(state)) return step.effects;
      mode.catchUp = undefined;
      return [...step.effects, ...proceed(state, mode)];
    case "reached":
      mode.catchUp = undefined;
      return [...step.effects, ...afterCatchUp(state, mode)];
    case "later":
      mode.catchUp = undefined;
      return [...step.effects, wake("follow", retryMs)];
    case "gap":
      mode.catchUp = undefined;
      return [...step.effects, ...copyFromPeer(state, mode)];
  }
}

/** Discards the partial copy and replays the log instead, provided that the log still has its first record. */
export function onFollowFirst(state: ShardState, mode: Behind, outcome: ReadOutcome): Effects {
  mode.firstTicket = 0;
  const first = outcome.kind === "record" ? readRecord(state, outcome.record) : undefined;
  if (first === undefined || lsnBefore(first) !== 0) return [wake("follow", retryMs)];
  mode.readsAll = true;
  state.replication.copyFailure = undefined;
  const clears = empty(state);
  state.replica.copying = false;
  publishStatus(state);
  return [{ kind: "commit", writes: [metadataWrite(state.replica)], clears }, ...readTail(state, mode)];
}

export function onFollowCopy(state: ShardState, mode: Behind, step: CopyStep): Effects {
  switch (step.kind) {
    case "more":
      return step.effects;
    case "done":
      mode.copy = undefined;
      publishStatus(state);
      return [...step.effects, ...proceed(state, mode)];
    case "failed":
      mode.copy = undefined;
      publishStatus(state);
      return [...step.effects, wake("follow", retryMs)];
  }
}

export function onFollowAttach(state: ShardState, mode: Behind, step: AttachStep): Effects {
  if (step.kind === "more") return step.effects;
  mode.attach = undefined;
  publishStatus(state);
  if (step.kind === "failed") return [...step.effects, wake("follow", retryMs)];
  return [...step.effects, ...proceed(state, mode)];
}

/** Applies buffered records in separate steps, then checks the end of the log. */
function proceed(state: ShardState, mode: Behind): Effects {
  if (!isNextBuffered(state)) return readTail(state, mode);
  if (state.replication.isDraining) return [];
  state.replication.isDraining = true;
  return [{ kind: "tell", to: state.config.self, message: { kind: "held" } }, wake("follow", retryMs * 10)];
}

export function drainBuffer(state: ShardState, mode: Behind, maxCount: number): Effects {
  const applied = applyBuffered(state, maxCount);
  return state.replication.isDraining ? applied : [...applied, ...readTail(state, mode)];
}

/** Retries after a timeout or a pause. */
export function onFollowTimer(state: ShardState, mode: Behind): Effects {
  if (isCopying(mode) || mode.catchUp !== undefined) return [];
  if (mustCopy(state)) return copyFromPeer(state, mode);
  if (!mode.awaitsDelivery) return readTail(state, mode);
  if (state.replica.lsn < (mode.logEnd?.lsn ?? 0) && isLeftToSubscription(state, mode)) return awaitDelivery(mode);
  mode.awaitsDelivery = false;
  return afterCatchUp(state, mode);
}

/** Handles a record that the log stream delivers to a follower. */
export function onTailRecord(state: ShardState, log: LogRecord): Effects {
  const record = readRecord(state, log);
  if (record === undefined) return state.mode.kind === "following" ? resync(state) : [];
  if (state.replica.copying) {
    bufferRecord(state, record, log);
    return [];
  }
  switch (classify(state.replica, record)) {
    case "apply":
      if (isReady(state, record) === "yes") return apply(state, record, log.seq);
      return state.mode.kind === "following" ? resync(state) : [];
    case "old":
    case "staleEpoch":
      return [];
    case "gap":
      if (!isStoreExhausted(state)) bufferRecord(state, record, log);
      return state.mode.kind === "following" ? resync(state) : [];
    case "diverged":
      return state.mode.kind === "following" ? resync(state) : [];
  }
}
