// Limits how many copies of a join or drain a node takes part in at once, by the pace that it derives from its request
// latency (`load/move-pacer.ts`).
// - A node with more demand than capacity is not paced: only the moves can relieve it.
// - Nodes that share a machine are also limited by its cores.

import type { NodeId } from "../../../src/base/names/subjects.js";
import { type NodeCapacity, utilizationOf } from "../../../src/prediction/load/capacity-report.js";
import type { Sessions } from "../sessions.js";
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

export interface SharedMachine {
  readonly nodes: number;
  /** That of its slowest node, or 1 if a node is overloaded. */
  readonly pace: number;
  /** The sources and destinations of moves that its cores can run beside the requests. */
  readonly maxEnds: number;
}

/** Nodes that share a machine delay each other, so one move on each of them may already be too many. */
export function sharedMachines(sessions: Sessions): Map<string, SharedMachine> {
  const reports = [...sessions.entries()].flatMap(([, { power }]) => power ?? []);
  const machines = new Map<string, SharedMachine>();
  for (const [machine, own] of Map.groupBy(reports, ({ machine }) => machine))
    if (machine !== undefined && own.length > 1)
      machines.set(machine, { nodes: own.length, pace: paceOf(own), maxEnds: maxEndsOf(own) });
  return machines;
}

export function hasFewCores(machine: SharedMachine | undefined): boolean {
  return machine !== undefined && machine.maxEnds < moveTuning.perCluster;
}

/** Whether the node and others serve requests on a machine that can run only a few moves or splits beside them. */
export function sharesFewCores(sessions: Sessions, node: NodeId): boolean {
  return hasFewCores(sharedMachines(sessions).get(sessions.get(node)?.power?.machine ?? ""));
}

function paceOf(reports: readonly NodeCapacity[]): number {
  const isOverloaded = reports.some((report) => utilizationOf(report) >= 1);
  return isOverloaded ? 1 : Math.min(...reports.map(({ movePace = 1 }) => movePace));
}

/**
 * A move keeps about one core busy, unless its nodes have smaller quotas. More moves than that would end no sooner, so
 * this limit holds under overload too. The pace alone reacts too late, because a node cannot see how long a request
 * has waited while it had no core.
 */
function maxEndsOf(reports: readonly NodeCapacity[]): number {
  if (reports.every(({ qps }) => qps === 0)) return Number.POSITIVE_INFINITY;
  const endsOf = ({ machineCores = Number.POSITIVE_INFINITY, cpuLimit = 1 }: NodeCapacity): number =>
    machineCores / Math.min(1 / 2, cpuLimit);
  return Math.min(...reports.map(endsOf));
}
