// The node count of a cluster in a replay. It follows a policy and the safety rule, one resize at a time.

import { nodesFor, resizeSlots, type ScalingConditions, withinBounds } from "./conditions.js";
import { awaitsFall, calmSlots, safeNodes } from "./safety.js";

export class ModelledCluster {
  /** It is resized from one count to the other until `readyAt`. */
  private from: number;
  private to: number;
  private readyAt = 0;
  private calmAt = 0;

  constructor(
    private readonly slotMs: number,
    nodes: number,
  ) {
    [this.from, this.to] = [nodes, nodes];
  }

  get paidNodes(): number {
    return Math.max(this.from, this.to);
  }

  /** Begins the slot, and returns whether its load overloads the cluster. */
  serve(conditions: ScalingConditions, slot: number, load: number): boolean {
    if (slot >= this.readyAt) this.from = this.to;
    const { from, to } = this;
    const capacity = from === to ? to : Math.min(from, to) * (1 - conditions.copyShare);
    const isOverloaded = load > capacity * conditions.nodeLoad;
    if (isOverloaded) this.calmAt = slot + calmSlots;
    return isOverloaded;
  }

  /** Ends the slot. `policy` takes the present count, and is asked only if a resize can begin. */
  resize(conditions: ScalingConditions, slot: number, load: number, policy: (present: number) => number): void {
    if (slot + 1 < this.readyAt) return;
    const present = withinBounds(conditions, this.to);
    const [wanted, needed] = [policy(present), nodesFor(conditions, load)];
    const holds = slot < this.calmAt || awaitsFall(present, wanted, needed);
    this.from = present;
    this.to = withinBounds(conditions, Math.max(wanted, safeNodes(needed, present), holds ? present : 0));
    if (this.to !== present) this.readyAt = slot + 1 + resizeSlots(conditions, this.slotMs, present, this.to);
  }
}
