// Estimates the remaining capacity of a node whose reads have slowed, as with a failing disk or a noisy neighbour.
// - Only latency that load does not explain counts; queueing on an overloaded node is not degradation.
// - A single slow interval is ignored, and a recovering node regains its capacity gradually.

export interface Interval {
  /** Mean latency of a single read in milliseconds; undefined if there were too few reads. */
  readonly readMs: number | undefined;
  /** Load as a fraction of the node's healthy capacity. */
  readonly use: number;
  /** The time between two requests at a configured limit. Requests that arrive together wait for it at any load. */
  readonly spacingMs?: number;
}

export interface Slowdown {
  /** Records a completed interval. Returns the remaining fraction of capacity, from `minShare` to 1. */
  note(interval: Interval): number;
}

export const minShare = 0.1;
/** Reads count as slow once they exceed the usual latency both by this factor and by `toleranceMs`. */
const toleranceFactor = 4;
const toleranceMs = 10;
/** Above this utilisation, queueing explains slow reads. */
const busyUse = 0.7;
const minSlowIntervals = 2;
const recovery = 1.25;
/** A node without reads cannot demonstrate recovery, so its capacity is restored in smaller steps. */
const probing = 1.05;
/** The baseline adapts faster downwards, because low latency is never an accident. */
const [gainDown, gainUp] = [0.2, 0.01];

export function createSlowdown(): Slowdown {
  let usual: number | undefined;
  let share = 1;
  let slowIntervals = 0;
  return {
    note({ readMs, use, spacingMs = 0 }) {
      if (use > busyUse) return share;
      if (readMs === undefined) {
        share = Math.min(1, share * probing);
        return share;
      }
      usual ??= readMs;
      const toleratedMs = Math.max(usual * toleranceFactor, usual + toleranceMs) + spacingMs;
      const allowed = Math.max(minShare, Math.min(1, toleratedMs / readMs));
      usual += (readMs - usual) * (readMs < usual ? gainDown : gainUp);
      slowIntervals = allowed < 1 ? slowIntervals + 1 : 0;
      if (slowIntervals >= minSlowIntervals) share = Math.min(share * recovery, allowed);
      else if (slowIntervals === 0) share = Math.min(1, share * recovery);
      return share;
    },
  };
}
