// The tuning values of a shard, by subsystem. Limits that users can observe are in `src/base/config/limits.ts`.

export const shardTuning = {
  reads: {
    /** How long a bounded read waits for a follower to catch up before it is sent to the primary. */
    freshnessTimeoutMs: 250,
    freshnessRetryMs: 1000,
    /** How long after its lease has ended a primary confirms reads through the log, and how long one read waits. */
    confirmForMs: 30_000,
    confirmTimeoutMs: 500,
    /** A long read replies with its progress after this time, or after `reportShare` of its remaining time if sooner. */
    reportAfterMs: 500,
    reportShare: 0.25,
    expiryMs: 50,
    slicesBetweenTries: 8,
    /** Above this fraction of matching rows, a sequential scan is cheaper. */
    maxMatchRatio: 0.25,
    minPositions: 16,
    /** Skipping an index entry costs about half as much as reading a row in key order. */
    entriesPerRow: 2,
    /** With more pending rows, the walk is abandoned. */
    maxPending: 4096,
  },
  scans: {
    maxTurns: 4,
  },
  writes: {
    queuedBytesLimit: 32 * 1024 * 1024,
    leasePollMs: 50,
    /** How many rejections of costly writes are remembered. A fragment evaluates fewer within the default deadline. */
    costlyRejections: 256,
    /** Shared records cannot be found once their anchor is trimmed, so they must not be much newer than it. */
    anchorTtlMs: 10_000,
  },
  locks: {
    /** Lock wait timeout. A waiting operation delays the other replies in its message, so it fails as retryable. */
    lockTimeoutMs: 100,
    /**
     * Lock age at which recovery starts. An outcome normally arrives within milliseconds, but can take this long under
     * overload.
     */
    recoverAfterMs: 2500,
    checkIntervalMs: 500,
    maxRecoveries: 32,
    /** A picked row is normally locked within milliseconds. This limit applies if the router has failed. */
    pickedForMs: 500,
  },
  clock: {
    /** Maximum clock skew between nodes. A requester's time is capped at this offset. */
    maxSkewMs: 5_000,
    /** How far a record's time may be ahead of cluster time. */
    maxLeadMs: 100,
  },
  promotion: {
    retryMs: 100,
  },
  following: {
    /** An empty replica replays at most this many records, of up to half a megabyte each, instead of copying. */
    recordsToRead: 16,
    /** Stale reads after which the result is accepted, because the log may have lost records. */
    maxStaleReads: 10,
    /** A follower reads at most this many records ahead of a delayed subscription. */
    maxReadAhead: 64,
    readAheadAfterMs: 5000,
    minDelayMs: 1000,
    /** A subscription that delivers nothing for this long is not waited for. */
    stalledAfterMs: 10_000,
    /** Once a replica comparison has taken this long, followers are polled to tell slow ones from stopped ones. */
    slowComparisonMs: 5000,
  },
  deliveries: {
    maxBytes: 8 * 1024 * 1024,
    loadsAtOnce: 32,
  },
  recordBuffer: {
    maxRecords: 32_768,
    maxBytes: 16 * 1024 * 1024,
    recordsPerStep: 32,
    bytesPerStep: 512 * 1024,
  },
  recentRecords: {
    recentRecords: 128,
    recentBytes: 1024 * 1024,
    /** The memory of a record, and of each change, in addition to its bytes. */
    objectBytes: 256,
    /** How long after the last poll a fragment still counts as watched. */
    watchedForMs: 60_000,
  },
  copies: {
    /** Maximum chunks requested but not applied, which bounds memory use. */
    windowChunks: 4,
    /** Maximum chunks applied but not on disk. */
    undurableChunks: 12,
    /** What a byte of rows takes from a node's background budget, relative to a byte of a file. */
    rowCost: 4,
    diskCheckMs: 1000,
    triesPerChunk: 5,
    retryMs: 300,
    /** Failed copies before checking whether the log is complete. */
    copyTriesBeforeLog: 6,
    warnEveryMs: 10_000,
  },
  copySources: {
    maxSessions: 8,
    /** How many chunk start cursors a session keeps. */
    maxStartCursors: 32,
    /** Maximum requests of a session that wait for the worker thread. */
    maxWaiting: 16,
    /** Chunks per job. Each job flushes the store, and at most two jobs' chunks are in memory. */
    chunksPerJob: 8,
    /** A replica with fewer chunks costs less to read than the flush and the job. */
    minChunks: 4,
    /** How long chunks are kept for a destination that has stopped asking. */
    keptMs: 10_000,
    onLoopMs: 10_000,
    /** A request waits for a job for this share of the timeout for requests between nodes. */
    timeoutShare: 0.5,
    jobTimeoutMs: 5000,
  },
  copyOnWrite: {
    sliceBytes: 32 * 1024,
    triesPerSlice: 5,
    /** Size limit of on-demand pulls. Background pulls use the chunk size and rate of copies. */
    demandBytes: 256 * 1024,
    retryMs: 50,
    sourceTimeoutMs: 1000,
    /** A follower delays background pulls so that the handover, which relieves the source, is likely to come first. */
    followerDelayMs: 500,
    demandAtOnce: 2,
    scansAtOnce: 4,
  },
  merges: {
    awaitMs: 3000,
  },
  bulkLoads: {
    pollMs: 50,
    /** The fragment serves no request while its replicas attach their files. */
    timeoutMs: 10_000,
  },
  indexBuilds: {
    rowsPerSlice: 256,
    sliceEveryMs: 5,
    /** Maximum batches of index entries that are not yet on disk. */
    slicesAtOnce: 4,
  },
  uniqueBackfills: {
    fragmentsAtOnce: 2,
    requestTimeoutMs: 10_000,
    nextSliceMs: 2,
    pauseMs: 200,
    /** How long to wait for a permit before trying again, in case no fragment passes one on. */
    turnTimeoutMs: 5000,
    rowsPerSlice: 1024,
    maxRows: 64,
    /** Duplicates per fragment that are reported to the leader, and their length there. All are logged in full. */
    reportedDuplicates: 8,
    reportedLength: 256,
  },
  expiry: {
    rowsPerSlice: 1024,
    sliceEveryMs: 20,
    deletionsEveryMs: 100,
  },
  recounts: {
    rowsPerSlice: 1024,
    sliceEveryMs: 20,
  },
  quotaCounts: {
    rowsPerSlice: 1024,
    sliceEveryMs: 4,
    retryWaitersMs: 10,
  },
  comparisons: {
    firstTickMs: 10,
    maxTickMs: 250,
    /** The timeout of a comparison, in addition to the time for its digests. */
    baseTimeoutMs: 10_000,
    /** The timeout for a lagging follower that is still applying records. Other replicas keep their digests longer. */
    slowPeerTimeoutMs: 100_000,
    /** Digests yield to requests, so they may be as slow as this. */
    minBytesPerMs: 250,
    ttlMs: 120_000,
    /**
     * A replica that is catching up skips `verify` records more than this many LSNs old, because their comparisons are
     * over.
     */
    maxLagLsns: 64,
  },
  scrubbing: {
    maxUnanswered: 3,
    bytesPerSecond: 2 * 1024 * 1024,
    /** The least that a read counts for, because the server reads whole pages. */
    minReadBytes: 4096,
    /** A node that uses this share of a core makes only a few reads per second. */
    busy: { cpuUse: 0.3, readsPerSecond: 10 },
  },
};
