// Distinguishes sustained overload from a backlog that will clear by itself.
// Queueing delay cannot tell them apart: a burst, a stall and many closed-loop callers all cause long queues, yet every
// request succeeds. Only under overload does the backlog keep growing while requests are being served. As in CoDel
// (Nichols and Jacobson, 2012), the minimum of each interval is used, which ignores bursts.
// Overload is relative to the deadline: requests that can wait much longer than those that overflow are not affected.

import { limits } from "../../../src/base/config/limits.js";
import { detectorTuning } from "./tuning.js";

const { intervalMs, minGrowth, minGrowingIntervals, growthShare, waitShare, holdMs, idleShare } = detectorTuning;

export class OverloadDetector {
  /** Requests that have arrived and have no reply yet. */
  backlog = 0;
  /** Throughput in the last interval. */
  servedPerMs = 0;
  /** The shortest timeout in the last interval, and in this one. */
  timeoutMs: number = limits.defaultDeadlineMs;
  private nextTimeoutMs: number = limits.deadlineMs;
  /** The longest timeout of the last seconds. A request that is not decoded is assumed to have it. */
  longestTimeoutMs = 0;
  private longestAtMs = 0;
  /** Requests not served so far, including the dropped ones. */
  private deficit = 0;
  private minDeficit = 0;
  private previousMinDeficit = 0;
  private served = 0;
  private dropped = 0;
  private startMs = Number.NEGATIVE_INFINITY;
  private growingIntervals = 0;
  private overloadedUntilMs = Number.NEGATIVE_INFINITY;
  /** Time without a backlog in this interval, and when the backlog last ended. */
  private idleMs = 0;
  private emptySinceMs = 0;

  /** `clock` holds the time of the router's current step. */
  constructor(private readonly clock: { readonly nowMs: number }) {}

  isOverloaded(nowMs: number, timeoutMs: number = limits.defaultDeadlineMs): boolean {
    if (nowMs >= this.overloadedUntilMs || this.hasSpareTime(nowMs)) return false;
    return timeoutMs <= Math.max(limits.defaultDeadlineMs, 2 * this.timeoutMs);
  }

  arrived(timeoutMs: number, nowMs: number): void {
    if (this.backlog === 0) {
      if (this.hasSpareTime(nowMs)) this.overloadedUntilMs = Number.NEGATIVE_INFINITY;
      this.idleMs += nowMs - this.emptySinceMs;
      this.emptySinceMs = nowMs;
    }
    if (nowMs - this.startMs >= intervalMs) this.closeInterval(timeoutMs, nowMs);
    this.nextTimeoutMs = Math.min(this.nextTimeoutMs, timeoutMs);
    if (timeoutMs >= this.longestTimeoutMs || nowMs - this.longestAtMs > limits.defaultDeadlineMs) {
      this.longestTimeoutMs = timeoutMs;
      this.longestAtMs = nowMs;
    }
    this.backlog++;
    this.deficit++;
  }

  finished(wasDropped: boolean): void {
    if (--this.backlog === 0) this.emptySinceMs = this.clock.nowMs;
    if (wasDropped) {
      this.dropped++;
      this.prolong(this.clock.nowMs);
      return;
    }
    this.served++;
    this.minDeficit = Math.min(this.minDeficit, --this.deficit);
  }

  /** Counts a request that was shed before it arrived. */
  droppedEarly(nowMs: number): void {
    this.deficit++;
    this.dropped++;
    this.prolong(nowMs);
  }

  /** Prolongs an overload, because a request was shed. */
  private prolong(nowMs: number): void {
    if (this.isOverloaded(nowMs)) this.overloadedUntilMs = nowMs + holdMs;
  }

  private hasSpareTime(nowMs: number): boolean {
    return this.backlog === 0 && this.idleMs + nowMs - this.emptySinceMs >= idleShare * intervalMs;
  }

  private closeInterval(timeoutMs: number, nowMs: number): void {
    const { served, dropped } = this;
    const spanMs = nowMs - this.startMs;
    const hasPaused = this.idleMs >= idleShare * intervalMs;
    const hasGrown = !hasPaused && served > 0 && this.minDeficit - this.previousMinDeficit > served * minGrowth;
    this.growingIntervals = hasGrown ? this.growingIntervals + 1 : 0;
    this.servedPerMs = served / spanMs;
    const missesDeadlines =
      this.growingIntervals * intervalMs >= timeoutMs * growthShare &&
      this.backlog / this.servedPerMs > timeoutMs * waitShare;
    if (this.growingIntervals >= minGrowingIntervals && (dropped > 0 || missesDeadlines))
      this.overloadedUntilMs = nowMs + holdMs;
    this.timeoutMs = this.nextTimeoutMs;
    this.nextTimeoutMs = timeoutMs;
    this.previousMinDeficit = this.minDeficit;
    this.minDeficit = this.deficit;
    this.served = 0;
    this.dropped = 0;
    this.idleMs = 0;
    this.startMs = nowMs;
  }
}
