// Simulates a few seeds. `sim.long.test` runs many more.

import assert from "node:assert/strict";
import { pastFailures, simulations } from "./seeds.js";

describe("simulation", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(300_000);
  const { run, passesAgain, passesFresh, passesCombined, catches } = simulations();

  it("runs the same for the same seed", async () => {
    const [one, two, other] = await Promise.all([11, 11, 12].map((seed) => run({ seed, seconds: 8, nodes: 5 })));
    assert.ok(one !== undefined && one.events > 1000, "too little happened to judge");
    assert.equal(one.hash, two?.hash);
    assert.notEqual(one.hash, other?.hash);
  });

  // Only the shortest regression seed.
  passesAgain(
    pastFailures()
      .sort((one, other) => one.seconds * one.nodes - other.seconds * other.nodes)
      .slice(0, 1),
  );
  passesFresh(1, 2);
  passesCombined([1]);
  catches(["rowLostInCommit"]);
});
