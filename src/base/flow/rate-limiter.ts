// Token buckets by name. They enforce every rate: a node's capacity, user rates, quotas and a primary's write rate.
// - Checking and charging are separate, so an operation that is subject to several rates uses all of them or none.
// - An amount larger than the burst passes when the bucket is full, and later amounts pay off the debt.
// - Memory is proportional to the buckets that are not full.

export interface Rate {
  /** Identifies the bucket. */
  readonly name: string;
  /** May change from one call to the next. */
  readonly perSecond: number;
}

interface Bucket {
  tokens: number;
  atMs: number;
  perSecond: number;
}

const minSweepSize = 1024;
/** Keeps the wait finite at a rate of zero. */
const maxWaitMs = 60_000;

export class RateLimiter {
  private readonly buckets = new Map<string, Bucket>();
  private sweepAtSize = minSweepSize;

  /** A bucket holds the tokens of `burstMs`. */
  constructor(private readonly burstMs = 1000) {}

  /** The time until `amount` may pass, or 0 if it may pass now. */
  waitMs({ name, perSecond }: Rate, amount: number, nowMs: number): number {
    const missing = Math.min(amount, this.burstOf(perSecond)) - this.tokensOf(name, perSecond, nowMs);
    return missing <= 0 ? 0 : Math.min(maxWaitMs, Math.ceil((1000 * missing) / perSecond));
  }

  charge({ name, perSecond }: Rate, amount: number, nowMs: number): void {
    if (this.buckets.size >= this.sweepAtSize) this.dropFullBuckets(nowMs);
    this.buckets.set(name, { tokens: this.tokensOf(name, perSecond, nowMs) - amount, atMs: nowMs, perSecond });
  }

  private tokensOf(name: string, perSecond: number, nowMs: number): number {
    const bucket = this.buckets.get(name);
    const burst = this.burstOf(perSecond);
    return bucket === undefined ? burst : Math.min(burst, bucket.tokens + ((nowMs - bucket.atMs) * perSecond) / 1000);
  }

  private burstOf(perSecond: number): number {
    return (perSecond * this.burstMs) / 1000;
  }

  private dropFullBuckets(nowMs: number): void {
    for (const [name, { perSecond }] of this.buckets)
      if (this.tokensOf(name, perSecond, nowMs) >= this.burstOf(perSecond)) this.buckets.delete(name);
    this.sweepAtSize = Math.max(minSweepSize, 2 * this.buckets.size);
  }
}
