// Takes a replica from its appointment as primary of epoch e to serving. Before it serves:
// - Every live peer has reported its position and promised not to serve older epochs (I7). The leader marks an
//   unresponsive node as down once its lease has expired.
// - The first record of epoch e is in the log, which fences out older primaries (I3).
// - No queried peer is ahead. Data that the log lost (bit rot, an older disk, a deleted stream) is copied from the most
//   advanced replica, followed by a `rebase` record. If no replica has it, the fragment stays closed and reports it.
//   It also does so while a replica that may have more is down.
// A partially copied replica can open once it has applied the log, but cannot be copied. If it alone has some records,
// promotion of another replica waits until it is complete.

import type { PeerRequest, ReplicaPosition } from "../../../src/api/protocol/peer.js";
import { supports } from "../../../src/base/config/versions.js";
import { sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, LogRecord, ReadOutcome, Ticket } from "../../../src/base/kernel/effect.js";
import { mayHaveLostWrites } from "../../../src/base/kernel/lost-versions.js";
import { segmentOf, segmentStart, streamSeqOf } from "../../../src/base/names/log-segments.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import { type FragmentRecord, lsnBefore, type RecordKind, zeroHash } from "../../../src/data/fragment/record.js";
import { classify, isAbandoned, isConsistent, isOvertakenSkip, isSparse } from "../../../src/data/fragment/replica.js";
import { isSuperseded } from "../../../src/data/fragment/superseded.js";
import { incomingTransfer, startCopy, type TransferStep } from "../copies/index.js";
import { cancel, wake } from "../core/messages.js";
import { incident, publishStatus, readPeerAnswer } from "../core/shard.js";
import {
  inFlight,
  isRedirected,
  logIsMoving,
  logProgress,
  noteOpeningFence,
  readRecord,
  submitMark,
  submitSkip,
} from "../log/index.js";
import { isReady } from "../reshape/index.js";
import { shardTuning } from "../tuning.js";
import { rejectWrites } from "../writes/index.js";
import { apply } from "./apply.js";
import {
  type CatchUpStep,
  onCatchUpRead,
  type StartedCatchUp,
  startCatchUp,
  startProbe,
  startSearch,
} from "./catchup.js";
import { $replication, type Opening, setMode, type Tail, type WithReplication } from "./state.js";

const { retryMs } = shardTuning.promotion;

/** Restarts promotion: reads the log's tail and queries the live peers. Queued requests are kept. */
export function promote(state: WithReplication): Effects {
  if (state.replica.sealed) return retire(state);
  const mode: Opening = {
    kind: "opening",
    epoch: state.assignment.epoch,
    tail: undefined,
    delivered: undefined,
    tailTicket: 0,
    asked: new Map(),
    positions: new Map(),
    catchUp: undefined,
    rechecked: false,
    searchedSeq: 0,
    skippedLsn: 0,
    isRedirected: false,
    stuck: state.mode.kind === "opening" && state.mode.stuck,
  };
  setMode(state, mode);
  const effects = state.events.transition("opening");
  publishStatus(state);
  if (!state.wiring.turns.openings.take(state.config.fragment, "open", state.stepAtMs)) return effects;
  return [...effects, cancel("follow"), ...readTail(state, mode), ...askPeers(state, mode), wake("open", retryMs)];
}

/** Stops serving a fragment that was closed for a merge. Its left neighbour takes over its range. */
function retire(state: WithReplication): Effects {
  const effects = state.events.transition("sealed");
  setMode(state, { kind: "following" });
  publishStatus(state);
  return [cancel("open"), ...effects];
}

function readTail(state: WithReplication, mode: Opening): Effects {
  mode.tailTicket = state.tickets.reads.issue("logEnd");
  return state.logReader.last(mode.tailTicket, "final");
}

function askPeers(state: WithReplication, mode: Opening): Effects {
  const effects: Effect[] = [];
  for (const peer of state.assignment.livePeers) {
    if (mode.positions.has(peer) || [...mode.asked.values()].includes(peer)) continue;
    const ticket = state.tickets.asks.issue("position");
    mode.asked.set(ticket, peer);
    const body: PeerRequest = { kind: "position", fragment: state.config.fragment, epoch: mode.epoch };
    effects.push({
      kind: "ask",
      subject: subjects.peer(peer),
      body,
      timeoutMs: state.config.timing.askTimeoutMs / 2,
      ticket,
    });
  }
  return effects;
}

export function onOpenTail(state: WithReplication, mode: Opening, outcome: ReadOutcome, context: Context): Effects {
  mode.tailTicket = 0;
  if (outcome.kind === "unknown" || outcome.kind === "gone") return [];
  if (outcome.kind === "none") mode.tail = emptyTail(state);
  else {
    const record = readRecord(state, outcome.record);
    if (record === undefined)
      return stuck(state, mode, "recordCorrupt", `the last record in ${state.log.stream} is damaged`);
    const lsn = isOvertakenSkip(state.replica, record) ? lsnBefore(record) : record.lsn;
    mode.tail = { ...tailAt(record, outcome.record), lsn };
  }
  const { delivered } = mode;
  if (delivered !== undefined && delivered.lsn > mode.tail.lsn) mode.tail = delivered;
  return decide(state, mode, context);
}

/** An empty segment continues after the previous one, or after the split that created the fragment, or at LSN 1. */
function emptyTail({ assignment, config }: WithReplication): Tail {
  const { lsn = 0, hash = zeroHash } = assignment.segmentStart ?? assignment.base ?? {};
  return { kind: "epoch", lsn, epoch: 0, seq: segmentStart(config.log.segment), hash };
}

export function onPosition(
  state: WithReplication,
  mode: Opening,
  ticket: Ticket,
  outcome: AskOutcome,
  context: Context,
): Effects {
  const peer = mode.asked.get(ticket);
  if (peer === undefined) return [];
  mode.asked.delete(ticket);
  if (outcome.kind !== "answer") return [];
  const answer = readPeerAnswer(state, outcome.body);
  if (!answer.ok || !("position" in answer.value)) return [];
  const { position } = answer.value;
  const isSource = !isSuperseded(position, state.assignment);
  mode.positions.set(peer, isSource ? position : { ...position, partial: true, sparse: false });
  return decide(state, mode, context);
}

/** Retries unanswered requests to the peers that are still live. */
export function onOpenTimer(state: WithReplication, mode: Opening, context: Context): Effects {
  const again: Effect = wake("open", retryMs);
  if (isBusy(state) || mode.catchUp !== undefined) return [again];
  const tail = mode.tail === undefined && mode.tailTicket === 0 ? readTail(state, mode) : [];
  return [again, ...tail, ...askPeers(state, mode), ...decide(state, mode, context)];
}

/** Call when the set of live peers has changed. */
export function onPeersChanged(state: WithReplication, mode: Opening, context: Context): Effects {
  return [...askPeers(state, mode), ...decide(state, mode, context)];
}

/** Applies the predecessor's last records as they are delivered, which saves reading them. */
export function onOpenRecord(state: WithReplication, mode: Opening, log: LogRecord, context: Context): Effects {
  if (isBusy(state)) return [];
  const record = readRecord(state, log);
  // A record that arrives after one with a higher LSN is a delayed append.
  if (record === undefined || record.lsn < mode.skippedLsn) return [];
  if (!extend(state, mode, record, log)) {
    mode.skippedLsn = record.lsn;
    return [];
  }
  return [...apply(state, record, log.seq), ...decide(state, mode, context)];
}

/**
 * Handles a record that the previous primary appended ahead of this epoch's first one. If it can be applied, promotion
 * continues without querying the peers again.
 */
export function onMarkerOvertaken(
  state: WithReplication,
  mode: Opening,
  log: LogRecord,
  context: Context,
): Effects | undefined {
  const record = readRecord(state, log);
  if (record === undefined || !extend(state, mode, record, log)) return undefined;
  return [...apply(state, record, log.seq), ...decide(state, mode, context)];
}

/** Advances the known tail if `record` is the next one and not from a newer epoch. */
function extend(state: WithReplication, mode: Opening, record: FragmentRecord, log: LogRecord): boolean {
  const { replica } = state;
  if (replica.copying || record.epoch > mode.epoch || classify(replica, record) !== "apply") return false;
  if (isReady(state, record) !== "yes") return false;
  mode.delivered = { ...tailAt(record, log), mayContinue: log.isShared === true || record.continuation !== undefined };
  if (mode.tail !== undefined && record.lsn > mode.tail.lsn) mode.tail = mode.delivered;
  return true;
}

function tailAt({ kind, lsn, epoch, hash }: FragmentRecord, { seq, fence, isShared }: LogRecord): Tail {
  const tail = { kind, lsn, epoch, seq, hash };
  return fence === undefined || isShared ? tail : { ...tail, previousSeq: segmentStart(segmentOf(seq)) + fence };
}

/** Whether an append or a copy is running. */
function isBusy(state: WithReplication): boolean {
  return inFlight(state) !== undefined || incomingTransfer(state) !== undefined;
}

function decide(state: WithReplication, mode: Opening, context: Context): Effects {
  const { tail } = mode;
  if (tail === undefined || isBusy(state) || mode.catchUp !== undefined) return [];
  if (state.replica.sealed) return retire(state);
  if (mode.isRedirected) return [];
  if (tail.mayContinue === true) return readFinal(state, mode);
  if (state.assignment.livePeers.some((peer) => !mode.positions.has(peer)) && !isFreshChild(state, mode, tail))
    return [];
  const newest = newestEpoch(state, mode, tail);
  if (newest > mode.epoch) return waitForLedger(state, mode, newest);
  const best = bestPeer(mode);
  const own = isConsistent(state.replica) ? state.replica.lsn : -1;
  if (sparsePeerBeyond(mode, Math.max(own, tail.lsn, best?.position.lsn ?? 0))) return askAgain(mode);
  const beyondLog = Math.max(own, best?.position.lsn ?? 0) > tail.lsn;
  if (beyondLog && !mode.rechecked) return recheckTail(state, mode);
  if (best !== undefined && best.position.lsn > Math.max(own, tail.lsn)) return copyFrom(state, mode, best.peer);
  if (tail.lsn > state.replica.lsn && !state.replica.copying)
    return catchUp(mode, startCatchUp(state, tail.lsn, tail.seq));
  if (own < 0) return best === undefined ? waitForPeers(state, mode) : copyFrom(state, mode, best.peer);
  if (mode.searchedSeq !== tail.seq) {
    if (mayHideRecords(state, tail)) return catchUp(mode, startSearch(state, tail.seq));
    if (tail.previousSeq !== undefined && !isRedirected(state))
      return catchUp(mode, startProbe(state, tail.previousSeq, tail.seq));
  }
  return openAt(state, mode, tail, best?.peer, context);
}

/** The previous primary switched to shared log messages again after the log was read. Those must be fenced too. */
function readFinal(state: WithReplication, mode: Opening): Effects {
  mode.tail = undefined;
  mode.delivered = undefined;
  return readTail(state, mode);
}

/**
 * A newer epoch exists, so this node's view is stale and it must not start its epoch in the log. The epoch is reported
 * because a ledger that lost its tail has to advance past it.
 */
function waitForLedger(state: WithReplication, mode: Opening, newestEpoch: number): Effects {
  if (newestEpoch > state[$replication].seenEpoch) {
    state[$replication].seenEpoch = newestEpoch;
    publishStatus(state);
  }
  return askAgain(mode);
}

/** Makes the next timer tick query the log and all peers again. */
function askAgain(mode: Opening): Effects {
  mode.tail = undefined;
  mode.positions.clear();
  return [];
}

/** A replica is ahead of the tail. Reads the tail again, in case the read merely preceded the replica's reply. */
function recheckTail(state: WithReplication, mode: Opening): Effects {
  mode.rechecked = true;
  mode.tail = undefined;
  return readTail(state, mode);
}

/**
 * Appends the new epoch's first record. The replica must be consistent, and behind neither the log nor any queried
 * peer.
 */
function openAt(
  state: WithReplication,
  mode: Opening,
  tail: Tail,
  peer: NodeId | undefined,
  context: Context,
): Effects {
  const { replica, assignment } = state;
  if (replica.lsn < assignment.activatedLsn) return waitForPeers(state, mode);
  if (replica.lsn > tail.lsn) {
    const absent = peersWithUnknownWrites(state, mode).join(", ");
    if (absent !== "") {
      const why = `the log has lost records, and ${absent} may have later writes than the replica on ${state.config.node}`;
      return stuck(state, mode, "logGap", `${why}; start ${absent}, or give those writes up with foreshard remove`);
    }
    incident(
      state,
      "logRegressed",
      "healed",
      `the log ended at LSN ${tail.lsn}, but the replica on ${state.config.node} had reached ${replica.lsn}; the log was rebased on that replica`,
    );
    return mark(state, mode, "rebase", tail, context);
  }
  const twin = [...mode.positions].find(
    ([, position]) => position.known && !position.partial && sameBytes(position.hash, tail.hash),
  );
  // A record of an older epoch may have been acknowledged if a peer has applied it, or if it is in the log instead of
  // this replica's record and not after it.
  const isDelayed = twin === undefined && tail.seq > replica.seq;
  if (isAbandoned(replica, tail) && (tail.epoch === replica.epoch || isDelayed))
    return mark(state, mode, "rebase", tail, context);
  if (replica.lsn > 0 && !sameBytes(tail.hash, replica.hash)) {
    const note = `the replica on ${state.config.node} and the log have different records at LSN ${replica.lsn}`;
    if (peer === undefined)
      return stuck(state, mode, "replicaDiverged", `${note}, and no other replica is available for comparison`);
    if (twin === undefined) return stuck(state, mode, "replicaDiverged", note);
    incident(state, "replicaDiverged", "healed", `${note}; it will be copied from ${twin[0]}, which matches the log`);
    return copyFrom(state, mode, twin[0]);
  }
  return mark(state, mode, "epoch", tail, context);
}

/** The history is known to be longer than anything found so far: replicas that are down may hold it. */
function waitForPeers(state: WithReplication, mode: Opening): Effects {
  const { peers, livePeers, activatedLsn } = state.assignment;
  const absent = peers.filter((peer) => !livePeers.includes(peer));
  const known = `fragment ${state.config.fragment} reached at least LSN ${activatedLsn}, but the log and all reachable replicas end earlier`;
  const remedy =
    absent.length > 0
      ? `; restart the unreachable replicas on ${absent.join(", ")}`
      : "; restore a node's data directory or the log from a backup";
  return stuck(state, mode, "logGap", known + remedy);
}

/** Keeps the fragment closed, reports one incident and keeps retrying. */
function stuck(
  state: WithReplication,
  mode: Opening,
  what: "logGap" | "replicaDiverged" | "recordCorrupt",
  note: string,
): Effects {
  if (!mode.stuck) {
    mode.stuck = true;
    incident(state, what, "refused", note);
    publishStatus(state);
  }
  return askAgain(mode);
}

function catchUp(mode: Opening, started: StartedCatchUp): Effects {
  mode.catchUp = started.catchUp;
  return started.effects;
}

export function onOpenRead(state: WithReplication, mode: Opening, outcome: ReadOutcome, context: Context): Effects {
  if (mode.catchUp === undefined) return [];
  return onStep(state, mode, onCatchUpRead(state, mode.catchUp, outcome), context);
}

function onStep(state: WithReplication, mode: Opening, step: CatchUpStep, context: Context): Effects {
  if (step.kind === "more") return step.effects;
  const { targetLsn, endSeq = 0 } = mode.catchUp ?? {};
  mode.catchUp = undefined;
  const hasSearched = step.kind === "gap" && targetLsn === Number.POSITIVE_INFINITY;
  if (hasSearched) mode.searchedSeq = endSeq;
  if (step.kind === "reached" || hasSearched) return [...step.effects, ...decide(state, mode, context)];
  if (step.kind === "later") return step.effects;
  const best = bestPeer(mode);
  if (best !== undefined && best.position.lsn > state.replica.lsn)
    return [...step.effects, ...copyFrom(state, mode, best.peer)];
  return stuck(
    state,
    mode,
    "logGap",
    `the log is missing records after LSN ${state.replica.lsn} of fragment ${state.config.fragment}, and no reachable replica has them`,
  );
}

/**
 * Starts a copy from `source`. The destination of a copy-on-write move instead gives up the primary role to a complete
 * replica, and starts over.
 */
function copyFrom(state: WithReplication, mode: Opening, source: NodeId): Effects {
  if (isSparse(state.replica)) {
    mode.stuck = true;
    publishStatus(state);
    return askAgain(mode);
  }
  const effects = startCopy(state, source);
  publishStatus(state);
  return effects;
}

export function onOpenCopy(state: WithReplication, mode: Opening, step: TransferStep, context: Context): Effects {
  if (step.kind === "more") return step.effects;
  mode.positions.clear();
  if (step.kind === "failed") return step.effects;
  publishStatus(state);
  return [...step.effects, ...askPeers(state, mode), ...decide(state, mode, context)];
}

function mark(
  state: WithReplication,
  mode: Opening,
  kind: Extract<RecordKind, "epoch" | "rebase">,
  tail: Tail,
  context: Context,
): Effects {
  if (isRedirected(state)) {
    mode.isRedirected = true;
    publishStatus(state);
    return rejectWrites(state, logIsMoving(state));
  }
  noteOpeningFence(state, tail.seq);
  if (mustSkipLsns(state, mode, tail)) return submitSkip(state, mode.epoch, tail.seq, context);
  return submitMark(state, kind, mode.epoch, tail.seq, context);
}

// Comparing the positions of the opening primary, its peers and the end of its log.

/** The highest epoch in the log, this replica, its promises and its peers. */
function newestEpoch(state: WithReplication, mode: Opening, tail: Tail): number {
  const peers = [...mode.positions.values()].map(({ epoch }) => epoch);
  return Math.max(tail.epoch, state.replica.epoch, logProgress(state).promisedEpoch, ...peers);
}

/** The peers that may have acknowledged writes that the log has lost. A primary that has served this epoch has them all. */
function peersWithUnknownWrites({ assignment, replica }: WithReplication, { epoch }: Opening): readonly NodeId[] {
  return replica.epoch === epoch ? [] : (assignment.downPeers ?? []);
}

/** Whether only a partially copied peer has records that the log lost. It must be complete before it can be copied. */
function sparsePeerBeyond({ positions }: Opening, lsn: number): boolean {
  return [...positions.values()].some((position) => position.sparse && position.lsn > lsn);
}

function bestPeer(mode: Opening): { readonly peer: NodeId; readonly position: ReplicaPosition } | undefined {
  let best: { readonly peer: NodeId; readonly position: ReplicaPosition } | undefined;
  for (const [peer, position] of mode.positions) {
    if (!position.known || position.partial) continue;
    if (best === undefined || position.lsn > best.position.lsn) best = { peer, position };
  }
  return best;
}

/** A fragment that was just split off has never been served, so no peer can be ahead or needs fencing. */
function isFreshChild({ assignment, replica }: WithReplication, mode: Opening, tail: Tail): boolean {
  const { base } = assignment;
  return base !== undefined && mode.epoch === 1 && tail.seq === 0 && isConsistent(replica) && replica.lsn === base.lsn;
}

/** A last record that is not this replica's own may be a delayed append, stored after records with higher LSNs. */
function mayHideRecords(state: WithReplication, { seq, hash }: Tail): boolean {
  const { replica } = state;
  return streamSeqOf(seq) > 0 && !isRedirected(state) && (seq !== replica.seq || !sameBytes(hash, replica.hash));
}

/** Whether writes may have been acknowledged beyond this replica: the log has lost records, or a recovery was forced. */
function mustSkipLsns({ assignment, replica }: WithReplication, { epoch }: Opening, tail: Tail): boolean {
  return supports(assignment, "skippedVersions") && (replica.lsn > tail.lsn || mayHaveLostWrites(replica.epoch, epoch));
}
