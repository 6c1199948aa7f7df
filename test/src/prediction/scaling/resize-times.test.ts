import assert from "node:assert/strict";
import { daySlots } from "../../../../src/prediction/forecast/horizons.js";
import { measuredMs, ResizeTimes } from "../../../../src/prediction/scaling/resize-times.js";
import { noisy, ScaledCluster, slotMs } from "./scaled-cluster.js";

class Resizer {
  private readonly times = new ResizeTimes(4);
  private nowMs = 0;

  constructor(nodes: number) {
    this.to(nodes, 0);
  }

  to(nodes: number, ms: number, { lagMs = 0, isNodeDown = false } = {}): this {
    for (let passed = 0; passed <= ms + 4; passed++)
      this.times.observe(this.nowMs++, { nodes, lagMs, isBusy: passed <= ms, isNodeDown: isNodeDown && passed === 1 });
    return this;
  }

  ms(from: number, to: number): number {
    return Math.round(measuredMs(this.times.measured, from, to));
  }
}

describe("the measured times of resizes", () => {
  it("are kept by direction and size, so that a small resize does not shorten a large one", () => {
    const resizer = new Resizer(10).to(4, 28).to(10, 14);
    for (let turn = 0; turn < 20; turn++) resizer.to(9, 9).to(10, 5, { lagMs: 2 });
    assert.deepEqual([resizer.ms(3, 9), resizer.ms(4, 5), resizer.ms(9, 3), resizer.ms(5, 4)], [18, 7, 37, 9]);
  });

  it("are a high quantile, and are extrapolated to larger sizes", () => {
    const resizer = new Resizer(5);
    for (const ms of [10, 10, 100, 10, 20, 10, 10, 10, 10, 10]) resizer.to(4, 1).to(5, ms);
    assert.deepEqual([resizer.ms(4, 5), resizer.ms(4, 8)], [20, 40]);
  });

  it("are extrapolated to smaller sizes, so that two steps do not seem faster than one", () => {
    const resizer = new Resizer(10).to(4, 1).to(10, 100);
    assert.deepEqual([resizer.ms(4, 5), resizer.ms(4, 7), resizer.ms(4, 10)], [66, 93, 132]);
  });

  it("have a margin that shrinks as they become enough for that quantile", () => {
    const resizer = new Resizer(5);
    const planned = Array.from({ length: 10 }, () => resizer.to(4, 1).to(5, 100).ms(4, 5));
    assert.deepEqual([planned[0], planned[3], planned[8], planned[9]], [132, 111, 100, 100]);
  });

  it("leave out first copies, and resizes during which a node is down", () => {
    const resizer = new Resizer(3).to(4, 500).to(3, 10).to(4, 300, { isNodeDown: true });
    assert.deepEqual([resizer.ms(3, 4), resizer.ms(4, 3)], [0, 13]);
  });

  it("make the plan start a large scale-out earlier", () => {
    const job = (slot: number): number => (slot % daySlots >= 144 && slot % daySlots < 192 ? 9.5 : 4.5);
    const startOf = (out: readonly number[]): number => {
      const measured = { out: out.map((slots) => slots * slotMs), in: [] };
      const { plan } = new ScaledCluster(noisy(job, 0.01), 5, { measured }).decide({ present: 5 });
      return plan.find(({ nodes }) => nodes > 5)?.inSlots ?? Number.NaN;
    };
    assert.ok(startOf([1, 30, 30]) < startOf([]));
  });
});
