// Finds missing and surplus replicas and places the missing ones. It keeps no state, so any leader can resume a repair.
// - A ready replica is removed only if enough others are current: ready, on a node that is up, and at the log's tail.
// - The primary is never removed, and nothing is removed before its epoch is activated: until then the new primary must
//   be able to query its predecessor (I7).
// - Briefly unavailable replicas are not replaced, since a restarted node returns with its data.
// - During a move, source and destination count as one replica, and no replica of the fragment is removed.
// - A draining node is emptied by moves. Its replica is dropped only if no node can take it.
// - At most `inFlight` replicas are being filled on a node at a time.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { Move } from "../ledger/move.js";
import type { ClusterView, FragmentView, ReplicaView } from "../ledger/view.js";
import { Destinations } from "./destination.js";
import { type FormerlyOn, Layout, type LoadOf } from "./layout.js";
import { type Counts, countOn } from "./load.js";
import type { Ring, RingNode } from "./ring.js";

/** Draining never leaves fewer replicas than this, unless fewer are configured. */
const minReplicas = 2;

export interface RepairRules {
  /** Nodes that may take replicas: up, neither draining nor leaving. */
  readonly ring: Ring;
  /** Whether the node's replicas no longer count, because it was removed or has been down too long. */
  readonly lost: (node: NodeId) => boolean;
  /** Whether the replica is not known to be at the log's tail. */
  readonly lags?: (node: NodeId, fragment: FragmentId) => boolean;
  readonly inFlight: number;
  /** Maximum changes per call. */
  readonly limit: number;
  /** Whether the node lacks disk space, so that it is not worth waiting for. */
  readonly isFull?: (node: NodeId) => boolean;
  /** Nodes with ample disk space are preferred. */
  readonly hasRoom?: (node: NodeId, fragment: FragmentView) => boolean;
  readonly formerlyOn?: FormerlyOn;
  readonly loadOf?: LoadOf;
}

export interface ReplicaRef {
  readonly fragment: FragmentId;
  readonly node: NodeId;
}

export interface Repairs {
  readonly add: readonly ReplicaRef[];
  readonly remove: readonly ReplicaRef[];
}

export function repair(view: ClusterView, counts: Counts, rules: RepairRules): Repairs {
  const add: ReplicaRef[] = [];
  const remove: ReplicaRef[] = [];
  const filling = fillingOf(view);
  const eligible = new Set(rules.ring.nodes.map(({ id }) => id));
  let placeMissing: PlaceMissing | undefined;
  for (const fragment of view.fragments.values()) {
    if (add.length + remove.length >= rules.limit) break;
    // Merging fragments must stay on the same nodes until the merge completes.
    if (view.merges.has(fragment.id) || view.merging.has(fragment.id)) continue;
    const wanted = wantedReplicas(view, fragment);
    const moving = view.moves.get(view.moving.get(fragment.id) ?? 0);
    const stay = fragment.replicas.filter(({ node }) => stays(view, rules, node) && !leaves(fragment, moving, node));
    const there = fragment.replicas.filter(({ node }) => !rules.lost(node) && !leaves(fragment, moving, node)).length;
    const missing = Math.min(wanted, there + openNodes(eligible, fragment, moving)) - there;
    for (let more = 0; more < missing; more++) {
      placeMissing ??= missingReplicas(view, counts, rules);
      // A move's source is excluded, or it would regain its replica mid-move.
      const node = placeMissing(fragment, moving?.from, (id) => (filling.get(id) ?? 0) >= rules.inFlight);
      if (node === undefined) break;
      add.push({ fragment: fragment.id, node });
      filling.set(node, (filling.get(node) ?? 0) + 1);
    }
    if (moving !== undefined) continue;
    const surplus = surplusReplica(view, fragment, stay, wanted, rules, counts);
    if (surplus === undefined) continue;
    remove.push({ fragment: fragment.id, node: surplus.node });
    countOn(counts, surplus.node).replicas--;
  }
  return { add, remove };
}

export function wantedReplicas(view: ClusterView, { table, replicasWanted }: FragmentView): number {
  return replicasWanted > 0 ? replicasWanted : (view.tables.get(table)?.replicas ?? 1);
}

/** Whether `node` is the source of a move whose destination already has a replica. */
function leaves({ replicas }: FragmentView, moving: Move | undefined, node: NodeId): boolean {
  if (moving === undefined || moving.strategy === "leader-only" || node !== moving.from) return false;
  return replicas.some((replica) => replica.node === moving.to);
}

function stays(view: ClusterView, { lost }: RepairRules, node: NodeId): boolean {
  return !lost(node) && view.nodes.get(node)?.draining === false;
}

function openNodes(eligible: ReadonlySet<NodeId>, { replicas }: FragmentView, moving: Move | undefined): number {
  return [...eligible].filter((node) => node !== moving?.from && !replicas.some((replica) => replica.node === node))
    .length;
}

/** Counts the replicas that are being copied to each node. */
function fillingOf(view: ClusterView): Map<NodeId, number> {
  const filling = new Map<NodeId, number>();
  for (const { replicas } of view.fragments.values())
    for (const { node, state } of replicas) if (state === "joining") filling.set(node, (filling.get(node) ?? 0) + 1);
  return filling;
}

type PlaceMissing = (
  fragment: FragmentView,
  excluded: NodeId | undefined,
  isBusy: (node: NodeId) => boolean,
) => NodeId | undefined;

/** Returns a function that picks a node for a missing replica, and updates `counts`. */
function missingReplicas(view: ClusterView, counts: Counts, rules: RepairRules): PlaceMissing {
  const { ring, lost, isFull = () => false, hasRoom = () => true, loadOf } = rules;
  const layout = Layout.of(view, counts, loadOf);
  const wanted = [...view.fragments.values()].map((fragment) => wantedReplicas(view, fragment));
  const destinations = new Destinations(layout, ring, wanted, rules.formerlyOn);
  return (known, excluded, isBusy) => {
    const fragment = layout.fragments.get(known.id);
    if (fragment === undefined) return undefined;
    const others = fragment.nodes.filter((node) => !lost(node));
    const open = ring.nodes.map(({ id }) => id).filter((node) => node !== excluded && !fragment.nodes.includes(node));
    // A rebuild goes to another zone rather than fill a disk.
    const roomy = open.filter((node) => hasRoom(node, known));
    const eligible = new Set(roomy.length > 0 ? roomy : open);
    const to = destinations.choose(fragment, others, (node) => eligible.has(node) && !isBusy(node));
    if (to === undefined) return undefined;
    const isInBetterZone = ({ id: node }: RingNode): boolean =>
      eligible.has(node) && !isFull(node) && layout.inZoneOf(node, others) < layout.inZoneOf(to, others);
    // Wait for a busy node in a better zone, unless only one replica is left.
    if (others.length >= minReplicas && ring.nodes.some(isInBetterZone)) return undefined;
    layout.move(fragment, fragment.nodes.find(lost), to);
    return to;
  };
}

/**
 * Picks a surplus replica: preferably on a lost or draining node, then one still filling, then one that is not current,
 * then in the zone with the most replicas, then on the fullest node.
 */
function surplusReplica(
  view: ClusterView,
  fragment: FragmentView,
  stay: readonly ReplicaView[],
  wanted: number,
  { ring, lags = () => false }: RepairRules,
  counts: Counts,
): ReplicaView | undefined {
  if (fragment.activatedEpoch !== fragment.epoch) return undefined;
  const ready = stay.filter(({ state }) => state === "ready");
  // A node that has just gone down may have lost its disk, and the log may have been trimmed past a replica that lags.
  const current = ready.filter(({ node }) => view.nodes.get(node)?.state === "up" && !lags(node, fragment.id));
  const isCurrent = (replica: ReplicaView): number => Number(current.includes(replica));
  const others = fragment.replicas.filter(({ node }) => node !== fragment.primary);
  const going = others.find((replica) => {
    if (stay.includes(replica)) return false;
    // A replica that may return is kept until it is replaced. One on a draining or removed node is dropped if it has
    // nowhere to go, subject to `minReplicas`.
    const known = view.nodes.get(replica.node);
    const possible = Math.min(wanted, Math.max(minReplicas, ring.nodes.length));
    return current.length >= (known === undefined || known.draining ? possible : wanted);
  });
  if (going !== undefined) return going;
  if (stay.length <= wanted || ready.length < wanted) return undefined;
  const filling = others.find(({ node, state }) => state === "joining" && stay.some((kept) => kept.node === node));
  if (filling !== undefined) return filling;
  const zoneOf = ({ node }: ReplicaView): string | undefined => view.nodes.get(node)?.zone;
  const inZone = (replica: ReplicaView): number => stay.filter((other) => zoneOf(other) === zoneOf(replica)).length;
  const held = ({ node }: ReplicaView): number => countOn(counts, node).replicas;
  return others
    .filter((replica) => stay.includes(replica) && current.length - isCurrent(replica) >= wanted)
    .sort(
      (a, b) => isCurrent(a) - isCurrent(b) || inZone(b) - inZone(a) || held(b) - held(a) || (a.node < b.node ? -1 : 1),
    )[0];
}
