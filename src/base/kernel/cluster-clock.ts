// The clock by which rows expire. Host clocks differ, and an expired row must not reappear on another host.
// Hosts take the leader's time as the reference and advance it with their monotonic clock. A clock that is slightly
// ahead runs at half speed until the reference catches up. Time goes back only when the reference jumps back.

/** A larger difference between two clocks is a jump rather than skew. */
export const clockJumpMs = 5000;
const slowSpeed = 0.5;

export class ClusterClock {
  /** The size of a forward jump that the leader has seen but not yet followed. */
  pendingJumpMs = 0;
  /** The time at `synchronizedAtMs`; undefined until the first reference time arrives. */
  private timeMs: number | undefined;
  private synchronizedAtMs = 0;
  /** How far this clock was ahead of the reference at the last synchronization. */
  private aheadMs = 0;

  /**
   * Records the leader's time, requested at `askedAtMs` and received at `nowMs` on this host's monotonic clock. The
   * delay between the two is not mistaken for a jump.
   */
  synchronize(referenceMs: number, nowMs: number, askedAtMs = nowMs): void {
    const ownMs = this.at(nowMs, referenceMs);
    const localMs = ownMs - referenceMs > nowMs - askedAtMs + clockJumpMs ? referenceMs : ownMs;
    this.aheadMs = Math.max(0, localMs - referenceMs);
    this.timeMs = Math.max(localMs, referenceMs);
    this.synchronizedAtMs = nowMs;
  }

  /** The time at the last synchronization. */
  get synchronizedMs(): number | undefined {
    return this.timeMs;
  }

  /** Whether a reference time has been received. */
  get isSet(): boolean {
    return this.timeMs !== undefined;
  }

  /** Milliseconds since 1970. Returns `wallMs` until a reference time has been received. */
  at(nowMs: number, wallMs: number): number {
    if (this.timeMs === undefined) return wallMs;
    const passedMs = Math.max(0, nowMs - this.synchronizedAtMs);
    const slowMs = Math.min(passedMs, this.aheadMs / (1 - slowSpeed));
    return this.timeMs + passedMs - slowMs * (1 - slowSpeed);
  }
}
