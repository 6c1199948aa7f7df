// Converts demand and capacity to the planner's unit. With measured capacities, that is the work of the cluster's
// average query, including that of followers. Node loads then add up to the cluster's queries per second, and plans can
// be read in that unit. With capacities that are configured in queries per second, every query weighs the same.

import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { pooledCapacities } from "../../../src/control/plan/capacities.js";
import { isShedding, type NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
import { diskTuning } from "../../../src/prediction/load/disk.js";
import type { Demands } from "./demands.js";

export interface Workload {
  readonly isMeasured: boolean;
  /** Undefined if the fragment's primary has not reported it. */
  load(fragment: FragmentId): number | undefined;
  /** The load that one query per second of the group causes. */
  weight(fragment: FragmentId, group: string): number;
  /**
   * The same for declared load, whose queries are at least `minWork`. Capacities hold for the present mix of queries, so
   * one that reads the disk more than that mix is weighted by its share of the disk's limit.
   */
  declaredWeight(fragment: FragmentId, group: string, minWork: number): number;
  /** The node's capacity, or 0 if it is unknown. */
  capacity(node: NodeId): number;
}

export function workloadOf(
  { fragments }: ClusterView,
  demands: Demands,
  reports: ReadonlyMap<NodeId, NodeCapacity>,
): Workload {
  const capacities = pooledCapacities(reports);
  const configured = (node: NodeId): number => reports.get(node)?.capacityQps ?? 0;
  if (capacities.size === 0) {
    const weights = { weight: () => 1, declaredWeight: () => 1 };
    return { isMeasured: false, load: (fragment) => demands.get(fragment)?.qps, ...weights, capacity: configured };
  }
  // The totals start at one get per second, so that the unit is defined for an idle cluster too.
  const total = { qps: 1, work: 1, followerWork: 0 };
  for (const [id, { qps, work, followerShare }] of demands) {
    total.qps += qps;
    total.work += work;
    total.followerWork += work * followerShare * ((fragments.get(id)?.replicas.length ?? 1) - 1);
  }
  const meanPrice = total.work / total.qps;
  const unit = (total.work + total.followerWork) / total.qps;
  const readLimits = [...reports.values()].flatMap(({ pressure }) => pressure?.disk?.readLimit ?? []);
  const workPerRead =
    (medianOf([...capacities.values()]) ?? 0) / (medianOf(readLimits) ?? diskTuning.assumedReadsPerSecond);
  const groupOf = (fragment: FragmentId, group: string) => demands.get(fragment)?.groups.get(group);
  const workOf = (fragment: FragmentId, group: string): number =>
    groupOf(fragment, group)?.price.workPerQuery ?? meanPrice;
  return {
    isMeasured: true,
    load(fragment) {
      const demand = demands.get(fragment);
      return demand === undefined ? undefined : demand.work / unit;
    },
    weight: (fragment, group) => workOf(fragment, group) / unit,
    declaredWeight: (fragment, group, minWork) =>
      Math.max(minWork, workOf(fragment, group), workPerRead * (groupOf(fragment, group)?.diskReads ?? 0)) / unit,
    capacity(node) {
      const work = capacities.get(node);
      return work === undefined ? configured(node) : Math.min(work, provenWork(reports.get(node))) / unit;
    },
  };
}

function medianOf(values: readonly number[]): number | undefined {
  return [...values].sort((a, b) => a - b)[values.length >> 1];
}

/** A node that sheds requests for lack of its own CPU or disk can do no more than it has just served. */
function provenWork(report: NodeCapacity | undefined): number {
  const { bottleneck, shedQps = 0 } = report?.pressure ?? {};
  if (report === undefined || !isShedding(report) || (bottleneck !== "cpu" && bottleneck !== "disk")) return Infinity;
  const served = (report.work ?? 0) * (1 - shedQps / report.qps);
  return served > 0 ? served : Infinity;
}
