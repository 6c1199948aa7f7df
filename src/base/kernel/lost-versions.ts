// Decides how many LSNs a log skips when it continues after a loss. Row versions derive from LSNs, and clients may
// still hold those of the lost writes.
// The skip grows with the clock, so that it also passes an earlier skip that was itself lost.

/** A forced recovery adds this to every epoch, by which a primary recognizes that records may be missing. */
export const skippedEpochs = 1000;

/** Allows for bursts, and for clocks that differ. */
const marginRecords = 2 ** 20;
/** About 200 days. A longer time wraps around, so that a wrong clock cannot use up the versions. */
const maxElapsedMs = 2 ** 34;

/** An upper bound for the records written since `sinceMs`, assuming at most 1,000 per second on average. */
export function recordsSince(sinceMs: number, wallMs: number): number {
  return marginRecords + (Math.max(0, Math.ceil(wallMs - sinceMs)) % maxElapsedMs);
}

/** Whether a recovery was forced between two epochs of a fragment. */
export function mayHaveLostWrites(earlierEpoch: number, epoch: number): boolean {
  return epoch - earlierEpoch >= skippedEpochs;
}
