// Tests the Kubernetes autoscaler's algorithm.

import assert from "node:assert/strict";
import { defaultTargetOptions, targetNodes } from "../../../../src/prediction/scaling/target.js";

const minuteMs = 60_000;

describe("reactive autoscaling", () => {
  const shape = { ...defaultTargetOptions, target: 0.75, least: 1, most: 100 };

  it("aims for the target utilization and ignores deviations within the tolerance", () => {
    assert.equal(targetNodes(shape, 50 * 0.9, 50, 50, 0, []).wanted, 60);
    assert.equal(targetNodes(shape, 50 * 0.8, 50, 50, 0, []).wanted, 50);
  });

  it("counts starting nodes as idle and does not request them twice", () => {
    assert.equal(targetNodes(shape, 50 * 0.9, 50, 60, 0, []).wanted, 60);
  });

  it("scales in only after the stabilization window", () => {
    const first = targetNodes(shape, 50 * 0.9, 60, 60, 0, []);
    assert.equal(first.wanted, 60);
    const early = targetNodes(shape, 15, 60, 60, 2 * minuteMs, first.asked);
    assert.equal(early.wanted, 60);
    const late = targetNodes(shape, 15, 60, 60, 6 * minuteMs, early.asked);
    assert.equal(late.wanted, 20);
  });
});
