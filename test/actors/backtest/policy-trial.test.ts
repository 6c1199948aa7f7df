// Tests policy backtests on a cluster's load history.

import assert from "node:assert/strict";
import { tryPolicies } from "../../../actors/backtest/policy-trial.js";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import type { PolicyTrialInput } from "../../../src/control/plan/policy-choice.js";
import { gatherCurves } from "../../../src/prediction/load/curves.js";
import { testHash } from "../../hash.js";

const slotMs = 300_000;
const daySlots = 288;
const days = 2;
const capacityQps = 100;

/** Two groups of fragments that are busy at different times, on three nodes that suffice if the load is balanced. */
function pastOf(fill: number): PolicyTrialInput {
  const series = Array.from({ length: 12 }, (_, at) => ({
    fragment: 16 * at,
    first: 1000,
    values: Float32Array.from({ length: days * daySlots }, (_value, slot) => {
      const hour = slot / daySlots - (at % 2) / 2;
      return ((fill * 3 * capacityQps) / 6) * Math.max(0.02, Math.sin(2 * Math.PI * hour)) * (at < 4 ? 1.6 : 0.7);
    }),
  }));
  return {
    pasts: [gatherCurves(series, slotMs)],
    nodes: 3,
    capacityQps,
    replicas: 2,
    fragmentBytes: 1e6,
    policy: defaultPolicy(),
    changes: [{}, { mode: "reactive" }],
  };
}

describe("policy backtest on the load history", () => {
  it("favours moving policies over static placement, and skips policies when time runs out", () => {
    const policy = { ...defaultPolicy(), mode: "static" } as const;
    const changes = [{}, { mode: "predictive" }, { mode: "reactive" }] as const;
    const { tried, spanMs } = tryPolicies({ ...pastOf(0.53), policy, changes }, testHash, () => true);
    assert.deepEqual(
      tried.map(({ change }) => change),
      changes.slice(0, 2),
    );
    assert.equal(spanMs, 0.75 * days * daySlots * slotMs);
    const [fixed = 0, moving = 0] = tried.map(({ older, newer }) => older.slowWindows + newer.slowWindows);
    assert.ok(fixed > 50, `${fixed}`);
    assert.ok(moving < fixed / 4, `${moving} instead of ${fixed}`);
  });

  it("skips forecasting if no node was ever overloaded", () => {
    let asked = 0;
    const { tried } = tryPolicies(pastOf(0.2), testHash, () => ++asked > 0);
    assert.equal(asked, 0);
    assert.deepEqual(
      tried.map(({ older, newer }) => [older.slowWindows, newer.slowWindows]),
      [
        [0, 0],
        [0, 0],
      ],
    );
  });
});
