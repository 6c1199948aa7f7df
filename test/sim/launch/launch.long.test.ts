// Simulates announced launches, and two of each other case.

import assert from "node:assert/strict";
import { launchJobs } from "./command.js";
import { launchCases } from "./scenario.js";
import launchSeed from "./seed.js";

const otherCases = launchCases.filter((name) => name !== "announced");
/** Their tenants are skewed, and send few requests beforehand, or their nodes are nearly full. */
const hardSeeds = [9, 21, 22, 42, 52, 99, 159];

describe("simulated launches", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(600_000);

  const announced = [
    ...hardSeeds.map((seed) => ({ seed, case: "announced" as const })),
    ...launchJobs(23, 38, ["announced"]),
  ];
  for (const job of [...announced, ...launchJobs(1, 2 * otherCases.length, otherCases)])
    it(`pass with --launch ${job.case} --seed ${job.seed}`, () => {
      const { problems, line } = launchSeed(job);
      assert.deepEqual(problems, [], line);
    });
});
