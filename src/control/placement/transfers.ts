// Evens out replica counts in a layout, one transfer at a time.
// - Every transfer, or chain of transfers, brings a node closer to its bounds and takes no node beyond them, so
//   transfers cannot oscillate.
// - A transfer never spreads a fragment less evenly over the zones.
// - Within the bounds, even bytes and work come first, then few replica sets, then the ring's preference.
// - A node takes a parked fragment back from the node that it went to, which restores the earlier replica sets.

import type { NodeId } from "../../base/names/subjects.js";
import type { FormerlyOn, Layout, Placement, ReplicaSet } from "./layout.js";
import { bestOf, type Rank } from "./rank.js";
import { firstAccepted, type Ring } from "./ring.js";
import { type Bounds, sum } from "./shares.js";

export interface TransferGoal {
  readonly ring: Ring;
  /** For every node of the ring. */
  readonly bounds: ReadonlyMap<NodeId, Bounds>;
  readonly receivers: readonly NodeId[];
  readonly mayGive: (node: NodeId, fragment: Placement) => boolean;
  /** Whether the receiver has the disk space. Default: it has. */
  readonly hasRoom?: ((step: Step) => boolean) | undefined;
  /** If present, only transfers onto parked rows are planned. */
  readonly formerlyOn?: FormerlyOn | undefined;
  /** Whether a transfer onto parked rows would have to wait for a running move. Others are then preferred. */
  readonly mustWait?: (step: Step) => boolean;
}

export interface Step {
  readonly fragment: Placement;
  readonly from: NodeId;
  readonly to: NodeId;
  /** Part of a chain in which `from` receives another replica instead. */
  readonly isPassedOn?: boolean;
}

interface Candidate extends Step {
  readonly set: ReplicaSet;
}

/** Limits on the candidates for one transfer, which bound the planning time in large clusters. */
const maxDonors = 12;
const maxSetsPerDonor = 16;
const maxFragmentsPerDonor = 48;
const maxParkedPerDonor = 12;
/** How many further parked fragments are examined once one has the best possible tier. */
const parkedLookahead = 64;

/**
 * Applies up to `limit` transfers to the layout, and returns them. Receivers take turns of `turn` transfers in a fixed
 * order, so that a later one can take over the sets that an earlier one has formed.
 */
export function planTransfers(layout: Layout, goal: TransferGoal, limit: number, turn = limit): Step[] {
  const steps: Step[] = [];
  const search = new TransferSearch(layout, goal);
  for (let before = -1; steps.length > before;) {
    before = steps.length;
    for (const to of goal.receivers)
      for (let left = Math.min(turn, limit - steps.length); left > 0; left--) {
        const step = search.best(search.donorsTo(to), to);
        if (step === undefined) break;
        search.apply(step);
        steps.push(step);
      }
  }
  return steps;
}

/** Like `planTransfers`, for nodes whose bounds can be met only by passing replicas on through the nodes `via`. */
export function planChains(layout: Layout, goal: TransferGoal, limit: number, via = goal.receivers): Step[] {
  const steps: Step[] = [];
  const search = new TransferSearch(layout, goal);
  for (const receiver of goal.receivers)
    while (steps.length < limit) {
      const chain = search.chainTo(receiver, via);
      if (chain.length === 0) break;
      for (const [from, to] of chain) {
        const step = search.best([from], to);
        if (step === undefined) return steps;
        search.apply(step);
        steps.push({ ...step, isPassedOn: from !== chain.at(-1)?.[0] });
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
  private readonly moved = new Set<Placement>();

  constructor(
    private readonly layout: Layout,
    private readonly goal: TransferGoal,
  ) {
    this.weights = new Map(goal.ring.nodes.map(({ id, weight }) => [id, weight]));
    const primaries = sum(goal.ring.nodes.map(({ id }) => layout.primariesOn(id)));
    this.primariesPerWeight = primaries / sum([...this.weights.values()]);
  }

  apply({ fragment, from, to }: Step): void {
    this.layout.move(fragment, from, to);
    this.moved.add(fragment);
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
    const candidates = this.goal.formerlyOn ? this.parkedCandidates(donors, to) : this.candidates(donors, to);
    const best = bestOf(candidates, (candidate) => this.rank(candidate, excess >= needed));
    const isPreferred = ({ fragment, from }: Step): boolean =>
      firstAccepted(ring, fragment.id, ({ id }) => id === to || id === from)?.id === to;
    return best.find(isPreferred) ?? best[0];
  }

  /** The shortest chain from a donor to the receiver, last hop first, by breadth-first search. Empty if none exists. */
  chainTo(receiver: NodeId, via: readonly NodeId[]): readonly Hop[] {
    const donors = this.donorsTo(receiver);
    if (donors.length === 0) return [];
    const chains = new Map<NodeId, readonly Hop[]>([[receiver, []]]);
    for (const [to, chain] of chains) {
      const canPass = this.canPassTo(to);
      const donor = donors.find(canPass);
      if (donor !== undefined) return [...chain, [donor, to]];
      for (const from of via) if (!chains.has(from) && canPass(from)) chains.set(from, [...chain, [from, to]]);
    }
    return [];
  }

  private canPassTo(to: NodeId): (from: NodeId) => boolean {
    if (this.goal.formerlyOn === undefined)
      return (from) =>
        [...this.layout.setsOn(from)].some(
          (set) => this.fits(set, from, to) && this.sample(set, from, to, 1).length > 0,
        );
    const givers = new Set<NodeId>();
    for (const { from } of this.ontoParked(to, (step) => !givers.has(step.from))) givers.add(from);
    return (from) => givers.has(from);
  }

  private above(node: NodeId, bound: keyof Bounds): number {
    return this.layout.replicasOn(node) - (this.goal.bounds.get(node)?.[bound] ?? Number.POSITIVE_INFINITY);
  }

  private candidates(donors: readonly NodeId[], to: NodeId): Candidate[] {
    const found: Candidate[] = [];
    let donorsLeft = maxDonors;
    for (const from of donors) {
      const sets = [...this.layout.setsOn(from)].filter((set) => this.fits(set, from, to));
      const continued = sets.filter((set) => sizeAfter(set, from, to) > 0);
      const tried = donorsLeft > 0 ? [...new Set([...continued, ...sets])] : continued;
      const sampleSize = Math.ceil(maxFragmentsPerDonor / Math.min(maxSetsPerDonor, sets.length));
      let setsLeft = maxSetsPerDonor;
      for (const set of tried) {
        const sample = this.sample(set, from, to, sampleSize);
        for (const fragment of sample) found.push({ fragment, from, to, set });
        if (sample.length > 0 && --setsLeft === 0) break;
      }
      if (setsLeft < maxSetsPerDonor) donorsLeft--;
    }
    return found;
  }

  /** A sample from each donor. Transfers that undo an earlier one come first, and then those that can start now. */
  private parkedCandidates(donors: readonly NodeId[], to: NodeId): Candidate[] {
    const successors = this.goal.formerlyOn?.(to);
    const isDonor = new Set(donors);
    const found = new Map<NodeId, Candidate[]>();
    let bestTier = Number.POSITIVE_INFINITY;
    const tierOf = (step: Step): number =>
      2 * Number(successors?.get(step.fragment.id) !== step.from) +
      Number(this.moved.has(step.fragment) || this.goal.mustWait?.(step) === true);
    const isWanted = (step: Step): boolean => {
      const limit = (found.get(step.from)?.length ?? 0) < maxParkedPerDonor ? bestTier : bestTier - 1;
      return limit >= 0 && isDonor.has(step.from) && tierOf(step) <= limit;
    };
    let left = parkedLookahead;
    for (const candidate of this.ontoParked(to, isWanted, () => bestTier === 0 && left-- === 0)) {
      if (tierOf(candidate) < bestTier) found.clear();
      bestTier = tierOf(candidate);
      found.set(candidate.from, [...(found.get(candidate.from) ?? []), candidate]);
    }
    return [...found.values()].flat();
  }

  private *ontoParked(to: NodeId, isWanted: (step: Step) => boolean, isDone = () => false): Generator<Candidate> {
    for (const id of this.goal.formerlyOn?.(to)?.keys() ?? []) {
      if (isDone()) return;
      const fragment = this.layout.fragments.get(id);
      if (fragment === undefined || fragment.nodes.includes(to)) continue;
      for (const from of fragment.nodes) {
        const step = { fragment, from, to };
        const set = isWanted(step) ? this.layout.setOf(fragment.nodes) : undefined;
        if (set !== undefined && this.fits(set, from, to) && this.isAllowed(step)) yield { ...step, set };
      }
    }
  }

  private isAllowed(step: Step): boolean {
    return this.goal.mayGive(step.from, step.fragment) && this.goal.hasRoom?.(step) !== false;
  }

  private sample({ fragments }: ReplicaSet, from: NodeId, to: NodeId, size: number): Placement[] {
    const sample: Placement[] = [];
    const start = fragments.length > size ? this.searches * size : 0;
    for (let at = 0; at < fragments.length && sample.length < size; at++) {
      const fragment = fragments[(start + at) % fragments.length];
      if (fragment !== undefined && this.isAllowed({ fragment, from, to })) sample.push(fragment);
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
    return [
      this.crowding(set, from, to),
      Number(isTight && this.above(from, "max") <= 0),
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
