// Converts measured work and capacity to the planner's unit: the work of the cluster's average query, including that
// of followers. Node loads then add up to the cluster's queries per second, and plans can be read in that unit.

import type { ClusterView } from "../../../src/ledger/view.js";
import type { NodeCapacity } from "../../../src/load/capacity-report.js";
import type { FragmentId, NodeId } from "../../../src/names/subjects.js";
import { pooledCapacities } from "../../../src/plan/capacities.js";
import type { Demands } from "./demands.js";

export interface Workload {
  /** Undefined if the fragment's primary has not reported it. */
  load(fragment: FragmentId): number | undefined;
  /** The load that one query per second of the group causes. */
  weight(fragment: FragmentId, group: string): number;
  /** The node's capacity, or 0 if it is unknown. */
  capacity(node: NodeId): number;
}

/** Returns undefined if all capacities are in queries per second. Every query then weighs the same. */
export function workloadOf(
  { fragments }: ClusterView,
  demands: Demands,
  reports: ReadonlyMap<NodeId, NodeCapacity>,
): Workload | undefined {
  const capacities = pooledCapacities(reports);
  if (capacities.size === 0) return undefined;
  // The totals start at one get per second, so that the unit is defined for an idle cluster too.
  const total = { qps: 1, work: 1, followerWork: 0 };
  for (const [id, { qps, work, followerShare }] of demands) {
    total.qps += qps;
    total.work += work;
    total.followerWork += work * followerShare * ((fragments.get(id)?.replicas.length ?? 1) - 1);
  }
  const meanPrice = total.work / total.qps;
  const unit = (total.work + total.followerWork) / total.qps;
  return {
    load(fragment) {
      const demand = demands.get(fragment);
      return demand === undefined ? undefined : demand.work / unit;
    },
    weight: (fragment, group) => (demands.get(fragment)?.prices.get(group)?.workPerQuery ?? meanPrice) / unit,
    capacity(node) {
      const work = capacities.get(node);
      return work === undefined ? (reports.get(node)?.capacityQps ?? 0) : work / unit;
    },
  };
}
