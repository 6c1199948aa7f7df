// Simulates announced launches, and two of each other case.

import assert from "node:assert/strict";
import { launchJobs } from "./command.js";
import { launchCases } from "./scenario.js";
import launchSeed from "./seed.js";

const otherCases = launchCases.filter((name) => name !== "announced");

describe("simulated launches", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(600_000);

  for (const job of [...launchJobs(21, 38, ["announced"]), ...launchJobs(1, 2 * otherCases.length, otherCases)])
    it(`pass with --launch ${job.case} --seed ${job.seed}`, () => {
      const { problems, line } = launchSeed(job);
      assert.deepEqual(problems, [], line);
    });
});
