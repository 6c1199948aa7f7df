// Chooses the node for a replica that leaves a draining node or replaces a lost one.
// Order of preference: a zone with the fewest other replicas; disk space; parked rows; even counts; the node that the
// replica came from; even bytes and work; an existing replica set; the ring.

import type { NodeId } from "../../base/names/subjects.js";
import type { FormerlyOn, Layout, Placement } from "./layout.js";
import { bestOf, type Rank } from "./rank.js";
import { firstAccepted, type Ring } from "./ring.js";
import { type Bounds, replicaBounds, sum } from "./shares.js";

/** A node takes fragments that it has parked up to this multiple of its share. `rebalance` passes any excess on. */
const maxParkedFill = 1.25;

export interface Choice {
  /** The node that gives up the replica. */
  readonly from?: NodeId;
  /** Whether the node's disk has ample space for the fragment. Default: it has. */
  readonly hasRoom?: (node: NodeId) => boolean;
}

export class Destinations {
  private readonly bounds: ReadonlyMap<NodeId, Bounds>;

  /** `replicaCounts`: how many replicas each fragment is to have. */
  constructor(
    private readonly layout: Layout,
    private readonly ring: Ring,
    replicaCounts: readonly number[],
    private readonly formerlyOn?: FormerlyOn,
  ) {
    this.bounds = replicaBounds(ring.nodes, replicaCounts);
  }

  /** The best node to join `others`, the fragment's replicas that stay. Undefined if no node is eligible. */
  choose(
    fragment: Placement,
    others: readonly NodeId[],
    mayTake: (node: NodeId) => boolean,
    { from, hasRoom }: Choice = {},
  ): NodeId | undefined {
    const { layout, ring } = this;
    const missing = (bound: keyof Bounds): number[] =>
      [...this.bounds].map(([node, bounds]) => bounds[bound] - layout.replicasOn(node));
    // The replicas that remain to be placed are only enough for the nodes that are below their bounds.
    const isTight = sum(missing("min").map((count) => Math.max(0, count))) >= Math.round(sum(missing("share")));
    const rank = ([node, { share, min, max }]: readonly [NodeId, Bounds]): Rank => {
      const held = layout.replicasOn(node);
      const set = layout.setOf([...others, node]);
      const successor = this.formerlyOn?.(node)?.get(fragment.id);
      return [
        layout.inZoneOf(node, others),
        Number(hasRoom?.(node) === false),
        Number(successor === undefined || held >= maxParkedFill * share),
        held < max ? 0 : (held + 1) / max,
        Number(successor === undefined || successor !== from),
        Number(isTight && held >= min),
        layout.skew.costOfTaking(node, fragment.load, "follower"),
        Number(set === undefined),
        Number(!set?.primaries.get(others[0] ?? node)),
        held / share,
      ];
    };
    const open = [...this.bounds].filter(([node]) => !fragment.nodes.includes(node) && mayTake(node));
    const best = new Set(bestOf(open, rank).map(([node]) => node));
    if (best.size <= 1) return [...best][0];
    return firstAccepted(ring, fragment.id, ({ id }) => best.has(id))?.id;
  }
}
