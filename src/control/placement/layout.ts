// A working copy of the placement, grouped by replica set: the nodes that hold a fragment. A primary batches the log
// records of fragments with the same set, so placement prefers sets that already exist.
// Invariant: running moves count as completed, so that they are neither proposed again nor reversed.
// Few replica sets also make it less likely that simultaneous failures lose data: Cidon et al., "Copysets", 2013.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { ClusterView, FragmentView } from "../ledger/view.js";
import { type Counts, countOn } from "./load.js";
import type { RingNode } from "./ring.js";
import { zoneOf } from "./shares.js";
import { type FragmentLoad, noLoad, Skew } from "./skew.js";

export interface Placement {
  readonly id: FragmentId;
  /** The first is the primary. Only `Layout` changes them. */
  nodes: readonly NodeId[];
  readonly load: FragmentLoad;
}

export interface ReplicaSet {
  readonly nodes: readonly NodeId[];
  readonly fragments: Placement[];
  /** The number of these fragments that each node is the primary of. */
  readonly primaries: Map<NodeId, number>;
  /** For each member, the sets in which another node takes its place, by that node. Some may be empty. */
  readonly variants: Map<NodeId, Map<NodeId, ReplicaSet>>;
}

export type LoadOf = (fragment: FragmentView) => FragmentLoad;

/** The fragments of which a node has parked rows, each with the node that took the replica, or "" if that is unknown. */
export type FormerlyOn = (node: NodeId) => ReadonlyMap<FragmentId, NodeId> | undefined;

export class Layout {
  readonly fragments = new Map<FragmentId, Placement>();
  readonly skew: Skew;
  private readonly sets = new Map<string, ReplicaSet>();
  private readonly setsByNode = new Map<NodeId, Set<ReplicaSet>>();
  private readonly completions = new Map<string, Map<NodeId, ReplicaSet>>();
  private readonly zones: ReadonlyMap<NodeId, string>;

  /** `counts` must include `fragments`, and is kept up to date. */
  constructor(
    nodes: readonly Pick<RingNode, "id" | "zone">[],
    fragments: readonly Placement[],
    readonly counts: Counts,
  ) {
    this.zones = new Map(nodes.map((node) => [node.id, zoneOf(node)]));
    this.skew = new Skew(fragments, nodes.length);
    for (const fragment of fragments) this.enter(fragment);
  }

  static of(view: ClusterView, counts: Counts, loadOf: LoadOf = () => noLoad): Layout {
    const fragments = [...view.fragments.values()].map((fragment) => ({
      id: fragment.id,
      nodes: nodesAfterMove(view, fragment),
      load: loadOf(fragment),
    }));
    return new Layout([...view.nodes.values()], fragments, counts);
  }

  replicasOn(node: NodeId): number {
    return this.counts.get(node)?.replicas ?? 0;
  }

  primariesOn(node: NodeId): number {
    return this.counts.get(node)?.primaries ?? 0;
  }

  /** The sets that include the node and have fragments. */
  setsOn(node: NodeId): ReadonlySet<ReplicaSet> {
    return this.setsByNode.get(node) ?? new Set();
  }

  /** The set of exactly these nodes, if it has fragments. */
  setOf(nodes: readonly NodeId[]): ReplicaSet | undefined {
    const set = this.sets.get(keyOf(nodes));
    return set?.fragments.length === 0 ? undefined : set;
  }

  /** How many of `nodes`, other than `except`, are in the zone of `node`. */
  inZoneOf(node: NodeId, nodes: readonly NodeId[], except?: NodeId): number {
    const zone = this.zones.get(node);
    let count = 0;
    for (const other of nodes) if (other !== except && zone !== undefined && this.zones.get(other) === zone) count++;
    return count;
  }

  /** Moves the replica on `from` to `to`, with the primary role if it has it. Without `from`, adds a replica. */
  move(fragment: Placement, from: NodeId | undefined, to: NodeId): void {
    const { nodes, load } = fragment;
    this.skew.move(load, nodes[0] === from ? "primary" : "follower", from, to);
    this.place(fragment, from === undefined ? [...nodes, to] : nodes.map((node) => (node === from ? to : node)));
  }

  handOver(fragment: Placement, to: NodeId): void {
    this.skew.move(fragment.load, "role", fragment.nodes[0], to);
    this.place(fragment, [to, ...fragment.nodes.filter((node) => node !== to)]);
  }

  /** Adds an empty fragment. */
  create(id: FragmentId, nodes: readonly NodeId[]): Placement {
    const fragment = { id, nodes, load: noLoad };
    this.count(fragment, 1);
    this.enter(fragment);
    return fragment;
  }

  private place(fragment: Placement, nodes: readonly NodeId[]): void {
    this.count(fragment, -1);
    this.leave(fragment);
    fragment.nodes = nodes;
    this.count(fragment, 1);
    this.enter(fragment);
  }

  private count({ nodes }: Placement, change: number): void {
    for (const node of nodes) countOn(this.counts, node).replicas += change;
    countOn(this.counts, nodes[0] ?? "").primaries += change;
  }

  private enter(fragment: Placement): void {
    const [primary = ""] = fragment.nodes;
    const set = this.sets.get(keyOf(fragment.nodes)) ?? this.createSet(fragment.nodes);
    this.fragments.set(fragment.id, fragment);
    set.primaries.set(primary, (set.primaries.get(primary) ?? 0) + 1);
    if (set.fragments.push(fragment) > 1) return;
    for (const node of set.nodes) this.setsByNode.set(node, (this.setsByNode.get(node) ?? new Set()).add(set));
  }

  private leave(fragment: Placement): void {
    const [primary = ""] = fragment.nodes;
    const set = this.setOf(fragment.nodes);
    if (set === undefined) return;
    set.fragments.splice(set.fragments.indexOf(fragment), 1);
    set.primaries.set(primary, (set.primaries.get(primary) ?? 0) - 1);
    if (set.fragments.length === 0) for (const node of set.nodes) this.setsByNode.get(node)?.delete(set);
  }

  private createSet(nodes: readonly NodeId[]): ReplicaSet {
    const set: ReplicaSet = { nodes: [...nodes].sort(), fragments: [], primaries: new Map(), variants: new Map() };
    this.sets.set(keyOf(nodes), set);
    for (const node of nodes) {
      const others = keyOf(nodes.filter((other) => other !== node));
      const variants = this.completions.get(others) ?? new Map<NodeId, ReplicaSet>();
      this.completions.set(others, variants.set(node, set));
      set.variants.set(node, variants);
    }
    return set;
  }
}

function keyOf(nodes: readonly NodeId[]): string {
  return [...nodes].sort().join(" ");
}

/** The fragment's nodes once its move has completed, primary first. Agrees with `countsOf`. */
export function nodesAfterMove({ moves, moving }: ClusterView, { id, primary, replicas }: FragmentView): NodeId[] {
  const nodes = [primary, ...replicas.flatMap(({ node }) => (node === primary ? [] : node))];
  const move = moves.get(moving.get(id) ?? 0);
  if (move === undefined || !nodes.includes(move.to)) return nodes;
  const first = move.role || primary === move.from ? move.to : primary;
  return [first, ...nodes.filter((node) => node !== first && (move.strategy === "leader-only" || node !== move.from))];
}
