// The cost and overload of a cluster over a period, and the fixed cluster to compare them with.

import { type ScalingConditions, withinBounds } from "./conditions.js";

export interface Usage {
  readonly nodeHours: number;
  /** The share of the time in which the load exceeded the usable capacity. */
  readonly overloadShare: number;
}

/** The smallest cluster that is overloaded for at most `share` of the slots. `needed` is their need in nodes, sorted. */
export function cheapestFixed(
  needed: Float64Array,
  share: number,
  bounds: Pick<ScalingConditions, "least" | "most">,
  slotMs: number,
): Usage & { readonly nodes: number } {
  const { length } = needed;
  const nodes = withinBounds(bounds, exceededBy(needed, share));
  const overloaded = length - 1 - needed.findLastIndex((need) => need <= nodes);
  return { nodes, nodeHours: (nodes * length * slotMs) / 3_600_000, overloadShare: overloaded / Math.max(1, length) };
}

/** The lowest of the sorted values that at most `share` of them exceed. */
export function exceededBy(sorted: Float64Array, share: number): number {
  return sorted[sorted.length - 1 - Math.floor(share * sorted.length + 1e-9)] ?? 0;
}
