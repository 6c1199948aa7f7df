// The one cost by which every automatic change of placement is judged (docs/internals/planner.md, "The objective").
// - It is a sum over nodes, and convex in each node's load. Load therefore flows only from fuller to emptier nodes.
// - A step gains at most `countGain` by evening out counts, which is less than half the price of the cheapest action.
//   So no step for counts undoes a step for load, and the planner starts no step for counts alone.

import type { Policy } from "../../base/config/policy.js";
import type { LoadModel, Part } from "./load-model.js";
import { certainWeight } from "./periods.js";

/** The unit of cost: this share of a node's capacity above its limit, for one forecast step. */
export const excessPerStep = 0.2;
/** Load above the whole capacity is shed, and counts this many times more. */
const shedWeight = 2;
/** At this weight, a handover pays from about 5 % of a node's capacity above the mean. */
const unevenWeight = 50 / certainWeight;
/** The cost of a node's deviation by one replica, by one primary or by an average replica's bytes, in `minimumGain`. */
const countWeight = 0.1;
/** Under consolidation, the cost of a node that holds anything. */
const usedNodeCost = 1;
/** Beyond this many spreads, the tail of a distribution is negligible. */
const tailSpreads = 8;
const gib = 2 ** 30;

/** The most that one step can gain from the counts of replicas and primaries. */
export function countGain({ minimumGain }: Policy): number {
  return 4 * countWeight * minimumGain;
}

export class Objective {
  private readonly limits: readonly number[];
  /** By period, the utilization from which unevenness counts. */
  private readonly levels: readonly number[];
  private readonly meanCapacity: number;
  /** What an open node would hold if all were equal. */
  private readonly shares: { readonly replicas: number; readonly primaries: number; readonly bytes: number };
  /** Each node's cost by period, until its load changes. */
  private readonly known = new Map<number, Float64Array>();
  private readonly deltas: Float64Array;

  constructor(readonly model: LoadModel) {
    const { periods, policy, open, input } = model;
    const meanOf = (amount: (node: number) => number): number =>
      open.reduce((sum, node) => sum + amount(node), 0) / (open.length || 1);
    this.limits = periods.map((_, period) => model.limitIn(period));
    this.levels = periods.map(({ kind }, period) => {
      const mean = model.meanUtilizations[period] ?? 0;
      const isDistorted = kind === "present" && input.isResizing === true;
      const isIgnored = kind === "forecast" || isDistorted || policy.consolidation.act;
      return isIgnored || mean > model.fullShareIn(period) ? Infinity : Math.max(mean, policy.reactive.floorShare);
    });
    this.meanCapacity = meanOf((node) => model.capacityOf(node)) || 1;
    this.shares = {
      replicas: meanOf((node) => model.heldBy(node).size),
      primaries: meanOf((node) => model.primaries[node] ?? 0),
      bytes: meanOf((node) => model.bytes[node] ?? 0),
    };
    this.deltas = new Float64Array(periods.length);
  }

  /** The utilization above which a node's load is uneven in the period; infinite if that does not count. */
  levelIn(period: number): number {
    return this.levels[period] ?? Infinity;
  }

  costsOf(node: number): Float64Array {
    const { model, known } = this;
    let costs = known.get(node);
    if (costs === undefined) {
      costs = new Float64Array(model.periods.length);
      for (let at = 0; at < costs.length; at++)
        costs[at] = this.cost(node, at, model.loadOn(node, at), model.spreadOn(node, at));
      known.set(node, costs);
    }
    return costs;
  }

  /** The load terms of all nodes beyond those of an even layout, in the periods that can cause an action. */
  avoidableCost(): number {
    const { model } = this;
    let total = 0;
    for (const [period, { kind }] of model.periods.entries()) {
      const mean = model.meanUtilizations[period] ?? 0;
      if (kind === "past") continue;
      for (const node of model.nodes.keys()) total += this.costsOf(node)[period] ?? 0;
      for (const node of model.open) total -= this.cost(node, period, mean * model.capacityOf(node), 0);
    }
    return Math.max(0, total);
  }

  /** The price of the actions that take a part from its home to `places`. */
  priceOf({ home, bytes }: Part, places: readonly number[]): number {
    const { minimumGain, minimumGainPerGib } = this.model.policy;
    let price = 0;
    for (const node of places) if (!home.includes(node)) price += 2 * minimumGain + (minimumGainPerGib * bytes) / gib;
    return places[0] !== home[0] && home.includes(places[0] ?? -1) ? price + minimumGain : price;
  }

  /**
   * How the load terms change if the part moves to `next`, even if the measurements have favoured that by chance.
   * Relief counts only from `afterMs` on. A node that gains a replica or the role gains at least `minShare` of its capacity.
   */
  loadChange(part: Part, next: readonly number[], { afterMs = 0, minShare = 0, isWary = true } = {}): number {
    const { model, deltas } = this;
    deltas.fill(0);
    for (const node of nodesOf(part, next)) {
      const [before, after] = [model.weightOn(part, node), model.weightOn(part, node, next)];
      const gains = !part.places.includes(node) || (node === next[0] && node !== part.places[0]);
      const minLoad = gains ? minShare * model.capacityOf(node) : -Infinity;
      if (before === after && minLoad <= 0) continue;
      const error = isWary ? (after < before ? -1 : 1) * model.noiseOn(node) : 0;
      for (let period = 0; period < deltas.length; period++) {
        const load = model.loadOn(node, period) + error;
        const more = Math.max(minLoad, (after - before) * model.meanOf(part, period));
        const spread = model.spreadOn(node, period, model.spreadOf(part, period), before, after);
        const change =
          this.cost(node, period, load + more, spread) - this.cost(node, period, load, model.spreadOn(node, period));
        deltas[period] = (deltas[period] ?? 0) + change;
      }
    }
    return model.periods.reduce((sum, { kind, beginMs, endMs }, period) => {
      const delta = deltas[period] ?? 0;
      if (delta >= 0) return sum + delta;
      if (kind === "past" || afterMs >= endMs) return sum;
      return sum + delta * (1 - Math.max(0, afterMs - beginMs) / (endMs - beginMs));
    }, 0);
  }

  /** How the terms for counts and bytes change if the part moves to `next`. */
  countChange(part: Part, next: readonly number[]): number {
    const { model, shares } = this;
    const replicaBytes = Math.max(1, part.bytes, shares.bytes / (shares.replicas || 1));
    let change = 0;
    for (const node of nodesOf(part, next)) {
      const held = model.heldBy(node).size;
      const more = Number(next.includes(node)) - Number(part.places.includes(node));
      if (model.policy.consolidation.act) {
        change += usedNodeCost * (Number(held + more > 0) - Number(held > 0));
        continue;
      }
      const leads = Number(next[0] === node) - Number(part.places[0] === node);
      const bytes = ((model.bytes[node] ?? 0) - shares.bytes) / replicaBytes;
      const growth =
        deviationGrowth(held - shares.replicas, more) +
        deviationGrowth((model.primaries[node] ?? 0) - shares.primaries, leads) +
        deviationGrowth(bytes, (more * part.bytes) / replicaBytes);
      change += countWeight * model.policy.minimumGain * growth;
    }
    return change;
  }

  /** The overload that a copy from now until `lastsMs` adds on one of its nodes. */
  strainOf(node: number, lastsMs: number): number {
    const { model } = this;
    const [costs, more] = [this.costsOf(node), model.policy.prices.copyShare * model.capacityOf(node)];
    return model.periods.reduce((sum, { kind, beginMs, endMs }, period) => {
      if (kind !== "forecast" || beginMs >= lastsMs) return sum;
      const copying = this.cost(node, period, model.loadOn(node, period) + more, model.spreadOn(node, period));
      return sum + (copying - (costs[period] ?? 0)) * Math.min(1, (lastsMs - beginMs) / (endMs - beginMs));
    }, 0);
  }

  place(part: Part, next: readonly number[]): void {
    for (const node of nodesOf(part, next)) this.known.delete(node);
    this.model.place(part, next);
  }

  private cost(node: number, period: number, load: number, spread: number): number {
    const capacity = this.model.capacityOf(node);
    if (capacity === 0) return 0;
    const utilization = load / capacity;
    const overload =
      expectedExcess(utilization - (this.limits[period] ?? 1), spread / capacity) +
      shedWeight * expectedExcess(utilization - 1, spread / capacity);
    const uneven = Math.max(0, utilization - this.levelIn(period));
    const weight = ((this.model.periods[period]?.weight ?? 0) * capacity) / this.meanCapacity;
    return weight * (overload / excessPerStep + unevenWeight * uneven * uneven);
  }
}

function nodesOf({ places }: Part, next: readonly number[]): number[] {
  return [...places, ...next.filter((node) => !places.includes(node))];
}

/** E[max(0, X)] for a logistic X. */
function expectedExcess(mean: number, spread: number): number {
  if (Math.abs(mean) >= tailSpreads * spread) return Math.max(0, mean);
  return spread * Math.log1p(Math.exp(mean / spread));
}

/** The growth of a smooth absolute value, which is less than `step`. */
function deviationGrowth(deviation: number, step: number): number {
  return step === 0 ? 0 : Math.hypot(1, deviation + step) - Math.hypot(1, deviation);
}
