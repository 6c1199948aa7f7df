// Simulates one short seed of the combined workload. `sim.long.test` runs fresh seeds and the mutants.

import assert from "node:assert/strict";
import { assertReadsPlanned } from "./check/blocking-reads.js";
import { mustPass, simulations } from "./seeds.js";

describe("simulation", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(300_000);
  const { run } = simulations();

  it("passes a seed of the combined workload, whose reads do not block", async () => {
    const report = await run({ seed: 1, seconds: 4, nodes: 5, combined: true });
    mustPass(report);
    assertReadsPlanned(report.cache ?? assert.fail("the seed has no cache misses"));
  });
});
