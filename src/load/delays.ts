// Histograms of a node's queueing delay and request latency in one interval, and the count of its failures.

import { type Fault, retryOf } from "../kernel/fault.js";

export interface DelaySummary {
  readonly queueP99Ms: number;
  readonly latencyP99Ms: number;
  readonly failures: number;
}

const bucketsPerDoubling = 8;
const buckets = 17 * bucketsPerDoubling;

export class Delays {
  private readonly queue = new Float64Array(buckets);
  private readonly latency = new Float64Array(buckets);
  private failures = 0;

  admitted(waitedMs: number): void {
    add(this.queue, waitedMs, 1);
  }

  replied(latencyMs: number, operations: number): void {
    add(this.latency, latencyMs, operations);
  }

  /** Counts a fault unless it is the caller's doing, a redirection, or overload, which is counted as shed demand. */
  faulted({ code, detail }: Fault): void {
    // With details, UNAVAILABLE asks the caller to wait, as for a lock.
    const isOutage = code === "LOG_FULL" || code === "FRAGMENT_FAULTED" || (code === "UNAVAILABLE" && !detail);
    if (isOutage || retryOf(code) === "ask") this.failures++;
  }

  /** Summarises the interval and starts the next. */
  take(): DelaySummary {
    const summary = {
      queueP99Ms: quantile(this.queue, 0.99),
      latencyP99Ms: quantile(this.latency, 0.99),
      failures: this.failures,
    };
    this.failures = 0;
    this.queue.fill(0);
    this.latency.fill(0);
    return summary;
  }
}

function add(counts: Float64Array, ms: number, count: number): void {
  const bucket = Math.min(buckets - 1, Math.round(Math.log2(1 + Math.max(0, ms)) * bucketsPerDoubling));
  counts[bucket] = (counts[bucket] ?? 0) + count;
}

function quantile(counts: Float64Array, level: number): number {
  let rank = level * counts.reduce((sum, count) => sum + count, 0);
  for (const [bucket, count] of counts.entries()) {
    rank -= count;
    if (rank <= 0) return 2 ** (bucket / bucketsPerDoubling) - 1;
  }
  return 0;
}
