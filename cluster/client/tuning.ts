// Tuning values of the client library.

export const connectTuning = {
  retryMs: 100,
  /** Every login of a tenant or an added user costs a supervisor work. */
  loginRetryMs: 500,
  /** Allows a second attempt after a timeout, even without `waitMs`. */
  secondAttemptMs: 5000,
} as const;

export const callTuning = {
  /** Backoff after OVERLOADED. */
  defaultRetryMs: 20,
  maxRetryMs: 500,
  /** Early rejections are delayed, because a caller that retries at once would otherwise starve the event loop. */
  rejectionDelayMs: 2,
  /** Time for the reply of a router that used the whole deadline. */
  replyMarginMs: 1000,
  noRouterRetryMs: 50,
} as const;

export const stepTuning = {
  /** The longest time for which a long operation repeats a step that fails. */
  maxOutageMs: 120_000,
  retryMs: 100,
} as const;

export const conflictTuning = {
  /** Maximum backoff between conflicting attempts of a transaction function or of `modify`. */
  maxBackoffMs: 100,
  /** A function gets priority after this many conflicts, or after one if its run took this share of its deadline. */
  optimisticRuns: 2,
  optimisticShare: 0.1,
  /** Reservations last this long plus three times the previous run, and twice as long after each further conflict. */
  baseHoldMs: 300,
  /** A timeout with less time left than this is due to the transaction's own deadline. */
  lateMs: 50,
  releaseDeadlineMs: 250,
  /** Up to this many scanned rows are listed in a commit, so that its error can name the one that changed. */
  maxListedRows: 64,
} as const;

export const adminTuning = {
  deadlineMs: 15_000,
  pollIntervalMs: 100,
  countTimeoutMs: 5_000,
  restartTimeoutMs: 60_000,
  /** Deadline of one restart request. Kept short, because it may still take effect after the caller has exited. */
  restartAskMs: 5_000,
} as const;
