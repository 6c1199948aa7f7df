// Chooses replicas to move to nodes that have too few, such as one that has just joined.
// - A node is filled from below half of its share up to its share: a join moves no more than that.
// - Parked rows are used first, also by passing replicas on through other nodes. Such a chain is an augmenting path,
//   so nothing is copied in full while the parked rows still allow an even layout.
// - Smaller imbalances are corrected only on request, because operators and the planner may have caused them.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { ClusterView, FragmentView } from "../ledger/view.js";
import { Destinations } from "./destination.js";
import { Layout, type LoadOf, type Placement } from "./layout.js";
import { type Counts, countOn } from "./load.js";
import { bestOf } from "./rank.js";
import type { Ring } from "./ring.js";
import { type Bounds, replicaBounds, sum } from "./shares.js";
import { workPerByte } from "./skew.js";
import { planChains, planTransfers, type Step, type TransferGoal } from "./transfers.js";

export interface Transfer {
  readonly fragment: FragmentView;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The destination's current replica count; `share` is its fair share. */
  readonly held: number;
  readonly share: number;
}

export interface TransferRules extends Pick<TransferGoal, "formerlyOn"> {
  readonly ring: Ring;
  /** How many transfers are planned ahead. */
  readonly limit: number;
  readonly mayTake: (node: NodeId) => boolean;
  /** Whether the node may also take fragments of which it has no parked rows. Default: it may. */
  readonly mayCopyTo?: (node: NodeId) => boolean;
  /** Whether the node has been refilled from parked rows alone. It then gets no full copy for a small shortfall. */
  readonly isRestored?: (node: NodeId) => boolean;
  readonly hasRoom?: (to: NodeId, fragment: FragmentView, from: NodeId) => boolean;
  /** A fragment that is already moving may be included, but none of its transfers is returned. */
  readonly mayGive: (node: NodeId, fragment: FragmentView) => boolean;
  /** Whether the node is already being filled, in which case filling continues. */
  readonly isFilling: (node: NodeId) => boolean;
  /** Bring all nodes within their bounds, and spread all fragments over the zones. */
  readonly evensAll?: boolean;
  /** Whether the node cannot start another move now. Nothing is planned while that is true of all receivers or donors. */
  readonly isBusy?: (node: NodeId) => boolean;
  readonly loadOf?: LoadOf;
}

const receiversAtOnce = 4;
/** Splits raise the shares without adding data, so a restored node may stay at this fraction of its share. */
const minRestoredShare = 0.8;

/** Returns at most one transfer per fragment, those with the most work per byte first. Updates `counts`. */
export function rebalance(view: ClusterView, counts: Counts, rules: TransferRules): Transfer[] {
  const { bounds, short, filling } = needsOf(view, counts, rules);
  const planner = new Planner(view, counts, rules, bounds);
  let steps = planner.fill(short.filter((node) => filling.has(node)));
  // The other nodes wait, because the new ones may still take what some have too much of.
  if (steps.length === 0 && rules.evensAll === true && view.moves.size === 0) {
    steps = planner.spreadOverZones();
    if (steps.length === 0) steps = planner.fill(short);
    if (steps.length === 0 && short.length > 0) steps = planner.passOn();
  }
  steps.sort((a, b) => workPerByte(b.fragment.load) - workPerByte(a.fragment.load));
  return steps.flatMap(({ fragment: { id }, from, to }) => {
    const fragment = view.fragments.get(id);
    if (fragment === undefined || view.moving.has(id)) return [];
    countOn(counts, from).replicas--;
    return { fragment, from, to, held: countOn(counts, to).replicas++, share: bounds.get(to)?.share ?? 0 };
  });
}

/** Plans on a copy of the placement. Each method returns at most one step per fragment. */
class Planner {
  private copy: Layout | undefined;

  constructor(
    private readonly view: ClusterView,
    private readonly counts: Counts,
    private readonly rules: TransferRules,
    private readonly bounds: Needs["bounds"],
  ) {}

  fill(receivers: readonly NodeId[]): Step[] {
    const { limit, isBusy = () => false } = this.rules;
    const donors = [...this.bounds].flatMap(([node, { min }]) =>
      countOn(this.counts, node).replicas > min ? node : [],
    );
    if (receivers.every(isBusy) || donors.every(isBusy)) return [];
    const warm = this.ontoParked(receivers);
    const cold = receivers.filter((node) => this.isWorthCopying(node));
    // A chain starts at its donor, or a node in between could give repeatedly while the donor is busy.
    const startable = (steps: readonly Step[]): Step[] =>
      firstOfEach(steps).filter(({ isPassedOn }) => isPassedOn !== true);
    if (cold.length === 0) return startable(warm);
    const turn = Math.ceil(limit / Math.min(cold.length, receiversAtOnce));
    return startable([...warm, ...planTransfers(this.layout, this.goalFor(cold), limit - warm.length, turn)]);
  }

  private ontoParked(receivers: readonly NodeId[]): Step[] {
    const { limit, formerlyOn, mayTake, isBusy = () => false } = this.rules;
    const returning = receivers.filter((node) => formerlyOn?.(node)?.size);
    if (returning.length === 0) return [];
    const nodes = [...this.bounds.keys()];
    const busy = new Set(nodes.filter(isBusy));
    const mustWait = ({ fragment, from }: Step): boolean => busy.has(from) || this.view.moving.has(fragment.id);
    const goal = { ...this.goalFor(returning), formerlyOn, mustWait };
    const direct = planTransfers(this.layout, goal, limit, 1);
    return [...direct, ...planChains(this.layout, goal, limit - direct.length, nodes.filter(mayTake))];
  }

  passOn(): Step[] {
    const receivers = [...this.bounds.keys()].filter((node) => this.isWorthCopying(node));
    return firstOfEach(planChains(this.layout, this.goalFor(receivers), this.rules.limit));
  }

  /** Separates replicas that an urgent rebuild, or a lack of zones at the time, put in one zone. */
  spreadOverZones(): Step[] {
    const { ring, limit, formerlyOn } = this.rules;
    if (ring.nodes.every(({ zone }) => zone === "")) return [];
    const { layout } = this;
    const destinations = new Destinations(layout, ring, replicaCounts(this.view), formerlyOn);
    const steps: Step[] = [];
    for (const fragment of layout.fragments.values()) {
      const crowding = (node: NodeId): number => layout.inZoneOf(node, fragment.nodes, node);
      const [from] = bestOf(fragment.nodes, (node) => [-crowding(node), -layout.replicasOn(node)]);
      if (from === undefined || crowding(from) === 0 || !this.mayGive(from, fragment)) continue;
      const others = fragment.nodes.filter((node) => node !== from);
      const isBetter = (node: NodeId): boolean =>
        layout.inZoneOf(node, others) < crowding(from) &&
        this.mayCopyTo(node) &&
        this.hasRoom({ fragment, from, to: node });
      const to = destinations.choose(fragment, others, isBetter);
      if (to === undefined) continue;
      layout.move(fragment, from, to);
      if (steps.push({ fragment, from, to }) >= limit) break;
    }
    return steps;
  }

  private get layout(): Layout {
    const { view, counts, rules } = this;
    this.copy ??= Layout.of(view, new Map([...counts].map(([node, count]) => [node, { ...count }])), rules.loadOf);
    return this.copy;
  }

  private goalFor(receivers: readonly NodeId[]): TransferGoal {
    return {
      ring: this.rules.ring,
      bounds: this.bounds,
      receivers,
      mayGive: (node, one) => this.mayGive(node, one),
      hasRoom: this.rules.hasRoom && ((step) => this.hasRoom(step)),
    };
  }

  private isWorthCopying(node: NodeId): boolean {
    const isClose = countOn(this.counts, node).replicas >= minRestoredShare * (this.bounds.get(node)?.share ?? 0);
    return this.mayCopyTo(node) && !(isClose && this.rules.isRestored?.(node) === true);
  }

  private mayCopyTo(node: NodeId): boolean {
    return this.rules.mayTake(node) && this.rules.mayCopyTo?.(node) !== false;
  }

  private hasRoom({ fragment: { id }, from, to }: Step): boolean {
    const fragment = this.view.fragments.get(id);
    return fragment !== undefined && this.rules.hasRoom?.(to, fragment, from) !== false;
  }

  private mayGive(node: NodeId, { id }: Placement): boolean {
    const fragment = this.view.fragments.get(id);
    return fragment !== undefined && this.rules.mayGive(node, fragment);
  }
}

function firstOfEach(steps: readonly Step[]): Step[] {
  const first = new Map<FragmentId, Step>();
  for (const step of steps) if (!first.has(step.fragment.id)) first.set(step.fragment.id, step);
  return [...first.values()];
}

interface Needs {
  readonly bounds: ReadonlyMap<NodeId, Bounds>;
  /** The nodes that could take replicas, to reach their own bounds or to bring others within theirs. */
  readonly short: readonly NodeId[];
  readonly filling: ReadonlySet<NodeId>;
}

function needsOf(view: ClusterView, counts: Counts, rules: TransferRules): Needs {
  const held = (node: NodeId): number => countOn(counts, node).replicas;
  // Replicas on nodes outside the ring are not available here.
  const total = sum(rules.ring.nodes.map(({ id }) => held(id)));
  const bounds = replicaBounds(rules.ring.nodes, replicaCounts(view), { total });
  const filling = new Set<NodeId>();
  // A split by load adds no data, so it leaves no node short.
  const wholeShare =
    [...view.fragments.values()].filter((one) => one.splitCause !== "load").length / view.fragments.size;
  for (const [node, { share, max }] of bounds) {
    if (held(node) >= (wholeShare || 1) * (share / 2) && !rules.isFilling(node)) continue;
    filling.add(node);
    bounds.set(node, { share, min: Math.floor(share), max });
  }
  const hasExcess = [...bounds].some(([node, { max }]) => held(node) > max);
  const short = [...bounds]
    .filter(([node, { share, min }]) => held(node) < (hasExcess ? share : min) && rules.mayTake(node))
    .map(([node]) => node);
  return { bounds, short, filling };
}

/** The number of replicas of each fragment, counting the source and destination of a move as one. */
function replicaCounts({ fragments, moves, moving }: ClusterView): number[] {
  return [...fragments.values()].map(({ id, replicas }) => {
    const move = moves.get(moving.get(id) ?? 0);
    if (move === undefined || move.strategy === "leader-only") return replicas.length;
    return replicas.length - Number(replicas.filter(({ node }) => node === move.from || node === move.to).length === 2);
  });
}
