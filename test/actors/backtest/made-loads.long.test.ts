// Compares the predictive and reactive policies on random synthetic loads.

import assert from "node:assert/strict";
import { testHash } from "../../hash.js";
import { meetsTarget, sumOf, tryPolicies } from "./policy-trial.js";
import { loadKinds, makeLoad } from "./synthetic-loads.js";

describe("policies on synthetic loads", () => {
  it("generates the same load only from the same seed", () => {
    for (const kind of loadKinds) {
      const [one, again, other] = [makeLoad(kind, 1, 2), makeLoad(kind, 1, 2), makeLoad(kind, 2, 2)];
      assert.deepEqual(one, again);
      assert.notDeepEqual(one.series, other.series);
      for (const { values } of one.series) assert.ok(values.length > 40 && values.every((value) => value >= 0));
    }
  });

  it("predictive is never worse than reactive, and halves violations without moving more bytes", function () {
    this.timeout(600_000);
    const trials = [
      ["bursts", 4],
      ["crowds", 1],
      ["bursts", 6],
      ["waves", 1],
    ] as const;
    const came = trials.map(([kind, seed]) => tryPolicies(makeLoad(kind, seed, 4), testHash));
    const { reactive, predictive } = sumOf(came);
    assert.ok(reactive.violations >= 10, `there is something to avert: ${reactive.violations}`);
    for (const one of came) assert.ok(meetsTarget(one), JSON.stringify(one));
    assert.ok(predictive.violations * 2 <= reactive.violations, JSON.stringify({ reactive, predictive }));
    assert.ok(predictive.bytes <= reactive.bytes, JSON.stringify({ reactive, predictive }));
  });
});
