// Dispatches replies and timers to their handlers. A purpose or timer without a handler does not compile.
// A reply may outlive the mode or run that requested it, in which case its handler ignores it.

import type { Context } from "../../src/base/kernel/context.js";
import { type AskOutcome, type Effects, none, type ReadOutcome, type Ticket } from "../../src/base/kernel/effect.js";
import type { ReadPlan } from "../../src/data/fragment/store.js";
import type { ReadStep } from "../../src/replication/log/fragment-reader.js";
import { onAttachAnswer, onAttachTimer } from "./attach.js";
import { onWatcherRead, serveWatchers } from "./changes.js";
import { claimsPlan, onClaimsAnswer, onClaimsTimer } from "./claims.js";
import { type CopyStep, onCopyAnswer, onCopyDurable, onCopyTimer } from "./copy.js";
import type { CopyRun } from "./copy-runs.js";
import { onReadAheadTimer } from "./copy-source.js";
import { onExpiry } from "./deadlines.js";
import { forgetDigest } from "./digest.js";
import { onAppended, onConfirmRead } from "./flight.js";
import { onFollowAttach, onFollowCopy, onFollowFirst, onFollowRead, onFollowTail, onFollowTimer } from "./follow.js";
import { onFollowOffer, onFollowPlace } from "./follower-copy.js";
import { onFollowerPosition } from "./follower-lag.js";
import { onFreshAnswer } from "./freshness.js";
import { onIndexesDurable, onIndexingTimer } from "./indexes.js";
import { afterLoad, forReplication, inBackground } from "./loading.js";
import { onRecoveryTimer, onReservationsTimer, recoveryPlan } from "./locks.js";
import { onLoopLagTimer } from "./loop-lag.js";
import type { Opening } from "./opening-positions.js";
import { onOwnedRowsTimer, ownedRowsPlan } from "./owned-rows.js";
import { onOpenCopy, onOpenRead, onOpenTail, onOpenTimer, onPosition } from "./promote.js";
import { onPullAnswer, onPullRetry, onPullTimer } from "./pull.js";
import { resumeScans } from "./read.js";
import { nextRecordPlan } from "./record-plan.js";
import { onRecountTimer, recountPlan } from "./recount.js";
import { onScrubRead, onScrubTimer } from "./scrub.js";
import type { Behind, ShardMessage, ShardState } from "./state.js";
import type { AskPurpose, CommitPurpose, ReadPurpose } from "./tickets.js";
import type { Timer } from "./timers.js";
import { onTtlTimer, ttlPlan } from "./ttl.js";
import { isOfComparison, onComparisonAnswer, onComparisonTimer } from "./verify.js";
import { onLogFull, pump } from "./write.js";

type Handler<Outcome> = (state: ShardState, ticket: Ticket, outcome: Outcome, context: Context) => Effects;

const readHandlers: Record<ReadPurpose, Handler<ReadOutcome>> = {
  confirmAppend: (state, ticket, outcome, context) =>
    ticket === state.appends.flight?.confirmTicket ? onConfirmRead(state, outcome, context) : none,
  watch: onWatcherRead,
  scrub: (state, ticket, outcome) =>
    ticket === state.checks.scrub?.ticket ? onScrubRead(state, state.checks.scrub, outcome) : none,
  logEnd(state, ticket, outcome, context) {
    const mode = catchingUp(state);
    if (ticket !== mode?.tailTicket) return none;
    return mode.kind === "opening" ? onOpenTail(state, mode, outcome, context) : onFollowTail(state, mode, outcome);
  },
  catchUp(state, ticket, outcome, context) {
    const mode = catchingUp(state);
    if (ticket !== mode?.catchUp?.ticket) return none;
    return mode.kind === "opening" ? onOpenRead(state, mode, outcome, context) : onFollowRead(state, mode, outcome);
  },
  logStart: (state, ticket, outcome) =>
    state.mode.kind === "behind" && ticket === state.mode.firstTicket
      ? onFollowFirst(state, state.mode, outcome)
      : none,
  copyResume: (state, ticket, outcome) =>
    state.mode.kind === "behind" && ticket === state.mode.placeTicket
      ? onFollowPlace(state, state.mode, outcome)
      : none,
};

const askHandlers: Record<AskPurpose, Handler<AskOutcome>> = {
  freshness: (state, _ticket, outcome) => onFreshAnswer(state, outcome),
  digest(state, ticket, outcome) {
    const run = state.checks.comparison;
    return run !== undefined && isOfComparison(run, ticket) ? onComparisonAnswer(state, run, ticket, outcome) : none;
  },
  position: (state, ticket, outcome, context) =>
    state.mode.kind === "opening" ? onPosition(state, state.mode, ticket, outcome, context) : none,
  source(state, ticket, outcome) {
    const { mode } = state;
    if (mode.kind !== "behind" || mode.search?.asked.has(ticket) !== true) return none;
    return onFollowOffer(state, mode, mode.search, ticket, outcome);
  },
  chunk: (state, ticket, outcome, context) =>
    stepCopy(state, context, (copy) => onCopyAnswer(state, copy, ticket, outcome, context)),
  attach(state, ticket, outcome) {
    const { mode } = state;
    if (mode.kind !== "behind" || mode.attach?.ticket !== ticket) return none;
    return onFollowAttach(state, mode, onAttachAnswer(state, mode.attach, outcome));
  },
  claims: (state, _ticket, outcome) => onClaimsAnswer(state, outcome),
  pull: onPullAnswer,
  lag: onFollowerPosition,
};

const commitHandlers: Record<CommitPurpose, (state: ShardState, ticket: Ticket, context: Context) => Effects> = {
  indexing: onIndexesDurable,
  copy: (state, ticket, context) =>
    ticket === catchingUp(state)?.copy?.durable.ticket
      ? stepCopy(state, context, (copy) => onCopyDurable(state, copy))
      : none,
};

const timerHandlers: Record<Timer, (state: ShardState, context: Context) => Effects> = {
  append: (state, context) => onAppenderMessage(state, { kind: "woke", name: "append" }, context),
  attach(state) {
    const { mode } = state;
    if (mode.kind !== "behind" || mode.attach === undefined) return none;
    return onFollowAttach(state, mode, onAttachTimer(state, mode.attach));
  },
  claims: onClaimsTimer,
  comparison: onComparisonTimer,
  copy: (state, context) => stepCopy(state, context, (copy) => onCopyTimer(state, copy)),
  digest: forgetDigest,
  expiry: onExpiry,
  follow: (state) => (state.mode.kind === "behind" ? onFollowTimer(state, state.mode) : none),
  indexing: onIndexingTimer,
  loopLag: onLoopLagTimer,
  open: (state, context) => (state.mode.kind === "opening" ? onOpenTimer(state, state.mode, context) : none),
  ownedRows: onOwnedRowsTimer,
  pull: onPullTimer,
  pullRetry: onPullRetry,
  readAhead: onReadAheadTimer,
  recount(state, context) {
    onRecountTimer(state);
    return pump(state, context);
  },
  recovery: onRecoveryTimer,
  reservations(state, context) {
    onReservationsTimer(state);
    return pump(state, context);
  },
  pausedScans: resumeScans,
  pausedWatches: serveWatchers,
  scrub: onScrubTimer,
  throttle: pump,
  ttl(state, context) {
    onTtlTimer(state, context);
    return pump(state, context);
  },
};

/** These timers are handled once their reads are cached. */
const timerPlans: Partial<Record<Timer, (state: ShardState) => ReadPlan>> = {
  claims: claimsPlan,
  ownedRows: ownedRowsPlan,
  recount: recountPlan,
  recovery: recoveryPlan,
  ttl: ttlPlan,
};

export function onLogRead(state: ShardState, ticket: Ticket, outcome: ReadStep, context: Context): Effects {
  if (outcome.kind === "more") return outcome.effects;
  const purpose = state.tickets.reads.redeem(ticket);
  // The appender matches replies to its own requests.
  if (purpose === undefined) return onAppenderMessage(state, { kind: "logRead", ticket, outcome }, context);
  const mayApply = outcome.kind === "record" && (purpose === "catchUp" || purpose === "logEnd");
  const plan = mayApply ? nextRecordPlan(state, outcome.record) : [];
  return afterLoad(state, plan, forReplication, context, (now) => readHandlers[purpose](state, ticket, outcome, now));
}

export function onAnswered(state: ShardState, ticket: Ticket, outcome: AskOutcome, context: Context): Effects {
  const purpose = state.tickets.asks.redeem(ticket);
  return purpose === undefined ? none : askHandlers[purpose](state, ticket, outcome, context);
}

export function onCommitted(state: ShardState, ticket: Ticket, context: Context): Effects {
  const purpose = state.tickets.commits.redeem(ticket);
  return purpose === undefined ? none : commitHandlers[purpose](state, ticket, context);
}

export function onWoke(state: ShardState, name: string, context: Context): Effects {
  if (!isTimer(name)) return none;
  const purpose = name === "recovery" ? forReplication : inBackground;
  return afterLoad(state, timerPlans[name]?.(state) ?? [], purpose, context, (now) => timerHandlers[name](state, now));
}

function isTimer(name: string): name is Timer {
  return name in timerHandlers;
}

export function onAppenderMessage(
  state: ShardState,
  message: Extract<ShardMessage, { kind: "appended" | "logRead" | "woke" }>,
  context: Context,
): Effects {
  const progress = state.appender.on(message);
  if (progress === undefined) return [];
  if (progress.waiting === "full") return [...progress.effects, ...onLogFull(state)];
  return progress.result === undefined
    ? progress.effects
    : [...progress.effects, ...onAppended(state, progress.result, context)];
}

function catchingUp({ mode }: ShardState): Opening | Behind | undefined {
  return mode.kind === "opening" || mode.kind === "behind" ? mode : undefined;
}

/** Advances the running copy, if there is one, and passes the result to the mode that started it. */
function stepCopy(state: ShardState, context: Context, advance: (copy: CopyRun) => CopyStep): Effects {
  const mode = catchingUp(state);
  if (mode?.copy === undefined) return none;
  const step = advance(mode.copy);
  return mode.kind === "opening" ? onOpenCopy(state, mode, step, context) : onFollowCopy(state, mode, step);
}
