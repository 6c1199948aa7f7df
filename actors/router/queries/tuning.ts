// Tuning values of queries in a router.

export const scanTuning = {
  /** Maximum page size in the client library, where the page is not sent over NATS. */
  edgePageBytes: 2 * 1024 * 1024,
  /** Maximum number of fragments read concurrently. */
  fragmentsAhead: 4,
  /** Index lookups are cheap, so more fragments are read concurrently, the later ones for only a few rows each. */
  indexedAhead: 64,
  indexedRows: 32,
} as const;

export const stepTuning = {
  /** A `partial` read asks no further fragment after this part of its timeout, or after `maxMs`. */
  timeoutShare: 0.2,
  /** It also bounds how long the nodes keep working for a caller that has gone. */
  maxMs: 1000,
  /** Fragments that an aggregate or a slow ordered scan reads at once. A cursor has a range for each. */
  fragmentsAtOnce: 32,
  /** The rows in the cursor of a slow ordered scan, which must fit into a request. */
  carriedRowBytes: 256 * 1024,
  /** A longer place in an index is left out of a cursor, and the next step reads those entries again. */
  maxPlaceBytes: 512,
} as const;

export const orderTuning = {
  /** Each further round reads this many times more index entries. */
  budgetGrowth: 8,
  /** A filter rejects some rows, so the first round reads this many times more entries. */
  filteredFactor: 4,
  /** In the first round, the fragments together may return this many pages, and each at least `minShareBytes`. */
  firstRoundPages: 4,
  minShareBytes: 4096,
  /** Several probes share a message, so each may return only this much. */
  probeBytes: 32 * 1024,
} as const;

export const deleteTuning = {
  /** Deletes in flight for one step, and for all steps together. */
  maxWindow: 128,
  sharedWindow: 512,
  /** The parts of the timeout after which a step begins no further scan, and no further delete. */
  scanShare: 0.4,
  deleteShare: 0.8,
  /**
   * A delete that releases unique values can cost as much as hundreds of others, so a full window of them might all time
   * out. Their window starts small, and grows only while each takes less than this part of the timeout.
   */
  quickShare: 0.1,
  initialWindow: 2,
  overloadPauseMs: 20,
  /** Subrequests end at the deadline. The step outlives them, so that it can report their results. */
  reportMs: 1000,
  /** A router replies shortly after the deadline at the latest. */
  replyMarginMs: 500,
} as const;

export const updateTuning = {
  /** The rows of one transaction, which stay locked for a round trip. The number grows slowly once a batch has failed. */
  maxRows: 256,
  /** Rows that take each other's unique values must be changed together. A batch of this many is tried once. */
  jointRows: 32,
  slowGrowth: 1.125,
  /** Each row of a batch carries the filter and the change. Together they may take this much. */
  writeBytes: 128 * 1024,
  /** A step begins no further batch after this part of its timeout, or after `maxStepMs`. A batch may take as long. */
  timeoutShare: 0.3,
  maxStepMs: 2000,
  /** The rows in one step of a dry run or schema check. The reply must have room for a violation of each. */
  checkedRows: 400,
} as const;

export const watchTuning = {
  /** How long one read of a fragment waits for a change. */
  minWaitMs: 5,
  firstWaitMs: 100,
  maxWaitMs: 1000,
  /** The part of the free bytes that is shared out. A page may exceed its share by one record. */
  sharedPart: 0.75,
  /** How often a poll that has changes reads on, to give the unused shares to busy logs. */
  maxRefills: 3,
} as const;
