// Places new fragments. Each gets the first node in ring order that has less than its share of primaries. The
// fragments of one primary then get the same followers, as far as even replica counts allow.
// - Replicas of a fragment are on different nodes, and spread over the zones as evenly as possible.
// - Primaries are distributed as `balancePrimaries` would, so none is handed over afterwards.
// Consistent hashing with bounded loads: Mirrokni, Thorup, Zadimoghaddam 2016.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { ClusterView } from "../ledger/view.js";
import { Layout, nodesAfterMove, type Placement } from "./layout.js";
import type { Counts } from "./load.js";
import { bestOf } from "./rank.js";
import { firstAccepted, type Ring } from "./ring.js";
import { type Bounds, replicaBounds, sum } from "./shares.js";
import { noLoad } from "./skew.js";
import { planChains, planTransfers } from "./transfers.js";

export interface Placed {
  readonly fragment: FragmentId;
  /** The first is the primary. */
  readonly nodes: readonly NodeId[];
}

/** Tighter than for moves, since empty fragments cost nothing to rearrange. */
const tolerance = 0.05;

/**
 * Places `replicas` replicas of each fragment on `ring`, at most one per node, and updates `counts`. The replica sets
 * of `existing`, which `counts` must include, are reused where possible.
 */
export function placeFragments(
  ring: Ring,
  fragments: readonly FragmentId[],
  replicas: number,
  counts: Counts,
  existing: readonly Placed[] = [],
): Placed[] {
  const copies = Math.min(replicas, ring.nodes.length);
  const known = existing.map(({ fragment, nodes }) => ({ id: fragment, nodes, load: noLoad }));
  const layout = new Layout(ring.nodes, known, counts);
  const replicaCounts = [...existing.map(({ nodes }) => nodes.length), ...fragments.map(() => copies)];
  const total = sum(ring.nodes.map(({ id }) => layout.replicasOn(id))) + fragments.length * copies;
  const bounds = replicaBounds(ring.nodes, replicaCounts, { total, tolerance });
  const created = placePrimaries(layout, ring, fragments);
  const nodes = ring.nodes.map(({ id }) => id);
  for (const [at, primary] of nodes.entries()) {
    // Ties go to the nodes whose turn is still to come, since those cannot follow themselves later.
    const others = [...nodes.slice(at + 1), ...nodes.slice(0, at)];
    const followers = followersOf(layout, bounds, primary, others, copies);
    for (const fragment of created.filter(({ nodes: [first] }) => first === primary))
      for (const node of followers.next().value) layout.move(fragment, undefined, node);
  }
  const isNew = new Set(created);
  const mayGive = (node: NodeId, fragment: Placement): boolean => isNew.has(fragment) && fragment.nodes[0] !== node;
  for (const plan of [planTransfers, planChains])
    plan(layout, { ring, bounds, receivers: nodes, mayGive }, fragments.length * copies);
  return created.map(({ id, nodes: placed }) => ({ fragment: id, nodes: placed }));
}

/** The fragments of a view, where they will be once the running moves have completed. */
export function placedIn(view: ClusterView): Placed[] {
  return [...view.fragments.values()].map((one) => ({ fragment: one.id, nodes: nodesAfterMove(view, one) }));
}

function placePrimaries(layout: Layout, ring: Ring, fragments: readonly FragmentId[]): Placement[] {
  // Giving each fragment to the node with the fewest primaries per weight would end at `level`. Every node is filled
  // below that level, and the ring decides which nodes get the `spare` fragments at it.
  const planned = ring.nodes.map(({ id, weight }) => ({ count: layout.primariesOn(id), weight }));
  let [level, spare] = [0, 0];
  for (const _ of fragments) {
    const next = planned.reduce((a, b) => (b.count / b.weight < a.count / a.weight ? b : a));
    spare = next.count / next.weight > level ? 1 : spare + 1;
    level = next.count++ / next.weight;
  }
  return fragments.flatMap((fragment) => {
    const primary = firstAccepted(ring, fragment, ({ id, weight }) => {
      const fullness = layout.primariesOn(id) / weight;
      return fullness < level || (fullness === level && spare > 0);
    });
    if (primary === undefined) return [];
    if (layout.primariesOn(primary.id) / primary.weight === level) spare--;
    return layout.create(fragment, [primary.id]);
  });
}

/** For each fragment in turn: followers that the primary already has and that have room, or else the emptiest nodes. */
function* followersOf(
  layout: Layout,
  bounds: ReadonlyMap<NodeId, Bounds>,
  primary: NodeId,
  others: readonly NodeId[],
  copies: number,
): Generator<readonly NodeId[], never> {
  const room = (node: NodeId, bound: keyof Bounds): number =>
    (bounds.get(node)?.[bound] ?? 0) - layout.replicasOn(node);
  const emptiest = (): NodeId[] => {
    const nodes = [primary];
    while (nodes.length < copies) {
      const open = others.filter((node) => !nodes.includes(node));
      nodes.push(...bestOf(open, (node) => [layout.inZoneOf(node, nodes), -room(node, "share")]).slice(0, 1));
    }
    return nodes;
  };
  const crowding = (nodes: readonly NodeId[]): number => sum(nodes.map((node) => layout.inZoneOf(node, nodes, node)));
  const leastCrowding = crowding(emptiest());
  for (;;) {
    const usable = [...layout.setsOn(primary)]
      .filter(({ nodes, primaries }) => nodes.length === copies && primaries.get(primary))
      .filter(({ nodes }) => crowding(nodes) <= leastCrowding)
      .map(({ nodes }) => nodes.filter((node) => node !== primary))
      .filter((followers) => followers.every((node) => room(node, "max") > 0));
    const [known] = bestOf(usable, (followers) => [-sum(followers.map((node) => room(node, "share")))]);
    yield known ?? emptiest().slice(1);
  }
}
