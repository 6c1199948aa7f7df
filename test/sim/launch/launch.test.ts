// Simulates two announced launches. `launch.long.test` runs more, and the other cases.

import assert from "node:assert/strict";
import launchSeed from "./seed.js";

describe("a simulated launch", function () {
  // A busy machine slows a simulation down but does not change its result.
  this.timeout(300_000);

  for (const seed of [7, 14])
    it(`is served from its first second in seed ${seed}`, () => {
      const { isCovered, problems, line } = launchSeed({ seed, case: "announced" });
      assert.ok(isCovered, line);
      assert.deepEqual(problems, [], line);
    });
});
