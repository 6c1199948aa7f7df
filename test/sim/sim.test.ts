// Simulates one seed of each workload. `sim.long.test` runs many more, the regression seeds and the mutants.

import { simulations } from "./seeds.js";

describe("simulation", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(300_000);
  const { passesFresh, passesCombined } = simulations();

  passesFresh(1, 1);
  passesCombined([1]);
});
