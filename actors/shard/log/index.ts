// A replica's log: its appends as primary, its right to serve without one, and how far it has applied the log.

import type { PeerRequest } from "../../../src/api/protocol/peer.js";
import { type AskOutcome, type Effect, type Effects, none, type Ticket } from "../../../src/base/kernel/effect.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { createSegmentAppender } from "../../../src/replication/log/segment-appender.js";
import {
  applyRules,
  keep,
  type Owner,
  type Rules,
  untilEmptied,
  whenServingEnds,
  whileServing,
} from "../core/owner.js";
import { readPeerAnswer } from "../core/shard.js";
import { releaseAnchor } from "./append.js";
import { onDurable } from "./applied.js";
import { $appender, $log, createLog, type Log, type WithLog } from "./state.js";
import type { WriteThrottle } from "./throttle.js";

export {
  type AppendStep,
  appendLimits,
  checkOrder,
  inFlight,
  isKnownRecord,
  lsnAfter,
  needsCheckpoint,
  onAppenderMessage,
  onConfirmRead,
  onOwnRecord,
  onSharedAppended,
  requestCheckpoint,
  shrinkRecords,
  submitCheckpoint,
  submitMark,
  submitProof,
  submitSkip,
  submitWrites,
  takeAnchor,
} from "./append.js";
export {
  changedBytes,
  emptyWindow,
  isBlocked,
  loadWindow,
  logProgress,
  noteApplied,
  noteStamp,
  readRecord,
  receiveWindowEntry,
  recentRecords,
  unblock,
} from "./applied.js";
export {
  awaitsLease,
  canConfirm,
  hasNoSuccessor,
  isRedirected,
  leaseEnded,
  leaseOf,
  logIsMoving,
  mayServe,
  noteOpeningFence,
  type Permission,
  promise,
} from "./lease.js";
export { isReplayable, isWithinRange, reportStaleDeletions, withoutHarmfulDeletions } from "./stale-deletions.js";
export type { Flight, WithLog } from "./state.js";

export const logOwner = {
  create: ({ config, replica, log, tickets }) => ({
    [$log]: createLog(config, replica.seq),
    [$appender]: createSegmentAppender(log, config.log.segment, tickets, "append"),
  }),
  transition: (state, event) => applyRules(state, event, rules, state[$log], createLog(state.config, 0)),
  messages: { durable: (state, { seq }) => onDurable(state, seq) },
  answers: { lag: onFollowerPosition },
} satisfies Owner<WithLog>;

const rules: Rules<WithLog, Log> = {
  // The outcome of an append is awaited and reported in any role (I1).
  flight: keep,
  isFull: keep,
  anchor: whenServingEnds(releaseAnchor),
  recordBytes: keep,
  builtStampMs: keep,
  builtAtMs: keep,
  wantCheckpoint: keep,
  awaitsLease: keep,
  // The promise not to serve older epochs holds whatever happens to the replica (I7).
  promisedEpoch: keep,
  // A split or merge does not reduce the followers' backlog, so throttling continues.
  throttle: whileServing,
  polls: whileServing,
  stampedAtMs: keep,
  durableSeq: untilEmptied,
  blockedAtLsn: { ...untilEmptied, opened: "reset" },
  recent: untilEmptied,
};

export function throttleOf(state: WithLog): Pick<WriteThrottle, "isLimiting" | "admits" | "delayMs" | "isAdvancing"> {
  return state[$log].throttle;
}

/**
 * Polls the followers' positions for the throttle if that is due. It is called after each step, not by a timer, so an
 * idle primary sends nothing. The request has epoch 0, so it fences no primary.
 */
export function pollFollowers(state: WithLog, isForced: boolean): Effects {
  const { [$log]: log, config, stepAtMs } = state;
  if (state.mode.kind !== "serving") return none;
  if (!log.throttle.startPoll(log.flight?.record.lsn ?? state.replica.lsn, stepAtMs, isForced)) return none;
  const body: PeerRequest = { kind: "position", fragment: config.fragment, epoch: 0 };
  return state.assignment.livePeers.map((peer): Effect => {
    const ticket = state.tickets.asks.issue("lag");
    log.polls.set(ticket, peer);
    return { kind: "ask", subject: subjects.peer(peer), body, timeoutMs: config.timing.askTimeoutMs * 2, ticket };
  });
}

function onFollowerPosition(state: WithLog, ticket: Ticket, outcome: AskOutcome): Effects {
  const { polls, throttle } = state[$log];
  const follower = polls.get(ticket);
  polls.delete(ticket);
  const reply = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (follower === undefined || reply?.ok !== true || !("position" in reply.value)) return none;
  const { known, partial, lsn } = reply.value.position;
  const wasLimiting = throttle.isLimiting;
  // Ignore an incomplete replica, whose progress depends on the copy rate.
  if (known && !partial) throttle.observe(follower, lsn, state.stepAtMs);
  if (wasLimiting || !throttle.isLimiting) return none;
  const fields = { fragment: state.config.fragment, follower, lagRecords: state.replica.lsn - lsn };
  return [{ kind: "log", level: "warn", event: "writesThrottled", fields }];
}
