// Distinguishes sustained overload from a backlog that will clear by itself.
// Queueing delay cannot tell them apart: a burst, a stall and many closed-loop callers all cause long queues, yet every
// request succeeds. Only under overload does the backlog keep growing while requests are being served. As in CoDel
// (Nichols and Jacobson, 2012), the minimum of each interval is used, which ignores bursts.

const intervalMs = 500;
/** Growth below this share of the served requests is noise. */
const minGrowth = 0.02;
/** Overload begins after so many intervals of growth, once the expected wait exceeds this share of the deadline. */
const minGrowingIntervals = 3;
const deadlineShare = 0.5;
/** Overload ends when nothing has been shed for this long. */
const holdMs = 1000;
/**
 * It also ends when the group has had no backlog for this share of an interval. Otherwise the short queue of an overload
 * would keep cutting bursts that could be served, and each of them would prolong it.
 */
const idleShare = 0.25;

export class OverloadDetector {
  /** Requests that have arrived and have no reply yet. */
  backlog = 0;
  /** Throughput in the last interval. */
  servedPerMs = 0;
  /** The timeout of the latest request. */
  timeoutMs = Number.POSITIVE_INFINITY;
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

  isOverloaded(nowMs: number): boolean {
    return nowMs < this.overloadedUntilMs && !this.hasSpareTime(nowMs);
  }

  arrived(timeoutMs: number, nowMs: number): void {
    if (this.backlog === 0) {
      if (this.hasSpareTime(nowMs)) this.overloadedUntilMs = Number.NEGATIVE_INFINITY;
      this.idleMs += nowMs - this.emptySinceMs;
      this.emptySinceMs = nowMs;
    }
    if (nowMs - this.startMs >= intervalMs) this.closeInterval(timeoutMs, nowMs);
    this.timeoutMs = timeoutMs;
    this.backlog++;
    this.deficit++;
  }

  finished(wasDropped: boolean): void {
    if (--this.backlog === 0) this.emptySinceMs = this.clock.nowMs;
    if (wasDropped) {
      this.dropped++;
      return;
    }
    this.served++;
    this.minDeficit = Math.min(this.minDeficit, --this.deficit);
  }

  /** Prolongs an overload, because a request was shed. */
  prolong(nowMs: number): void {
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
    const waitMs = dropped > 0 ? timeoutMs : this.backlog / this.servedPerMs;
    if (this.growingIntervals >= minGrowingIntervals && waitMs > timeoutMs * deadlineShare)
      this.overloadedUntilMs = nowMs + holdMs;
    this.previousMinDeficit = this.minDeficit;
    this.minDeficit = this.deficit;
    this.served = 0;
    this.dropped = 0;
    this.idleMs = 0;
    this.startMs = nowMs;
  }
}
