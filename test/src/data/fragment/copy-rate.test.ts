import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  type CopyRate,
  chunkBytesOf,
  createCopyRate,
  defaultCopyBounds,
  entriesWithin,
  spend,
  waitMs,
} from "../../../../src/data/fragment/copy-rate.js";

const mib = 1024 * 1024;
const limits = { floorBytesPerS: 2 * mib, ceilingBytesPerS: 100 * mib, chunkBytes: mib / 4 };

/** MiB per second over 20 seconds, if each chunk is sent as early as allowed. */
function rateOf(pace: CopyRate, pauseMs: number): number {
  let bytes = 0;
  for (let nowMs = 0; nowMs < 20_000; nowMs += Math.max(0.1, waitMs(pace, nowMs))) {
    spend(pace, limits.chunkBytes, pauseMs, nowMs);
    bytes += limits.chunkBytes;
  }
  return bytes / mib / 20;
}

describe("copy rate", () => {
  it("stays between floor and ceiling for any pause and deadline", async () => {
    await fc.assert(
      fc.property(fc.nat(2000), fc.nat(1e9), (pauseMs, neededBytesPerS) => {
        const rate = rateOf({ ...createCopyRate(limits), neededBytesPerS }, pauseMs);
        assert.ok(rate >= 2 && rate <= 101, `${rate} MiB/s`);
      }),
    );
  });

  it("follows the pauses that the nodes ask for, unless the deadline needs more", () => {
    const rates = [0, 20 * mib].map((neededBytesPerS) => rateOf({ ...createCopyRate(limits), neededBytesPerS }, 50));
    assert.deepEqual([rateOf(createCopyRate(limits), 0), ...rates].map(Math.round), [100, 5, 20]);
  });

  it("falls below the floor only if the copy is not urgent and no floor was configured", () => {
    const rates = [defaultCopyBounds, limits].flatMap((bounds) =>
      [false, true].map((isUrgent) => rateOf({ ...createCopyRate(bounds), isUrgent }, 10_000)),
    );
    assert.deepEqual(
      rates.map((rate) => Math.round(8 * rate) / 8),
      [1 / 8, 2, 2, 2],
    );
  });

  it("scales the chunk size with the rate, up to the configured maximum", () => {
    const [slow, fast] = [createCopyRate(limits, 0), createCopyRate(limits)].map(chunkBytesOf);
    assert.ok(slow !== undefined && slow <= 64 * 1024, `${slow} bytes at the floor`);
    assert.equal(fast, limits.chunkBytes);
    assert.ok(entriesWithin(slow) <= 300 && entriesWithin(limits.chunkBytes) === 1024);
    assert.equal(chunkBytesOf(createCopyRate({ ...limits, chunkBytes: 256 })), 256);
  });

  it("accumulates no credit during a pause", () => {
    const pace = createCopyRate(limits);
    spend(pace, 10 * mib, 0, 60_000);
    assert.ok(waitMs(pace, 60_000) > 0 && pace.isHeldBack);
  });
});
