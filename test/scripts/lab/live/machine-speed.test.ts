import assert from "node:assert/strict";
import { atEqualSpeed, withSpeed } from "../../../../scripts/lab/live/machine-speed.js";

describe("machine speed", () => {
  /** The index of the attempt that counts, and the `isRepeat` argument of every attempt. */
  async function attempts(...speedRatios: number[]): Promise<[number, boolean[]]> {
    const repeats: boolean[] = [];
    const { result } = await atEqualSpeed(async (isRepeat) => {
      const at = repeats.push(isRepeat) - 1;
      return { result: at, speedRatio: speedRatios[at] ?? assert.fail("too many attempts") };
    });
    return [result, repeats];
  }

  it("does not repeat a comparison at similar speeds", async () => {
    for (const ratio of [0.92, 1, 1.1]) assert.deepEqual(await attempts(ratio), [0, [false]]);
  });

  it("repeats a comparison if the machine became faster or slower", async () => {
    for (const ratio of [0.7, 1.4]) assert.deepEqual(await attempts(ratio, 1.05), [1, [false, true]]);
  });

  it("keeps the most similar of three attempts", async () => {
    assert.deepEqual(await attempts(1.5, 0.85, 1.3), [1, [false, true, true]]);
  });

  it("measures a speed even if the work ends at once", async () => {
    const { result, speed } = await withSpeed(async () => "done");
    assert.equal(result, "done");
    assert.ok(speed > 0 && Number.isFinite(speed), `${speed}`);
  });
});
