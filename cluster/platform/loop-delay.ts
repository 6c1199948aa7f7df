// Measures event loop delay by how late a timer fires. Node's own monitor samples at a fixed rate, which would be most
// of an idle host's wake-ups.

import { createHistogram } from "node:perf_hooks";
import { alignedDelayMs } from "./aligned-timer.js";

export interface LoopDelay {
  /** The delay since the previous call. */
  take(): { readonly p99Ms: number; readonly maxMs: number };
  close(): void;
}

const busyPeriodMs = 50;
/** Coincides with an idle node's heartbeats. */
const idlePeriodMs = 800;
/** The share of an idle period for which the loop must have been active to count as busy. */
const busyShare = 0.1;
const usPerMs = 1000;

export function monitorLoopDelay(): LoopDelay {
  const histogram = createHistogram();
  let timer: NodeJS.Timeout;
  let periodMs = busyPeriodMs;
  let since = performance.eventLoopUtilization();
  let sinceMs = performance.now();

  function arm(): void {
    const delayMs = alignedDelayMs(periodMs);
    timer = setTimeout(sample, delayMs, performance.now() + delayMs).unref();
  }
  function sample(dueMs: number): void {
    const nowMs = performance.now();
    histogram.record(Math.max(1, Math.round((nowMs - dueMs) * usPerMs)));
    if (nowMs - sinceMs > idlePeriodMs - busyPeriodMs) {
      const now = performance.eventLoopUtilization();
      periodMs = now.active - since.active > busyShare * (nowMs - sinceMs) ? busyPeriodMs : idlePeriodMs;
      since = now;
      sinceMs = nowMs;
    }
    arm();
  }
  arm();
  return {
    take() {
      const delay = { p99Ms: histogram.percentile(99) / usPerMs, maxMs: histogram.max / usPerMs };
      histogram.reset();
      return delay;
    },
    close: () => clearTimeout(timer),
  };
}
