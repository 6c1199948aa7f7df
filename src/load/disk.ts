// The counters from which a node measures its disk.

/** What a store has counted since it was opened. Reads are those of requests and of log application. */
export interface StoreIo {
  /** Reads that were answered from memory. */
  readonly cachedReads: number;
  /** Completed reads that had to wait for the disk. */
  readonly diskReads: number;
  /** Their total time from submission to completion, including the wait in queues. */
  readonly readWaitMs: number;
  /** Time during which at least one of them was outstanding. */
  readonly readBusyMs: number;
  /** Disk reads of scrubbing, copies, index builds and other background work. */
  readonly backgroundReads: number;
  /** Not cumulative: for how long reads or commits have been outstanding without any of them completing. */
  readonly stalledMs: number;
}
