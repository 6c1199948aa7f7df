// The cost and overload of a cluster over a period, and the fixed cluster to compare them with.

import { type ScalingConditions, withinBounds } from "./conditions.js";

export interface Usage {
  readonly nodeHours: number;
  /** The share of the time in which the load exceeded the usable capacity. */
  readonly overloadShare: number;
}

/** A smaller saving is within the error of the model. */
export const minSaving = 0.05;
/** A few weeks contain only a few overloaded slots, so their number may exceed the budget by this factor. */
export const budgetTolerance = 2;

/** Scaling is not to blame for overloads that the size which it would otherwise hold has too. All are shares of time. */
export function keepsBudget(overload: number, heldOverload: number, budget: number): boolean {
  return overload <= Math.max(budgetTolerance * budget, heldOverload);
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
