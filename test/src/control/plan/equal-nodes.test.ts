// Tests when different capacity estimates of nodes with the same resources are believed.

import assert from "node:assert/strict";
import { pooledCapacities } from "../../../../src/control/plan/capacities.js";
import { EqualNodes } from "../../../../src/control/plan/equal-nodes.js";
import type { NodeCapacity } from "../../../../src/prediction/load/capacity-report.js";
import type { Pressure } from "../../../../src/prediction/load/pressure.js";

function report(cores: number, pressure: Partial<Pressure> = {}, more: Partial<NodeCapacity> = {}): NodeCapacity {
  const quiet = { saturatedMs: 0, objectiveMs: 50, latencyMs: 0, queueMs: 0, shedQps: 0, cpuUsed: 0, appendMs: 0 };
  return {
    ...{ qps: 400, work: 400, capacityQps: 1000 * cores, capacityWork: 1000 * cores, workPerCore: 1000 },
    ...{ basis: "learned", machine: "one", pressure: { ...quiet, cpuAvailable: cores, ...pressure } },
    ...more,
  };
}

/** The capacity of the first node relative to that of two others: at once, after one minute and after three. */
function ratios(first: NodeCapacity, other = report(1)): number[] {
  const equals = new EqualNodes<number>();
  return [0, 60_000, 180_000].map((nowMs) => {
    const pooled = pooledCapacities(equals.level(new Map([first, other, other].entries()), nowMs));
    return Math.round((100 * (pooled.get(0) ?? 0)) / (pooled.get(1) ?? 0)) / 100;
  });
}

describe("the capacity of a node among equal ones", () => {
  it("differs only after minutes, whether the CPU or the disk limits it", () => {
    assert.deepEqual(ratios(report(0.5)), [1, 1, 0.5]);
    assert.deepEqual(ratios(report(1, {}, { machine: "two", isDiskBound: true, capacityWork: 400 })), [1, 1, 0.4]);
  });

  it("never differs at low load, or on an exhausted machine", () => {
    assert.deepEqual(ratios(report(0.5, {}, { work: 100 }), report(1, {}, { work: 100 })), [1, 1, 1]);
    const exhausted = { bottleneck: "machine", saturatedMs: 60_000 } as const;
    assert.deepEqual(ratios(report(0.8, exhausted), report(0.3, exhausted)), [1, 1, 1]);
  });

  it("differs at once for a quota, a smaller machine, a slowdown, or saturation of that node alone", () => {
    for (const first of [
      report(0.5, { cpuLimit: 0.5 }),
      report(0.5, {}, { machine: "two" }),
      report(0.5, {}, { wellQps: 1000 }),
      report(0.5, { bottleneck: "cpu", saturatedMs: 30_000 }),
    ])
      assert.deepEqual(ratios(first), [0.5, 0.5, 0.5]);
  });
});
