// Plans the node count for a day by dynamic programming, like P-Store (Taft et al., SIGMOD 2018), but with uncertain
// load. The plan minimises node time + a fee per resize + price × expected overloaded time, all in node-slots.
// - Resizes do not overlap. During one, the larger count is paid for, and the smaller one serves and copies.
// - Every step has the forecast error of one resize ahead, because it will be planned again until then.
// - Nodes beyond both the fixed size and the forecast with its headroom have no value. After a burst, the error model
//   would otherwise ask for far more nodes than the fixed cluster that meets the budget.

import { daySlots } from "../forecast/horizons.js";
import { nodesFor, resizeSlots, type ScalingConditions, withinBounds } from "./conditions.js";
import type { ForecastErrors } from "./forecast-errors.js";
import type { LoadRegression } from "./regression.js";

/** What is known about the coming slots besides the forecast. Index 0 is the next slot. */
export interface KnownAhead {
  /** The fewest nodes that hold the data. */
  readonly floors?: ArrayLike<number> | undefined;
  /** The load of special days and announced events; NaN in other slots. */
  readonly expected?: ArrayLike<number> | undefined;
}

export interface PlanInput extends KnownAhead {
  readonly conditions: ScalingConditions;
  /** The last slot observed. */
  readonly origin: number;
  /** The node count, within the bounds. */
  readonly present: number;
  /** The cost of an overloaded slot. */
  readonly price: number;
  /** The fixed size that has met the overload budget. */
  readonly heldNodes: number;
}

export interface PlannedResize {
  /** Slots until the resize begins. */
  readonly inSlots: number;
  readonly nodes: number;
  /** The highest forecast load while this count serves. */
  readonly load: number;
  /** The data would not fit on fewer nodes. */
  readonly isForStorage: boolean;
}

/** Larger clusters are planned in steps of several nodes. */
const maxCounts = 40;
/**
 * Above the fixed size, a plan exceeds the forecast load by at most this share. A number of error scales would leave
 * smooth growth too little headroom, and bursts too much.
 */
const maxHeadroom = 0.25;
/** A node below the storage floor costs as much as this many overloaded slots. */
const floorPenalty = 100;
/** The fee for a resize, in node-slots: per node of the cluster, and per node added or removed. */
const clusterFee = 0.1;
const nodeFee = 1.5;

export class DayPlanner {
  /** The slot at which each step begins, and finally the end of the day. */
  private readonly begins: Int32Array;
  private readonly stepOfSlot = new Int32Array(daySlots + 1);
  private readonly steps: number;
  /** Per step: the highest predicted root of the load, its error scale, the most nodes of use, and the storage floor. */
  private readonly roots: Float64Array;
  private readonly scales: Float64Array;
  private readonly ceilings: Float64Array;
  private readonly floors: Float64Array;
  /** As [step × count]: the cost of a slot, that of overload up to the step while copying, and the cost to go. */
  private readonly rates: Float64Array;
  private readonly copying: Float64Array;
  private readonly values: Float64Array;
  private readonly choices: Uint8Array;
  /** The slots that a resize takes, as [from × to], and the counts and times for which they were computed. */
  private readonly durations = new Int32Array(maxCounts * maxCounts);
  private counts: readonly number[] = [];
  private timedFor: ScalingConditions | undefined;

  constructor(
    private readonly regression: LoadRegression,
    private readonly errors: ForecastErrors,
    private readonly slotMs: number,
    private readonly horizon = daySlots,
  ) {
    this.begins = stepBegins(errors.lead, horizon);
    this.steps = this.begins.length - 1;
    for (const [step, begin] of this.begins.entries()) this.stepOfSlot.fill(step, begin);
    const cells = (this.steps + 2) * maxCounts;
    this.roots = new Float64Array(this.steps);
    this.scales = new Float64Array(this.steps);
    this.ceilings = new Float64Array(this.steps);
    this.floors = new Float64Array(this.steps);
    this.rates = new Float64Array(cells);
    this.copying = new Float64Array(cells);
    this.values = new Float64Array(cells);
    this.choices = new Uint8Array(cells);
  }

  plan(input: PlanInput): PlannedResize[] {
    this.forecast(input);
    this.useCounts(this.candidates(input), input.conditions);
    const { counts } = this;
    for (let index = 0; index < counts.length; index++) this.priceCount(input, counts[index] ?? 0, index);
    for (let step = this.steps - 1; step > 0; step--) this.chooseNearby(step);
    const present = counts.indexOf(input.present);
    const costs = counts.map((_, to) => this.resizeCost(0, present, to));
    const lowest = Math.min(...costs);
    this.choose(0, present, costs.indexOf(lowest), lowest);
    return this.resizes(counts, present);
  }

  private useCounts(counts: readonly number[], conditions: ScalingConditions): void {
    const isKnown = conditions === this.timedFor && counts.every((count, at) => count === this.counts[at]);
    [this.counts, this.timedFor] = [counts, conditions];
    if (isKnown) return;
    counts.forEach((from, row) => {
      this.durations.set(
        counts.map((to) => resizeSlots(conditions, this.slotMs, from, to)),
        row * maxCounts,
      );
    });
  }

  private forecast({ conditions, origin, heldNodes, floors, expected }: PlanInput): void {
    for (let step = 0; step < this.steps; step++) {
      const begin = this.begins[step] ?? 0;
      const end = this.begins[step + 1] ?? 0;
      let root = 0;
      for (let lead = end; lead > begin; lead -= (end - begin + 1) >> 1)
        root = Math.max(root, this.regression.predict(origin, lead));
      if (expected !== undefined)
        for (let slot = begin; slot < end; slot++) root = Math.max(root, Math.sqrt(expected[slot] ?? 0) || 0);
      this.roots[step] = root;
      this.scales[step] = this.errors.scale(origin, begin + 1, end);
      this.ceilings[step] = Math.max(heldNodes, nodesFor(conditions, (1 + maxHeadroom) * root * root));
      this.floors[step] = floors?.[end - 1] ?? 0;
    }
  }

  /** The node counts to consider, ascending. They include the present one. */
  private candidates({ conditions, present }: PlanInput): number[] {
    const top = withinBounds(conditions, Math.max(present, ...this.ceilings, ...this.floors));
    const growth = (top / conditions.least) ** (1 / (maxCounts - 3));
    const counts = [];
    for (let count = conditions.least; count < top;) {
      counts.push(count);
      const next = top - count < maxCounts - counts.length ? count + 1 : Math.ceil(count * growth);
      count = count < present ? Math.min(present, next) : next;
    }
    return [...counts, top];
  }

  private priceCount({ conditions, price }: PlanInput, nodes: number, index: number): void {
    const { errors, begins, copying } = this;
    for (let step = 0; step < this.steps; step++) {
      const root = this.roots[step] ?? 0;
      const scale = this.scales[step] ?? 1;
      const ceiling = this.ceilings[step] ?? 0;
      const limit = Math.sqrt(Math.min(ceiling, nodes) * conditions.nodeLoad);
      const copyingLimit = Math.sqrt(Math.min(ceiling, nodes * (1 - conditions.copyShare)) * conditions.nodeLoad);
      // The size of an overload counts too, or a load beyond the maximum would be given the minimum.
      const unserved = root > limit ? 1 - limit / root : 0;
      const shortage = unserved + floorPenalty * Math.max(0, (this.floors[step] ?? 0) - nodes);
      const cell = step * maxCounts + index;
      const slots = (begins[step + 1] ?? 0) - (begins[step] ?? 0);
      this.rates[cell] = nodes + price * (shortage + errors.exceedance((limit - root) / scale));
      copying[cell + maxCounts] =
        (copying[cell] ?? 0) + slots * price * (shortage + errors.exceedance((copyingLimit - root) / scale));
    }
  }

  /** Neighbouring counts have similar targets, so each one's is found by descent from the last. */
  private chooseNearby(step: number): void {
    const { length } = this.counts;
    let to = length - 1;
    for (let from = length - 1; from >= 0; from--) {
      const start = to;
      let cost = this.resizeCost(step, from, to);
      for (let direction = -1; direction <= 1 && to === start; direction += 2)
        for (; to + direction >= 0 && to + direction < length; to += direction) {
          const next = this.resizeCost(step, from, to + direction);
          if (next >= cost) break;
          cost = next;
        }
      this.choose(step, from, to, cost);
    }
  }

  /** Chooses between a resize at this cost and waiting for a step. */
  private choose(step: number, from: number, to: number, cost: number): void {
    const cell = step * maxCounts + from;
    const slots = (this.begins[step + 1] ?? 0) - (this.begins[step] ?? 0);
    const waiting = slots * (this.rates[cell] ?? 0) + (this.values[cell + maxCounts] ?? 0);
    this.values[cell] = cost < waiting ? cost : waiting;
    this.choices[cell] = cost < waiting ? to : from;
  }

  /** The cost to go if a resize begins with this step. */
  private resizeCost(step: number, from: number, to: number): number {
    const { begins, copying, counts } = this;
    const slots = this.durations[from * maxCounts + to] ?? 0;
    const end = Math.min(this.horizon, (begins[step] ?? 0) + slots);
    // The resize ends within this step, and the new count stays for the rest of it.
    const last = this.stepOfSlot[end - 1] ?? 0;
    const rest = (begins[last + 1] ?? 0) - end;
    const row = last * maxCounts;
    const smaller = Math.min(from, to);
    const paid = counts[Math.max(from, to)] ?? 0;
    const through = copying[row + maxCounts + smaller] ?? 0;
    const lastRate = (through - (copying[row + smaller] ?? 0)) / (end + rest - (begins[last] ?? 0));
    const overload = through - rest * lastRate - (copying[step * maxCounts + smaller] ?? 0);
    const afterwards = rest * (this.rates[row + to] ?? 0) + (this.values[row + maxCounts + to] ?? 0);
    return paid * (slots + clusterFee) + nodeFee * (paid - (counts[smaller] ?? 0)) + overload + afterwards;
  }

  private resizes(counts: readonly number[], present: number): PlannedResize[] {
    const resizes: { inSlots: number; nodes: number; load: number; isForStorage: boolean }[] = [];
    for (let step = 0, from = present; step < this.steps;) {
      const to = this.choices[step * maxCounts + from] ?? from;
      const inSlots = this.begins[step] ?? 0;
      const end = Math.min(this.horizon, inSlots + (to === from ? 1 : (this.durations[from * maxCounts + to] ?? 1)));
      if (to !== from) resizes.push({ inSlots, nodes: counts[to] ?? 0, load: 0, isForStorage: false });
      const last = this.stepOfSlot[end - 1] ?? step;
      const serving = resizes.at(to > from ? -2 : -1);
      for (; serving !== undefined && step <= last; step++) {
        serving.load = Math.max(serving.load, (this.roots[step] ?? 0) ** 2);
        serving.isForStorage ||= (this.floors[step] ?? 0) >= serving.nodes;
      }
      step = last + 1;
      from = to;
    }
    return resizes;
  }
}

/** Steps are single slots at first and around the time at which a node requested now would serve, and an hour at most. */
function stepBegins(lead: number, horizon: number): Int32Array {
  const begins = [];
  for (let slot = 0; slot < horizon;) {
    begins.push(slot);
    const distance = slot < lead ? Math.min(slot, lead - slot) : (slot - lead) / 2;
    slot += Math.min(12, Math.max(1, Math.floor(distance / 2)));
  }
  return Int32Array.from([...begins, horizon]);
}
