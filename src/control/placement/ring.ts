// Consistent hash ring of weighted nodes. Liveness and load are tracked elsewhere.
// - Every key has an owner unless the ring is empty.
// - Keys move only to a joining node, or away from a leaving one.
// - The same nodes always produce the same ring.
// Consistent hashing after Karger et al. 1997, with virtual nodes as in Dynamo (DeCandia et al. 2007).

import type { Hash } from "../../base/kernel/hash.js";
import type { NodeId } from "../../base/names/subjects.js";

export interface RingNode {
  readonly id: NodeId;
  /** Share of the ring, relative to the others; more than 0. */
  readonly weight: number;
  /** Empty if unset; such a node counts as a zone of its own. */
  readonly zone: string;
}

export interface Ring {
  readonly nodes: readonly RingNode[];
  /** Positions of the virtual nodes, ascending. `owners` is parallel to it. */
  readonly points: Uint32Array;
  readonly owners: readonly RingNode[];
  readonly hash: Hash;
}

/** Virtual nodes per unit of weight. Ring shares then vary by about 1/√256, or 6 %. */
const pointsPerWeight = 256;
const maxPoints = 16_384;
const utf8 = new TextEncoder();

export function createRing(nodes: readonly RingNode[], hash: Hash): Ring {
  const placed = nodes
    .flatMap((node) => pointsOf(node, hash).map((at) => ({ at, node })))
    .sort((a, b) => a.at - b.at || (a.node.id < b.node.id ? -1 : 1));
  return {
    nodes: [...nodes].sort((a, b) => (a.id < b.id ? -1 : 1)),
    points: Uint32Array.from(placed, ({ at }) => at),
    owners: placed.map(({ node }) => node),
    hash,
  };
}

function pointsOf(node: RingNode, hash: Hash): number[] {
  const count = Math.max(1, Math.min(maxPoints, Math.round(node.weight * pointsPerWeight)));
  return Array.from({ length: count }, (_, index) => hash.h32(utf8.encode(`${node.id}#${index}`)));
}

/** The first node that `accepts`, clockwise from the key's position. */
export function firstAccepted(ring: Ring, key: number, accepts: (node: RingNode) => boolean): RingNode | undefined {
  const start = firstAtOrAfter(ring.points, ring.hash.h32(utf8.encode(`fragment/${key}`)));
  for (let step = 0; step < ring.owners.length; step++) {
    const owner = ring.owners[(start + step) % ring.owners.length];
    if (owner !== undefined && accepts(owner)) return owner;
  }
  return undefined;
}

function firstAtOrAfter(points: Uint32Array, at: number): number {
  let low = 0;
  let high = points.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((points[middle] ?? 0) < at) low = middle + 1;
    else high = middle;
  }
  return low;
}
