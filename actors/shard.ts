// The actor for one replica of a fragment: its log position, its rows and, as primary, the order of writes.
// - Only the log sequence decides who may write (I3); the ledger only says who should try.
// - Every replica applies the same records in the same order (I4), one commit each (I6).
// The handlers are in `shard/`.

import type { PeerAnswer } from "../src/api/protocol/peer.js";
import { limits } from "../src/base/config/limits.js";
import type { Context } from "../src/base/kernel/context.js";
import { dispatch, type Handlers } from "../src/base/kernel/dispatch.js";
import { type Actor, type Effect, type Effects, none } from "../src/base/kernel/effect.js";
import { countingTickets } from "../src/base/kernel/tickets.js";
import { segmentLog } from "../src/base/names/log-segments.js";
import { metadataKey } from "../src/data/fragment/layout.js";
import { decodeReplicaMetadata, emptyReplica } from "../src/data/fragment/replica.js";
import type { Op } from "../src/data/query/exec.js";
import type { PositionRange } from "../src/data/table/table.js";
import { FragmentReader } from "../src/replication/log/fragment-reader.js";
import { createSegmentAppender } from "../src/replication/log/segment-appender.js";
import { deadlinePassed, refuse, reportedTogether } from "./shard/answer.js";
import { onDurable } from "./shard/apply.js";
import { takeWatcher } from "./shard/changes.js";
import { armClaims, onClaimsTurn } from "./shard/claims.js";
import { openWindow, whileStarting } from "./shard/cold-start.js";
import { createComponents } from "./shard/components.js";
import { onChunksRead, onCopyRequest } from "./shard/copy-source.js";
import { armExpiry } from "./shard/deadlines.js";
import { deliverInOrder, onNextDelivery } from "./shard/deliveries.js";
import { alignDigests, onDigest, onDigestRequest } from "./shard/digest.js";
import { diskFullFault } from "./shard/disk-space.js";
import { demote, onAppended, onSharedAppended } from "./shard/flight.js";
import { checkLogEnd, drainBuffer, onFollowTimer, onTailRecord, readAhead, rebuild, resync } from "./shard/follow.js";
import { pollFollowers } from "./shard/follower-lag.js";
import { proveFreshness, resumeReads } from "./shard/freshness.js";
import { adjustIndexes, armIndexing } from "./shard/indexes.js";
import { checkQueues } from "./shard/invariants.js";
import type { ReadJob, Slot } from "./shard/jobs.js";
import { noteAccess } from "./shard/key-sample.js";
import { listenerOf } from "./shard/listener.js";
import { afterLoad, forRelief, forReplication, onLoaded } from "./shard/loading.js";
import { lockViewOf } from "./shard/lock-report.js";
import { armLocks, loadLocks } from "./shard/locks.js";
import { armOwnedRows } from "./shard/owned-rows.js";
import { onOpenRecord, onOpenTimer, onPeersChanged, promote } from "./shard/promote.js";
import { schedulePulls, wakeSlices } from "./shard/pull.js";
import { onFreshRequest, onResume, onSlice, readerOf, takeRead } from "./shard/read.js";
import { isSuperseded, nextBuffered } from "./shard/record-buffer.js";
import { recordsPlan } from "./shard/record-plan.js";
import { armRecount, startRecount } from "./shard/recount.js";
import { onRepairRequest, reportRepair } from "./shard/repair.js";
import { onAnswered, onAppenderMessage, onCommitted, onLogRead, onWoke } from "./shard/replies.js";
import { emptyWindow } from "./shard/request-window.js";
import { answerPhase } from "./shard/reservations.js";
import { onSplitCount, prepare, splitCountPlan } from "./shard/reshape.js";
import { startScrub } from "./shard/scrub.js";
import { onPullRequest, onWindowRequest, sourcePlan } from "./shard/sparse-source.js";
import type { Assignment, ShardConfig, ShardMessage, ShardState, ShardWiring } from "./shard/state.js";
import { incident, positionOf, publishStatus } from "./shard/status.js";
import { createShardTickets } from "./shard/tickets.js";
import { armTtlScan } from "./shard/ttl.js";
import { dropPairedRequest, onOwnDigest, wantComparison } from "./shard/verify.js";
import { pump, takeWrite } from "./shard/write.js";

/** Opens the stored replica. If there is none, creates an empty one from `prefix` and `range`. */
export function createShard(
  config: ShardConfig,
  wiring: ShardWiring,
  prefix: number,
  range: PositionRange,
): Actor<ShardMessage> {
  const kept = wiring.store.get(metadataKey(config.fragment));
  const found = kept === undefined ? undefined : decodeReplicaMetadata(config.fragment, kept);
  const log = segmentLog(config.fragment, config.log.group, config.log.segment);
  const tickets = wiring.tickets ?? countingTickets();
  const state: ShardState = {
    config,
    wiring,
    log,
    tickets: createShardTickets(tickets),
    appender: createSegmentAppender(log, config.log.segment, tickets, "append"),
    logReader: new FragmentReader(config, wiring.hash),
    replica: found ?? emptyReplica(config.fragment, prefix, range),
    window: emptyWindow({ config, wiring }),
    assignment: { epoch: 0, primary: "", activatedLsn: 0, livePeers: [], peers: [] },
    mode: { kind: "following" },
    promisedEpoch: config.promisedEpoch ?? 0,
    seenEpoch: 0,
    stepAtMs: 0,
    stepping: true,
    expiryArmed: false,
    postponed: undefined,
    deferred: [],
    ...createComponents(config.copyBounds),
  };
  state.replication.durableSeq = state.replica.seq;
  if (kept !== undefined && found === undefined) {
    state.replica.copying = true;
    incident(
      state,
      "storeCorrupt",
      "noticed",
      `the metadata of fragment ${config.fragment} on ${config.node} is corrupt; the replica will be copied again`,
    );
  }
  openWindow(state, onAssign);
  loadLocks(state, state.replica.range);
  wiring.shared.readers.set(config.fragment, readerOf(state));
  wiring.shared.listeners.set(config.fragment, listenerOf(state));
  wiring.shared.holders.set(config.fragment, lockViewOf(state));
  return { mailboxLimit: limits.mailbox, step: (message, context) => step(state, message, context) };
}

function step(state: ShardState, message: ShardMessage, context: Context): Effects {
  // The replica was merged into its left neighbour, and the node is about to stop this shard.
  if (state.wiring.shared.gone.has(state.config.fragment)) return [];
  state.stepAtMs = context.nowMs;
  state.stepping = true;
  const effects = whileStarting(state, message) ?? dispatch(handlers, state, message, context);
  if (state.postponed !== undefined) return [...effects, ...state.deferred.splice(0)];
  reportRepair(state);
  const all = reportedTogether(
    state,
    joined(
      effects,
      proveFreshness(state),
      schedulePulls(state),
      armExpiry(state),
      armTtlScan(state),
      armIndexing(state),
      armOwnedRows(state),
      reportUrgent(state),
      armLocks(state),
      armClaims(state),
      armRecount(state),
      pollFollowers(state),
      state.deferred.length === 0 ? none : state.deferred.splice(0),
    ),
  );
  checkQueues(state);
  state.stepping = false;
  return all;
}

/** Avoids an allocation in the common case that all of `others` are empty. */
function joined(first: Effects, ...others: readonly Effects[]): Effects {
  return others.every(({ length }) => length === 0) ? first : [first, ...others].flat();
}

function reportUrgent({ wiring, config }: ShardState): Effects {
  const { shared } = wiring;
  if (!shared.urgent && !shared.quotas.isUrgent) return [];
  shared.urgent = false;
  shared.quotas.isUrgent = false;
  return [{ kind: "tell", to: config.parent, message: { kind: "statusUrgent" } }];
}

const handlers: Handlers<ShardState, ShardMessage> = {
  start: (state, _message, context) => {
    state.replication.stampedAtMs = context.nowMs;
    publishStatus(state);
    return [];
  },
  assign: (state, { assignment }, context) => onAssign(state, assignment, context),
  exec: (state, message, context) => onExec(state, message, context),
  record: (state, { record }, context) => deliverInOrder(state, record, context, (now) => onRecord(state, record, now)),
  logShaken: (state, _message, context) => deliverInOrder(state, undefined, context, () => onLogShaken(state)),
  resubscribed: (state, _message, context) => deliverInOrder(state, undefined, context, () => checkLogEnd(state)),
  nextDelivery: (state, _message, context) => onNextDelivery(state, context),
  loaded: onLoaded,
  peer: (state, message, context) => onPeer(state, message, context),
  checkpoint: (state, _message, context) => onCheckpoint(state, context),
  // A serving primary knows all of its records. Its checkpoint gives the log a readable end again.
  sharedUndecodable: (state, _message, context) =>
    state.mode.kind === "serving" ? onCheckpoint(state, context) : onLogShaken(state),
  recount: (state) => {
    if (state.mode.kind === "serving") startRecount(state);
    return none;
  },
  rebuild,
  scrubLog: (state) => startScrub(state),
  verify: (state, _message, context) => [...wantComparison(state), ...pump(state, context)],
  survey: (state, _message, context) =>
    afterLoad(state, splitCountPlan(state), forRelief, context, () => onSplitCount(state)),
  neighbour: (state, _message, context) => onNeighbour(state, context),
  slice: (state, { id }, context) => onSlice(state, id, context),
  held: (state, _message, context) => {
    const records = nextBuffered(state);
    return afterLoad(state, recordsPlan(state, records), forReplication, context, () =>
      onDrainBuffer(state, records.length),
    );
  },
  pump: (state, _message, context) => pump(state, context),
  pulled: (state, _message, context) => [...resumeReads(state), ...wakeSlices(state), ...pump(state, context)],
  claimsTurn: (state) => onClaimsTurn(state),
  resume: (state, _message, context) => onResume(state, context),
  durable: (state, { seq }) => onDurable(state, seq),
  appended: (state, message, context) => onAppenderMessage(state, message, context),
  sharedAppended: onSharedAppended,
  logRead: (state, { ticket, outcome }, context) =>
    onLogRead(state, ticket, state.logReader.onRead(ticket, outcome), context),
  sharedFound: (state, found, context) => onLogRead(state, found.query.ticket, state.logReader.onFound(found), context),
  answered: (state, message, context) => onAnswered(state, message.ticket, message.outcome, context),
  committed: (state, message, context) =>
    message.fault === undefined ? onCommitted(state, message.ticket, context) : [],
  woke: (state, message, context) => onWoke(state, message.name, context),
  versionsSurveyed: () => [],
  streamRead: () => [],
  followed: () => [],
  followNews: () => [],
  computed: (state, message) =>
    onChunksRead(state, message) ?? (onDigest(state, message.ticket, message.outcome) ? onOwnDigest(state) : []),
  childFailed: () => [],
};

function onCheckpoint(state: ShardState, context: Context): Effects {
  state.appends.wantCheckpoint = true;
  return pump(state, context);
}

/** Applies a ledger change: a new epoch promotes this replica, or demotes it if another node is primary. */
function onAssign(state: ShardState, assignment: Assignment, context: Context): Effects {
  const { table = state.config.table } = assignment;
  if (table !== state.config.table) state.config = { ...state.config, table };
  alignDigests(state, assignment);
  const { indexes, epoch } = state.assignment;
  const mayDiffer = assignment.indexes !== indexes || (epoch === 0 && state.replica.indexes.length > 0);
  const adjusted = mayDiffer ? adjustIndexes(state) : none;
  return [...adjusted, ...dropPairedRequest(state, assignment), ...applyRole(state, assignment, context)];
}

function applyRole(state: ShardState, assignment: Assignment, context: Context): Effects {
  const before = state.assignment;
  state.assignment = assignment;
  if (assignment.reshaped === true && state.replica.lsn === 0) state.replica.copying = true;
  const mine = assignment.primary === state.config.node;
  const isPrimary = state.mode.kind === "serving" || state.mode.kind === "opening";
  if (mine && (!isPrimary || assignment.epoch > before.epoch)) return promote(state);
  if (!mine && isPrimary) return demote(state);
  if (!mine && before.epoch === 0) return resync(state);
  if (state.mode.kind === "opening") return onPeersChanged(state, state.mode, context);
  // The new primary's first record was delivered before this replica subscribed, and no other may follow for a long
  // time.
  if (state.mode.kind === "following" && assignment.activatedLsn > state.replica.lsn) return resync(state);
  publishStatus(state);
  return [...prepare(state), ...pump(state, context)];
}

/** Resumes a merge that was waiting for the local right neighbour to stop accepting records. */
function onNeighbour(state: ShardState, context: Context): Effects {
  const { mode } = state;
  if (mode.kind === "serving") return pump(state, context);
  if (mode.kind === "opening") return onOpenTimer(state, mode, context);
  return mode.kind === "behind" ? onFollowTimer(state, mode) : [];
}

function onExec(state: ShardState, message: Extract<ShardMessage, { kind: "exec" }>, context: Context): Effects {
  const { ops, places, job, part, deadlineAtMs, seenMs } = message;
  const effects: Effect[] = [];
  const mine = state.assignment.primary === state.config.node;
  for (let at = 0; at < ops.length; at++) {
    const op = ops[at] as Op;
    if (mine) noteAccess(state, op, context.nowMs);
    const slot: Slot = { job, part, index: places[at] ?? at };
    for (const effect of take(state, op, slot, { deadlineAtMs, seenMs }, context)) effects.push(effect);
  }
  // After a costly scan, the writes get their own step.
  if (state.writes.length > 0 && ops.some((op) => isPausedScan(state, op, context)))
    effects.push({ kind: "tell", to: state.config.self, message: { kind: "pump" } });
  else for (const effect of pump(state, context)) effects.push(effect);
  return effects;
}

function isPausedScan({ wiring, config }: ShardState, { op }: Op, { nowMs }: Context): boolean {
  return (op === "scan" || op === "aggregate") && wiring.shared.pacers.scans.pauseMs(config.table.name, nowMs) > 0;
}

function take(
  state: ShardState,
  op: Op,
  slot: Slot,
  { deadlineAtMs, seenMs }: Pick<ReadJob, "deadlineAtMs" | "seenMs">,
  context: Context,
): Effects {
  if (deadlineAtMs <= context.nowMs) return [refuse(state, slot, deadlinePassed())];
  switch (op.op) {
    case "write": {
      const answered = op.phase && answerPhase(state, slot, op.phase, op.steps, context);
      if (answered !== undefined) return answered;
      const full = diskFullFault(state, op);
      if (full !== undefined) return [refuse(state, slot, full)];
      return takeWrite(state, { slot, op, deadlineAtMs, bytes: writeBytes(op) }, context);
    }
    case "changes":
      return takeWatcher(state, slot, op, context);
    case "get":
    case "scan":
    case "aggregate":
      return takeRead(state, { slot, op, deadlineAtMs, seenMs }, context);
  }
}

function writeBytes(op: Extract<Op, { op: "write" }>): number {
  return op.steps.reduce((sum, step) => sum + step.document.length + step.position.length + 32, 64);
}

/**
 * Delivery of a primary's own record proves that it is stored, even if the acknowledgement was lost. It is applied at
 * once so that strong reads do not lag behind followers. A serving primary ignores other writers' records until its own
 * append is rejected; an opening primary applies them.
 */
function onRecord(
  state: ShardState,
  record: Extract<ShardMessage, { kind: "record" }>["record"],
  context: Context,
): Effects {
  if (state.mode.kind !== "serving" && state.mode.kind !== "opening")
    return isSuperseded(state, record) ? none : onTailRecord(state, record);
  const progress = record.isShared === true ? undefined : state.appender.seen(record);
  if (progress?.result !== undefined) return [...progress.effects, ...onAppended(state, progress.result, context)];
  return state.mode.kind === "opening" ? onOpenRecord(state, state.mode, record, context) : [];
}

/** Only followers apply buffered records. A replica that has been promoted reads the log instead. */
function onDrainBuffer(state: ShardState, maxCount: number): Effects {
  const { mode } = state;
  state.replication.isDraining = false;
  return mode.kind === "behind" && mode.copy === undefined && mode.attach === undefined
    ? drainBuffer(state, mode, maxCount)
    : [];
}

function onLogShaken(state: ShardState): Effects {
  switch (state.mode.kind) {
    case "serving":
    case "opening":
      return state.appends.flight === undefined ? promote(state) : [];
    case "following":
      return resync(state);
    case "behind":
      return [];
  }
}

function onPeer(
  state: ShardState,
  { request, from }: Extract<ShardMessage, { kind: "peer" }>,
  context: Context,
): Effects {
  switch (request.kind) {
    case "window":
      return afterLoad(state, sourcePlan(state, request), forReplication, context, () =>
        onWindowRequest(state, request, from),
      );
    case "pull":
      return afterLoad(state, sourcePlan(state, request), forReplication, context, () =>
        onPullRequest(state, request, from),
      );
    case "digest":
      return [...onDigestRequest(state, request, from), ...readAhead(state, request.lsn)];
    case "mend":
      return [{ kind: "reply", to: from, body: positionAnswer(state) }, ...onRepairRequest(state, request)];
    case "fresh":
      return onFreshRequest(state, from, context);
    // Answered by the node, for all of its shards.
    case "hot":
    case "queries":
    case "held":
    case "pause":
      return [];
    case "position":
      state.promisedEpoch = Math.max(state.promisedEpoch, request.epoch);
      return [{ kind: "reply", to: from, body: positionAnswer(state) }];
    default:
      return onCopyRequest(state, request, from);
  }
}

function positionAnswer({ replica, wiring }: ShardState): PeerAnswer {
  return { position: positionOf(replica, wiring.shared.cpuUse) };
}
