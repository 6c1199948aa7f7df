// Runs the planner on the load history with a model of the cluster, to learn whether scaling pays and what price of
// overload meets the budget. It then continues slot by slot, whatever the real cluster does.

import { daySlots } from "../forecast/horizons.js";
import { nodesFor, resizeSlots, type ScalingConditions, withinBounds } from "./conditions.js";
import { DayPlanner } from "./day-plan.js";
import { ForecastErrors } from "./forecast-errors.js";
import { ModelledCluster } from "./modelled-cluster.js";
import type { LoadRegression } from "./regression.js";
import { SlotRing } from "./slot-ring.js";
import { budgetTolerance, cheapestFixed, minSaving, type Usage } from "./usage.js";

export interface Review {
  /** Scaling would have saved enough, and kept the overload budget. */
  readonly pays: boolean;
  /** It would have saved enough, but at too much overload. */
  readonly isOverBudget: boolean;
  readonly days: number;
  readonly scaled: Usage;
  /** The cheapest fixed cluster with as little overload as scaling. */
  readonly fixed: Usage & { readonly nodes: number };
  /** The size to hold if scaling does not pay. */
  readonly heldNodes: number;
}

const reviewEverySlots = 36;
const reviewedSlots = 14 * daySlots;
/** Using up the overload budget costs as much as this share of a cluster sized for the peak. */
const budgetCost = 0.3;
/**
 * Beyond the budget, scaling must prevent this many overloads of the fixed size for each that it adds. On a bursty load,
 * a narrow win in the past is as likely as not a loss in the future.
 */
const preventedPerAdded = 2;
/** Bounds the price of bursts that no headroom would absorb. */
const maxCorrection = 30;
/** Whatever the budget, a certain overload costs more than the nodes that prevent it. */
const minPricePerNode = 2;

export class Replay {
  /** The next slot to replay. */
  next: number;
  /** Undefined until a day has been replayed. */
  review: Review | undefined;
  readonly planner: DayPlanner;
  /** Looks only as far ahead as affects the first resize, which makes the replay several times faster. */
  private readonly nearPlanner: DayPlanner;
  private readonly errors: ForecastErrors;
  /** Per slot: the nodes that the load needed, those paid for, and 1 if they were overloaded. NaN if not scored. */
  private readonly needed = new SlotRing();
  private readonly paid = new SlotRing();
  private readonly overloaded = new SlotRing();
  /** 1 if a cluster that holds the fixed size was overloaded. */
  private readonly heldOverloaded = new SlotRing();
  private clusters: Readonly<Record<"scaled" | "held", ModelledCluster>> | undefined;
  /** A real cluster follows the load during a gap in the history, so the model gets time to catch up. */
  private scoredFrom = 0;
  private peakLoad = 0;
  /** The fixed sizes of the last day. The highest counts, so that a noisy capacity estimate causes no resizes. */
  private sizes: readonly number[] = [];
  /** The overloaded share of roughly the last week. */
  private recentOverload: number;

  constructor(
    private readonly regression: LoadRegression,
    private readonly slotMs: number,
    /** The conditions at the start. */
    readonly conditions: ScalingConditions,
  ) {
    this.next = Math.max(0, regression.length - reviewedSlots - daySlots);
    this.errors = new ForecastErrors(regression, Math.min(daySlots, resizeSlots(conditions, slotMs, 1, 2) + 1));
    this.nearPlanner = new DayPlanner(regression, this.errors, slotMs, Math.min(daySlots, 12 + 6 * this.errors.lead));
    this.planner = new DayPlanner(regression, this.errors, slotMs);
    this.recentOverload = conditions.overloadBudget;
  }

  /** The cost of an overloaded slot, in node-slots. It rises while the budget is exceeded. */
  price({ nodeLoad, overloadBudget }: ScalingConditions): number {
    const correction = Math.min(maxCorrection, Math.max(1, this.recentOverload / overloadBudget) ** 2);
    return (
      withinBounds(this.conditions, this.peakLoad / nodeLoad) *
      Math.max(minPricePerNode, (budgetCost * correction) / overloadBudget)
    );
  }

  /** Replays up to `slots` further slots. */
  advance(conditions: ScalingConditions, slots: number): void {
    for (const end = Math.min(this.regression.length, this.next + slots); this.next < end; this.next++) {
      const slot = this.next;
      const load = this.regression.loads.at(slot);
      this.errors.learn(slot);
      this.peakLoad = Math.max(load || 0, this.peakLoad * (1 - 1 / (7 * daySlots)));
      if (!this.errors.isReady) continue;
      const heldNodes = this.review?.heldNodes ?? withinBounds(conditions, nodesFor(conditions, this.peakLoad));
      this.clusters ??= {
        scaled: new ModelledCluster(this.slotMs, heldNodes),
        held: new ModelledCluster(this.slotMs, heldNodes),
      };
      const { scaled, held } = this.clusters;
      this.score(conditions, slot, load, scaled, held);
      if (!Number.isNaN(load)) {
        scaled.resize(conditions, slot, load, (present) => this.planned(conditions, slot, present, heldNodes));
        held.resize(conditions, slot, load, () => heldNodes);
      }
      if (slot % reviewEverySlots === 0) this.review = this.reviewed(conditions, slot + 1);
    }
  }

  private score(
    conditions: ScalingConditions,
    slot: number,
    load: number,
    scaled: ModelledCluster,
    held: ModelledCluster,
  ): void {
    if (Number.isNaN(load)) this.scoredFrom = slot + 2 * this.errors.lead + 1;
    const scoredLoad = slot >= this.scoredFrom ? load : 0;
    const overloaded = Number(scaled.serve(conditions, slot, scoredLoad));
    this.needed.set(slot, nodesFor(conditions, load));
    this.paid.set(slot, scaled.paidNodes);
    this.overloaded.set(slot, overloaded);
    this.heldOverloaded.set(slot, Number(held.serve(conditions, slot, scoredLoad)));
    // No price would prevent a burst beyond the fixed size, because the planner keeps no reserve above that.
    const isBeyondHeld = this.needed.at(slot) > (this.review?.heldNodes ?? conditions.most);
    if (!isBeyondHeld) this.recentOverload += (overloaded - this.recentOverload) / (7 * daySlots);
  }

  private planned(conditions: ScalingConditions, origin: number, present: number, heldNodes: number): number {
    const [first] = this.nearPlanner.plan({ conditions, origin, present, heldNodes, price: this.price(conditions) });
    return first?.inSlots === 0 ? first.nodes : present;
  }

  private reviewed(conditions: ScalingConditions, end: number): Review | undefined {
    const first = Math.max(0, end - reviewedSlots);
    const needed = this.needed.sorted(first, end);
    if (needed.length < daySlots) return undefined;
    let [paid, overloaded, added, prevented] = [0, 0, 0, 0];
    for (let slot = first; slot < end; slot++) {
      if (Number.isNaN(this.needed.at(slot))) continue;
      paid += this.paid.at(slot);
      overloaded += this.overloaded.at(slot);
      const change = this.overloaded.at(slot) - this.heldOverloaded.at(slot);
      added += Number(change > 0);
      prevented += Number(change < 0);
    }
    const scaled = { nodeHours: (paid * this.slotMs) / 3_600_000, overloadShare: overloaded / needed.length };
    const fixed = cheapestFixed(needed, scaled.overloadShare, conditions, this.slotMs);
    this.sizes = [
      ...this.sizes.slice(1 - daySlots / reviewEverySlots),
      fixedSize(this.regression.loads, end, conditions),
    ];
    const heldNodes = Math.max(...this.sizes);
    const saving = 1 - paid / needed.length / Math.max(heldNodes, fixed.nodes);
    const isKept =
      scaled.overloadShare <= budgetTolerance * conditions.overloadBudget || prevented >= preventedPerAdded * added;
    // Scaling that has begun continues for as long as it saves anything.
    const saves = saving > (this.review?.pays === true ? 0 : minSaving);
    return {
      pays: saves && isKept,
      isOverBudget: saves && !isKept,
      days: needed.length / daySlots,
      scaled,
      fixed,
      heldNodes,
    };
  }
}

// The size at which a cluster is held while scaling does not pay: the smallest that met the overload budget in the last
// two weeks. The weight of an overload halves in a week, so the size follows a load that grows or shrinks. Up to an hour
// of the worst day is disregarded, since one incident says little about the coming weeks.

const rememberedSlots = 14 * daySlots;
const incidentSlots = 12;
const slotWeight = 0.5 ** (1 / (7 * daySlots));

/** Uses the loads before slot `end`. */
function fixedSize(loads: SlotRing, end: number, conditions: ScalingConditions): number {
  let { least, most } = conditions;
  while (least < most) {
    const nodes = (least + most) >> 1;
    if (overloadShare(loads, end, nodes * conditions.nodeLoad) > conditions.overloadBudget) least = nodes + 1;
    else most = nodes;
  }
  return least;
}

function overloadShare(loads: SlotRing, end: number, capacity: number): number {
  let [known, overloaded, today, worstDay, weight] = [0, 0, 0, 0, 1];
  for (let slot = end - 1; slot >= Math.max(0, end - rememberedSlots); slot--, weight *= slotWeight) {
    const load = loads.at(slot);
    if (load >= 0) known += weight;
    if (load > capacity) {
      overloaded += weight;
      today += weight;
      worstDay = Math.max(worstDay, today);
    }
    if (slot % daySlots === 0) today = 0;
  }
  return (overloaded - Math.min(incidentSlots, worstDay)) / Math.max(1, known);
}
