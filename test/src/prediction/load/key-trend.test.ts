import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { KeyTrend } from "../../../../src/prediction/load/key-trend.js";

const writes = 10_000;

/** The share of the second half of the writes during which a trend was reported. */
function detected(keyOf: (write: number, random: Random) => number): number {
  const [trend, random, key] = [new KeyTrend(), seededRandom(1), Buffer.alloc(4)];
  let count = 0;
  for (let write = 0; write < writes; write++) {
    key.writeUInt32BE(keyOf(write, random));
    trend.note(key, write * 10);
    if (write >= writes / 2 && trend.tail !== undefined) count++;
  }
  return count / (writes / 2);
}

describe("the trend of written keys", () => {
  it("is found despite late rows, updates and stray keys", () => {
    assert.equal(
      detected((write) => write),
      1,
    );
    assert.equal(
      detected((write, random) => write + random.below(1000)),
      1,
    );
    assert.equal(
      detected((write, random) => (random.next() < 0.25 ? random.below(write + 1) : write)),
      1,
    );
    assert.equal(
      detected((write) => (write % 100 === 0 ? 1e9 : write)),
      1,
    );
  });

  it("is found in a day that is followed by a random part", () => {
    assert.equal(
      detected((write, random) => write - (write % 1000) + random.below(1000)),
      1,
    );
  });

  it("is not found in random, constant or falling keys, or after growth has ended", () => {
    assert.equal(
      detected((_, random) => random.below(1e6)),
      0,
    );
    assert.equal(
      detected(() => 7),
      0,
    );
    assert.equal(
      detected((write) => writes - write),
      0,
    );
    assert.equal(
      detected((write) => Math.min(write, 3000)),
      0,
    );
  });
});
