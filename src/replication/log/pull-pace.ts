// Chooses a node's next pull from a log stream. Waking a follower costs more than applying a record, so the records of a
// moderately busy stream are fetched in batches. Writes are acknowledged by the log and never wait for this.
// - A record is held back for at most `batchPeriodMs`, and not at all while the node's deliveries are expedited.
// - A backlog is read without pauses.

export interface Pull {
  readonly maxRecords: number;
  /** The pull ends as soon as it has delivered everything available, but at least one record. */
  readonly endsWhenDrained: boolean;
  readonly timeoutMs: number;
  /** How often the server reports that it has nothing to deliver. */
  readonly heartbeatMs: number;
}

export interface PullResult {
  readonly records: number;
  readonly bytes: number;
  /** The time since the previous pull ended. */
  readonly spanMs: number;
  /** Records that were waiting behind the last delivered one. */
  readonly pending: number;
}

export interface NextPull {
  readonly pull: Pull;
  readonly pauseMs: number;
}

export const batchPeriodMs = 200;
/** How long an `expedite` effect lasts. */
export const expeditedForMs = 5000;
export const heartbeatMs = 1000;
export const relaxedHeartbeatMs = 3000;

/** Applying a batch delays the node's requests, so a busier stream is pulled more often. */
const targetBatchBytes = 512 * 1024;
/** Receiving and applying a message costs about as much as this many bytes of rows in it. */
const recordOverheadBytes = 15 * 1024;
/** Beyond this rate, records arrive together without any pause. */
const minPauseMs = 10;
const minBatchRecords = 2;

const continuous: Pull = { maxRecords: 4096, endsWhenDrained: false, timeoutMs: expeditedForMs, heartbeatMs };
const batch: Pull = { maxRecords: 4096, endsWhenDrained: true, timeoutMs: 2 * heartbeatMs, heartbeatMs };
/** Ends after a few records, so that a rising rate is noticed. */
const light: Pull = { maxRecords: 8, endsWhenDrained: false, timeoutMs: 4 * heartbeatMs, heartbeatMs };
const idle: Pull = { maxRecords: 1, endsWhenDrained: false, timeoutMs: 60_000, heartbeatMs: relaxedHeartbeatMs };

export const firstPull: NextPull = { pull: batch, pauseMs: 0 };

export function nextPull({ records, bytes, spanMs, pending }: PullResult, isExpedited: boolean): NextPull {
  if (isExpedited) return { pull: continuous, pauseMs: 0 };
  if (records === 0) return { pull: idle, pauseMs: 0 };
  if (pending > 0) return firstPull;
  if (records < minBatchRecords || (records * batchPeriodMs) / spanMs < minBatchRecords)
    return { pull: light, pauseMs: 0 };
  const pauseMs = Math.min(batchPeriodMs, (targetBatchBytes * spanMs) / (bytes + records * recordOverheadBytes));
  return pauseMs < minPauseMs ? { pull: continuous, pauseMs: 0 } : { pull: batch, pauseMs };
}
