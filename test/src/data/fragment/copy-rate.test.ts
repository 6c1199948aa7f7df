import assert from "node:assert/strict";
import fc from "fast-check";
import {
  adjustCopyRate,
  adjustFloor,
  chunkBytesOf,
  createCopyRate,
  defaultCopyBounds,
  entriesWithin,
  rateOf,
  spend,
  waitMs,
} from "../../../../src/data/fragment/copy-rate.js";

const mib = 1024 * 1024;
const limits = { floorBytesPerS: 2 * mib, ceilingBytesPerS: 100 * mib, chunkBytes: mib / 4 };

/** Bytes sent within `ms` if each chunk is sent as early as the limit allows. */
function sentWithin(ms: number, chunkBytes: number, lateMs: (nowMs: number) => number, neededBytesPerS = 0): number {
  const pace = createCopyRate(limits, 0);
  pace.neededBytesPerS = neededBytesPerS;
  let bytes = 0;
  for (let nowMs = 0; nowMs < ms; nowMs++) {
    while (waitMs(pace, nowMs) <= 0) {
      spend(pace, chunkBytes);
      bytes += chunkBytes;
    }
    adjustCopyRate(pace, lateMs(nowMs), nowMs);
  }
  return bytes;
}

describe("copy rate", () => {
  it("stays between floor and ceiling for any delay and deadline", () => {
    const measured = fc.array(fc.record({ lateMs: fc.nat(200), needed: fc.nat(1e9), afterMs: fc.nat(200) }));
    fc.assert(
      fc.property(measured, (steps) => {
        const pace = createCopyRate(limits, 0);
        let nowMs = 0;
        for (const { lateMs, needed, afterMs } of steps) {
          nowMs += afterMs;
          pace.neededBytesPerS = needed;
          adjustCopyRate(pace, lateMs, nowMs);
          assert.ok(rateOf(pace) >= limits.floorBytesPerS && rateOf(pace) <= limits.ceilingBytesPerS);
        }
      }),
    );
  });

  it("rises to the ceiling without event-loop delay, and never exceeds it", () => {
    const bytes = sentWithin(10_000, 256 * 1024, () => 0);
    assert.ok(bytes > 80 * 10 * mib && bytes <= 101 * 10 * mib, `${bytes / mib} MiB in 10 s`);
  });

  it("goes down to its floor while timers are late, and no further", () => {
    const bytes = sentWithin(20_000, 256 * 1024, () => 50);
    assert.ok(bytes >= 2 * 20 * mib && bytes < 2 * 40 * mib, `${bytes / mib} MiB in 20 s`);
  });

  it("recovers from a stall on a node that is busy but not strained", () => {
    const bytes = sentWithin(5000, 256 * 1024, (nowMs) => (nowMs < 1000 ? 50 : 8));
    assert.ok(bytes > 40 * mib, `${bytes / mib} MiB in 5 s`);
  });

  it("counts one stall once", () => {
    const pace = createCopyRate(limits, 0);
    const before = rateOf(pace);
    for (const nowMs of [50, 100, 150, 200]) adjustCopyRate(pace, 30, nowMs);
    assert.ok(rateOf(pace) < before && rateOf(pace) > before / 2);
  });

  it("keeps a deadline although timers are late", () => {
    const bytes = sentWithin(10_000, 256 * 1024, () => 50, 20 * mib);
    assert.ok(bytes >= 195 * mib && bytes < 240 * mib, `${bytes / mib} MiB in 10 s`);
  });

  it("scales the chunk size with the rate, up to the configured maximum", () => {
    const pace = createCopyRate(limits, 0);
    for (let nowMs = 0; nowMs < 2000; nowMs += 50) adjustCopyRate(pace, 50, nowMs);
    const slow = chunkBytesOf(pace);
    for (let nowMs = 2000; nowMs < 6000; nowMs += 50) {
      while (waitMs(pace, nowMs) === 0) spend(pace, chunkBytesOf(pace));
      adjustCopyRate(pace, 0, nowMs);
    }
    assert.ok(slow <= 64 * 1024, `${slow} bytes at the floor`);
    assert.equal(chunkBytesOf(pace), limits.chunkBytes);
    assert.ok(entriesWithin(slow) <= 300 && entriesWithin(limits.chunkBytes) === 1024);
    assert.equal(chunkBytesOf(createCopyRate({ ...limits, chunkBytes: 256 }, 0)), 256);
  });

  it("does not grow while something else holds the copy back", () => {
    const pace = createCopyRate(limits, 0);
    const before = rateOf(pace);
    for (let nowMs = 50; nowMs < 5000; nowMs += 50) {
      assert.equal(waitMs(pace, nowMs), 0);
      spend(pace, 32 * 1024);
      adjustCopyRate(pace, 0, nowMs);
    }
    assert.equal(rateOf(pace), before);
  });

  it("falls below the floor only if the copy is not urgent and no floor was configured", () => {
    const rates = [defaultCopyBounds, limits].flatMap((bounds) =>
      [false, true].map((isUrgent) => {
        const pace = createCopyRate(bounds, 0);
        adjustFloor(pace, { isUrgent, isOffLoop: false, diskLateMs: 0 });
        for (let nowMs = 0; nowMs < 5000; nowMs += 50) adjustCopyRate(pace, 100, nowMs);
        return rateOf(pace) / mib;
      }),
    );
    assert.deepEqual(rates, [1 / 8, 2, 2, 2]);
  });

  it("accumulates no credit during a pause", () => {
    const pace = createCopyRate(limits, 0);
    waitMs(pace, 60_000);
    spend(pace, 10 * mib);
    assert.ok(waitMs(pace, 60_000) > 0);
  });

  it("has a higher floor only while rows bypass the event loops and the disk keeps up", () => {
    const rateWith = (isOffLoop: boolean, diskLateMs: number, ceilingBytesPerS = 100 * mib): number => {
      const pace = createCopyRate({ ...limits, ceilingBytesPerS }, 0);
      for (let nowMs = 0; nowMs < 5000; nowMs += 50) adjustCopyRate(pace, 100, nowMs);
      adjustFloor(pace, { isUrgent: true, isOffLoop, diskLateMs });
      return rateOf(pace) / mib;
    };
    assert.deepEqual(
      [rateWith(true, 100), rateWith(false, 0), rateWith(true, 500), rateWith(true, 0, 3 * mib)],
      [8, 2, 2, 3],
    );
  });
});
