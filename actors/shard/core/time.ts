// The clock by which rows expire: cluster time, as the node received it from the leader.

import { partitionOfFragment } from "../../../src/base/names/subjects.js";
import type { RowTime } from "../../../src/data/fragment/step.js";
import { reindexingSteps } from "../../../src/data/indexes/entries.js";
import type { Budget } from "../../../src/data/query/budget.js";
import { shardTuning } from "../tuning.js";
import { indexesOf, type Shard } from "./shard.js";

/** Milliseconds since 1970 at `nowMs` of this host's monotonic clock. */
export function timeMs({ wiring, config }: Shard, nowMs: number): number {
  return wiring.clock.timeMs(partitionOfFragment(config.fragment), nowMs);
}

const { maxSkewMs, maxLeadMs } = shardTuning.clock;

/**
 * The time for a read's expiry checks. `seenMs` is the latest time that the requester has seen, so a row that expired
 * on another node does not reappear if this node's clock is behind.
 */
export function readTimeMs(state: Shard, nowMs: number, seenMs: number): number {
  const hereMs = timeMs(state, nowMs);
  return Math.max(hereMs, Math.min(seenMs, hereMs + maxSkewMs));
}

/**
 * The time in log records and the journal. Cluster time lags by the delay of a heartbeat, so the wall clock is more
 * exact, provided that it agrees with the cluster.
 */
export function recordTimeMs(state: Shard, nowMs: number, wallMs: number): number {
  const clusterMs = timeMs(state, nowMs);
  return Math.floor(Math.min(Math.max(wallMs, clusterMs), clusterMs + maxLeadMs));
}

/** The time and default TTL with which a write checks and sets expiry. */
export function rowTime(state: Shard, nowMs: number): RowTime {
  const { fragment, table } = state.config;
  const pendingJumpMs = state.wiring.clock.of(partitionOfFragment(fragment))?.pendingJumpMs ?? 0;
  return { timeMs: timeMs(state, nowMs), ttlMs: table.ttlMs ?? Number.POSITIVE_INFINITY, pendingJumpMs };
}

/** Like `rowTime`, for steps whose work is counted. */
export function countingTime(state: Shard, nowMs: number, budget: Budget, check?: RowTime["check"]): RowTime {
  const { timeMs, ttlMs, pendingJumpMs = 0 } = rowTime(state, nowMs);
  const indexes = indexesOf(state);
  const steps: RowTime["indexingSteps"] = indexes && ((before, after) => reindexingSteps(indexes, before, after));
  return { timeMs, ttlMs, pendingJumpMs, check, budget, indexingSteps: steps };
}
