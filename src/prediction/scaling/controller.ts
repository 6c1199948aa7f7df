// Chooses the node count from the history of the total load. The leader and the backtest run this same code.
// - It follows the day's plan only while a replay of the history shows that scaling pays within the overload
//   budget. Otherwise it holds the smallest fixed size that meets that budget.
// - No node is removed on a history that is too short or has gaps, during a planned resize, soon after an overload, or
//   while a sudden rise that was forecast may still come.
// - The safety rule and the storage floor apply in every case, and the result is within the bounds.

import { daySlots } from "../forecast/horizons.js";
import { nodesFor, resizeSlots, type ScalingConditions, withinBounds } from "./conditions.js";
import type { KnownAhead, PlannedResize } from "./day-plan.js";
import { LoadRegression } from "./regression.js";
import { Replay, type Review } from "./replay.js";
import { awaitsFall, calmSlots, safeNodes } from "./safety.js";
import { type TotalForecast, totalForecastOf } from "./total-forecast.js";

export interface ClusterNow extends KnownAhead {
  /** The node count, including requested nodes and excluding leaving ones. */
  readonly present: number;
  /** The nodes that have their data. Default: `present`. */
  readonly serving?: number;
  readonly isResizing?: boolean;
  /** The current load. Default: that of the last slot. */
  readonly load?: number;
  /** A reason to remove no node. */
  readonly hold?: string | undefined;
  /** Holds the fixed size even if scaling pays. A backtest compares scaling with that. */
  readonly isFixed?: boolean | undefined;
}

export interface ScalingDecision {
  readonly wanted: number;
  readonly why: string;
  /** The resizes of the next day. */
  readonly plan: readonly PlannedResize[];
}

/** The history is replayed again if the capacity or the resize time has changed by these factors. */
const capacityDrift = 1.25;
const durationDrift = 1.5;
/** The share of the last day that may be missing. */
const maxGapShare = 0.25;
/** A rise is sudden if it multiplies the load by `factor` within `slots`. It is awaited for an hour after those. */
const suddenRise = { slots: 3, factor: 1.5, minNodes: 2, awaitedSlots: 15 };

export class ScalingController {
  private readonly regression = new LoadRegression();
  private replay: Replay | undefined;
  /** A replay under new conditions, which takes over when it reaches the present. */
  private successor: Replay | undefined;
  private calmAt = 0;
  private riseAwaitedUntil = 0;

  /** `replaySlots` limits the history that one call replays, so that it returns quickly. */
  constructor(
    readonly slotMs: number,
    private readonly replaySlots = Number.POSITIVE_INFINITY,
  ) {}

  get review(): Review | undefined {
    return this.replay?.review;
  }

  /** Whether further calls of `decide` would continue a replay. */
  get isReplaying(): boolean {
    return this.successor !== undefined;
  }

  /** What the plans are made from. */
  forecast(expected?: ArrayLike<number>): TotalForecast | undefined {
    return totalForecastOf(this.regression, expected);
  }

  /** Takes the mean load of the next slot, or NaN for a gap. `usual` is the load without the effect of special days. */
  observe(load: number, usual = load): void {
    this.regression.observe(load, usual);
  }

  decide(conditions: ScalingConditions, now: ClusterNow): ScalingDecision {
    this.catchUp(conditions);
    const { length, loads } = this.regression;
    const { serving = now.present, load = loads.at(length - 1) || 0 } = now;
    const present = withinBounds(conditions, now.present);
    const needed = nodesFor(conditions, load);
    if (needed > serving) this.calmAt = length + calmSlots;
    if (this.hasMissedRise(conditions)) this.riseAwaitedUntil = length + suddenRise.awaitedSlots;
    let decision = this.planned(conditions, { ...now, present });
    const atLeast = (nodes: number, why: string): void => {
      const wanted = withinBounds(conditions, nodes);
      if (wanted > decision.wanted) decision = { ...decision, wanted, why };
    };
    const hold = decision.wanted < present ? this.holdReason(now) : undefined;
    if (hold !== undefined) atLeast(present, `${hold}; keeping the node count`);
    if (awaitsFall(present, decision.wanted, needed))
      atLeast(present, "the load has yet to fall; keeping the node count");
    const floor = now.floors?.[Math.min(daySlots - 1, resizeSlots(conditions, this.slotMs, present, present + 1))] ?? 0;
    atLeast(floor, `the data needs ${floor} nodes`);
    atLeast(safeNodes(needed, serving), `the current load needs ${needed} nodes`);
    if (decision.wanted !== present || present === now.present) return decision;
    return { ...decision, why: `${present} is the ${present > now.present ? "minimum" : "maximum"}` };
  }

  private catchUp(conditions: ScalingConditions): void {
    const { regression, slotMs, replaySlots } = this;
    if (regression.length - (this.replay?.next ?? 0) > daySlots) this.replay = undefined;
    this.replay?.advance(conditions, daySlots);
    if (this.replay === undefined || this.hasDrifted(this.replay.conditions, conditions))
      this.successor ??= new Replay(regression, slotMs, conditions);
    this.successor?.advance(conditions, replaySlots);
    if (this.successor?.next === regression.length) [this.replay, this.successor] = [this.successor, undefined];
  }

  private hasDrifted(before: ScalingConditions, now: ScalingConditions): boolean {
    const differ = (a: number, b: number, factor: number): boolean => Math.max(a / b, b / a) > factor;
    const lead = (conditions: ScalingConditions): number => 1 + resizeSlots(conditions, this.slotMs, 1, 2);
    return (
      (["least", "most", "overloadBudget"] as const).some((name) => before[name] !== now[name]) ||
      differ(before.nodeLoad, now.nodeLoad, capacityDrift) ||
      differ(lead(before), lead(now), durationDrift)
    );
  }

  private planned(conditions: ScalingConditions, { present, floors, expected, isFixed }: ClusterNow): ScalingDecision {
    const { replay, regression } = this;
    if (replay?.review === undefined) {
      const cause =
        replay === undefined
          ? "the load history is being replayed"
          : "the load history is too short to judge, which takes about three days";
      const announced = withinBounds(conditions, announcedNodes(conditions, expected));
      if (announced > present || isForAnnounced(conditions, expected, present))
        return { wanted: announced, why: `announced load needs ${announced} nodes`, plan: [] };
      return { wanted: present, why: `${cause}; keeping the node count`, plan: [] };
    }
    if (!replay.review.pays || isFixed === true) {
      const failure = replay.review.isOverBudget ? "kept the overload budget" : "paid";
      const why = `holding a fixed size, because scaling would not have ${failure} on the recent load`;
      const wanted = withinBounds(
        conditions,
        Math.max(
          replay.review.heldNodes,
          announcedNodes(conditions, expected),
          Math.min(present, floors?.[daySlots - 1] ?? 0),
        ),
      );
      const isAnnounced = wanted > replay.review.heldNodes && isForAnnounced(conditions, expected, wanted);
      return { wanted, why: isAnnounced ? `announced load needs ${wanted} nodes` : why, plan: [] };
    }
    const origin = regression.length - 1;
    const plan = replay.planner.plan({
      conditions,
      origin,
      present,
      floors,
      expected,
      heldNodes: replay.review.heldNodes,
      price: replay.price(conditions),
    });
    const [first] = plan;
    if (first?.inSlots !== 0) return { wanted: present, why: "no resize pays now", plan };
    return { wanted: first.nodes, why: resizeReason(first, conditions), plan };
  }

  /** A scheduled job that has not begun may only be late. */
  private hasMissedRise({ nodeLoad }: ScalingConditions): boolean {
    const { regression } = this;
    if (this.review?.pays !== true) return false;
    const origin = regression.length - 1 - suddenRise.slots;
    const [before, forecast] = [regression.loads.at(origin), regression.predict(origin, suddenRise.slots) ** 2];
    const isSudden = forecast > Math.max(suddenRise.factor * before, before + suddenRise.minNodes * nodeLoad);
    return isSudden && regression.loads.at(regression.length - 1) < before + (forecast - before) / 4;
  }

  private holdReason({ hold, isResizing, present, serving = present }: ClusterNow): string | undefined {
    const { length, loads } = this.regression;
    if (hold !== undefined) return hold;
    if (this.review?.pays === true && (isResizing === true || serving < present)) return "a resize is in progress";
    if (length < this.calmAt) return "the cluster was overloaded recently";
    if (length < this.riseAwaitedUntil) return "a rise in load that was forecast has not come yet";
    const known = loads.sorted(length - daySlots, length).length;
    return Number.isNaN(loads.at(length - 1)) || known < (1 - maxGapShare) * daySlots
      ? "the load history has a gap"
      : undefined;
  }
}

/** Without a plan, the nodes for announced load are kept from a day before it. */
function announcedNodes(conditions: ScalingConditions, expected: ArrayLike<number> = []): number {
  return nodesFor(conditions, Math.max(0, ...Array.from(expected).filter(Number.isFinite)));
}

/** Whether announced load, and not the minimum, calls for exactly `nodes`. */
function isForAnnounced(
  conditions: ScalingConditions,
  expected: ArrayLike<number> | undefined,
  nodes: number,
): boolean {
  return nodes > conditions.least && announcedNodes(conditions, expected) === nodes;
}

export function resizeReason({ nodes, load, isForStorage }: PlannedResize, { nodeLoad }: ScalingConditions): string {
  return isForStorage
    ? `the data needs ${nodes} nodes`
    : `the forecast load fills up to ${(load / nodeLoad).toFixed(1)} nodes`;
}
