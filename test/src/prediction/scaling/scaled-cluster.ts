// A controller that scales the backtest's model of a cluster. Loads are in nodes.

import { Fleet } from "../../../../actors/backtest/nodes/fleet.js";
import { resizeLasting } from "../../../../actors/backtest/nodes/resize-cost.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { daySlots } from "../../../../src/prediction/forecast/horizons.js";
import type { ScalingConditions } from "../../../../src/prediction/scaling/conditions.js";
import {
  type ClusterNow,
  ScalingController,
  type ScalingDecision,
} from "../../../../src/prediction/scaling/controller.js";

export const slotMs = 300_000;
type Load = (slot: number) => number;

export function noisy(load: Load, spread = 0.05): Load {
  const random = seededRandom(7);
  return (slot) => load(slot) * (1 + spread * (random.next() + random.next() - 1));
}

export class ScaledCluster {
  readonly controller = new ScalingController(slotMs);
  readonly conditions: ScalingConditions;
  private readonly fleet: Fleet;
  private slot = 0;

  constructor(
    private readonly load: Load,
    historyDays: number,
    given: Partial<ScalingConditions> = {},
  ) {
    const resize = resizeLasting(given.moveMs ?? slotMs);
    this.conditions = { ...resize, nodeLoad: 1, least: 3, most: 20, overloadBudget: 0.001, ...given };
    this.fleet = new Fleet(12, resize);
    for (; this.slot < historyDays * daySlots; this.slot++) this.controller.observe(load(this.slot));
  }

  decide(now: Partial<ClusterNow> = {}): ScalingDecision {
    return this.controller.decide(this.conditions, { present: this.fleet.ordered, ...now });
  }

  /** Returns the slots with a scale-in or an overload. */
  run(days: number): { removed: number[]; overloaded: number[]; meanNodes: number } {
    const { fleet } = this;
    const [removed, overloaded]: [number[], number[]] = [[], []];
    let paid = 0;
    for (const end = this.slot + days * daySlots; this.slot < end; this.slot++) {
      const [{ billed, capacity }, load] = [fleet.advance(slotMs), this.load(this.slot)];
      paid += billed;
      if (load > capacity) overloaded.push(this.slot);
      this.controller.observe(load);
      const { wanted } = this.decide({ serving: fleet.serving, isResizing: fleet.isResizing });
      if (wanted < fleet.ordered) removed.push(this.slot);
      fleet.order(wanted);
    }
    return { removed, overloaded, meanNodes: paid / days / daySlots };
  }
}
