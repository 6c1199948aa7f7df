// Simulates one seed of the combined workload. `sim.long.test` runs many more, fresh and regression seeds, and mutants.

import { simulations } from "./seeds.js";

describe("simulation", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(300_000);
  const { passesCombined } = simulations();

  passesCombined([1]);
});
