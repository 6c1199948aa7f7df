// The reactive safety rule, which needs no forecast: an overloaded cluster gets the nodes that its load needs, and
// loses none for a while.

/** Rejected demand includes retries by applications, so one step at most doubles the cluster. */
const maxGrowth = 2;
/** No node is removed for this many slots after an overload. */
export const calmSlots = 6;

/** The lowest safe target, given the nodes that the load needs and those that serve it. */
export function safeNodes(needed: number, serving: number): number {
  return Math.min(needed, maxGrowth * serving);
}

/**
 * Whether a scale-in to `wanted` should wait for the load to fall. Removing only the few nodes that it allows now would
 * delay the removal of the others by a whole resize.
 */
export function awaitsFall(present: number, wanted: number, needed: number): boolean {
  return wanted < needed && needed < present && present - needed < (present - wanted) / 2;
}
