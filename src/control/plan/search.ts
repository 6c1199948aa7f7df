// Finds a layout by local search: the node whose need comes first gets the step with the most gain for its price.
// - Every step lowers the objective by more than its price, so the search ends, and an unchanged load causes no moves.
// - A part may be placed several times. Only the difference between its home and its last place is carried out.
// - Two replicas of a fragment never end up on one node, nor in one zone if they are in different zones now.

import { predictiveCooldownMs } from "../../base/config/policy.js";
import { Budget } from "./budget.js";
import type { Part } from "./load-model.js";
import { type Need, nearlyFullShare, needOf } from "./need.js";
import type { Objective } from "./objective.js";
import { present, usesForecasts } from "./periods.js";
import { isRoleFirst, priceOf } from "./price.js";

/** Why a part leaves its home. */
export interface Choice extends Pick<Need, "node" | "deadlineMs" | "isUrgent" | "cause"> {
  readonly gain: number;
  /** The need that the search served, or else the reason for a step that starts at once. */
  readonly why: Need | string;
}

export interface Refusal {
  readonly part: Part;
  readonly from: number;
  /** Undefined if the reason applies to every destination. */
  readonly next?: readonly number[];
  readonly why: string;
}

interface Step {
  readonly part: Part;
  readonly next: readonly number[];
  readonly gain: number;
  readonly price: number;
}

/** These bound a round's CPU time. What they leave out is planned in the next round. */
const partsTried = 16;
const destinationsTried = 3;
const maxSteps = 256;
const passes = 3;
const refusalsPerNode = 4;
const similarShare = 0.98;
/** A part is not worth a step below this fraction of the load of its node's average part. */
const crumbShare = 0.1;

export class Search {
  /** In the order in which the parts first moved. */
  readonly choices = new Map<Part, Choice>();
  /** For each node that could not be relieved. */
  readonly refusals = new Map<number, Refusal[]>();
  /** The nodes whose relief has begun, and whether it was urgent then. */
  private readonly begun = new Map<number, boolean>();
  private readonly budget: Budget;
  /** The nodes that needed relief for their present load before any step. */
  private busyNow: ReadonlySet<number> | undefined;
  private steps = 0;

  /** `isStopgap`: only hand over primaries, and only from nodes that are about to shed requests. */
  constructor(
    readonly objective: Objective,
    private readonly isStopgap = false,
  ) {
    this.budget = new Budget(objective.model);
  }

  run(): this {
    this.busyNow = new Set(this.needs().flatMap(({ node, first }) => (first === present ? node : [])));
    for (let pass = 0, before = -1; pass < passes && this.steps > before; pass++) {
      before = this.steps;
      this.relieveAll();
      this.undoNeedless();
    }
    return this;
  }

  /** The nodes that still need relief, and may get it. */
  needs(): Need[] {
    return this.objective.model.nodes.flatMap((_, node) => this.needOn(node, false) ?? []);
  }

  /** The avoidable part of the objective's load terms after the plan, plus the prices of its steps. */
  cost(): number {
    const { objective } = this;
    return [...this.choices.keys()].reduce(
      (sum, one) => sum + objective.priceOf(one, one.places),
      objective.avoidableCost(),
    );
  }

  /** Why the part cannot move for this need, or undefined if it can. */
  obstacleTo(part: Part, { cause, isUrgent }: Pick<Need, "cause" | "isUrgent">): string | undefined {
    const { policy, input } = this.objective.model;
    if (part.isBusy) return "the fragment is already moving, or is not serving";
    const agoMs = input.nowMs - (part.fragment.movedMs ?? -Infinity);
    const coolDownMs = cause === "present" ? policy.coolDownMs : predictiveCooldownMs(policy);
    if (isUrgent || agoMs >= coolDownMs) return undefined;
    return `the fragment was moved ${Math.round(Math.max(0, agoMs) / 1000)} s ago; the cooldown is ${Math.round(coolDownMs / 1000)} s`;
  }

  /** Moves a part for the rest of the plan. */
  choose(part: Part, next: readonly number[], choice: Choice): void {
    this.objective.place(part, next);
    const earlier = this.choices.get(part);
    if (this.objective.priceOf(part, next) === 0 && next.length === part.home.length) this.choices.delete(part);
    else if (earlier === undefined) this.choices.set(part, choice);
    else {
      const isUrgent = earlier.isUrgent || choice.isUrgent;
      const deadlineMs = Math.min(earlier.deadlineMs, choice.deadlineMs);
      this.choices.set(part, { ...earlier, deadlineMs, isUrgent, gain: earlier.gain + choice.gain });
    }
  }

  private needOn(node: number, hasBegun: boolean): Need | undefined {
    if (this.objective.model.nodes[node]?.defersRelief === true) return undefined;
    const need = needOf(this.objective, node, hasBegun);
    if (this.isStopgap) return need?.isUrgent && need.cause === "present" ? need : undefined;
    // An imbalance that the plan itself causes may never come about, because its steps may be for a later time.
    if (need?.isOverload === false && need.first === present && this.busyNow?.has(node) === false) return undefined;
    return need?.isOverload && this.begun.get(node) ? { ...need, isUrgent: true } : need;
  }

  private relieveAll(): void {
    const needs = new Map<number, Need>();
    const update = (node: number): void => {
      const need = this.needOn(node, this.begun.has(node));
      if (need === undefined) needs.delete(node);
      else needs.set(node, need);
      this.refusals.delete(node);
    };
    for (const node of this.objective.model.nodes.keys()) update(node);
    while (needs.size > 0 && this.steps < maxSteps) {
      const need = [...needs.values()].reduce((a, b) => (comesBefore(b, a) ? b : a));
      const step = this.bestStep(need);
      if (step === undefined) {
        needs.delete(need.node);
        continue;
      }
      const touched = new Set([...step.part.places, ...step.next]);
      this.choose(step.part, step.next, { ...need, gain: step.gain, why: need });
      this.begun.set(need.node, need.isUrgent);
      this.steps++;
      for (const node of touched) update(node);
    }
  }

  /** Later steps may have made an earlier one unnecessary. */
  private undoNeedless(): void {
    const { objective } = this;
    for (const [part, choice] of [...this.choices].reverse()) {
      const harm = objective.loadChange(part, part.home, { isWary: false }) + objective.countChange(part, part.home);
      if (harm < objective.priceOf(part, part.places)) this.choose(part, part.home, choice);
    }
  }

  private bestStep(need: Need): Step | undefined {
    const { model } = this.objective;
    const refusals: Refusal[] = [];
    const refuse = (part: Part, why: string, next?: readonly number[]): void => {
      if (refusals.length < refusalsPerNode) refusals.push({ part, from: need.node, why, ...(next && { next }) });
    };
    const roomOf = (node: number): number =>
      model.policy.consolidation.act && model.heldBy(node).size === 0 ? 0 : 1 - model.utilization(node, need.worst);
    const roomiest = model.open.filter((node) => this.mayGain(need, node)).sort((a, b) => roomOf(b) - roomOf(a));
    let best: Step | undefined;
    for (const part of this.candidates(need, refuse)) {
      const steps = this.placesFor(part, need, roomiest, refuse).map((next) => this.weigh(part, next, need));
      const own = this.bestOf(steps);
      if (own === undefined) continue;
      if (own.gain <= own.price + 1e-9) refuse(part, this.shortfallOf(own), own.next);
      else if (best === undefined || this.worthOf(own) > this.worthOf(best)) best = own;
    }
    if (best === undefined) this.refusals.set(need.node, refusals);
    return best;
  }

  /** The node's movable parts of all sizes, from the largest down. */
  private candidates(need: Need, refuse: (part: Part, why: string) => void): Part[] {
    const { model } = this.objective;
    const loadOf = (part: Part): number =>
      model.weightOn(part, need.node) * (model.meanOf(part, need.worst) + model.spreadOf(part, need.worst));
    const minLoad = (crumbShare * model.loadOn(need.node, need.worst)) / model.heldBy(need.node).size;
    const movable = [...model.heldBy(need.node)]
      .map((part) => ({ part, load: loadOf(part) }))
      .filter(({ load }) => load > minLoad)
      .sort((a, b) => b.load - a.load || a.part.at - b.part.at)
      .flatMap(({ part }) => {
        const why = this.obstacleTo(part, need);
        if (why !== undefined && !part.isBusy) refuse(part, why);
        return why === undefined ? part : [];
      });
    const count = Math.min(partsTried, movable.length);
    // The gaps grow towards the small parts.
    const indexOf = (at: number): number => at + Math.floor((movable.length - count) * (at / count) ** 3);
    return Array.from({ length: count }, (_, at) => movable[indexOf(at)] ?? []).flat();
  }

  private mayGain({ node: from, worst }: Need, to: number): boolean {
    const { model } = this.objective;
    const [source, destination] = [model.nodes[from], model.nodes[to]];
    // Moving load within an exhausted machine frees no CPU.
    if (source?.exhaustedMachine !== undefined && source.exhaustedMachine === destination?.exhaustedMachine)
      return false;
    // Clients hold back requests for a saturated node, so its measured load may be too low.
    const isDoubtful = destination?.isSaturated === true && model.capacityOf(to) <= model.capacityOf(from);
    return to !== from && model.isOpen(to) && !(isDoubtful && worst === present);
  }

  private placesFor(part: Part, need: Need, roomiest: readonly number[], refuse: (part: Part, why: string) => void) {
    const { model } = this.objective;
    const { places, fragment } = part;
    const isPrimary = places[0] === need.node;
    const ledBy = (to: number, gone?: number): number[] => [to, ...places.filter((one) => one !== to && one !== gone)];
    const mayHandOver = isPrimary && model.policy.budget.handOversPerRound > 0;
    const found = mayHandOver ? places.filter((to) => this.mayGain(need, to)).map((to) => ledBy(to)) : [];
    if (this.isStopgap || !this.isWorthCopies(need)) return found;
    const isDistorted = model.input.isResizing === true && !need.isUrgent;
    const obstacle = isDistorted ? "nodes are being filled or drained" : this.budget.obstacleTo(part, need.node);
    if (obstacle !== undefined) {
      refuse(part, obstacle);
      return found;
    }
    const { readReplicas, mostReplicas, splits } = model.policy;
    const isWhole = !splits || fragment.splitObstacle !== undefined;
    const mayAdd = readReplicas && isWhole && need.isOverload && (fragment.spreadShare ?? 0) > 0;
    let left = destinationsTried;
    for (const to of roomiest) {
      const before = found.length;
      // A new primary may replace any replica, which keeps the zones and spreads the copying over the nodes.
      for (const from of isPrimary ? places : [need.node])
        if (model.mayTake(part, from, to))
          found.push(isPrimary ? ledBy(to, from) : places.map((one) => (one === from ? to : one)));
      if (mayAdd && places.length < mostReplicas && model.mayTake(part, undefined, to)) found.push([...places, to]);
      if (found.length > before && --left === 0) break;
    }
    return found;
  }

  /** A present imbalance often ends before a copy does. A forecast will tell if it matters. */
  private isWorthCopies({ node, worst, isOverload, utilization }: Need): boolean {
    const { policy, nodes } = this.objective.model;
    if (isOverload || worst !== present || nodes[node]?.isSaturated === true || !usesForecasts(policy)) return true;
    return utilization > nearlyFullShare * policy.reactive.overloadShare;
  }

  private weigh(part: Part, next: readonly number[], { deadlineMs }: Need): Step {
    const { objective } = this;
    const { policy } = objective.model;
    let price = objective.priceOf(part, next) - objective.priceOf(part, part.places);
    let afterMs = 0;
    const to = next.find((node) => !part.places.includes(node) && !part.home.includes(node));
    if (to !== undefined) {
      const { lastsMs } = priceOf("log-shipping", part.bytes, policy);
      const from = part.home.find((node) => !next.includes(node)) ?? part.home[0] ?? to;
      if (!isRoleFirst(part, next, deadlineMs, policy)) afterMs = lastsMs;
      // A copy with more time than it needs is scheduled where it does no harm.
      if (deadlineMs < lastsMs) price += objective.strainOf(from, lastsMs) + objective.strainOf(to, lastsMs);
    }
    return {
      part,
      next,
      price,
      gain: -objective.loadChange(part, next, { afterMs }) - objective.countChange(part, next),
    };
  }

  /** Positive if the step pays. A step that revises an earlier one may have no price. */
  private worthOf({ gain, price }: Step): number {
    return (gain - price) / Math.max(price, this.objective.model.policy.minimumGain);
  }

  /** Among steps of about equal worth, one that adds no replica set. */
  private bestOf(steps: readonly Step[]): Step | undefined {
    const sorted = [...steps].sort((a, b) => this.worthOf(b) - this.worthOf(a));
    const minWorth = similarShare * (sorted[0] === undefined ? 0 : this.worthOf(sorted[0]));
    const isKnown = (step: Step): boolean => this.worthOf(step) > minWorth && this.objective.model.hasSet(step.next);
    return sorted.find(isKnown) ?? sorted[0];
  }

  private shortfallOf({ part, next, gain, price }: Step): string {
    const to = this.objective.model.idOf(next.find((node) => !part.places.includes(node)) ?? next[0]);
    return gain <= 0
      ? `${to} has no more room for it than the source`
      : `it would gain ${gain.toFixed(2)}, which is less than its price of ${price.toFixed(2)} (minimumGain, minimumGainPerGib and the overload that copying causes)`;
  }
}

function comesBefore(one: Need, other: Need): boolean {
  if (one.isOverload !== other.isOverload) return one.isOverload;
  return one.deadlineMs === other.deadlineMs ? one.cost > other.cost : one.deadlineMs < other.deadlineMs;
}
