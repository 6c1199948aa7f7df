// Reports a shard's results to its node, and builds the errors with which a shard rejects requests.

import type { Effect, Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import type { Slot } from "../services/index.js";
import { shardTuning } from "../tuning.js";
import type { Done, ReadJob, ShardReport, WriteJob } from "./messages.js";
import type { Shard } from "./shard.js";

export function report(state: Shard, done: readonly Done[]): Effect {
  const message: ShardReport = { kind: "execDone", done };
  return { kind: "tell", to: state.config.parent, message };
}

/** Combines all results of one step into one message to the node. */
export function reportedTogether(state: Shard, effects: Effects): Effects {
  let reports = 0;
  for (const effect of effects) if (isReport(effect)) reports++;
  if (reports < 2) return effects;
  const done: Done[] = [];
  const others: Effect[] = [];
  for (const effect of effects) {
    if (isReport(effect)) done.push(...effect.message.done);
    else others.push(effect);
  }
  return [...others, report(state, done)];
}

type Report = Extract<Effect, { kind: "tell" }> & { readonly message: Extract<ShardReport, { kind: "execDone" }> };

function isReport(effect: Effect): effect is Report {
  return effect.kind === "tell" && "kind" in effect.message && effect.message.kind === "execDone";
}

export function answer(state: Shard, slot: Slot, result: OpResult): Effect {
  return report(state, [{ slot, result }]);
}

export function refuse(state: Shard, slot: Slot, why: Fault): Effect {
  return answer(state, slot, { op: "fault", fault: why });
}

export function refuseAll(state: Shard, jobs: readonly (ReadJob | WriteJob)[], why: Fault): Effects {
  if (jobs.length === 0) return [];
  return [
    report(
      state,
      jobs.map((job) => ({
        slot: job.slot,
        result: { op: "fault", fault: "inDoubt" in job ? unknownOutcome(why) : why },
      })),
    ),
  ];
}

function unknownOutcome({ code }: Fault): Fault {
  return fault("UNKNOWN_OUTCOME", `the write was interrupted (${code}); retry with the same request id`);
}

export function notPrimary(state: Shard): Fault {
  const { primary, epoch } = state.assignment;
  return fault("NOT_PRIMARY", `the primary of fragment ${state.config.fragment} is ${primary} since epoch ${epoch}`, {
    primary,
    epoch,
  });
}

/** `certain`: the primary confirms that the request was not executed before the range changed either. */
export function wrongFragment(state: Shard, certain = false): Fault {
  const { fragment } = state.config;
  const clusterVersion = state.assignment.clusterVersion ?? null;
  const note = `the key is outside fragment ${fragment}; refresh the location cache and retry`;
  return fault("WRONG_FRAGMENT", note, certain ? { fragment, certain, clusterVersion } : undefined);
}

export function noLease(): Fault {
  return fault("UNAVAILABLE", "the primary has no lease right now (its leader is unreachable or changing); try again");
}

export function deadlinePassed(): Fault {
  return fault("DEADLINE_EXCEEDED", "the deadline passed before the request was executed");
}

export const { lockTimeoutMs } = shardTuning.locks;

export function rowLocked(): Fault {
  return fault("UNAVAILABLE", "the row is locked by a running transaction; try again", {
    retryAfterMs: lockTimeoutMs / 2,
  });
}

export function replicaIncomplete(state: Shard): Fault {
  return fault(
    "UNAVAILABLE",
    `the replica of fragment ${state.config.fragment} on ${state.config.node} is not complete yet; try another replica`,
  );
}

export function beingLoaded({ config }: Shard): Fault {
  return fault("UNAVAILABLE", `fragment ${config.fragment} is receiving the rows of an import or a restore; try again`);
}

export function tooStale(maxStaleMs: number): Fault {
  return fault("TOO_STALE", `this replica may be more than ${maxStaleMs} ms stale; read from the primary`);
}

export function replicaClosed(fragment: FragmentId, node: NodeId): Fault {
  return fault("FRAGMENT_FAULTED", `fragment ${fragment} is closed on ${node}; try again, or see foreshard incidents`);
}

/** Where to send the requests of a replica that has stopped serving. */
export function redirection(state: Shard): Fault {
  return state.replica.sealed ? wrongFragment(state) : notPrimary(state);
}
