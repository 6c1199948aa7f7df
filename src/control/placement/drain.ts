// Chooses destinations for the replicas of draining nodes. Those without a destination are removed by `repair`.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import { replicasOn } from "../ledger/lookup.js";
import type { ClusterView, FragmentView } from "../ledger/view.js";
import { Destinations } from "./destination.js";
import { type FormerlyOn, Layout, type LoadOf } from "./layout.js";
import type { Counts } from "./load.js";
import type { Transfer } from "./rebalance.js";
import type { Ring, RingNode } from "./ring.js";
import { workPerByte } from "./skew.js";

export interface DrainRules {
  readonly ring: Ring;
  readonly isMovable: (fragment: FragmentView) => boolean;
  readonly mayTake: (node: NodeId, fragment: FragmentView, from: NodeId) => boolean;
  /** Whether the node cannot start another move now. A replica waits for its best destination. */
  readonly isBusy: (node: NodeId) => boolean;
  /** Whether a replica of this node waits, rather than go to a worse zone, if no node of the best zone may take it. */
  readonly mustKeepSpread?: (from: NodeId) => boolean;
  readonly loadOf: LoadOf;
  readonly formerlyOn?: FormerlyOn | undefined;
  /** Nodes with ample disk space are preferred. */
  readonly hasRoom?: (node: NodeId, fragment: FragmentView, from: NodeId) => boolean;
}

/** How many replicas of one node may be passed over in a call because their destination is busy. */
const maxWaiting = 32;

/**
 * Yields the transfers of each node, followers and then those with the most work per byte first, and updates
 * `counts`. The caller starts each transfer before it requests the next one.
 */
export function* drainTransfers(
  view: ClusterView,
  counts: Counts,
  { ring, isMovable, mayTake, isBusy, loadOf, formerlyOn, mustKeepSpread, hasRoom = () => true }: DrainRules,
): Generator<Pick<Transfer, "fragment" | "from" | "to">> {
  const sources = [...view.nodes.values()]
    .filter(({ id, draining, state }) => draining && state === "up" && !isBusy(id) && view.held.get(id)?.size)
    .map(({ id }) => id);
  if (sources.length === 0) return;
  const layout = Layout.of(view, counts, loadOf);
  const replicaCounts = [...layout.fragments.values()].map(({ nodes }) => nodes.length);
  const destinations = new Destinations(layout, ring, replicaCounts, formerlyOn);
  const started = new Set<FragmentId>();
  for (const from of sources.sort()) {
    const fragments = replicasOn(view, from).filter((fragment) => !started.has(fragment.id) && isMovable(fragment));
    let waiting = 0;
    // A primary that is handed over first goes to the best node for the role, not to the best one for the replica.
    const leads = ({ primary }: FragmentView): number => Number(primary === from);
    fragments.sort((a, b) => leads(a) - leads(b) || workPerByte(loadOf(b)) - workPerByte(loadOf(a)));
    for (const fragment of fragments) {
      const placement = layout.fragments.get(fragment.id);
      if (placement === undefined || isBusy(from) || waiting >= maxWaiting) break;
      const others = placement.nodes.filter((node) => view.nodes.get(node)?.draining === false);
      const choice = { from, hasRoom: (node: NodeId) => hasRoom(node, fragment, from) };
      const to = destinations.choose(placement, others, (node) => mayTake(node, fragment, from), choice);
      if (to === undefined) continue;
      const isInBetterZone = ({ id }: RingNode): boolean =>
        !placement.nodes.includes(id) && layout.inZoneOf(id, others) < layout.inZoneOf(to, others);
      if (mustKeepSpread?.(from) === true && ring.nodes.some(isInBetterZone)) continue;
      if (isBusy(to)) {
        waiting++;
        continue;
      }
      layout.move(placement, from, to);
      started.add(fragment.id);
      yield { fragment, from, to };
    }
  }
}
