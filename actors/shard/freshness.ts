// Proves a follower's freshness for bounded reads: it requests the primary's LSN and waits until it has applied it.

import type { PeerRequest } from "../../src/api/protocol/peer.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effects } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ReadLevel } from "../../src/data/query/query.js";
import { refuseAll, tooStale } from "./answer.js";
import { takeReads } from "./components.js";
import { readPeerAnswer } from "./peer-answer.js";
import type { ShardState } from "./state.js";

/** Retries queued reads after the primary opened or freshness was proved. */
export function resumeReads(state: ShardState): Effects {
  if (state.reads.queue.length === 0) return [];
  return [{ kind: "tell", to: state.config.self, message: { kind: "resume" } }];
}

/** Keeps at most one request to the primary outstanding, shared by all waiting reads. */
export function askFreshness(state: ShardState, level: ReadLevel, context: Context): Effects {
  if (level.level !== "bounded" || state.mode.kind === "opening") return [];
  if (state.freshness.request !== undefined || state.freshness.target !== undefined) return [];
  const ticket = state.tickets.asks.issue("freshness");
  state.freshness.request = { askedAtMs: context.nowMs };
  const body: PeerRequest = { kind: "fresh", fragment: state.config.fragment };
  const timeoutMs = Math.max(50, Math.min(state.config.timing.askTimeoutMs, level.maxStaleMs));
  return [{ kind: "ask", subject: subjects.peer(state.assignment.primary), body, timeoutMs, ticket }];
}

export function onFreshAnswer(state: ShardState, outcome: AskOutcome): Effects {
  const ask = state.freshness.request;
  state.freshness.request = undefined;
  if (ask === undefined) return [];
  const answered = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answered === undefined || !answered.ok || !("freshLsn" in answered.value)) return refuseStale(state);
  state.freshness.target = { lsn: answered.value.freshLsn, askedAtMs: ask.askedAtMs };
  return proveFreshness(state);
}

/** Once it reaches the reported LSN, the replica is fresh as of the time of the request. */
export function proveFreshness(state: ShardState): Effects {
  const target = state.freshness.target;
  if (target === undefined || state.replica.lsn < target.lsn) return [];
  state.freshness.target = undefined;
  state.freshness.atMs = Math.max(state.freshness.atMs, target.askedAtMs);
  return resumeReads(state);
}

/** Redirects waiting bounded reads to the primary, because this replica cannot prove that it is fresh enough. */
function refuseStale(state: ShardState): Effects {
  if (state.mode.kind === "opening") return [];
  const jobs = takeReads(state.reads, (job) => job.op.read.level === "bounded");
  if (jobs.length === 0) return [];
  const bound = Math.min(...jobs.map(({ op }) => (op.read.level === "bounded" ? op.read.maxStaleMs : 0)));
  return refuseAll(state, jobs, tooStale(bound));
}
