// Sizes the batches of a bulk writer. One row can cost as much as thousands of others, so a writer begins with a single
// row. A writer that is restarted after a timeout therefore advances, as long as one row fits into the deadline.

export const firstBatchRows = 1;
export const batchGrowth = 4;

/** The size that follows a batch of `rows`, so that rows of the same cost take at most `targetMs`. */
export function nextBatchRows(rows: number, elapsedMs: number, targetMs: number, wanted = rows * batchGrowth): number {
  const fitting = Math.floor((rows * targetMs) / Math.max(1, elapsedMs));
  return Math.max(firstBatchRows, Math.min(Math.ceil(wanted), fitting));
}
