import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { Clock } from "../clock.js";
import { VirtualTime } from "./virtual-time.js";

const simulate = (seed: number, main: () => Promise<void>): Promise<void> =>
  new VirtualTime(new Clock(), seededRandom(seed)).run(main, 1000, () => false);

describe("virtual time", () => {
  it("derives random bytes from the seed, because they break ties between transactions", async () => {
    const drawn: string[] = [];
    for (const seed of [1, 1, 2]) await simulate(seed, async () => void drawn.push(randomBytes(8).toString("hex")));
    assert.equal(drawn[0], drawn[1]);
    assert.notEqual(drawn[0], drawn[2]);
  });

  it("completes file operations in the order of the calls", async () => {
    const file = new URL(import.meta.url);
    const completed: string[] = [];
    await simulate(1, async () => {
      await Promise.all([
        readFile(file).then(() => completed.push("read")),
        stat(file).then(() => completed.push("stat")),
      ]);
    });
    assert.deepEqual(completed, ["read", "stat"]);
  });
});
