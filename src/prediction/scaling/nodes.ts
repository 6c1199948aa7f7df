// The nodes of a cluster as autoscaling sees them.

import type { NodeId } from "../../base/names/subjects.js";

export interface ScaledNode {
  readonly id: NodeId;
  /** `away`: briefly down. `lost`: down long enough that its replicas are rebuilt elsewhere. */
  readonly state: "up" | "away" | "lost";
  readonly drainedBy: "nobody" | "order" | "person";
  readonly copies: number;
  readonly bytes: number;
  /** Protected from scale-in. */
  readonly isKept: boolean;
}

export interface DrainChanges {
  readonly drain: readonly NodeId[];
  readonly undrain: readonly NodeId[];
}

export function activeNodes(nodes: readonly ScaledNode[]): readonly ScaledNode[] {
  return nodes.filter(({ state, drainedBy }) => state !== "lost" && drainedBy === "nobody");
}

/** Whether scale-in has drained the node completely. */
export function isEmptied({ drainedBy, copies }: ScaledNode): boolean {
  return drainedBy === "order" && copies === 0;
}
