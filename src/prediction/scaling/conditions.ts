// What the controller knows about a cluster besides its load: capacity, bounds, and the time that a resize takes.

export interface ScalingConditions {
  /** The load above which one node is overloaded. */
  readonly nodeLoad: number;
  /** Time from requesting a node until it joins. */
  readonly startMs: number;
  /** Time to fill or drain one node. */
  readonly moveMs: number;
  /** The share of the nodes' capacity that copies take meanwhile. */
  readonly copyShare: number;
  readonly least: number;
  readonly most: number;
  /** The share of time that may be overloaded. */
  readonly overloadBudget: number;
}

/** The duration of a resize, in whole slots. Each node that stays can fill or relieve one other node at a time. */
export function resizeSlots({ startMs, moveMs }: ScalingConditions, slotMs: number, from: number, to: number): number {
  const copyMs = moveMs * Math.max(1, Math.abs(to - from) / Math.max(1, Math.min(from, to)));
  return Math.max(1, Math.ceil(((to > from ? startMs : 0) + copyMs) / slotMs));
}

export function withinBounds({ least, most }: Pick<ScalingConditions, "least" | "most">, nodes: number): number {
  return Math.min(most, Math.max(least, nodes));
}

/** The fewest nodes that the load does not overload, regardless of the bounds. */
export function nodesFor({ nodeLoad }: Pick<ScalingConditions, "nodeLoad">, load: number): number {
  return Math.ceil(load / nodeLoad - 1e-9);
}
