// A histogram of durations with logarithmic buckets, from 0 to about two minutes.

const bucketsPerDoubling = 8;
const buckets = 17 * bucketsPerDoubling;

export class LatencyHistogram {
  private readonly counts = new Float64Array(buckets);
  total = 0;

  add(ms: number, count: number): void {
    const bucket = Math.min(buckets - 1, Math.round(Math.log2(1 + Math.max(0, ms)) * bucketsPerDoubling));
    this.counts[bucket] = (this.counts[bucket] ?? 0) + count;
    this.total += count;
  }

  /** 0 if the histogram is empty. */
  quantile(level: number): number {
    let rank = level * this.total;
    for (const [bucket, count] of this.counts.entries()) {
      rank -= count;
      if (rank <= 0) return msOf(bucket);
    }
    return 0;
  }

  /** Adding these to an empty histogram gives the same one. */
  entries(): [ms: number, count: number][] {
    return [...this.counts].flatMap((count, bucket) => (count > 0 ? [[msOf(bucket), count]] : []));
  }

  /** Multiplies all counts by `decay`, and adds those of `other`. */
  merge(other: LatencyHistogram, decay: number): void {
    for (const [bucket, count] of other.counts.entries())
      this.counts[bucket] = decay * (this.counts[bucket] ?? 0) + count;
    this.total = decay * this.total + other.total;
  }

  clear(): void {
    this.counts.fill(0);
    this.total = 0;
  }
}

function msOf(bucket: number): number {
  return 2 ** (bucket / bucketsPerDoubling) - 1;
}
