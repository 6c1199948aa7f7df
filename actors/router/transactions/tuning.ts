// Tuning values of transactions in a router.

export const commitTuning = {
  /** Attempts that follow at once when the unique values were not as assumed. */
  triesWithoutPause: 8,
  /** Backoff between attempts. */
  firstPauseMs: 2,
  maxPauseMs: 64,
  /** Maximum sends of one prepare. A stuck attempt must be abandoned long before its participants forget its outcome. */
  triesPerPart: 4,
  /** How long a message of the second phase or of recovery is retried. */
  phaseTimeoutMs: 10_000,
  /** Well below the lock age at which primaries start recovery (`shard/locks`). */
  cleanupDelayMs: 500,
  maxRecoveries: 1024,
  concurrentReads: 64,
} as const;

export const rangeTuning = {
  defaultHoldMs: 1000,
  /** Each further attempt may hold the ranges for this much longer. */
  holdStepMs: 1000,
  releaseTimeoutMs: 1000,
  releaseTries: 3,
} as const;

export const updateFirstTuning = {
  /** The first page is small, because a scan examines rows until it is full. Each further page is larger. */
  firstPageRows: 8,
  maxPageRows: 256,
  /** Each offered candidate carries the filter, so a large filter allows only a few at a time. */
  offeredFilterBytes: 32 * 1024,
} as const;

export const drainTuning = {
  pollMs: 20,
  /** How long one poll makes the nodes reject new prepares. */
  pauseMs: 2500,
  /** How long unreachable fragments of the table are waited for. Longer than a prepare is resent. */
  graceMs: 5000,
  /** The longest wait for continuous backups. */
  backupWaitMs: 5000,
  /** The time of a log record may be this far ahead of the cluster time. */
  recordLeadMs: 100,
} as const;
