// Evens out the number of primaries per weight. A node shares replica sets with only a few others, so a primary may
// have to be passed along a chain of handovers, in which only the first and last node change their counts.
// Invariant: relative to weight, the first node keeps more primaries than the last one had, so balancing terminates.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { ClusterView, FragmentView } from "../ledger/view.js";
import { Layout, type LoadOf, type Placement, type ReplicaSet } from "./layout.js";
import { type Counts, countOn } from "./load.js";
import { bestOf } from "./rank.js";

export interface Shift {
  readonly fragment: FragmentView;
  readonly to: NodeId;
}

export interface BalanceOptions {
  /** Whether the node may end up with more primaries. Default: every node may. */
  readonly mayGain?: (node: NodeId) => boolean;
  readonly loadOf?: LoadOf;
}

/** The first handover on the cheapest way from a node to the receiver. */
interface Link {
  readonly cost: number;
  readonly set: ReplicaSet;
  readonly to: NodeId;
}

type MayHandOver = (fragment: Placement, to: NodeId) => boolean;

/** The cost of making a node primary in another replica set, in handovers. */
const newSetCost = 4;

/** Plans up to `limit` handovers, or one chain if that is longer. Updates `counts`. */
export function balancePrimaries(
  view: ClusterView,
  counts: Counts,
  limit: number,
  movable: (fragment: FragmentView, to: NodeId) => boolean,
  { mayGain = () => true, loadOf }: BalanceOptions = {},
): Shift[] {
  const fullness = (node: NodeId, less = 0): number =>
    (countOn(counts, node).primaries - less) / (view.nodes.get(node)?.weight ?? Number.POSITIVE_INFINITY);
  const highest = Math.max(...[...view.nodes.keys()].map((node) => fullness(node, 1)));
  const holders = [...view.held].flatMap(([node, { size }]) => (size > 0 ? node : []));
  const open = new Set(holders.filter((node) => fullness(node) < highest && mayGain(node)).sort());
  if (open.size === 0) return [];
  const layout = Layout.of(view, counts, loadOf);
  const spread = new TableSpread(view);
  const shifts = new Map<FragmentId, Shift>();
  const mayHandOver: MayHandOver = ({ id }, to) => {
    const fragment = view.fragments.get(id);
    return fragment !== undefined && !shifts.has(id) && movable(fragment, to) && isReadyOn(fragment, to);
  };
  while (shifts.size < limit) {
    const [receiver] = bestOf(open, (node) => [fullness(node)]);
    if (receiver === undefined) break;
    // Running moves will change the sets, and may make a chain unnecessary.
    const links = linksTo(layout, receiver, mayHandOver, view.moves.size === 0);
    const sources = [...links].filter(([node]) => fullness(node, 1) > fullness(receiver));
    const [source] = bestOf(sources, ([node, { cost }]) => [-fullness(node, 1), cost])[0] ?? [];
    if (source === undefined) {
      open.delete(receiver);
      if (view.moves.size === 0) for (const node of links.keys()) open.delete(node);
      continue;
    }
    const chain = chainFrom(source, links);
    if (shifts.size > 0 && shifts.size + chain.length > limit) break;
    for (const [from, { set, to }] of chain) {
      const candidates = set.fragments.filter((one) => one.nodes[0] === from && mayHandOver(one, to));
      const [placement] = bestOf(candidates, ({ id, load }) => [
        layout.skew.costOfTaking(to, load, "role") + layout.skew.costOfGiving(from, load, "role"),
        spread.on(to, id) - spread.on(from, id),
      ]);
      const fragment = view.fragments.get(placement?.id ?? -1);
      if (placement === undefined || fragment === undefined) return [...shifts.values()];
      layout.handOver(placement, to);
      spread.add(from, fragment.id, -1);
      spread.add(to, fragment.id, 1);
      shifts.set(fragment.id, { fragment, to });
    }
  }
  return [...shifts.values()];
}

/** The primaries of each table on each node. A table that is idle now may be the busy one later. */
class TableSpread {
  private readonly counts = new Map<string, number>();

  constructor(private readonly view: ClusterView) {
    for (const { id, primary } of view.fragments.values()) this.add(primary, id, 1);
  }

  /** How many primaries of the fragment's table the node has. */
  on(node: NodeId, fragment: FragmentId): number {
    return this.counts.get(this.keyOf(node, fragment)) ?? 0;
  }

  add(node: NodeId, fragment: FragmentId, count: number): void {
    this.counts.set(this.keyOf(node, fragment), this.on(node, fragment) + count);
  }

  private keyOf(node: NodeId, fragment: FragmentId): string {
    return `${this.view.fragments.get(fragment)?.table}/${node}`;
  }
}

export function isReadyOn({ replicas }: FragmentView, to: NodeId): boolean {
  return replicas.some(({ node, state }) => node === to && state === "ready");
}

/** Finds the nodes that can pass a primary to `receiver`, with Dijkstra's algorithm. */
function linksTo(layout: Layout, receiver: NodeId, mayHandOver: MayHandOver, allowsChains: boolean): Map<NodeId, Link> {
  const links = new Map<NodeId, Link>();
  const pending = new Set([receiver]);
  const costOf = (node: NodeId): number => links.get(node)?.cost ?? 0;
  while (pending.size > 0) {
    const to = [...pending].reduce((a, b) => (costOf(b) < costOf(a) ? b : a));
    pending.delete(to);
    for (const set of layout.setsOn(to))
      for (const [from, count] of set.primaries) {
        if (count === 0 || from === to || from === receiver) continue;
        // Taking from a node with few primaries in the set may end its use of that set.
        const cost = costOf(to) + 1 + (set.primaries.get(to) ? 0 : newSetCost) - 0.5 / count;
        if (links.has(from) && costOf(from) <= cost) continue;
        if (!set.fragments.some((fragment) => fragment.nodes[0] === from && mayHandOver(fragment, to))) continue;
        links.set(from, { cost, set, to });
        if (allowsChains) pending.add(from);
      }
  }
  return links;
}

function chainFrom(from: NodeId, links: ReadonlyMap<NodeId, Link>): (readonly [NodeId, Link])[] {
  const link = links.get(from);
  return link === undefined ? [] : [[from, link], ...chainFrom(link.to, links)];
}
