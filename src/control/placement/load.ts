// Counts replicas and primaries per node.

import type { NodeId } from "../../base/names/subjects.js";
import type { Move } from "../ledger/move.js";
import type { ClusterView } from "../ledger/view.js";

export interface NodeCount {
  replicas: number;
  primaries: number;
}

export type Counts = Map<NodeId, NodeCount>;

/** The counts after all running moves have completed. */
export function countsOf(view: ClusterView): Counts {
  const counts: Counts = new Map();
  for (const { primary, replicas } of view.fragments.values()) {
    for (const { node } of replicas) countOn(counts, node).replicas++;
    countOn(counts, primary).primaries++;
  }
  for (const move of view.moves.values()) land(view, counts, move);
  return counts;
}

/** Counts a move in progress as completed, so that it is neither proposed again nor reversed. */
function land(view: ClusterView, counts: Counts, { fragment, from, to, role, strategy }: Move): void {
  const known = view.fragments.get(fragment);
  if (known === undefined) return;
  const has = (node: NodeId): boolean => known.replicas.some((replica) => replica.node === node);
  if (strategy !== "leader-only" && has(from) && has(to)) countOn(counts, from).replicas--;
  if (!(role || known.primary === from) || known.primary === to || !has(to)) return;
  countOn(counts, known.primary).primaries--;
  countOn(counts, to).primaries++;
}

/** Whether the node leads more than its part of the fragments that it holds, if each has `replicas`. */
export function leadsTooMany({ replicas: held, primaries }: NodeCount, replicas: number): boolean {
  return primaries * replicas > held;
}

/** Returns the node's mutable counts, creating them if needed. */
export function countOn(counts: Counts, node: NodeId): NodeCount {
  const known = counts.get(node);
  if (known !== undefined) return known;
  const created = { replicas: 0, primaries: 0 };
  counts.set(node, created);
  return created;
}
