// The tuning values of a node, by subsystem. Limits that users can observe are in `src/base/config/limits.ts`.

export const nodeTuning = {
  diskReads: {
    /** Reads in progress in each lane. A network volume needs dozens to reach its rate, and more for its queue to show. */
    readsAtOnce: 128,
    /** Adjacent entries that cost about as much as one random read. */
    entriesPerRead: 32,
    /** The part of the node's operations that one flow may queue for the disk. The rest is left for cached rows. */
    queuedShare: 1 / 4,
    /** A request that has queued this long returns to its sender, whose attempt would otherwise time out. */
    maxQueuedMs: 750,
    deadlineCheckMs: 50,
    retryAfterMs: 100,
  },
  statusReports: {
    /** The lease depends on the heartbeat, so it must be quick to encode and decode. */
    maxStatuses: 1000,
    /** Leaves room for the rest of the heartbeat in one NATS message. */
    maxBytes: 512 * 1024,
    /** Up to this many statuses are sent without checking their encoded size. */
    minStatuses: 16,
  },
  durabilityChecks: {
    minIntervalMs: 2000,
    /** Reporting a replica's status costs as much as a write, so the interval grows with the number of replicas. */
    msPerReplica: 10,
    maxIntervalMs: 10_000,
  },
  subscriptions: {
    reviewAfterMs: 2000,
    /** NATS compares all pairs of a consumer's filters, so a node with more subjects than this reads the whole stream. */
    maxSubjects: 1024,
  },
  closedReplicas: {
    firstBackoffMs: 400,
    maxBackoffMs: 12_800,
    forgetFailuresAfterMs: 60_000,
  },
  hotKeys: {
    maxFragments: 64,
    maxKeys: 8,
    minShare: 0.02,
    minSampledKeys: 32,
  },
  workloadMixes: {
    minChange: 0.05,
  },
  scrubbing: {
    tickMs: 1600,
    roundMs: 15 * 60_000,
    /** Timeout for scrubbing one fragment. */
    timeoutMs: 60_000,
  },
  comparisons: {
    tickMs: 800,
    /** Delay before the first comparison after a primary opens. */
    firstMs: 60_000,
    /** A comparison that exceeds the time for its digests by this much stops blocking the others. */
    timeoutMs: 300_000,
    /** Minimum charge per fragment, for the fixed cost of a log record and a worker job. */
    minChargeBytes: 64 * 1024,
    busyShare: 0.05,
    /** A node is quiet once it has not been busy for this long. */
    quietMs: 30_000,
  },
};
