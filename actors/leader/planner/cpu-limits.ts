// Detects changes of the nodes' CPU limits. Limits often change on all nodes at once, but each node reports its own
// with its next load sample. Until then the first node to report looks much smaller or larger than the others.

import type { NodeId } from "../../../src/base/names/subjects.js";
import type { Sessions } from "../sessions.js";

export class CpuLimitWatch {
  private readonly cores = new Map<NodeId, number | undefined>();
  private settledAtMs = Number.NEGATIVE_INFINITY;

  /** `reportMs`: the time within which every node reports a change. */
  constructor(private readonly reportMs: number) {}

  /** Waiting periods are at least `roundMs` apart, so that limits that keep changing cannot stop the planner. */
  update(sessions: Sessions, nowMs: number, roundMs: number): void {
    for (const [node, { power }] of sessions.entries()) {
      if (power?.pressure === undefined) continue;
      const { cpuLimit } = power.pressure;
      const hasChanged = this.cores.has(node) && this.cores.get(node) !== cpuLimit;
      if (hasChanged && nowMs > this.settledAtMs + roundMs) this.settledAtMs = nowMs + this.reportMs;
      this.cores.set(node, cpuLimit);
    }
  }

  /** Whether the nodes' reported capacities can be compared. */
  isSettled(nowMs: number): boolean {
    return nowMs >= this.settledAtMs;
  }
}
