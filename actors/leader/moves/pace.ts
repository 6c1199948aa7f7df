// Limits how many copies of a join or drain a node takes part in at once, by the pace that it derives from its request
// latency (`load/move-pacer.ts`).
// - A node with more demand than capacity is not limited: only the moves can relieve it.

import { type NodeCapacity, utilizationOf } from "../../../src/prediction/load/capacity-report.js";
import { moveTuning } from "../tuning.js";

/**
 * An estimate for nodes that report no pace: those of release 0.3, and those of a backtest. `latency` is the p99 as a
 * fraction of the objective. `copyShare` is the fraction of the capacity that a copy takes.
 */
export function concurrentMovesAt(utilization: number, latency: number, copyShare: number): number {
  if (utilization >= 1) return moveTuning.perNode;
  const byLatency = Math.round((moveTuning.perNode * moveTuning.relaxedLatency) / latency);
  const byCapacity =
    copyShare === 0 ? moveTuning.perNode : Math.floor((moveTuning.maxUtilization - utilization) / copyShare);
  return Math.max(1, Math.min(moveTuning.perNode, byLatency, byCapacity));
}

/** A copy needs the same CPU time on any node, so its share grows as the quota shrinks below one core. */
export function copyShareAt(copyShare: number, cpuLimit = 1): number {
  return Math.max(copyShare, Math.min(moveTuning.maxScaledShare, copyShare / cpuLimit));
}

export function concurrentMovesOf(report: NodeCapacity | undefined, copyShare: number): number {
  if (report?.movePace !== undefined) return moveTuning.perNode * (utilizationOf(report) >= 1 ? 1 : report.movePace);
  if (report?.pressure === undefined) return moveTuning.perNode;
  const { pressure } = report;
  const latency =
    Math.max(pressure.latencyMs, pressure.queueMs) / Math.max(moveTuning.minObjectiveMs, pressure.objectiveMs);
  return concurrentMovesAt(utilizationOf(report), latency, copyShareAt(copyShare, report.cpuLimit));
}

export interface SlowedMachine {
  readonly nodes: number;
  /** That of its slowest node. */
  readonly pace: number;
}

/** Nodes that share a machine delay each other, so one move on each of them may already be too many. */
export function slowedMachines(reports: readonly NodeCapacity[]): Map<string, SlowedMachine> {
  const machines = new Map<string, SlowedMachine>();
  for (const { machine, movePace = 1 } of reports) {
    if (machine === undefined) continue;
    const { nodes = 0, pace = 1 } = machines.get(machine) ?? {};
    machines.set(machine, { nodes: nodes + 1, pace: Math.min(pace, movePace) });
  }
  for (const report of reports) if (utilizationOf(report) >= 1) machines.delete(report.machine ?? "");
  return new Map([...machines].filter(([, { nodes, pace }]) => nodes > 1 && pace < 1));
}
