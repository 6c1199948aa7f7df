// What the controller knows about a cluster besides its load: capacity, bounds, and the time that a resize takes.

import { type MeasuredResizes, measuredMs } from "./resize-times.js";

export interface ScalingConditions {
  /** The load above which one node is overloaded. */
  readonly nodeLoad: number;
  /** Time from requesting a node until it joins. */
  readonly startMs: number;
  /** Time to fill or drain one node. */
  readonly moveMs: number;
  /** Whole resizes, which may have taken longer than those times suggest. */
  readonly measured?: MeasuredResizes | undefined;
  /** The share of the nodes' capacity that copies take meanwhile. */
  readonly copyShare: number;
  readonly least: number;
  readonly most: number;
  /** The share of time that may be overloaded. */
  readonly overloadBudget: number;
}

/** The duration of a resize. Each node that stays can fill or relieve one other node at a time. */
export function resizeMs({ startMs, moveMs, measured }: ScalingConditions, from: number, to: number): number {
  const copyMs = moveMs * Math.max(1, Math.abs(to - from) / Math.max(1, Math.min(from, to)));
  return Math.max((to > from ? startMs : 0) + copyMs, measuredMs(measured, from, to));
}

export function resizeSlots(conditions: ScalingConditions, slotMs: number, from: number, to: number): number {
  return Math.max(1, Math.ceil(resizeMs(conditions, from, to) / slotMs));
}

export function withinBounds({ least, most }: Pick<ScalingConditions, "least" | "most">, nodes: number): number {
  return Math.min(most, Math.max(least, nodes));
}

/** The fewest nodes that the load does not overload, regardless of the bounds. */
export function nodesFor({ nodeLoad }: Pick<ScalingConditions, "nodeLoad">, load: number): number {
  return Math.ceil(load / nodeLoad - 1e-9);
}
