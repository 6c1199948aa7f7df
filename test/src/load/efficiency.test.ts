import assert from "node:assert/strict";
import { assumedEstimate, type Observation, observe } from "../../../src/load/efficiency.js";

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

  it("is higher if CPU went to small log appends, which a higher load combines", () => {
    assert.ok(estimateOf({ appends: 40 }) > 1.2 * estimateOf({}));
  });
});
