// Rate limiting of backups and restores, with a fake clock.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { createRateLimiter, maxBurstMs, minWaitMs, type RateLimiterClock } from "../../../cluster/backup/rate-limit.js";

interface MadeClock extends RateLimiterClock {
  pass(ms: number): void;
  readonly waits: number[];
}

function madeClock(): MadeClock {
  let atMs = 5000;
  const waits: number[] = [];
  return {
    waits,
    nowMs: () => atMs,
    async wait(ms) {
      waits.push(ms);
      atMs += ms;
    },
    pass(ms) {
      atMs += ms;
    },
  };
}

describe("backup rate limit", () => {
  it("delays according to the rate", async () => {
    const clock = madeClock();
    const pace = createRateLimiter(1000, clock);
    for (let at = 0; at < 100; at++) await pace.spend(50);
    assert.equal(clock.nowMs() - 5000, 5000);
    assert.equal(clock.waits.length, 100);
  });

  it("does not delay slower work, and skips very short waits", async () => {
    const clock = madeClock();
    const pace = createRateLimiter(1000, clock);
    for (let at = 0; at < 50; at++) {
      await pace.spend(90);
      clock.pass(100);
    }
    assert.deepEqual(clock.waits.slice(1), []);
    const small = createRateLimiter(1_000_000, clock);
    clock.waits.length = 0;
    for (let at = 0; at < 1000; at++) await small.spend(100);
    assert(clock.waits.length > 0 && clock.waits.every((ms) => ms >= minWaitMs), String(clock.waits));
  });

  it("does not burst after a stall", async () => {
    const clock = madeClock();
    const pace = createRateLimiter(1000, clock);
    await pace.spend(1000);
    clock.pass(60_000);
    const beganMs = clock.nowMs();
    for (let at = 0; at < 20; at++) await pace.spend(100);
    assert.equal(clock.nowMs() - beganMs, 2000 - maxBurstMs);
  });

  it("stays within the rate in every interval, for any arrival pattern", async () => {
    const arrivals = fc.array(fc.record({ bytes: fc.integer({ min: 1, max: 500 }), ms: fc.nat(400) }), {
      minLength: 1,
    });
    await fc.assert(
      fc.property(arrivals, fc.integer({ min: 100, max: 5000 }), async (given, rate) => {
        const clock = madeClock();
        const pace = createRateLimiter(rate, clock);
        const done: { readonly atMs: number; readonly bytes: number }[] = [];
        for (const { bytes, ms } of given) {
          clock.pass(ms);
          await pace.spend(bytes);
          done.push({ atMs: clock.nowMs(), bytes });
        }
        for (const [from, first] of done.entries()) {
          let sum = 0;
          // Excludes `first`, whose delay has already passed.
          for (const { atMs, bytes } of done.slice(from + 1)) {
            sum += bytes;
            const mostBytes = ((atMs - first.atMs + maxBurstMs + minWaitMs) * rate) / 1000;
            assert(sum <= mostBytes + 1e-6, `${sum} bytes in ${atMs - first.atMs} ms at ${rate} per second`);
          }
        }
      }),
      { numRuns: 200 },
    );
  });
});
