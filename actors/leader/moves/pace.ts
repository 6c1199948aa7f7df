// Limits how many moves of a join or drain a node takes part in at once, because they compete with requests for CPU.
// - A node can always take part in one, so a resize ends however slow the nodes are.
// - A node with more demand than capacity is not limited: only the moves can relieve it.

import { type NodeCapacity, utilizationOf } from "../../../src/load/capacity-report.js";

/** Maximum concurrent moves in the cluster and on each node. */
export const perCluster = 16;
export const perNode = 4;

/** Up to this fraction of the latency objective, a node runs all moves. Twice the latency halves them. */
const relaxedLatency = 0.125;

/** Copies may fill a node up to this fraction of its capacity. */
const maxUtilization = 0.9;

/** `latency` is the p99 as a fraction of the objective. `copyShare` is the fraction of the capacity that a copy takes. */
export function concurrentMovesAt(utilization: number, latency: number, copyShare: number): number {
  if (utilization >= 1) return perNode;
  const byLatency = Math.round((perNode * relaxedLatency) / latency);
  const byCapacity = copyShare === 0 ? perNode : Math.floor((maxUtilization - utilization) / copyShare);
  return Math.max(1, Math.min(perNode, byLatency, byCapacity));
}

/** Lets an empty node receive several copies at once, however small its quota. */
const maxScaledShare = 0.3;

/** A copy needs the same CPU time on any node, so its share grows as the quota shrinks below one core. */
export function copyShareAt(copyShare: number, cpuLimit = 1): number {
  return Math.max(copyShare, Math.min(maxScaledShare, copyShare / cpuLimit));
}

export function concurrentMovesOf(report: NodeCapacity | undefined, copyShare: number): number {
  if (report?.pressure === undefined) return perNode;
  const { pressure } = report;
  const latency = Math.max(pressure.latencyMs, pressure.queueMs) / Math.max(1, pressure.objectiveMs);
  return concurrentMovesAt(utilizationOf(report), latency, copyShareAt(copyShare, report.cpuLimit));
}
