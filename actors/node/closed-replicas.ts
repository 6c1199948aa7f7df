// Confines a bug to the replica in which it shows. A shard that throws is stopped, and the node answers in its place.
// The replica is reported as faulted, so the leader moves the primary role. It reopens from the store after a backoff;
// a follower that keeps failing is replaced by a copy from the primary.

import type { PeerAnswer, PeerRequest } from "../../src/api/protocol/peer.js";
import { emptyBytes } from "../../src/base/kernel/bytes.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { emptyReplica } from "../../src/data/fragment/replica.js";
import { readReplica } from "../../src/data/fragment/reshape.js";
import { replicaClosed } from "../shard/core/answer.js";
import { releaseShard } from "../shard/services/index.js";
import { positionOf } from "../shard/status.js";
import { failPartsOf } from "./jobs.js";
import { abortScrub } from "./scrub.js";
import type { NodeState, ShardSlot } from "./state.js";
import { nodeTuning } from "./tuning.js";
import { abortVerify } from "./verify.js";

export const reopenTimerPrefix = "reopen/";
const { firstBackoffMs, maxBackoffMs, forgetFailuresAfterMs } = nodeTuning.closedReplicas;

export function closeReplica(state: NodeState, actor: string, error: string, nowMs: number): Effects {
  const slot = [...state.shards.values()].find((candidate) => candidate.actor === actor);
  if (slot === undefined || slot.isClosed) return [];
  const { fragment } = slot;
  const { id: node } = state.config;
  countFailure(slot, slot.assignment.primary === node, nowMs);
  slot.isClosed = true;
  unregisterShard(state, fragment);
  const note = `fragment ${fragment} was closed on ${node}: ${causeOf(error)}`;
  const kind = { what: "replicaRebuilt", subtype: "replicaClosed", outcome: "noticed" } as const;
  state.services.reports.addIncident({ ...kind, node, fragments: [fragment], note });
  const afterMs = Math.min(maxBackoffMs, firstBackoffMs * 2 ** (slot.failures - 1));
  return [
    { kind: "stop", id: actor },
    { kind: "log", level: "error", event: "shardFailed", fields: { fragment, failures: slot.failures, error } },
    ...reportClosed(state, slot),
    ...failPartsOf(state, fragment, replicaClosed(fragment, node)),
    // The failed shard may have been responsible for flushing the log records that all shards have queued.
    ...[...state.sharedWriters.values()].flatMap((writer) => writer.flush()),
    { kind: "wake", name: `${reopenTimerPrefix}${fragment}`, afterMs },
  ];
}

function countFailure(slot: ShardSlot, isPrimary: boolean, nowMs: number): void {
  const isRepeat = nowMs - slot.failedAtMs < forgetFailuresAfterMs;
  slot.failures = isRepeat ? slot.failures + 1 : 1;
  slot.failedAtMs = nowMs;
  // A primary's failures may be caused by a request, which a new copy would not cure.
  slot.needsCopy = isRepeat && !isPrimary;
}

/** Only assertions are quoted: other errors may contain user data. */
function causeOf(error: string): string {
  const rule = /^InvariantViolation: (.*)/.exec(error)?.[1];
  return rule === undefined ? "an unexpected error" : `the assertion "${rule}" failed`;
}

/** Removes everything through which the node reaches into a shard's state. */
export function unregisterShard(state: NodeState, fragment: FragmentId): void {
  const slot = state.shards.get(fragment);
  if (slot !== undefined) slot.port = undefined;
  abortVerify(state, fragment);
  abortScrub(state, fragment);
  releaseShard(state.services, fragment, `shard/${fragment}`);
}

/** Reports the replica as faulted. Repeat this for each new assignment: the leader ignores statuses of older epochs. */
export function reportClosed({ services: { reports } }: NodeState, { fragment, assignment }: ShardSlot): Effects {
  const { lsn = 0, durableSeq = 0, rows = 0, bytes = 0, sparse = false } = reports.statuses.get(fragment) ?? {};
  const { epoch } = assignment;
  reports.amend({ fragment, state: "faulted", epoch, lsn, markerLsn: 0, durableSeq, rows, bytes, sparse });
  return [{ kind: "tell", to: "node", message: { kind: "statusUrgent" } }];
}

/**
 * Answers a peer on behalf of a closed replica, because a new primary cannot open until every replica on a live node
 * has reported its position.
 */
export function answerForClosed({ wiring, config }: NodeState, slot: ShardSlot, request: PeerRequest): PeerAnswer {
  const { fragment, prefix } = slot;
  if (request.kind !== "position") return { fault: replicaClosed(fragment, config.id) };
  const nothing = { ...emptyReplica(fragment, prefix, { from: emptyBytes, to: undefined }), copying: true };
  return { position: positionOf(readReplica(wiring.store, fragment) ?? nothing, 0) };
}
