// The cluster's total demand and the usable capacity of one node, for autoscaling. Both are in work per second if every
// node measures its capacity, and otherwise in queries per second.

import { limits } from "../../../src/base/config/limits.js";
import { present } from "../../../src/control/plan/periods.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
import { updatePrice } from "../../../src/prediction/load/demand.js";
import type { LeaderState } from "../state.js";
import type { LoadUnit, ScalingMemory } from "./memory.js";

/** A single reading is too noisy. */
const minReadings = 8;
/** The work per query is averaged over this many times the period of the load, or over `minPriceQueries`. */
const pricePeriods = 72;
const minPriceQueries = 100_000;

export function unitOf(reports: readonly NodeCapacity[]): LoadUnit {
  return reports.every(({ capacityWork }) => capacityWork !== undefined) ? "work" : "qps";
}

export function totalLoad(reports: readonly NodeCapacity[], unit: LoadUnit): number {
  return reports.reduce((sum, report) => sum + (report[unit] ?? 0), 0);
}

export function isSaturated({ pressure }: NodeCapacity): boolean {
  return (pressure?.saturatedMs ?? 0) > 0;
}

/**
 * Caps a saturated node's load at its usable capacity. Only the health assessment can tell whether more nodes would
 * serve the excess.
 */
export function withoutExcess(report: NodeCapacity, fullShare: number): NodeCapacity {
  const { qps, work = 0, capacityWork } = report;
  if (!isSaturated(report) || capacityWork === undefined || work <= fullShare * capacityWork) return report;
  return { ...report, qps: (qps * fullShare * capacityWork) / work, work: fullShare * capacityWork };
}

/** Adds a reading and returns the mean load of the last `spanMs`. */
export function recordLoad(
  memory: ScalingMemory,
  reports: readonly NodeCapacity[],
  nowMs: number,
  spanMs: number,
): number {
  const [qps, work, unit] = [totalLoad(reports, "qps"), totalLoad(reports, "work"), unitOf(reports)];
  const { length } = memory.loads;
  const kept = memory.loads.filter(({ atMs }, at) => nowMs - atMs < spanMs || at > length - minReadings);
  memory.loads = [...kept, { atMs: nowMs, qps, work }];
  if (unit === "work")
    memory.price = updatePrice(memory.price, qps, work, Math.max(minPriceQueries, qps * length * pricePeriods));
  return memory.loads.reduce((sum, reading) => sum + reading[unit], 0) / memory.loads.length;
}

/** The expected capacity of another node like these, ignoring their temporary slowdowns; 0 if there are none. */
export function newNodeCapacity(state: LeaderState, reports: readonly NodeCapacity[], unit: LoadUnit): number {
  let sum = 0;
  for (const { capacityQps, wellQps = capacityQps, capacityWork = 0 } of reports)
    sum += unit === "work" ? (capacityWork * wellQps) / capacityQps : wellQps;
  return sum / Math.max(1, reports.length) / (unit === "work" ? 1 : followerOverhead(state));
}

/** Copies and cold caches lower the nodes' estimates during a resize. That must not call for another one. */
export function steadyNodeLoad(memory: ScalingMemory, nodeLoad: number, unit: LoadUnit, isResizing: boolean): number {
  const { settled } = memory;
  if (isResizing && nodeLoad > 0 && settled?.unit === unit) return Math.max(nodeLoad, settled.nodeLoad);
  memory.settled = { nodeLoad, unit };
  return nodeLoad;
}

/** Total node load divided by the query rate. It exceeds 1 because followers apply writes. */
function followerOverhead({ planner: { last } }: LeaderState): number {
  if (last === undefined || last.loadForecast.nowTotal <= 0) return 1;
  const nodeLoad = last.model.nodes.reduce((sum, _, node) => sum + last.model.loadOn(node, present), 0);
  return Math.min(limits.replicas, Math.max(1, nodeLoad / last.loadForecast.nowTotal));
}
