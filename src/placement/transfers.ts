// Evens out replica counts in a layout, one transfer at a time.
// - Every transfer, or chain of transfers, brings a node closer to its bounds and takes no node beyond them, so
//   transfers cannot oscillate.
// - A transfer never spreads a fragment less evenly over the zones.
// - Within the bounds, even bytes and work come first, then few replica sets, then the ring's preference.

import type { FragmentId, NodeId } from "../names/subjects.js";
import { firstAccepted, type Ring } from "../ring/ring.js";
import type { Layout, Placement, ReplicaSet } from "./layout.js";
import { bestOf, type Rank } from "./rank.js";
import { type Bounds, sum } from "./shares.js";

export interface TransferGoal {
  readonly ring: Ring;
  /** For every node of the ring. */
  readonly bounds: ReadonlyMap<NodeId, Bounds>;
  readonly receivers: readonly NodeId[];
  readonly mayGive: (node: NodeId, fragment: Placement) => boolean;
  /** Fragments that the node held before it was drained, each with the node that took it. */
  readonly formerlyOn?: ((node: NodeId) => ReadonlyMap<FragmentId, NodeId> | undefined) | undefined;
}

export interface Step {
  readonly fragment: Placement;
  readonly from: NodeId;
  readonly to: NodeId;
}

interface Candidate extends Step {
  readonly set: ReplicaSet;
}

/** Limits on the candidates for one transfer, which bound the planning time in large clusters. */
const maxDonors = 12;
const maxSetsPerDonor = 16;
const maxFragmentsPerDonor = 48;

/**
 * Applies up to `limit` transfers to the layout, and returns them. Receivers take turns of `turn` transfers in a fixed
 * order, so that a later one can take over the sets that an earlier one has formed.
 */
export function planTransfers(layout: Layout, goal: TransferGoal, limit: number, turn = limit): Step[] {
  const steps: Step[] = [];
  const search = new TransferSearch(layout, goal);
  for (let before = -1; steps.length > before; ) {
    before = steps.length;
    for (const to of goal.receivers)
      for (let left = Math.min(turn, limit - steps.length); left > 0; left--) {
        const step = search.best(search.donorsTo(to), to);
        if (step === undefined) break;
        layout.move(step.fragment, step.from, to);
        steps.push(step);
      }
  }
  return steps;
}

/** Like `planTransfers`, for nodes whose bounds can be met only by passing replicas on through other nodes. */
export function planChains(layout: Layout, goal: TransferGoal, limit: number): Step[] {
  const steps: Step[] = [];
  const search = new TransferSearch(layout, goal);
  for (const receiver of goal.receivers)
    while (steps.length < limit) {
      const chain = search.chainTo(receiver);
      if (chain.length === 0) break;
      for (const [from, to] of chain) {
        const step = search.best([from], to);
        if (step === undefined) return steps;
        layout.move(step.fragment, from, to);
        steps.push(step);
      }
    }
  return steps;
}

type Hop = readonly [from: NodeId, to: NodeId];

class TransferSearch {
  private readonly primariesPerWeight: number;
  private readonly weights: ReadonlyMap<NodeId, number>;
  /** Varies the sample of a large set from one search to the next. */
  private searches = 0;

  constructor(
    private readonly layout: Layout,
    private readonly goal: TransferGoal,
  ) {
    this.weights = new Map(goal.ring.nodes.map(({ id, weight }) => [id, weight]));
    const primaries = sum(goal.ring.nodes.map(({ id }) => layout.primariesOn(id)));
    this.primariesPerWeight = primaries / sum([...this.weights.values()]);
  }

  private fullness(node: NodeId): number {
    return this.layout.replicasOn(node) / (this.goal.bounds.get(node)?.share || 1);
  }

  /** The nodes that may give to `to`, fullest first. */
  donorsTo(to: NodeId): NodeId[] {
    if (this.above(to, "share") >= 0) return [];
    const limit = this.above(to, "min") < 0 ? "min" : "max";
    const donors = [...this.goal.bounds.keys()].filter((node) => this.above(node, limit) > 0);
    return donors.sort((a, b) => this.fullness(b) - this.fullness(a));
  }

  best(donors: readonly NodeId[], to: NodeId): Step | undefined {
    if (donors.length === 0) return undefined;
    this.searches++;
    const { ring, bounds, receivers } = this.goal;
    const needed = sum(receivers.map((node) => Math.max(0, -this.above(node, "min"))));
    const excess = sum([...bounds.keys()].map((node) => Math.max(0, this.above(node, "max"))));
    const best = bestOf(this.candidates(donors, to), (candidate) => this.rank(candidate, excess >= needed));
    const isPreferred = ({ fragment, from }: Step): boolean =>
      firstAccepted(ring, fragment.id, ({ id }) => id === to || id === from)?.id === to;
    return best.find(isPreferred) ?? best[0];
  }

  /** The shortest chain from a donor to the receiver, last hop first, by breadth-first search. Empty if none exists. */
  chainTo(receiver: NodeId): readonly Hop[] {
    const donors = this.donorsTo(receiver);
    if (donors.length === 0) return [];
    const chains = new Map<NodeId, readonly Hop[]>([[receiver, []]]);
    for (const [to, chain] of chains) {
      const donor = donors.find((from) => this.canPass(from, to));
      if (donor !== undefined) return [...chain, [donor, to]];
      for (const from of this.goal.receivers)
        if (!chains.has(from) && this.canPass(from, to)) chains.set(from, [...chain, [from, to]]);
    }
    return [];
  }

  private canPass(from: NodeId, to: NodeId): boolean {
    return [...this.layout.setsOn(from)].some(
      (set) => this.fits(set, from, to) && this.sample(set, from, 1).length > 0,
    );
  }

  private above(node: NodeId, bound: keyof Bounds): number {
    return this.layout.replicasOn(node) - (this.goal.bounds.get(node)?.[bound] ?? Number.POSITIVE_INFINITY);
  }

  private candidates(donors: readonly NodeId[], to: NodeId): Candidate[] {
    const found = this.formerReplicas(new Set(donors), to);
    let donorsLeft = maxDonors;
    for (const from of donors) {
      const sets = [...this.layout.setsOn(from)].filter((set) => this.fits(set, from, to));
      const continued = sets.filter((set) => sizeAfter(set, from, to) > 0);
      const tried = donorsLeft > 0 ? [...new Set([...continued, ...sets])] : continued;
      const sampleSize = Math.ceil(maxFragmentsPerDonor / Math.min(maxSetsPerDonor, sets.length));
      let setsLeft = maxSetsPerDonor;
      for (const set of tried) {
        const sample = this.sample(set, from, sampleSize);
        for (const fragment of sample) found.push({ fragment, from, to, set });
        if (sample.length > 0 && --setsLeft === 0) break;
      }
      if (setsLeft < maxSetsPerDonor) donorsLeft--;
    }
    return found;
  }

  private formerReplicas(donors: ReadonlySet<NodeId>, to: NodeId): Candidate[] {
    const found: Candidate[] = [];
    for (const id of this.goal.formerlyOn?.(to)?.keys() ?? []) {
      const fragment = this.layout.fragments.get(id);
      if (fragment === undefined || fragment.nodes.includes(to)) continue;
      const set = this.layout.setOf(fragment.nodes);
      for (const from of fragment.nodes)
        if (set !== undefined && donors.has(from) && this.fits(set, from, to) && this.goal.mayGive(from, fragment))
          found.push({ fragment, from, to, set });
      if (found.length >= maxFragmentsPerDonor) break;
    }
    return found;
  }

  private sample({ fragments }: ReplicaSet, from: NodeId, size: number): Placement[] {
    const sample: Placement[] = [];
    const start = fragments.length > size ? this.searches * size : 0;
    for (let at = 0; at < fragments.length && sample.length < size; at++) {
      const fragment = fragments[(start + at) % fragments.length];
      if (fragment !== undefined && this.goal.mayGive(from, fragment)) sample.push(fragment);
    }
    return sample;
  }

  private fits(set: ReplicaSet, from: NodeId, to: NodeId): boolean {
    return !set.nodes.includes(to) && this.crowding(set, from, to) <= 0;
  }

  /** Positive if the replica would have more others in its zone than it has now. */
  private crowding({ nodes }: ReplicaSet, from: NodeId, to: NodeId): number {
    return this.layout.inZoneOf(to, nodes, from) - this.layout.inZoneOf(from, nodes, from);
  }

  /** `isTight`: the receivers have only enough room for the replicas that exceed their nodes' bounds. */
  private rank(candidate: Candidate, isTight: boolean): Rank {
    const { fragment, from, to, set } = candidate;
    const [primary = ""] = fragment.nodes;
    const portion = primary === from ? "primary" : "follower";
    const successor = this.goal.formerlyOn?.(to)?.get(fragment.id);
    return [
      this.crowding(set, from, to),
      Number(isTight && this.above(from, "max") <= 0),
      successor === undefined ? 2 : Number(successor !== from),
      // Only the receiver's own choices can correct its skew, whereas a donor has other receivers.
      this.layout.skew.costOfTaking(to, fragment.load, portion),
      this.layout.skew.costOfGiving(from, fragment.load, portion),
      this.setCost(candidate),
      -this.fullness(from),
      -set.fragments.length,
      Number((primary === from) !== (this.primarySurplus(to) <= -1 && this.primarySurplus(from) > 0)),
      Number(
        !set.variants
          .get(from)
          ?.get(to)
          ?.primaries.get(primary === from ? to : primary),
      ),
    ];
  }

  /** Best is to add to an existing set, then to replace a whole set, and worst to divide one. */
  private setCost({ set, from, to }: Candidate): number {
    const hasSurplus = this.above(from, "share") > 0;
    const movesWhole = set.fragments.length <= Math.min(this.above(from, "min"), -this.above(to, "share"));
    if (sizeAfter(set, from, to) > 0) return hasSurplus || movesWhole ? 0 : 2;
    if (!hasSurplus) return 4;
    return movesWhole ? 1 : 3;
  }

  private primarySurplus(node: NodeId): number {
    return this.layout.primariesOn(node) - this.primariesPerWeight * (this.weights.get(node) ?? 0);
  }
}

/** The number of fragments that already have the set which the transfer would produce. */
function sizeAfter({ variants }: ReplicaSet, from: NodeId, to: NodeId): number {
  return variants.get(from)?.get(to)?.fragments.length ?? 0;
}
