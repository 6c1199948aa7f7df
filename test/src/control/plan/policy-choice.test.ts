// Tests the choice among backtested policies, and its explanation.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { decodePolicy, defaultPolicy } from "../../../../src/base/config/policy.js";
import { isSameChange, type PolicyChange } from "../../../../src/base/config/policy-change.js";
import { changesToTry, chooseChange, type PolicyTrial, trialText } from "../../../../src/control/plan/policy-choice.js";

const dayMs = 86_400_000;
const gibWindows = 0.02;
const react: PolicyChange = { mode: "reactive" };

/** Slow windows of each policy in the older and the newer half. */
function trial(...slow: readonly (readonly [PolicyChange, number, number, number?])[]): PolicyTrial {
  const tried = slow.map(([change, older, newer, movedGib = 0]) => ({
    change,
    older: { slowWindows: older, movedGib: movedGib / 2 },
    newer: { slowWindows: newer, movedGib: movedGib / 2 },
  }));
  return { tried, spanMs: 14 * dayMs, windowMs: 300_000 };
}

describe("choice of a policy", () => {
  it("switches to a policy that is clearly better in both halves of the period", () => {
    assert.deepEqual(chooseChange(trial([{}, 30, 33], [react, 3, 2]), {}, gibWindows), react);
    assert.deepEqual(chooseChange(trial([{}, 60, 3], [react, 3, 5]), {}, gibWindows), {}, "one bad week is no proof");
    assert.deepEqual(chooseChange(trial([{}, 10, 10], [react, 9, 9]), {}, gibWindows), {}, "a little is chance");
    assert.deepEqual(chooseChange(trial([{}, 2, 2], [react, 0, 0]), {}, gibWindows), {}, "so are a few windows");
  });

  it("reverts once the alternative is no longer better", () => {
    assert.deepEqual(chooseChange(trial([{}, 5, 6], [react, 5, 5]), react, gibWindows), react);
    assert.deepEqual(chooseChange(trial([{}, 5, 5], [react, 5, 5]), react, gibWindows), {});
    assert.deepEqual(chooseChange(trial([{}, 0, 0], [react, 0, 0]), react, gibWindows), {});
  });

  it("includes the cost of moved data", () => {
    const dear = trial([{}, 3, 3, 100], [react, 0, 0, 6000]);
    assert.deepEqual(chooseChange(dear, {}, gibWindows), {});
    assert.deepEqual(chooseChange(dear, react, gibWindows), {});
  });

  it("does not flap between equally good policies", async () => {
    const slow = fc.integer({ min: 18, max: 22 });
    const days = fc.array(fc.tuple(slow, slow, slow, slow), { minLength: 30, maxLength: 60 });
    await fc.assert(
      fc.property(days, fc.constantFrom({}, react), (all, first) => {
        let [now, changes]: [PolicyChange, number] = [first, 0];
        for (const [a, b, c, d] of all) {
          const next = chooseChange(trial([{}, a, b], [react, c, d]), now, gibWindows);
          if (!isSameChange(next, now)) changes++;
          now = next;
        }
        assert.ok(changes <= 1, `${changes} changes`);
      }),
    );
  });

  it("reverts if the chosen policy is no longer a candidate", () => {
    assert.deepEqual(chooseChange(trial([{}, 4, 4], [react, 4, 4]), { risk: 0.7 }, gibWindows), {});
  });

  it("tries the other mode and other valid risks", () => {
    for (const mode of ["static", "reactive", "shadow", "predictive"] as const)
      for (const risk of [0.001, 0.05, 0.5]) {
        const policy = { ...defaultPolicy(), mode, risk };
        const [set, ...others] = changesToTry(policy);
        assert.deepEqual(set, {});
        assert.ok(others.some((change) => change.mode !== undefined && change.mode !== mode));
        for (const change of others) assert.ok(decodePolicy(change, policy).ok, JSON.stringify(change));
      }
  });
});

describe("backtest summary", () => {
  const served = trial([{}, 30, 33, 514], [react, 3, 2, 6322]);

  it("names the better policy, the difference and the consequence", () => {
    assert.equal(
      trialText(served, defaultPolicy(), react, true),
      "in a backtest of the last 14 days, the reactive policy performed better, with 5 slow windows of 5 min and 6322 GiB moved instead of 63 slow windows of 5 min and 514 GiB moved: forecasts are used for the number of nodes only",
    );
  });

  it("says that a manual policy is kept", () => {
    assert.match(trialText(served, defaultPolicy(), react, false), /manually.* foreshard policy set auto/);
  });

  it("says when no policy was better", () => {
    assert.match(trialText(served, defaultPolicy(), {}, true), /no other policy/);
    assert.equal(
      trialText(trial([{}, 0, 0], [react, 0, 0]), defaultPolicy(), {}, true),
      "in a backtest of the last 14 days, all policies performed equally; keeping predictive",
    );
  });
});
