// Limits how many moves of a join or drain a node takes part in at once, because they compete with requests for CPU.
// - A node can always take part in one, so a resize ends however slow the nodes are.
// - A node with more demand than capacity is not limited: only the moves can relieve it.

import type { NodeCapacity } from "../../../src/load/capacity-report.js";

/** Maximum concurrent moves in the cluster and on each node. */
export const perCluster = 16;
export const perNode = 4;

/** Up to this fraction of the latency objective, a node runs all moves. Twice the latency halves them. */
const relaxedLatency = 0.125;

export function isOverCapacity(report: NodeCapacity | undefined): boolean {
  return report !== undefined && report.qps >= report.capacityQps;
}

export function concurrentMovesOf(report: NodeCapacity | undefined): number {
  if (report?.pressure === undefined || isOverCapacity(report)) return perNode;
  const { latencyMs, queueMs, objectiveMs } = report.pressure;
  const allowed = (perNode * relaxedLatency * objectiveMs) / Math.max(1, latencyMs, queueMs);
  return Math.min(perNode, Math.max(1, Math.round(allowed)));
}
