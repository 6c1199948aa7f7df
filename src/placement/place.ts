// Places the replicas of new fragments in ring order. Each node is limited to (1 + ε) of its fair share of replicas and
// to its fair share of primaries.
// - Replicas of a fragment are on different nodes, and in different zones if there are enough.
// - No node exceeds its bound while another eligible node is below its own.
// Consistent hashing with bounded loads: Mirrokni, Thorup, Zadimoghaddam 2016.

import type { FragmentId, NodeId } from "../names/subjects.js";
import { preferenceList, type Ring, type RingNode } from "../ring/ring.js";
import { boundOf, type Counts, countOn } from "./load.js";

export interface Placed {
  readonly fragment: FragmentId;
  /** The first is the primary. */
  readonly nodes: readonly NodeId[];
}

/** Places `replicas` replicas of each fragment on `ring`, at most one per node. Updates `counts`. */
export function placeFragments(
  ring: Ring,
  fragments: readonly FragmentId[],
  replicas: number,
  counts: Counts,
): Placed[] {
  const copies = Math.min(replicas, ring.nodes.length);
  const bounds = boundsOf(ring, counts, fragments.length * copies, fragments.length);
  return fragments.map((fragment) => {
    const order = preferenceList(ring, fragment, ring.nodes.length);
    const nodes = pickPrimary(pickReplicas(order, copies, counts, bounds), counts, bounds);
    nodes.forEach((node, at) => {
      const count = countOn(counts, node.id);
      count.replicas++;
      if (at === 0) count.primaries++;
    });
    return { fragment, nodes: nodes.map(({ id }) => id) };
  });
}

/** The best node outside `taken` for another replica of `fragment`, or undefined if no node is eligible. */
export function placeReplica(
  ring: Ring,
  fragment: FragmentId,
  taken: ReadonlySet<NodeId>,
  counts: Counts,
  mayTake: (node: NodeId) => boolean,
): NodeId | undefined {
  const zonesTaken = new Set(ring.nodes.filter(({ id, zone }) => taken.has(id) && zone !== "").map(({ zone }) => zone));
  const bounds = boundsOf(ring, counts, 1, 0);
  const open = preferenceList(ring, fragment, ring.nodes.length).filter(({ id }) => !taken.has(id) && mayTake(id));
  const elsewhere = open.filter(({ zone }) => !zonesTaken.has(zone));
  const pool = elsewhere.length > 0 ? elsewhere : open;
  return (pool.find((node) => under(node, counts, bounds)) ?? emptiest(pool, counts, "replicas"))?.id;
}

interface Bounds {
  readonly replicas: ReadonlyMap<NodeId, number>;
  readonly primaries: ReadonlyMap<NodeId, number>;
}

function boundsOf(ring: Ring, counts: Counts, newReplicas: number, newPrimaries: number): Bounds {
  const weights = ring.nodes.reduce((sum, { weight }) => sum + weight, 0);
  const held = (what: "replicas" | "primaries"): number =>
    ring.nodes.reduce((sum, { id }) => sum + (counts.get(id)?.[what] ?? 0), 0);
  const bounds = (total: number): Map<NodeId, number> =>
    new Map(ring.nodes.map(({ id, weight }) => [id, boundOf(total, weight, weights)]));
  const primaries = held("primaries") + newPrimaries;
  return {
    replicas: bounds(held("replicas") + newReplicas),
    // Allow no imbalance of primaries, because the leader would immediately rebalance any surplus.
    primaries: new Map(ring.nodes.map(({ id, weight }) => [id, Math.ceil((primaries * weight) / weights)])),
  };
}

function under(node: RingNode, counts: Counts, bounds: Bounds): boolean {
  return (counts.get(node.id)?.replicas ?? 0) < (bounds.replicas.get(node.id) ?? 0);
}

/** Picks nodes in ring order, skipping full ones. That order already prefers distinct zones. */
function pickReplicas(order: readonly RingNode[], copies: number, counts: Counts, bounds: Bounds): RingNode[] {
  const zones = zoneCount(order);
  const picked: RingNode[] = [];
  const pass = (fits: (node: RingNode) => boolean): void => {
    for (const node of order) if (picked.length < copies && !picked.includes(node) && fits(node)) picked.push(node);
  };
  const newZone = (node: RingNode): boolean =>
    node.zone === "" || picked.length >= zones || !picked.some(({ zone }) => zone === node.zone);
  pass((node) => newZone(node) && under(node, counts, bounds));
  pass(newZone);
  pass((node) => under(node, counts, bounds));
  pass(() => true);
  return picked;
}

function zoneCount(nodes: readonly RingNode[]): number {
  return new Set(nodes.map(({ id, zone }) => (zone === "" ? `#${id}` : zone))).size;
}

/** Puts the primary first: the first node below its bound, or else the one with the fewest primaries per weight. */
function pickPrimary(nodes: readonly RingNode[], counts: Counts, bounds: Bounds): RingNode[] {
  const fits = nodes.find(({ id }) => (counts.get(id)?.primaries ?? 0) < (bounds.primaries.get(id) ?? 0));
  const primary = fits ?? emptiest(nodes, counts, "primaries");
  return primary === undefined ? [] : [primary, ...nodes.filter((node) => node !== primary)];
}

function emptiest(nodes: readonly RingNode[], counts: Counts, what: "replicas" | "primaries"): RingNode | undefined {
  const fullness = ({ id, weight }: RingNode): number => (counts.get(id)?.[what] ?? 0) / weight;
  return nodes.reduce<RingNode | undefined>(
    (best, node) => (best === undefined || fullness(node) < fullness(best) ? node : best),
    undefined,
  );
}
