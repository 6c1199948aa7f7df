// Halves the heartbeat rate of a node that has nothing to do. Its lease keeps its length, so failover is no slower.
// Invariant: the interval is lengthened only by a prompt reply, so a lost heartbeat is repeated within the lease.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import { isSmallQuota } from "../../src/prediction/load/pressure.js";
import type { Beat, NodeState } from "./state.js";

const idleAfterMs = 1000;
const promptReplyMs = 50;

export function isIdle(state: NodeState, nowMs: number): boolean {
  const { activeAtMs, opsUnderWay, leaving, services, partitions } = state;
  if (nowMs - activeAtMs < idleAfterMs || opsUnderWay > 0 || leaving || services.quotas.isActive) return false;
  return !isSmallQuota(services.load.cpuLimit) && partitions.every(({ tail }) => tail.view.moves.size === 0);
}

/** Whether the replica is doing work that no request has started. */
export function isWorking({ state, indexes }: ReplicaStatus): boolean {
  return (state !== "serving" && state !== "following") || indexes?.some(({ isWhole }) => !isWhole) === true;
}

/** Call after a heartbeat has been answered. */
export function maySkipHeartbeat(state: NodeState, { askedAtMs }: Beat, nowMs: number): boolean {
  if (!state.wasIdle || state.beats.size > 0 || nowMs - askedAtMs > promptReplyMs) return false;
  return state.partitions.every(({ reported, granted }) => reported !== undefined && granted === undefined);
}
