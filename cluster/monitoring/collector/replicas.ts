// Tracks the last reported state of every replica and the time of each node's last heartbeat.
// - Nodes report changes, and their full state at a leader's request. A full report removes dropped replicas.
// - Until then the cluster view takes precedence: a replica that has moved away is not counted.

import type { Heartbeat, Renewal, ReplicaStatus } from "../../../src/api/protocol/control.js";
import { type FragmentId, type NodeId, partitionOfFragment } from "../../../src/base/names/subjects.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity.js";

export interface NodeStatus {
  heardAtMs: number;
  freeBytes: number | undefined;
  rowsRead?: number | undefined;
  leaving: boolean;
  power: NodeCapacity | undefined;
  signals?: Heartbeat["signals"];
  diskFull?: boolean;
  readonly statuses: Map<FragmentId, ReplicaStatus>;
}

export interface FragmentStatus {
  readonly rows: number;
  readonly bytes: number;
  /** Lag of the slowest replica; undefined if no primary is serving. */
  readonly lagRecords: number | undefined;
}

export interface Replicas {
  take(heartbeat: Heartbeat | Renewal, nowMs: number): void;
  nodes(): ReadonlyMap<NodeId, NodeStatus>;
  /** The capacity that the planner uses, in operations per second; undefined until measured or configured. */
  capacityOf(node: NodeId): number | undefined;
  /** Number of a node's replicas in each state. */
  states(node: NodeId): ReadonlyMap<string, number>;
  /** Status of every fragment that has a replica. */
  fragments(): ReadonlyMap<FragmentId, FragmentStatus>;
}

/** `holds`: whether the node has, or is getting, a copy of the fragment. */
export function createReplicas(holds: (node: NodeId, fragment: FragmentId) => boolean): Replicas {
  const nodes = new Map<NodeId, NodeStatus>();
  const incarnations = new Map<NodeId, string>();

  function nodeOf({ node, incarnation }: Heartbeat | Renewal, nowMs: number): NodeStatus {
    let known = nodes.get(node);
    if (known === undefined || incarnations.get(node) !== incarnation) {
      known = { heardAtMs: nowMs, freeBytes: undefined, leaving: false, power: undefined, statuses: new Map() };
      nodes.set(node, known);
      incarnations.set(node, incarnation);
    }
    return known;
  }

  function* held(node: NodeId): Generator<ReplicaStatus> {
    for (const status of nodes.get(node)?.statuses.values() ?? []) if (holds(node, status.fragment)) yield status;
  }

  return {
    take(heartbeat, nowMs) {
      const node = nodeOf(heartbeat, nowMs);
      node.heardAtMs = nowMs;
      if (heartbeat.kind === "renewal") return;
      node.leaving = heartbeat.leaving;
      if (heartbeat.power !== undefined) node.power = heartbeat.power;
      node.signals = heartbeat.signals;
      node.diskFull = heartbeat.diskFull === true;
      node.rowsRead = heartbeat.disk?.rowsRead;
      if (heartbeat.freeBytes !== undefined) node.freeBytes = heartbeat.freeBytes;
      const [first] = heartbeat.statuses;
      if (heartbeat.all && first !== undefined) {
        const partition = partitionOfFragment(first.fragment);
        for (const fragment of node.statuses.keys())
          if (partitionOfFragment(fragment) === partition) node.statuses.delete(fragment);
      }
      for (const status of heartbeat.statuses) node.statuses.set(status.fragment, status);
    },
    nodes: () => nodes,
    capacityOf(node) {
      const power = nodes.get(node)?.power;
      return power === undefined || power.basis === "assumed" ? undefined : power.capacityQps;
    },
    states(node) {
      const states = new Map<string, number>();
      for (const { state } of held(node)) states.set(state, (states.get(state) ?? 0) + 1);
      return states;
    },
    fragments() {
      const serving = new Map<FragmentId, ReplicaStatus>();
      const lowest = new Map<FragmentId, number>();
      const largest = new Map<FragmentId, ReplicaStatus>();
      for (const node of nodes.keys()) {
        for (const status of held(node)) {
          const { fragment } = status;
          const best = serving.get(fragment);
          if (status.state === "serving" && (best === undefined || best.epoch < status.epoch))
            serving.set(fragment, status);
          // Skip replicas that are still being copied. Their LSN of 0 says nothing about lag, as a log need not begin
          // at 1.
          else if (status.lsn > 0) lowest.set(fragment, Math.min(lowest.get(fragment) ?? status.lsn, status.lsn));
          if ((largest.get(fragment)?.rows ?? -1) < status.rows) largest.set(fragment, status);
        }
      }
      const all = new Map<FragmentId, FragmentStatus>();
      for (const [fragment, { rows, bytes }] of largest) {
        const primary = serving.get(fragment);
        const behind = Math.max(0, (primary?.lsn ?? 0) - (lowest.get(fragment) ?? primary?.lsn ?? 0));
        all.set(fragment, {
          rows: primary?.rows ?? rows,
          bytes: primary?.bytes ?? bytes,
          lagRecords: primary === undefined ? undefined : behind,
        });
      }
      return all;
    },
  };
}
