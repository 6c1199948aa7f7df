// A node's free disk space and query capacity, as reported in its heartbeats.

import { limits } from "../../src/base/config/limits.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import { diskCapacityOf, type NodeCapacity, withDiskCapacity } from "../../src/prediction/load/capacity-report.js";
import type { LeaderState } from "./state.js";

/** Whether adding `bytes` would leave too little free space. False if the free space is unknown. */
export function isFull({ sessions }: LeaderState, node: NodeId, bytes: number): boolean {
  const free = sessions.get(node)?.freeBytes;
  return free !== undefined && free - bytes < limits.diskFloorBytes;
}

/** Whether a copy of the fragment does not fit on the node. One that replaces parked rows needs no further space. */
export function lacksRoomFor(state: LeaderState, node: NodeId, { id, primary }: FragmentView): boolean {
  const { sessions } = state;
  const isParked = sessions.get(node)?.parked?.includes(id) === true;
  return isFull(state, node, isParked ? 0 : (sessions.status(primary, id)?.bytes ?? 0));
}

/** This control partition's equal share of a node's queries per second, or 0 if unknown. */
export function capacityOf({ sessions, config }: LeaderState, node: NodeId): number {
  return (sessions.get(node)?.power?.capacityQps ?? 0) / config.partitions;
}

/** The last report of each node that is up. */
export function capacityReports({ sessions }: LeaderState, { nodes }: ClusterView): ReadonlyMap<NodeId, NodeCapacity> {
  const reports = new Map<NodeId, NodeCapacity>();
  for (const [id, { power }] of sessions.entries())
    if (power !== undefined && nodes.get(id)?.state === "up") reports.set(id, power);
  const diskWork = diskCapacityOf([...reports.values()]);
  return new Map([...reports].map(([id, report]) => [id, withDiskCapacity(report, diskWork)]));
}
