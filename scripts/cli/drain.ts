// Predicts whether the remaining nodes can take a drained node's replicas. Mirrors `src/control/placement/repair.ts`: a replica
// with no destination is dropped, unless fewer than two would remain.

import type { FragmentInfo, NodeInfo } from "../../cluster/client/index.js";
import { acceptsReplicas } from "../../cluster/monitoring/health/checks.js";

const minCopies = 2;

export interface DrainEffect {
  /** Nodes eligible for replicas after the drain. */
  readonly places: number;
  /** Fragments that will be under-replicated, including those affected by other drains. */
  readonly fewer: number;
  /** Fragments whose replica must stay on the node because no other node can take it. */
  readonly stuck: number;
}

export function drainEffect(node: string, nodes: readonly NodeInfo[], fragments: readonly FragmentInfo[]): DrainEffect {
  const places = nodes.filter((other) => other.id !== node && acceptsReplicas(other)).length;
  let [fewer, stuck] = [0, 0];
  for (const { replicas, wanted = replicas.length } of fragments) {
    if (places < Math.min(wanted, minCopies)) stuck += replicas.some((replica) => replica.node === node) ? 1 : 0;
    else if (places < wanted) fewer++;
  }
  return { places, fewer, stuck };
}

/** Returns an empty string if every replica can be placed. */
export function drainWarning(node: string, { places, fewer, stuck }: DrainEffect): string {
  const left = `${places} other ${places === 1 ? "node" : "nodes"} can hold replicas`;
  const remedy = "start another node, or cancel a drain with: foreshard undrain NODE";
  if (stuck > 0)
    return `this drain cannot finish: ${left}, so ${node} keeps its replicas of ${stuck} fragments; ${remedy}`;
  if (fewer > 0) return `${left}: ${fewer} fragments will have ${places} replicas, fewer than configured; ${remedy}`;
  return "";
}
