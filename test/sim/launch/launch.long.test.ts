// Simulates announced launches, and two of each other case.

import assert from "node:assert/strict";
import { launchJobs } from "./command.js";
import { launchCases } from "./scenario.js";
import launchSeed from "./seed.js";

const otherCases = launchCases.filter((name) => name !== "announced");
/** Their tenants are skewed, and send too few requests beforehand to show it. They are relieved only by reacting. */
const knownMisses = [21, 22];

describe("simulated launches", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(600_000);

  for (const seed of knownMisses)
    it(`serve over 90 %, but not 99 %, with --launch announced --seed ${seed}`, () => {
      assert.match(
        launchSeed({ seed, case: "announced" }).problems.join(),
        /^service: 9\d\.\d % of the event's load served$/,
      );
    });

  for (const job of [...launchJobs(23, 38, ["announced"]), ...launchJobs(1, 2 * otherCases.length, otherCases)])
    it(`pass with --launch ${job.case} --seed ${job.seed}`, () => {
      const { problems, line } = launchSeed(job);
      assert.deepEqual(problems, [], line);
    });
});
