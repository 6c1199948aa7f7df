// Histograms of a node's queueing delay and request latency in one interval, and the count of its failures.

import { type Fault, retryOf } from "../../base/kernel/fault.js";
import { LatencyHistogram } from "./latency-histogram.js";
import { MovePacer } from "./move-pacer.js";

export interface DelaySummary {
  readonly queueP99Ms: number;
  readonly latencyP99Ms: number;
  readonly failures: number;
}

export class Delays {
  readonly pacer = new MovePacer();
  private readonly queue = new LatencyHistogram();
  private readonly latency = new LatencyHistogram();
  private failures = 0;

  admitted(waitedMs: number): void {
    this.queue.add(waitedMs, 1);
  }

  replied(latencyMs: number, operations: number): void {
    this.latency.add(latencyMs, operations);
    this.pacer.replied(latencyMs, operations);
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
      queueP99Ms: this.queue.quantile(0.99),
      latencyP99Ms: this.latency.quantile(0.99),
      failures: this.failures,
    };
    this.failures = 0;
    this.queue.clear();
    this.latency.clear();
    return summary;
  }
}
