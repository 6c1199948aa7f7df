// Estimates the work per second that a node's disk sustains within the latency objective.
// - The miss rate depends on the load, so only intervals near the peak count. A quiet night revises nothing.
// - Copies evict cached rows only for a while, so those intervals count little.
// - Reads arrive at random, and queue before the disk is fully used.

export interface DiskInterval {
  readonly spanMs: number;
  /** Per second. */
  readonly work: number;
  readonly utilization: number;
  readonly isExhausted: boolean;
  readonly isCopying: boolean;
}

/** The time constant with which a peak is forgotten. It outlasts a weekend. */
const peakMs = 7 * 86_400_000;
/** From this fraction of the peak work or utilization on, an interval counts. */
const nearPeak = 0.7;
const maxEvidenceMs = 10_000;
const copyingWeight = 0.05;
/** A few cache misses, as after a start, say nothing about the mix at full load. */
const minUtilization = 0.05;
const usableShares = { min: 0.5, max: 0.95 };

export class DiskCapacity {
  private peakWork = 0;
  private peakUtilization = 0;
  /** Utilization per unit of work. */
  private cost = 0;
  private evidenceMs = 0;

  /** The work at which the disk would be fully used. Infinite if the disk hardly matters. */
  get maxWork(): number {
    return 1 / this.cost;
  }

  observe({ spanMs, work, utilization, isExhausted, isCopying }: DiskInterval): void {
    const kept = Math.exp(-spanMs / peakMs);
    const isNewPeak = nearPeak * work > this.peakWork;
    this.peakWork = Math.max(work, kept * this.peakWork);
    this.peakUtilization = Math.max(utilization, kept * this.peakUtilization);
    const isUsed = isExhausted || utilization >= minUtilization;
    const isNearPeak = work >= nearPeak * this.peakWork || (isUsed && utilization >= nearPeak * this.peakUtilization);
    if (!(work > 0 && (isExhausted || isNearPeak))) return;
    const cost = isUsed ? utilization / work : 0;
    const weightMs = spanMs * (isCopying ? copyingWeight : 1);
    // An exhausted disk shows its capacity directly, and a far higher peak has a miss rate of its own.
    if (!isCopying && (isExhausted || isNewPeak)) this.evidenceMs = 0;
    this.cost += ((cost - this.cost) * weightMs) / (this.evidenceMs + weightMs);
    this.evidenceMs = Math.min(maxEvidenceMs, this.evidenceMs + weightMs);
  }

  /** The disk's limit has changed by this factor. */
  rescale(factor: number): void {
    this.cost /= factor;
    this.peakUtilization = Math.min(1, this.peakUtilization / factor);
  }
}

/** The utilization at which 99 % of the reads wait less than the objective, in a queue with a constant service time. */
export function usableDiskShare(readsPerSecond: number, objectiveMs: number): number {
  const share = 1 - Math.log(100) / ((2 * readsPerSecond * objectiveMs) / 1000);
  return Math.min(usableShares.max, Math.max(usableShares.min, share));
}
