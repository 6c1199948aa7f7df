// Polls the positions of a primary's followers for `write-throttle.ts`. The request has epoch 0, so it fences no
// primary.

import type { PeerRequest } from "../../src/api/protocol/peer.js";
import { type AskOutcome, type Effect, type Effects, none, type Ticket } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import { readPeerAnswer } from "./peer-answer.js";
import type { ShardState } from "./state.js";
import { shardTuning } from "./tuning.js";

const { slowComparisonMs } = shardTuning.following;

/**
 * Polls the followers if that is due. It is called after each step, not by a timer, so an idle primary sends nothing.
 */
export function pollFollowers(state: ShardState): Effects {
  const { appends, checks, config, stepAtMs } = state;
  if (state.mode.kind !== "serving") return none;
  const isForced = checks.comparison !== undefined && stepAtMs - checks.comparison.sinceMs > slowComparisonMs;
  if (!appends.throttle.startPoll(appends.flight?.record.lsn ?? state.replica.lsn, stepAtMs, isForced)) return none;
  const body: PeerRequest = { kind: "position", fragment: config.fragment, epoch: 0 };
  return state.assignment.livePeers.map((peer): Effect => {
    const ticket = state.tickets.asks.issue("lag");
    appends.polls.set(ticket, peer);
    return { kind: "ask", subject: subjects.peer(peer), body, timeoutMs: config.timing.askTimeoutMs * 2, ticket };
  });
}

export function onFollowerPosition(state: ShardState, ticket: Ticket, outcome: AskOutcome): Effects {
  const { polls, throttle } = state.appends;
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
