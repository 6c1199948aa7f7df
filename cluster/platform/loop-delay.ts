// Measures event loop delay by how late a timer fires.

import { createHistogram } from "node:perf_hooks";

export interface LoopDelay {
  /** The delay since the previous call. */
  take(): { readonly p99Ms: number; readonly maxMs: number };
  close(): void;
}

const periodMs = 50;
const usPerMs = 1000;

export function monitorLoopDelay(): LoopDelay {
  const histogram = createHistogram();
  let dueMs = performance.now() + periodMs;
  const timer = setInterval(() => {
    const nowMs = performance.now();
    histogram.record(Math.max(1, Math.round((nowMs - dueMs) * usPerMs)));
    dueMs = nowMs + periodMs;
  }, periodMs).unref();
  return {
    take() {
      const delay = { p99Ms: histogram.percentile(99) / usPerMs, maxMs: histogram.max / usPerMs };
      histogram.reset();
      return delay;
    },
    close: () => clearInterval(timer),
  };
}
