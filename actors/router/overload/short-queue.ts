// Bounds a client group's queue while the group is overloaded.
// A router, or a client that is itself the bottleneck, needs only its next turns' work. In a longer queue, requests
// outlive the young generation, and garbage collection takes CPU from serving them. The longer queue is tried again at
// intervals, because the overload cannot end while callers who would fit in it are rejected.

import type { OverloadDetector } from "./detector.js";

/** The intended time in the queue. A shorter queue runs empty when replies come in bursts. */
const targetWaitMs = 250;
const retryMs = 3000;

export class ShortQueue {
  private minimalUntilMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly minLength: number) {}

  /** Whether a query with `ahead` others before it must be rejected. */
  isFull(
    ahead: number,
    { servedPerMs, timeoutMs }: Pick<OverloadDetector, "servedPerMs" | "timeoutMs">,
    mayBeMinimal: boolean,
    nowMs: number,
  ): boolean {
    if (ahead < this.minLength) return false;
    if (mayBeMinimal && nowMs < this.minimalUntilMs) return true;
    if (ahead < servedPerMs * Math.min(targetWaitMs, timeoutMs / 2)) return false;
    // One request with a short deadline must not shorten the queue for the others.
    if (mayBeMinimal && ahead >= servedPerMs * targetWaitMs) this.minimalUntilMs = nowMs + retryMs;
    return true;
  }
}
