// The actor for one replica of a fragment. It composes the owners of its state, which are the folders of `shard/`.
// - An owner's state is private to its folder. Others call the functions that its `index.ts` exports.
// - An owner builds on `core`, on the node's `services`, and on the owners that are created before it.

import type { HeldRow, PeerAnswer } from "../src/api/protocol/peer.js";
import { limits } from "../src/base/config/limits.js";
import type { Context } from "../src/base/kernel/context.js";
import { dispatch, type Handlers } from "../src/base/kernel/dispatch.js";
import {
  type Actor,
  type AskOutcome,
  type Effect,
  type Effects,
  type LogRecord,
  none,
  type ReadOutcome,
  type ReplyTo,
  type Ticket,
} from "../src/base/kernel/effect.js";
import { invariant } from "../src/base/kernel/invariant.js";
import { childFailed } from "../src/base/kernel/kernel.js";
import { countingTickets } from "../src/base/kernel/tickets.js";
import { segmentLog } from "../src/base/names/log-segments.js";
import { metadataKey } from "../src/data/fragment/layout.js";
import { decodeReplicaMetadata, emptyReplica, type Replica } from "../src/data/fragment/replica.js";
import type { Op, OpResult } from "../src/data/query/exec.js";
import type { PositionRange } from "../src/data/table/table.js";
import { FragmentReader, type ReadStep } from "../src/replication/log/fragment-reader.js";
import { bulkOwner, onFilesRequest } from "./shard/bulk/index.js";
import {
  acceptRepair,
  checksOwner,
  isComparisonSlow,
  onDigestComputed,
  onDigestRequest,
  reportRepair,
  wantComparison,
} from "./shard/checks/index.js";
import { openWindow, type Starting, whileStarting } from "./shard/cold-start.js";
import { copiesOwner, onChunksRead, onTransferRequest, schedulePulls } from "./shard/copies/index.js";
import { deadlinePassed, refuse, refuseAll, reportedTogether } from "./shard/core/answer.js";
import { onLoaded } from "./shard/core/loading.js";
import {
  type AskPurpose,
  type CommitPurpose,
  createShardTickets,
  type ReadJob,
  type ReadPurpose,
  type ShardMessage,
  type Timer,
  wake,
} from "./shard/core/messages.js";
import type { Owner, ReplyHandler } from "./shard/core/owner.js";
import { type BackgroundJob, nothingScheduled, runJob, scheduleJobs } from "./shard/core/scheduler.js";
import { incident, publishStatus, type ShardConfig, type ShardWiring } from "./shard/core/shard.js";
import { expireWatchers, feedOwner, hasWatchers, takeWatcher } from "./shard/feed/index.js";
import { claimsJob, indexesOwner, indexingJob } from "./shard/indexes/index.js";
import { armLocks, isQuiet, loadLocks, locksOwner } from "./shard/locks/index.js";
import { emptyWindow, logOwner, noteStamp, pollFollowers, promise } from "./shard/log/index.js";
import {
  blockedScans,
  checkScans,
  expireFreshness,
  expireReads,
  hasOpenReads,
  noteIndexedWrites,
  onFreshRequest,
  proveFreshness,
  queuedReads,
  readAtOnce,
  readsOwner,
  refuseBlockedScans,
  takeLackingReads,
  takeRead,
  wakeReads,
} from "./shard/reads/index.js";
import {
  apply,
  onAppendMessage,
  onRecordOverdue,
  readAhead,
  replicationOwner,
  resync,
  routineRecord,
} from "./shard/replication/index.js";
import { reshapeOwner } from "./shard/reshape/index.js";
import type { Slot, TableRef } from "./shard/services/index.js";
import { lockedRows, positionOf, reportStatus } from "./shard/status.js";
import { shardTuning } from "./shard/tuning.js";
import { expiryJob, recountJob, upkeepOwner, usageJob } from "./shard/upkeep/index.js";
import {
  armReservations,
  expireWrites,
  positionsOf,
  pump,
  queuedWrites,
  takeLackingWrites,
  takeWrite,
  writesMayWait,
  writesOwner,
} from "./shard/writes/index.js";

/** In the order in which they react to a change of range or role. */
const owners: readonly Owner<ShardState>[] = [
  logOwner,
  readsOwner,
  checksOwner,
  upkeepOwner,
  indexesOwner,
  locksOwner,
  reshapeOwner,
  copiesOwner,
  feedOwner,
  bulkOwner,
  writesOwner,
  replicationOwner,
];

interface ShardState extends Starting {
  stepAtMs: number;
  /** True until the shard has started, during a step, and after a step has thrown. */
  stepping: boolean;
  expiryArmed: boolean;
}

export interface ShardActor extends Actor<ShardMessage> {
  readonly port: ShardPort;
}

/**
 * What the node calls in its own step, because a message would double the cost. `read` and `deliver` return undefined
 * if the message must be sent after all.
 */
export interface ShardPort {
  read(op: Extract<Op, { op: "get" }>, nowMs: number, seenMs: number): OpResult | undefined;
  deliver(record: LogRecord, nowMs: number): Effects | undefined;
  lockedRows(nowMs: number): readonly HeldRow[];
  /** Whether the replica is primary and has no locks; with `table`, none that involve that table. */
  isQuiet(nowMs: number, table?: TableRef): boolean;
}

/** Opens the stored replica. If there is none, creates an empty one from `prefix` and `range`. */
export function createShard(
  config: ShardConfig,
  wiring: ShardWiring,
  prefix: number,
  range: PositionRange,
): ShardActor {
  const kept = wiring.store.get(metadataKey(config.fragment));
  const found = kept === undefined ? undefined : decodeReplicaMetadata(config.fragment, kept);
  const state = createState(config, wiring, found ?? emptyReplica(config.fragment, prefix, range));
  if (kept !== undefined && found === undefined) {
    state.replica.copying = true;
    const note = `the metadata of fragment ${config.fragment} on ${config.node} is corrupt; the replica will be copied again`;
    incident(state, "storeCorrupt", "noticed", note);
  }
  openWindow(state);
  loadLocks(state, state.replica.range);
  return {
    mailboxLimit: limits.mailbox,
    step: (message, context) => step(state, message, context),
    port: {
      read: (op, nowMs, seenMs) => readInNodeStep(state, op, nowMs, seenMs),
      deliver: (record, nowMs) => deliverInNodeStep(state, record, nowMs),
      lockedRows: (nowMs) => lockedRows(state, nowMs),
      isQuiet: (nowMs, table) => isQuiet(state, nowMs, table),
    },
  };
}

function createState(config: ShardConfig, wiring: ShardWiring, replica: Replica): ShardState {
  const log = segmentLog(config.fragment, config.log.group, config.log.segment);
  const core = { config, replica, log, tickets: createShardTickets(wiring.tickets ?? countingTickets()) };
  const state: ShardState = {
    ...core,
    wiring,
    logReader: new FragmentReader(config, wiring.hash),
    window: emptyWindow({ config, wiring }),
    assignment: { epoch: 0, primary: "", activatedLsn: 0, livePeers: [], peers: [] },
    mode: { kind: "following" },
    loads: new Map(),
    scheduled: nothingScheduled(),
    deferred: [],
    stepAtMs: 0,
    stepping: true,
    expiryArmed: false,
    postponed: undefined,
    events: {
      statusChanged: () => reportStatus(state),
      transition: (event) => owners.flatMap((owner) => owner.transition(state, event)),
      indexed: (writes) => noteIndexedWrites(state, writes),
    },
    waiters: {
      positions: () => [
        ...queuedReads(state).flatMap(({ op }) => (op.op === "get" ? [op.position] : [])),
        ...queuedWrites(state).flatMap(({ op }) => positionsOf(op)),
      ],
      scans: () => blockedScans(state),
      reject: (why) => [
        ...refuseAll(state, [...takeLackingReads(state), ...takeLackingWrites(state)], why),
        ...refuseBlockedScans(state, why),
      ],
    },
    ...logOwner.create(core),
    ...locksOwner.create(),
    ...indexesOwner.create(),
    ...upkeepOwner.create(),
    ...reshapeOwner.create(),
    ...checksOwner.create(),
    ...copiesOwner.create(core),
    ...readsOwner.create(),
    ...feedOwner.create(),
    ...bulkOwner.create(),
    ...writesOwner.create(),
    ...replicationOwner.create(),
  };
  return state;
}

function step(state: ShardState, message: ShardMessage, context: Context): Effects {
  // The replica was merged into its left neighbour, and the node is about to stop this shard.
  if (state.wiring.merges.isAbsorbed(state.config.fragment)) return [];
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
      scheduleJobs(state, jobs),
      reportUrgent(state),
      armLocks(state),
      armReservations(state),
      pollFollowers(state, isComparisonSlow(state)),
      state.deferred.length === 0 ? none : state.deferred.splice(0),
    ),
  );
  // Commits and aborts may use twice the limit, and the writes of a failed append may return to a full queue.
  invariant(queuedWrites(state).length <= 4 * limits.nodeOps, "the write queue is bounded");
  invariant(queuedReads(state).length <= limits.nodeOps, "the read queue is bounded");
  state.stepping = false;
  return all;
}

/** Avoids an allocation in the common case that all of `others` are empty. */
function joined(first: Effects, ...others: readonly Effects[]): Effects {
  return others.every(({ length }) => length === 0) ? first : [first, ...others].flat();
}

function reportUrgent({ wiring: { reports, quotas }, config }: ShardState): Effects {
  if (!reports.takeUrgent() && !quotas.isUrgent) return none;
  quotas.isUrgent = false;
  return [{ kind: "tell", to: config.parent, message: { kind: "statusUrgent" } }];
}

// The tables are total: a message, timer or purpose without a handler does not compile.

const jobs: readonly BackgroundJob<ShardState>[] = [
  thenPump(expiryJob),
  indexingJob,
  usageJob,
  claimsJob,
  thenPump(recountJob),
];

/** For a job whose findings go into the log. */
function thenPump(job: BackgroundJob<ShardState>): BackgroundJob<ShardState> {
  return { ...job, run: (state, context) => [...job.run(state, context), ...pump(state, context)] };
}

const handlers: Handlers<ShardState, ShardMessage> = {
  ...logOwner.messages,
  ...indexesOwner.messages,
  ...upkeepOwner.messages,
  ...reshapeOwner.messages,
  ...checksOwner.messages,
  ...readsOwner.messages,
  ...writesOwner.messages,
  ...replicationOwner.messages,
  start(state) {
    noteStamp(state);
    publishStatus(state);
    return none;
  },
  exec: onExec,
  peer: onPeer,
  verify: (state, _message, context) => [...wantComparison(state), ...pump(state, context)],
  pulled: (state, _message, context) => [...wakeReads(state), ...pump(state, context)],
  loaded: onLoaded,
  logRead: (state, { ticket, outcome }, context) =>
    onLogRead(state, ticket, state.logReader.onRead(ticket, outcome), context),
  sharedFound: (state, found, context) => onLogRead(state, found.query.ticket, state.logReader.onFound(found), context),
  answered(state, { ticket, outcome }, context) {
    const purpose = state.tickets.asks.redeem(ticket);
    return purpose === undefined ? none : answers[purpose](state, ticket, outcome, context);
  },
  committed(state, { ticket, fault }, context) {
    const purpose = fault === undefined ? state.tickets.commits.redeem(ticket) : undefined;
    return purpose === undefined ? none : commits[purpose](state, ticket, context);
  },
  woke(state, { name }, context) {
    if (isTimer(name)) return timers[name](state, context);
    const job = jobs.find((one) => one.name === name);
    return job === undefined ? none : runJob(state, job, context);
  },
  computed: (state, message) => onChunksRead(state, message) ?? onDigestComputed(state, message),
  versionsSurveyed: () => none,
  streamRead: () => none,
  followed: () => none,
  followNews: () => none,
  childFailed: () => none,
};

const timers: Record<Timer, (state: ShardState, context: Context) => Effects> = {
  ...locksOwner.timers,
  ...checksOwner.timers,
  ...copiesOwner.timers,
  ...readsOwner.timers,
  ...feedOwner.timers,
  ...bulkOwner.timers,
  ...writesOwner.timers,
  ...replicationOwner.timers,
  expiry: onExpiry,
};

const logReads: Record<ReadPurpose, ReplyHandler<ShardState, ReadOutcome>> = {
  ...feedOwner.logReads,
  ...replicationOwner.logReads,
};

const answers: Record<AskPurpose, ReplyHandler<ShardState, AskOutcome>> = {
  ...logOwner.answers,
  ...indexesOwner.answers,
  ...checksOwner.answers,
  ...copiesOwner.answers,
  ...readsOwner.answers,
  ...bulkOwner.answers,
  ...replicationOwner.answers,
};

const commits: Record<CommitPurpose, (state: ShardState, ticket: Ticket, context: Context) => Effects> = {
  ...indexesOwner.commits,
  ...bulkOwner.commits,
  ...replicationOwner.commits,
};

function isTimer(name: string): name is Timer {
  return name in timers;
}

function onLogRead(state: ShardState, ticket: Ticket, outcome: ReadStep, context: Context): Effects {
  if (outcome.kind === "more") return outcome.effects;
  const purpose = state.tickets.reads.redeem(ticket);
  // The appender matches replies to its own requests.
  if (purpose === undefined) return onAppendMessage(state, { kind: "logRead", ticket, outcome }, context);
  return logReads[purpose](state, ticket, outcome, context);
}

function onExec(state: ShardState, message: Extract<ShardMessage, { kind: "exec" }>, context: Context): Effects {
  const { ops, places, job, part, deadlineAtMs, seenMs } = message;
  const effects: Effect[] = [];
  const mine = state.assignment.primary === state.config.node;
  for (let at = 0; at < ops.length; at++) {
    const op = ops[at] as Op;
    if (mine) state.wiring.load.noteAccess(state.config.fragment, op, context.nowMs);
    const slot: Slot = { job, part, index: places[at] ?? at };
    for (const effect of take(state, op, slot, { deadlineAtMs, seenMs }, context)) effects.push(effect);
  }
  // After a costly scan, the writes get their own step.
  if (queuedWrites(state).length > 0 && ops.some((op) => isPausedScan(state, op, context)))
    effects.push({ kind: "tell", to: state.config.self, message: { kind: "pump" } });
  else for (const effect of pump(state, context)) effects.push(effect);
  return effects;
}

function isPausedScan({ wiring, config }: ShardState, { op }: Op, { nowMs }: Context): boolean {
  return (op === "scan" || op === "aggregate") && wiring.turns.pacers.scans.pauseMs(config.table.name, nowMs) > 0;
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
    case "write":
      return takeWrite(state, slot, op, deadlineAtMs, context);
    case "changes":
      return takeWatcher(state, slot, op, context);
    case "get":
    case "scan":
    case "aggregate":
      return takeRead(state, { slot, op, deadlineAtMs, seenMs }, context);
  }
}

/** Checks deadlines periodically while any request is waiting. */
function armExpiry(state: ShardState): Effects {
  if (state.expiryArmed) return none;
  state.expiryArmed =
    hasOpenReads(state) || hasWatchers(state) || (queuedWrites(state).length > 0 && writesMayWait(state));
  return state.expiryArmed ? [wake("expiry", shardTuning.reads.expiryMs)] : none;
}

function onExpiry(state: ShardState, { nowMs }: Context): Effects {
  state.expiryArmed = false;
  const overdueLsn = expireFreshness(state, nowMs);
  return [
    ...(overdueLsn === undefined ? none : onRecordOverdue(state, overdueLsn)),
    ...expireReads(state, nowMs),
    ...expireWatchers(state, nowMs),
    ...(writesMayWait(state) ? expireWrites(state, nowMs) : none),
    ...checkScans(state, nowMs),
  ];
}

function onPeer(
  state: ShardState,
  { request, from }: Extract<ShardMessage, { kind: "peer" }>,
  context: Context,
): Effects {
  switch (request.kind) {
    case "position":
      promise(state, request.epoch);
      return [replyPosition(state, from)];
    case "fresh":
      return onFreshRequest(state, from);
    case "digest":
      return [...onDigestRequest(state, request, from), ...readAhead(state, request.lsn)];
    case "mend":
      return [replyPosition(state, from), ...(acceptRepair(state, request) ? resync(state) : none)];
    case "describe":
    case "checkpoint":
    case "upload":
    case "load":
    case "attachUpload":
      return onFilesRequest(state, request, from);
    // Answered by the node, for all of its shards.
    case "hot":
    case "queries":
    case "held":
    case "pause":
      return none;
    default:
      return onTransferRequest(state, request, from, context);
  }
}

function replyPosition({ replica, wiring }: ShardState, to: ReplyTo): Effect {
  return { kind: "reply", to, body: { position: positionOf(replica, wiring.load.cpuUse) } satisfies PeerAnswer };
}

/** False for a shard that has not started, threw during a step or was merged away. */
function isBetweenSteps({ stepping, wiring, config }: ShardState): boolean {
  return !stepping && !wiring.merges.isAbsorbed(config.fragment);
}

function readInNodeStep(
  state: ShardState,
  op: Extract<Op, { op: "get" }>,
  nowMs: number,
  seenMs: number,
): OpResult | undefined {
  const { config, assignment, wiring } = state;
  const result = isBetweenSteps(state) ? readAtOnce(state, op, nowMs, seenMs) : undefined;
  if (result !== undefined && assignment.primary === config.node) wiring.load.noteAccess(config.fragment, op, nowMs);
  return result;
}

function deliverInNodeStep(state: ShardState, log: LogRecord, nowMs: number): Effects | undefined {
  const record = isBetweenSteps(state) ? routineRecord(state, log) : undefined;
  if (record === undefined) return undefined;
  if (record === "known") return none;
  state.stepAtMs = nowMs;
  state.stepping = true;
  try {
    const effects = apply(state, record, log.seq);
    state.stepping = false;
    return effects;
  } catch (error) {
    const { self, parent } = state.config;
    return [
      { kind: "stop", id: self },
      { kind: "tell", to: parent, message: childFailed(self, error) },
    ];
  }
}
