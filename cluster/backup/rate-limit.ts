// Limits the throughput of a backup or restore, in bytes per second.
// - Unused allowance accumulates for at most `maxBurstMs`, which bounds the burst after a stall.
// - A caller that exceeds the rate waits before it continues.

import { setTimeout as wait } from "node:timers/promises";

export interface RateLimiterClock {
  nowMs(): number;
  wait(ms: number): Promise<void>;
}

export interface RateLimiter {
  /** May be Infinity. */
  readonly bytesPerS: number;
  /** Accounts for `bytes` and resolves once throughput is within the limit. */
  spend(bytes: number): Promise<void>;
}

/** Maximum burst allowance, and the shortest delay worth a timer. */
export const maxBurstMs = 100;
export const minWaitMs = 10;

const realClock: RateLimiterClock = {
  nowMs: () => performance.now(),
  wait: async (ms) => {
    await wait(ms);
  },
};

export function createRateLimiter(bytesPerS: number, clock: RateLimiterClock = realClock): RateLimiter {
  /** The time at which the bytes spent so far are within the limit. */
  let freeAtMs = clock.nowMs();
  return {
    bytesPerS,
    async spend(bytes) {
      const nowMs = clock.nowMs();
      freeAtMs = Math.max(freeAtMs, nowMs - maxBurstMs) + (bytes / bytesPerS) * 1000;
      if (freeAtMs - nowMs >= minWaitMs) await clock.wait(freeAtMs - nowMs);
    },
  };
}
