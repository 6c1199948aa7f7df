import assert from "node:assert/strict";
import {
  assumedEstimate,
  type Estimate,
  type Observation,
  observe,
} from "../../../../src/prediction/load/efficiency.js";

/** A node that uses its whole quota at a moderate load. */
const throttled: Observation = {
  spanMs: 1000,
  work: 3000,
  turns: 80,
  appends: 0,
  latency: 0.2,
  previousLatency: 0.2,
  cpu: { own: 0.1, thread: 0.09 },
  coresAvailable: 0.1,
  saturatedMs: 0,
};

const estimateOf = (change: Partial<Observation>): number =>
  observe(assumedEstimate, { ...throttled, ...change }).workPerCore;

describe("work per core", () => {
  it("is not lowered by a single slow interval", () => {
    assert.equal(estimateOf({ latency: 0.9 }), estimateOf({}));
    assert.equal(estimateOf({ previousLatency: 0.9 }), estimateOf({}));
  });

  it("is close to the current load while latency stays near the objective", () => {
    assert.equal(Math.round(estimateOf({ latency: 0.9, previousLatency: 0.9 })), Math.round(30_000 / 0.9));
  });

  it("is not lowered by the delays that a busy neighbour causes at a light load", () => {
    const light = { work: 2000, turns: 400, cpu: { own: 0.1, thread: 0.09 }, coresAvailable: 0.4 };
    const quiet = estimateOf(light);
    assert.notEqual(quiet, assumedEstimate.workPerCore);
    assert.equal(estimateOf({ ...light, latency: 3, previousLatency: 3 }), quiet);
  });

  describe("after a busy day", () => {
    const repeat = (from: Estimate, seconds: number, change: Partial<Observation>): Estimate =>
      Array.from({ length: seconds }).reduce<Estimate>((before) => observe(before, { ...throttled, ...change }), from);
    const day = repeat(assumedEstimate, 600, { work: 12_000 });
    const night = repeat(day, 8 * 3600, {});

    it("stays at the proven load through a night that suggests less, and stays certain", () => {
      assert.ok(estimateOf({}) < 70_000);
      assert.ok(night.workPerCore > 110_000 && night.uncertainty < 1.3, JSON.stringify(night));
    });

    it("does not multiply the proven load when more cores become available", () => {
      const roomy = repeat(night, 4 * 3600, {
        work: 9000,
        turns: 80,
        coresAvailable: 0.4,
        cpu: { own: 0.3, thread: 0.3 },
      });
      assert.ok(roomy.workPerCore < 50_000, JSON.stringify(roomy));
    });

    it("falls when the node saturates at a lower load", () => {
      assert.ok(repeat(night, 120, { work: 6000, saturatedMs: 5000 }).workPerCore < 60_000);
    });
  });

  it("is higher if CPU went to small log appends, which a higher load combines", () => {
    assert.ok(estimateOf({ appends: 40 }) > 1.2 * estimateOf({}));
  });
});
