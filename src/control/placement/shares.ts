// Computes each node's fair share of replicas. Shares follow the weights as far as two rules allow: a node holds one
// replica of a fragment at most, and a fragment's replicas are spread over the zones as evenly as possible.

import type { NodeId } from "../../base/names/subjects.js";
import type { RingNode } from "./ring.js";

/** How far a node's replica count may deviate from its share, to keep the number of replica sets small. */
const epsilon = 0.1;

export interface Bounds {
  readonly share: number;
  readonly min: number;
  readonly max: number;
}

/**
 * The bounds of each node's replica count, which always include its share rounded down and up. `replicaCounts` has one
 * entry per fragment. If the nodes hold `total` replicas and not their sum, the shares are scaled accordingly.
 */
export function replicaBounds(
  nodes: readonly RingNode[],
  replicaCounts: readonly number[],
  { total, tolerance = epsilon }: { readonly total?: number; readonly tolerance?: number } = {},
): Map<NodeId, Bounds> {
  const shares = fairShares(nodes, replicaCounts);
  const all = sum([...shares.values()]);
  const scale = total === undefined || all === 0 ? 1 : total / all;
  const copies = Math.max(1, Math.round(all / Math.max(1, replicaCounts.length)));
  const bounds = new Map<NodeId, Bounds>();
  for (const [node, unscaled] of shares) {
    const share = Math.round(scale * unscaled * 1e6) / 1e6;
    // Nodes that share fragments only with each other cannot even out their primaries by handovers.
    const [replicas, primaries] = [rangeAround(share, tolerance), rangeAround(share / copies, tolerance)];
    const [min, max] = [Math.max(replicas.min, copies * primaries.min), Math.min(replicas.max, copies * primaries.max)];
    bounds.set(node, { share, min, max });
  }
  return bounds;
}

function rangeAround(share: number, tolerance: number): Omit<Bounds, "share"> {
  return {
    min: Math.min(Math.floor(share), Math.ceil((1 - tolerance) * share)),
    max: Math.max(Math.ceil(share), Math.floor((1 + tolerance) * share)),
  };
}

/** A node without a zone is a zone of its own. */
export function zoneOf({ id, zone }: Pick<RingNode, "id" | "zone">): string {
  return zone === "" ? `#${id}` : zone;
}

/** `replicaCounts` has one entry per fragment. */
export function fairShares(nodes: readonly RingNode[], replicaCounts: Iterable<number>): Map<NodeId, number> {
  const fragments = new Map<number, number>();
  for (const count of replicaCounts) fragments.set(count, (fragments.get(count) ?? 0) + 1);
  const zones = new Map<string, RingNode[]>();
  for (const node of nodes) zones.set(zoneOf(node), [...(zones.get(zoneOf(node)) ?? []), node]);
  const shares = new Map(nodes.map(({ id }) => [id, 0]));
  for (const [replicas, count] of fragments)
    for (const [id, share] of sharesOfOne([...zones.values()], Math.min(replicas, nodes.length)))
      shares.set(id, (shares.get(id) ?? 0) + count * share);
  return shares;
}

/** Each node's expected part of one fragment. */
function sharesOfOne(zones: readonly (readonly RingNode[])[], replicas: number): (readonly [NodeId, number])[] {
  let inEach = 0;
  while (inEach < replicas && sum(zones.map(({ length }) => Math.min(length, inEach + 1))) <= replicas) inEach++;
  const parts = zones.map((members) => ({
    weight: sum(members.map(({ weight }) => weight)),
    min: Math.min(members.length, inEach),
    max: Math.min(members.length, inEach + 1),
  }));
  return divide(replicas, parts).flatMap((total, zone) => {
    const members = zones[zone] ?? [];
    const shares = divide(
      total,
      members.map(({ weight }) => ({ weight, min: 0, max: 1 })),
    );
    return members.map(({ id }, at) => [id, shares[at] ?? 0] as const);
  });
}

interface Part {
  readonly weight: number;
  readonly min: number;
  readonly max: number;
}

const bisections = 50;

/** Divides `total` in proportion to the weights, within each part's limits (water-filling). */
function divide(total: number, parts: readonly Part[]): number[] {
  if (parts.length === 1) return [total];
  const filledTo = (level: number): number[] =>
    parts.map(({ weight, min, max }) => Math.min(max, Math.max(min, level * weight)));
  let [low, high] = [0, Math.max(0, ...parts.map(({ weight, max }) => max / weight))];
  for (let step = 0; step < bisections; step++) {
    const middle = (low + high) / 2;
    if (sum(filledTo(middle)) < total) low = middle;
    else high = middle;
  }
  return filledTo(high);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
