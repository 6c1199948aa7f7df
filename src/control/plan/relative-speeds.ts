// Averages each node's work per core, relative to the other nodes, over time. The estimates fluctuate with the mix of
// requests, and load that followed them would move back and forth.
// Invariant: changes of a node's CPU quota, and changes that all nodes share, take effect immediately.

import type { NodeCapacity } from "../../prediction/load/capacity-report.js";
import { EqualNodes } from "./equal-nodes.js";

const timeConstantMs = 60_000;

export class RelativeSpeeds<Node> {
  /** The logarithm of each node's work per core over the median. A node is average until it has shown otherwise. */
  private speeds = new Map<Node, number>();
  private readonly equals = new EqualNodes<Node>();
  private updatedMs: number | undefined;

  /** Records the reports, and returns them with the averaged work per core, levelled between equal nodes. */
  smooth(reports: ReadonlyMap<Node, NodeCapacity>, nowMs: number): ReadonlyMap<Node, NodeCapacity> {
    const weight = 1 - Math.exp(-(nowMs - (this.updatedMs ?? nowMs)) / timeConstantMs);
    const known = [...reports.values()].flatMap(({ workPerCore }) => workPerCore || []).sort((a, b) => a - b);
    const median = known[known.length >> 1] ?? 1;
    const speeds = new Map<Node, number>();
    const smoothed = new Map(reports);
    for (const [node, report] of reports) {
      const { workPerCore, capacityWork } = report;
      if (!workPerCore || capacityWork === undefined || report.isDiskBound) continue;
      const measured = Math.log(workPerCore / median);
      const speed = (1 - weight) * (this.speeds.get(node) ?? 0) + weight * measured;
      const factor = Math.exp(speed - measured);
      speeds.set(node, speed);
      smoothed.set(node, { ...report, workPerCore: factor * workPerCore, capacityWork: factor * capacityWork });
    }
    [this.speeds, this.updatedMs] = [speeds, nowMs];
    return this.equals.level(smoothed, nowMs);
  }
}
