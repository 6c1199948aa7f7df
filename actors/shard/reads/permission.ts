// Decides which reads a replica may serve.
// - A strong read needs a serving primary with a lease that has not been fenced by a successor (I7).
// - For a bounded read, a follower requests the primary's LSN and catches up to it. Staleness counts from the request.

import type { PeerAnswer, PeerRequest } from "../../../src/api/protocol/peer.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type AskOutcome, type Effects, none, type ReplyTo } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import type { ReadLevel } from "../../../src/data/query/query.js";
import { beingLoaded, noLease, refuseAll, replicaClosed, replicaIncomplete, tooStale } from "../core/answer.js";
import type { ReadJob } from "../core/messages.js";
import { readPeerAnswer } from "../core/shard.js";
import { readTimeMs } from "../core/time.js";
import {
  type Flight,
  hasNoSuccessor,
  inFlight,
  isBlocked,
  leaseEnded,
  leaseOf,
  mayServe,
  type Permission,
  submitProof,
} from "../log/index.js";
import { $freshness, $reads, takeReads, type WithReads } from "./state.js";

/** Whether this replica may serve a read at `level` now. */
export function mayRead(state: WithReads, level: ReadLevel, nowMs: number): Permission {
  const { mode, replica, config } = state;
  if (replica.isLoading) return beingLoaded(state);
  if (level.level === "strong") return mayServe(state, nowMs);
  if (isBlocked(state)) return replicaClosed(config.fragment, config.node);
  if (level.level === "any")
    return mode.kind === "serving" || isCompleteReplica(replica) ? "now" : replicaIncomplete(state);
  if (mode.kind === "serving") {
    const permission = mayServe(state, nowMs);
    return permission === leaseEnded && nowMs - leaseOf(state) <= level.maxStaleMs ? "now" : permission;
  }
  if (mode.kind === "opening") return "wait";
  if (!isCompleteReplica(replica)) return replicaIncomplete(state);
  return nowMs - state[$freshness].atMs <= level.maxStaleMs ? "now" : "wait";
}

export function mayRun(state: WithReads, job: ReadJob, nowMs: number): Permission {
  const permission = mayRead(state, job.op.read, nowMs);
  return permission === leaseEnded && isConfirmed(state, job) ? "now" : permission;
}

/** The error that redirects a read to the primary, which alone can tell whether a lock's transaction has committed. */
export function staleFor(read: ReadLevel): Fault {
  return tooStale(read.level === "bounded" ? read.maxStaleMs : 0);
}

/** Retries queued reads after the primary opened or freshness was proved. */
export function resumeReads(state: WithReads): Effects {
  if (state[$reads].queue.length === 0) return [];
  return [{ kind: "tell", to: state.config.self, message: { kind: "resume" } }];
}

/** Keeps at most one request to the primary outstanding, shared by all waiting reads. */
export function askFreshness(state: WithReads, level: ReadLevel, context: Context): Effects {
  if (level.level !== "bounded" || state.mode.kind === "opening") return [];
  if (state[$freshness].request !== undefined || state[$freshness].target !== undefined) return [];
  const ticket = state.tickets.asks.issue("freshness");
  state[$freshness].request = { askedAtMs: context.nowMs };
  const body: PeerRequest = { kind: "fresh", fragment: state.config.fragment };
  const timeoutMs = Math.max(50, Math.min(state.config.timing.askTimeoutMs, level.maxStaleMs));
  return [{ kind: "ask", subject: subjects.peer(state.assignment.primary), body, timeoutMs, ticket }];
}

export function onFreshAnswer(state: WithReads, outcome: AskOutcome): Effects {
  const ask = state[$freshness].request;
  state[$freshness].request = undefined;
  if (ask === undefined) return [];
  const answered = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answered === undefined || !answered.ok || !("freshLsn" in answered.value)) return refuseStale(state);
  state[$freshness].target = { lsn: answered.value.freshLsn, askedAtMs: ask.askedAtMs };
  return proveFreshness(state);
}

/** Once it reaches the reported LSN, the replica is fresh as of the time of the request. */
export function proveFreshness(state: WithReads): Effects {
  const target = state[$freshness].target;
  if (target === undefined || state.replica.lsn < target.lsn) return [];
  state[$freshness].target = undefined;
  state[$freshness].atMs = Math.max(state[$freshness].atMs, target.askedAtMs);
  return resumeReads(state);
}

/** Redirects waiting bounded reads to the primary, because this replica cannot prove that it is fresh enough. */
function refuseStale(state: WithReads): Effects {
  if (state.mode.kind === "opening") return [];
  const jobs = takeReads(state[$reads], (job) => job.op.read.level === "bounded");
  if (jobs.length === 0) return [];
  const bound = Math.min(...jobs.map(({ op }) => (op.read.level === "bounded" ? op.read.maxStaleMs : 0)));
  return refuseAll(state, jobs, tooStale(bound));
}

/** Reports the LSN that a follower must reach for a bounded read. */
export function onFreshRequest(state: WithReads, from: ReplyTo): Effects {
  const body: PeerAnswer = hasNoSuccessor(state) ? { freshLsn: state.replica.lsn } : { fault: noLease() };
  return [{ kind: "reply", to: from, body }];
}

/** The LSN that the primary has reported and that this follower has yet to reach. */
export function awaitedLsn(state: WithReads): number | undefined {
  return state[$freshness].target?.lsn;
}

/** Stops waiting for an LSN that has not arrived in time, and returns it. */
export function expireFreshness({ [$freshness]: freshness, config }: WithReads, nowMs: number): number | undefined {
  const { target } = freshness;
  if (target === undefined || nowMs - target.askedAtMs <= config.timing.askTimeoutMs) return undefined;
  freshness.target = undefined;
  return target.lsn;
}

// A primary whose lease has expired can still serve a read, as while JetStream elects a leader for the lease stream.
// - The read waits until the log has stored a record that was built after the read arrived. A successor appends its
//   marker before it serves, so none had opened by then (I3). This is the proof on which a write is acknowledged.
// - Waiting reads share one record, and a write's record serves too.
// - The rows may be outdated after that append, so their expiry is judged as of the read's arrival.

export function isConfirmed({ [$reads]: reads }: WithReads, { confirmation }: ReadJob): boolean {
  return confirmation !== undefined && reads.confirmedLsn >= confirmation.lsn;
}

/** Appends a record for the queued read, unless one is in flight. The read is retried when that one is stored. */
export function requestConfirmation(state: WithReads, job: ReadJob, context: Context): Effects {
  const { [$reads]: reads, replica, mode } = state;
  const flight = inFlight(state);
  job.confirmation ??= { lsn: (flight?.record.lsn ?? replica.lsn) + 1, arrivedAtMs: context.nowMs };
  reads.isConfirmationAwaited = true;
  return flight !== undefined || mode.kind !== "serving" ? none : submitProof(state, mode.epoch, context);
}

/** Only a record with `expectedSeq` has been checked against a truncated log (`log/append.ts`). */
export function confirmReads(state: WithReads, { record, expectedSeq }: Flight): Effects {
  const { [$reads]: reads } = state;
  if (expectedSeq !== undefined && state.mode.kind === "serving") reads.confirmedLsn = record.lsn;
  if (!reads.isConfirmationAwaited) return [];
  reads.isConfirmationAwaited = false;
  return resumeReads(state);
}

/** The time against which a read checks the expiry of rows. */
export function expiryTimeOf(state: WithReads, { confirmation, seenMs }: ReadJob, nowMs: number): number {
  return readTimeMs(state, confirmation?.arrivedAtMs ?? nowMs, seenMs);
}
