// The tuning values of the change history, and of the copies that use it.

const [KiB, MiB] = [1024, 1024 * 1024];

export const trackingTuning = {
  retention: {
    /** The size limit of a node's history, relative to its rows. */
    rowsShare: 0.05,
    minBytes: 16 * MiB,
    /** Long copies need the history even if nothing is parked. */
    minHours: 6,
    /** The limits are divided among this many generations. There are more while the rows grow. */
    generations: 8,
    maxGenerations: 32,
    /** A crash loses the count of at most this many bytes. */
    unsavedBytes: 256 * KiB,
    /** What the store adds to each entry. */
    entryBytes: 14,
  },
  pages: { maxSummaries: 1024, maxBytes: 64 * KiB },
  walks: {
    /** The history that a copy fetches, relative to the replica: to reach a baseline, or only to pass it on. */
    searchShare: 0.25,
    carriedShare: 0.025,
    minBytes: MiB,
    maxBranches: 64,
    /** If more rows have changed, reading all of them in order is cheaper. */
    changedShare: 0.25,
    minChanged: 1024,
    changedBytes: 4 * MiB,
  },
  /** Changed rows in one request. The number follows the source's latency, because each may be a disk read. */
  requests: { minRows: 16, maxRows: 512, timeoutShare: 0.25 },
  /** The first rows are compared even if they are unchanged, which reveals a store that is damaged throughout. */
  sample: { maxRows: 8, share: 1 / 32 },
} as const;
