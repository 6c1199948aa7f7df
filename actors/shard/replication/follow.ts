// Brings a follower to the end of the log by reading missing records, or by copying if they are gone.
// - A follower that diverges from the log reports it and is copied again.
// - An empty replica prefers a copy to a long log. If copies keep failing and the log is complete, it replays the log,
//   which may be the only remaining source.
// - An interrupted copy resumes only if the log still has the records needed to finish it. Otherwise, or if the log is
//   trimmed before a finished copy has replayed it, a new copy catches those rows up.
// - A lagging NATS server may serve reads, so a read that is known to be stale is retried a bounded number of times.

import {
  type AskOutcome,
  type Effects,
  type LogRecord,
  none,
  type ReadOutcome,
  type Ticket,
} from "../../../src/base/kernel/effect.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { type FragmentRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import { baselinesOf, classify, isConsistent, metadataWrite } from "../../../src/data/fragment/replica.js";
import { isDamaged } from "../checks/index.js";
import {
  copyFailed,
  distrustLocalRows,
  empty,
  forgetCopyFailure,
  hasSpaceForCopy,
  incomingTransfer,
  isDiskSpaceLow,
  onOffer,
  searchSource,
  shouldAttach,
  startAttach,
  startCopy,
  type TransferStep,
} from "../copies/index.js";
import { cancel, wake } from "../core/messages.js";
import { incident, isStoreExhausted, publishStatus } from "../core/shard.js";
import { logProgress, readRecord, unblock } from "../log/index.js";
import { awaitedLsn } from "../reads/index.js";
import { isReady } from "../reshape/index.js";
import { shardTuning } from "../tuning.js";
import { apply } from "./apply.js";
import { type CatchUpStep, onCatchUpRead, startCatchUp } from "./catchup.js";
import { applyBuffered, bufferRecord, isNextBuffered } from "./record-buffer.js";
import { $replication, type Behind, setMode, type WithReplication } from "./state.js";

const { recordsToRead, maxStaleReads, maxReadAhead, readAheadAfterMs } = shardTuning.following;
const { retryMs, copyTriesBeforeLog } = shardTuning.copies;

/** Starts or restarts the search for the end of the log. */
export function resync(state: WithReplication): Effects {
  if (state.replica.sealed) return follow(state);
  const mode = behind();
  setMode(state, mode);
  // A damaged replica is copied without consulting the log.
  if (isDamaged(state)) state.replica.copying = true;
  publishStatus(state);
  if (mustCopy(state)) return copyFromPeer(state, mode);
  const mustWait = !state.wiring.turns.openings.take(state.config.fragment, "follow", state.stepAtMs);
  return mustWait ? none : readTail(state, mode);
}

/** Looks for records that the subscription passed before it included this replica's subjects. */
export function checkLogEnd(state: WithReplication): Effects {
  const { mode } = state;
  if (mode.kind === "following") return resync(state);
  return mode.kind === "behind" && mode.tailTicket !== 0 ? readTail(state, mode) : none;
}

/** Tries once to copy from the primary. The rows here are kept until its first chunk arrives. */
export function rebuild(state: WithReplication): Effects {
  const { primary, livePeers } = state.assignment;
  if (state.mode.kind !== "behind" || !livePeers.includes(primary) || isDiskSpaceLow(state)) return [];
  const mode = behind();
  setMode(state, mode);
  const effects = copyFrom(state, mode, [primary]);
  distrustLocalRows(state);
  return effects;
}

export function behind(): Behind {
  return {
    kind: "behind",
    tailTicket: 0,
    catchUp: undefined,
    copyTries: 0,
    firstTicket: 0,
    placeTicket: 0,
    readsAll: false,
    staleReads: 0,
    logEnd: undefined,
    awaitsDelivery: false,
  };
}

function mustCopy(state: WithReplication): boolean {
  return state.replica.copying || shouldAttach(state);
}

/** Starts a copy, because the ledger changed the fragment's range during a log read and made its result obsolete. */
function copyInstead(state: WithReplication, mode: Behind): Effects {
  return isCopying(state) ? [] : copyFromPeer(state, mode);
}

function readTail(state: WithReplication, mode: Behind): Effects {
  mode.awaitsDelivery = false;
  mode.tailTicket = state.tickets.reads.issue("logEnd");
  return withTimeout(state.logReader.last(mode.tailTicket, "last"));
}

export function onFollowTail(state: WithReplication, mode: Behind, outcome: ReadOutcome): Effects {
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

function compare(state: WithReplication, mode: Behind, log: LogRecord): Effects {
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
function isLeftToSubscription(state: WithReplication, { logEnd }: Behind): boolean {
  return isDeliveryDelayed(state, logEnd?.atMs) && state[$replication].buffer.length === 0;
}

function shouldAwaitDelivery(state: WithReplication, mode: Behind): boolean {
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
function afterCatchUp(state: WithReplication, mode: Behind): Effects {
  const hasReached = mode.logEnd !== undefined && state.replica.lsn >= mode.logEnd.lsn;
  return hasReached && isDeliveryDelayed(state) ? atTail(state, mode) : proceed(state, mode);
}

/**
 * The primary is waiting for this follower to reach `lsn`, but only while it sees progress. If the backlog consists of
 * other fragments' records there is none, so the few missing records are read directly.
 */
export function readAhead(state: WithReplication, lsn: number): Effects {
  const missing = lsn - state.replica.lsn;
  const isNear = state.mode.kind === "following" && missing > 0 && missing <= maxReadAhead;
  const isIdle = state.stepAtMs - logProgress(state).stampedAtMs > readAheadAfterMs;
  return isNear && isIdle && isDeliveryDelayed(state) ? resync(state) : none;
}

function isLongToRead(
  { replica, assignment, config }: WithReplication,
  { readsAll }: Behind,
  tail: FragmentRecord,
): boolean {
  const records = tail.lsn - (config.table.firstLsn ?? 1) + 1;
  return replica.lsn === 0 && !readsAll && records > recordsToRead && assignment.livePeers.length > 0;
}

/**
 * The next record merges a neighbour whose local replica is not ready for that. Waits for it, or falls back to a copy.
 */
function halt(state: WithReplication, mode: Behind, record: FragmentRecord): Effects {
  return isReady(state, record) === "never" ? copyFromPeer(state, mode) : [wake("follow", retryMs)];
}

function atTail(state: WithReplication, mode: Behind): Effects {
  if (isNextBuffered(state)) return proceed(state, mode);
  if (!isConsistent(state.replica) || (isKnownToBeBehind(state) && mode.staleReads++ < maxStaleReads))
    return [wake("follow", retryMs)];
  return follow(state);
}

/** Whether the subscription, the primary or the ledger has reported a later record. */
function isKnownToBeBehind(state: WithReplication): boolean {
  const delivered = state[$replication].buffer.items.at(-1)?.lsn ?? 0;
  return Math.max(delivered, state.assignment.activatedLsn, awaitedLsn(state) ?? 0) > state.replica.lsn;
}

/** Whether the subscription has yet to deliver records that were written before host time `beforeMs`. */
function isDeliveryDelayed({ wiring, log, stepAtMs }: WithReplication, beforeMs = stepAtMs): boolean {
  return wiring.load.isDeliveryDelayed(log.stream, beforeMs, stepAtMs);
}

/** The primary has reported `lsn`, which has not arrived in time. The subscription may have missed a record. */
export function onRecordOverdue(state: WithReplication, lsn: number): Effects {
  return state.mode.kind === "following" && lsn > state.replica.lsn && !isDeliveryDelayed(state) ? resync(state) : none;
}

function follow(state: WithReplication): Effects {
  setMode(state, { kind: "following" });
  unblock(state);
  forgetCopyFailure(state);
  state[$replication].buffer.take();
  publishStatus(state);
  return [cancel("follow")];
}

/** The replica and the log have different records at the same LSN. The log is authoritative. */
function diverged(state: WithReplication, mode: Behind): Effects {
  const { lsn } = state.replica;
  incident(
    state,
    "replicaDiverged",
    "noticed",
    `the replica on ${state.config.node} differs from the log at LSN ${lsn}; it will be copied from another replica`,
  );
  return copyFromPeer(state, mode);
}

export function onFollowRead(state: WithReplication, mode: Behind, outcome: ReadOutcome): Effects {
  const { catchUp } = mode;
  if (catchUp === undefined) return [];
  return onStep(state, mode, onCatchUpRead(state, catchUp, outcome));
}

function onStep(state: WithReplication, mode: Behind, step: CatchUpStep): Effects {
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
export function onFollowFirst(state: WithReplication, mode: Behind, outcome: ReadOutcome): Effects {
  mode.firstTicket = 0;
  const first = outcome.kind === "record" ? readRecord(state, outcome.record) : undefined;
  if (first === undefined || lsnBefore(first) !== 0) return [wake("follow", retryMs)];
  mode.readsAll = true;
  forgetCopyFailure(state);
  const clears = empty(state);
  state.replica.copying = false;
  publishStatus(state);
  return [{ kind: "commit", writes: [metadataWrite(state.replica)], clears }, ...readTail(state, mode)];
}

export function onFollowTransfer(state: WithReplication, mode: Behind, step: TransferStep): Effects {
  if (step.kind === "more") return step.effects;
  publishStatus(state);
  return [...step.effects, ...(step.kind === "done" ? proceed(state, mode) : [wake("follow", retryMs)])];
}

/** Applies buffered records in separate steps, then checks the end of the log. */
function proceed(state: WithReplication, mode: Behind): Effects {
  if (!isNextBuffered(state)) return readTail(state, mode);
  if (state[$replication].isDraining) return [];
  state[$replication].isDraining = true;
  return [{ kind: "tell", to: state.config.self, message: { kind: "held" } }, wake("follow", retryMs * 10)];
}

export function drainBuffer(state: WithReplication, mode: Behind, maxCount: number): Effects {
  const applied = applyBuffered(state, maxCount);
  return state[$replication].isDraining ? applied : [...applied, ...readTail(state, mode)];
}

/** Retries after a timeout or a pause. */
export function onFollowTimer(state: WithReplication, mode: Behind): Effects {
  if (isCopying(state) || mode.catchUp !== undefined) return [];
  if (mustCopy(state)) return copyFromPeer(state, mode);
  if (!mode.awaitsDelivery) return readTail(state, mode);
  if (state.replica.lsn < (mode.logEnd?.lsn ?? 0) && isLeftToSubscription(state, mode)) return awaitDelivery(mode);
  mode.awaitsDelivery = false;
  return afterCatchUp(state, mode);
}

/** Handles a record that the log stream delivers to a follower. */
export function onTailRecord(state: WithReplication, log: LogRecord): Effects {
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

// Whether, when and from which replica a follower is copied.

function withTimeout(read: Effects): Effects {
  return [...read, wake("follow", retryMs * 10)];
}

function isCopying(state: WithReplication): boolean {
  return incomingTransfer(state) !== undefined;
}

/**
 * A full copy uses the least busy peer. A copy-on-write move prefers the primary, to minimize catch-up before the
 * handover. So does a repair, because the primary is in the majority.
 */
function copyFromPeer(state: WithReplication, mode: Behind): Effects {
  if (!hasSpaceForCopy(state)) return [...copyFailed(state, "the disk is nearly full"), wake("follow", retryMs * 10)];
  if (mode.copyTries >= copyTriesBeforeLog && mayReadAll(state)) return readFirst(state, mode);
  return isInterrupted(state) ? readPlace(state, mode) : chooseSource(state, mode);
}

/** True for a partial copy whose subsequent log records are not buffered. */
function isInterrupted({ replica: { place }, [$replication]: replication, assignment }: WithReplication): boolean {
  return (
    place !== undefined &&
    assignment.sparse === undefined &&
    !replication.buffer.items.some(({ before }) => before === place.lsn)
  );
}

/** Checks whether the log still has the records that follow the partial copy. */
function readPlace(state: WithReplication, mode: Behind): Effects {
  mode.placeTicket = state.tickets.reads.issue("copyResume");
  const { seq = 0, lsn = 0 } = state.replica.place ?? {};
  return withTimeout(state.logReader.next(mode.placeTicket, seq, lsn));
}

export function onFollowPlace(state: WithReplication, mode: Behind, outcome: ReadOutcome): Effects {
  mode.placeTicket = 0;
  if (isCopying(state)) return [];
  const { replica } = state;
  const next = outcome.kind === "record" ? readRecord(state, outcome.record) : undefined;
  if (replica.place !== undefined && next !== undefined && lsnBefore(next) > replica.place.lsn) {
    replica.baselines = baselinesOf(replica);
    replica.place = undefined;
  }
  return chooseSource(state, mode);
}

function chooseSource(state: WithReplication, mode: Behind): Effects {
  if (isOrdinary(state) && state.assignment.livePeers.length > 1) {
    const effects = searchSource(state);
    publishStatus(state);
    return effects;
  }
  return copyFrom(state, mode, primaryFirst(state));
}

/** Handles a peer's CPU report or timeout, and starts the copy after the last one. */
export function onFollowOffer(state: WithReplication, mode: Behind, ticket: Ticket, outcome: AskOutcome): Effects {
  const sources = onOffer(state, ticket, outcome);
  return sources === undefined ? none : copyFrom(state, mode, sources);
}

/** Each failed attempt moves on to the next of `sources`. */
function copyFrom(state: WithReplication, mode: Behind, sources: readonly NodeId[]): Effects {
  const source = sources[mode.copyTries++ % Math.max(1, sources.length)];
  if (source === undefined) return [...copyFailed(state, "no other replica is up"), wake("follow", retryMs)];
  const effects = state.assignment.sparse === undefined ? startCopy(state, source) : startAttach(state, source);
  publishStatus(state);
  return effects;
}

function isOrdinary(state: WithReplication): boolean {
  return state.assignment.sparse === undefined && !isDamaged(state);
}

/**
 * Whether the log may be replayed from its start. After a split or merge it may not, because early records may contain
 * rows that another local fragment now owns.
 */
function mayReadAll(state: WithReplication): boolean {
  return isOrdinary(state) && state.assignment.reshaped !== true;
}

/** Checks whether the log still has its first record. */
function readFirst(state: WithReplication, mode: Behind): Effects {
  mode.copyTries = 0;
  mode.firstTicket = state.tickets.reads.issue("logStart");
  return withTimeout(state.logReader.next(mode.firstTicket, 0, 0));
}

function primaryFirst({ assignment: { primary, livePeers } }: WithReplication): readonly NodeId[] {
  return livePeers.toSorted((a, b) => Number(b === primary) - Number(a === primary));
}
