// Keeps a replica in its role: applies the log as a follower, and opens and steps down as a primary.
// - Only the log sequence decides who may write (I3); the ledger only says who should try.
// - Every replica applies the same records in the same order (I4), one commit each (I6).

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, type LogRecord, none, type ReadOutcome } from "../../../src/base/kernel/effect.js";
import { decodeRecord, type FragmentRecord } from "../../../src/data/fragment/record.js";
import { classify, isSparse } from "../../../src/data/fragment/replica.js";
import { alignDigests, dropPairedRequest, isDamaged, onScrubRead } from "../checks/index.js";
import { advanceTransfer, awaitsDiskSpace, incomingTransfer, type TransferEvent } from "../copies/index.js";
import { afterLoad, forReplication } from "../core/loading.js";
import type { Assignment, ShardMessage } from "../core/messages.js";
import { applyRules, keep, type Owner, type ReplyHandler, type Rules } from "../core/owner.js";
import { indexesOf, isPrimary, isStoreExhausted, publishStatus } from "../core/shard.js";
import { hasWatchers } from "../feed/index.js";
import { adjustIndexes } from "../indexes/index.js";
import {
  inFlight,
  isBlocked,
  isKnownRecord,
  isRedirected,
  onAppenderMessage,
  onConfirmRead,
  onOwnRecord,
  onSharedAppended,
  requestCheckpoint,
} from "../log/index.js";
import { awaitedLsn, queuedReads } from "../reads/index.js";
import { prepareSplit } from "../reshape/index.js";
import { pump } from "../writes/index.js";
import { afterAppendStep, demote } from "./appended.js";
import { isRoutine, nextRecordPlan, recordsPlan } from "./apply.js";
import { deliverInOrder, onNextDelivery } from "./deliveries.js";
import {
  behind,
  checkLogEnd,
  drainBuffer,
  onFollowFirst,
  onFollowOffer,
  onFollowPlace,
  onFollowRead,
  onFollowTail,
  onFollowTimer,
  onFollowTransfer,
  onTailRecord,
  rebuild,
  resync,
} from "./follow.js";
import {
  onOpenCopy,
  onOpenRead,
  onOpenRecord,
  onOpenTail,
  onOpenTimer,
  onPeersChanged,
  onPosition,
  promote,
} from "./promote.js";
import { isDelayedAppend, nextBuffered } from "./record-buffer.js";
import {
  $replication,
  type Behind,
  createReplication,
  type Opening,
  type Replication,
  setMode,
  type WithReplication,
} from "./state.js";

export { apply } from "./apply.js";
export { onRecordOverdue, readAhead, resync } from "./follow.js";
export type { WithReplication } from "./state.js";

export const replicationOwner = {
  create: () => ({ [$replication]: createReplication() }),
  transition: (state, event) => applyRules(state, event, rules, state[$replication], createReplication()),
  messages: {
    assign: (state, { assignment }, context) => onAssign(state, assignment, context),
    record: (state, { record }, context) =>
      deliverInOrder(state, record, context, (now) => onRecord(state, record, now)),
    logShaken: (state, _message, context) => deliverInOrder(state, undefined, context, () => onLogShaken(state)),
    resubscribed: (state, _message, context) => deliverInOrder(state, undefined, context, () => checkLogEnd(state)),
    nextDelivery: (state, _message, context) => onNextDelivery(state, context),
    checkpoint: (state, _message, context) => onCheckpoint(state, context),
    // A serving primary knows all of its records. Its checkpoint gives the log a readable end again.
    sharedUndecodable: (state, _message, context) =>
      state.mode.kind === "serving" ? onCheckpoint(state, context) : onLogShaken(state),
    rebuild,
    neighbour: (state, _message, context) => onNeighbour(state, context),
    held(state, _message, context) {
      const records = nextBuffered(state);
      return afterLoad(state, recordsPlan(state, records), forReplication, context, () =>
        onDrainBuffer(state, records.length),
      );
    },
    appended: onAppendMessage,
    sharedAppended: (state, message, context) => afterAppendStep(state, onSharedAppended(state, message), context),
  },
  timers: {
    append: (state, context) => onAppendMessage(state, { kind: "woke", name: "append" }, context),
    follow: (state) => (state.mode.kind === "behind" ? onFollowTimer(state, state.mode) : none),
    open: (state, context) => (state.mode.kind === "opening" ? onOpenTimer(state, state.mode, context) : none),
    copy: (state, context) => onTransfer(state, { kind: "copyTimer" }, context),
    attach: (state, context) => onTransfer(state, { kind: "attachTimer" }, context),
  },
  logReads: {
    confirmAppend: (state, ticket, outcome, context) =>
      afterAppendStep(state, onConfirmRead(state, ticket, outcome), context),
    scrub: (state, ticket, outcome) => onScrubRead(state, ticket, outcome, () => promote(state)),
    logEnd: afterRecordLoad((state, ticket, outcome, context) => {
      const mode = catchingUp(state);
      if (ticket !== mode?.tailTicket) return none;
      return mode.kind === "opening" ? onOpenTail(state, mode, outcome, context) : onFollowTail(state, mode, outcome);
    }),
    catchUp: afterRecordLoad((state, ticket, outcome, context) => {
      const mode = catchingUp(state);
      if (ticket !== mode?.catchUp?.ticket) return none;
      return mode.kind === "opening" ? onOpenRead(state, mode, outcome, context) : onFollowRead(state, mode, outcome);
    }),
    logStart: (state, ticket, outcome) =>
      state.mode.kind === "behind" && ticket === state.mode.firstTicket
        ? onFollowFirst(state, state.mode, outcome)
        : none,
    copyResume: (state, ticket, outcome) =>
      state.mode.kind === "behind" && ticket === state.mode.placeTicket
        ? onFollowPlace(state, state.mode, outcome)
        : none,
  },
  answers: {
    position: (state, ticket, outcome, context) =>
      state.mode.kind === "opening" ? onPosition(state, state.mode, ticket, outcome, context) : none,
    source: (state, ticket, outcome) =>
      state.mode.kind === "behind" ? onFollowOffer(state, state.mode, ticket, outcome) : none,
    chunk: (state, ticket, outcome, context) => onTransfer(state, { kind: "copyAnswer", ticket, outcome }, context),
    attach: (state, ticket, outcome, context) => onTransfer(state, { kind: "attachAnswer", ticket, outcome }, context),
  },
  commits: { copy: (state, ticket, context) => onTransfer(state, { kind: "copyDurable", ticket }, context) },
} satisfies Owner<WithReplication>;

const rules: Rules<WithReplication, Replication> = {
  // A copy needs the records that arrive while it runs. A serving primary has applied them all.
  buffer: { ...keep, opened: "reset" },
  isDraining: keep,
  // To the replica, a waiting delivery has not arrived yet.
  deliveries: keep,
  seenEpoch: keep,
};

/** Applies a ledger change: a new epoch promotes this replica, or demotes it if another node is primary. */
export function onAssign(state: WithReplication, assignment: Assignment, context: Context): Effects {
  const { table = state.config.table } = assignment;
  if (table !== state.config.table) state.config = { ...state.config, table };
  alignDigests(state);
  const { indexes, epoch } = state.assignment;
  const mayDiffer = assignment.indexes !== indexes || (epoch === 0 && state.replica.indexes.length > 0);
  const adjusted = mayDiffer ? adjustIndexes(state) : none;
  return [...adjusted, ...dropPairedRequest(state, assignment), ...applyRole(state, assignment, context)];
}

function applyRole(state: WithReplication, assignment: Assignment, context: Context): Effects {
  const before = state.assignment;
  state.assignment = assignment;
  if (assignment.reshaped === true && state.replica.lsn === 0) state.replica.copying = true;
  const mine = assignment.primary === state.config.node;
  if (mine && (!isPrimary(state) || assignment.epoch > before.epoch)) return promote(state);
  if (!mine && isPrimary(state)) return demote(state);
  if (!mine && before.epoch === 0) return resync(state);
  if (state.mode.kind === "opening") return onPeersChanged(state, state.mode, context);
  // The new primary's first record was delivered before this replica subscribed, and no other may follow for a long
  // time.
  if (state.mode.kind === "following" && assignment.activatedLsn > state.replica.lsn) return resync(state);
  publishStatus(state);
  return [...prepareSplit(state), ...pump(state, context)];
}

/**
 * A primary applies its own record at once, so that strong reads do not lag behind followers. A serving primary ignores
 * other writers' records until its own append is rejected; an opening primary applies them.
 */
function onRecord(state: WithReplication, record: LogRecord, context: Context): Effects {
  if (!isPrimary(state)) return isDelayedAppend(state, record) ? none : onTailRecord(state, record);
  const own = onOwnRecord(state, record);
  if (own !== undefined) return afterAppendStep(state, own, context);
  return state.mode.kind === "opening" ? onOpenRecord(state, state.mode, record, context) : [];
}

/**
 * The fast path for a delivered record: drops one that a serving primary knows, and returns one that a follower can
 * apply without waking anything. Order is preserved, because only the next LSN qualifies.
 */
export function routineRecord(state: WithReplication, log: LogRecord): FragmentRecord | "known" | undefined {
  if (state[$replication].deliveries.length > 0) return undefined;
  if (state.mode.kind === "serving") return isKnownRecord(state, log) ? "known" : undefined;
  if (state.mode.kind !== "following" || isAwaited(state) || indexesOf(state) !== undefined) return undefined;
  if (isStoreExhausted(state)) return undefined;
  const decoded = decodeRecord(log.bytes, state.wiring.hash);
  if (!decoded.ok || decoded.value.fragment !== state.config.fragment) return undefined;
  return isRoutine(state, decoded.value) && classify(state.replica, decoded.value) === "apply"
    ? decoded.value
    : undefined;
}

/** Whether any work is waiting for records. Such work resumes only in the shard's own steps. */
function isAwaited(state: WithReplication): boolean {
  return hasWatchers(state) || queuedReads(state).length > 0 || awaitedLsn(state) !== undefined || isDamaged(state);
}

/** Only followers apply buffered records. A replica that has been promoted reads the log instead. */
function onDrainBuffer(state: WithReplication, maxCount: number): Effects {
  const { mode } = state;
  state[$replication].isDraining = false;
  const transfer = incomingTransfer(state);
  return mode.kind === "behind" && transfer !== "copy" && transfer !== "attach"
    ? drainBuffer(state, mode, maxCount)
    : [];
}

function onLogShaken(state: WithReplication): Effects {
  switch (state.mode.kind) {
    case "serving":
    case "opening":
      return inFlight(state) === undefined ? promote(state) : [];
    case "following":
      return resync(state);
    case "behind":
      return [];
  }
}

function onCheckpoint(state: WithReplication, context: Context): Effects {
  requestCheckpoint(state);
  return pump(state, context);
}

/** Resumes a merge that was waiting for the local right neighbour to stop accepting records. */
function onNeighbour(state: WithReplication, context: Context): Effects {
  const { mode } = state;
  if (mode.kind === "serving") return pump(state, context);
  if (mode.kind === "opening") return onOpenTimer(state, mode, context);
  return mode.kind === "behind" ? onFollowTimer(state, mode) : [];
}

export function onAppendMessage(
  state: WithReplication,
  message: Extract<ShardMessage, { kind: "appended" | "logRead" | "woke" }>,
  context: Context,
): Effects {
  return afterAppendStep(state, onAppenderMessage(state, message), context);
}

/** Delays the handler of a log read until its record can be applied without the disk. */
function afterRecordLoad(
  handle: ReplyHandler<WithReplication, ReadOutcome>,
): ReplyHandler<WithReplication, ReadOutcome> {
  return (state, ticket, outcome, context) => {
    const plan = outcome.kind === "record" ? nextRecordPlan(state, outcome.record) : [];
    return afterLoad(state, plan, forReplication, context, (now) => handle(state, ticket, outcome, now));
  };
}

function catchingUp({ mode }: WithReplication): Opening | Behind | undefined {
  return mode.kind === "opening" || mode.kind === "behind" ? mode : undefined;
}

/** Advances the transfer to this replica, and passes the result to the mode that started it. */
function onTransfer(state: WithReplication, event: TransferEvent, context: Context): Effects {
  const mode = catchingUp(state);
  const step = advanceTransfer(state, event, context);
  if (mode === undefined || step === undefined) return none;
  return mode.kind === "opening" ? onOpenCopy(state, mode, step, context) : onFollowTransfer(state, mode, step);
}

/** Reports the replica as behind until its first assignment. */
export function holdBack(state: WithReplication): void {
  setMode(state, behind());
}

/** The replica's role, for its status. A primary reports the end of its log segment once it knows of it. */
export function roleStatus(state: WithReplication): Pick<ReplicaStatus, "state" | "epoch" | "markerLsn" | "redirect"> {
  const { mode, replica, assignment, config } = state;
  const hasEnded = mode.kind === "serving" ? isRedirected(state) : mode.kind === "opening" && mode.isRedirected;
  return {
    state: statusName(state),
    epoch: Math.max(assignment.epoch, replica.epoch, state[$replication].seenEpoch),
    markerLsn: mode.kind === "serving" ? mode.markerLsn : 0,
    ...(hasEnded && { redirect: { segment: config.log.segment, lsn: replica.lsn, hash: replica.hash } }),
  };
}

function statusName(state: WithReplication): ReplicaStatus["state"] {
  const { mode } = state;
  switch (mode.kind) {
    case "serving":
      return "serving";
    case "opening":
      return mode.stuck ? "faulted" : "opening";
    case "behind":
      if (awaitsDiskSpace(state)) return "faulted";
      if (incomingTransfer(state) !== undefined) return "copying";
      return isBlocked(state) ? "faulted" : "behind";
    case "following":
      return isSparse(state.replica) ? "attached" : "following";
  }
}
