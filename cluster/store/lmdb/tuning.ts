// The tuning values of a store that is still on LMDB.

import { memoryLimitMiB } from "../../platform/memory.js";

const [KiB, MiB] = [1024, 1024 * 1024];

export const tuning = {
  /** A smaller store is assumed to be cached, even beside those of a few other nodes. */
  cachedStoreBytes: Math.max(32, memoryLimitMiB() / 8) * MiB,
  /** Keys that one transaction removes for a range deletion. */
  clearSlice: 1500,
  /** Work between two turns of the event loop. */
  turn: { entries: 400, bytes: 128 * KiB },
  /** Pause between the transactions that remove cleared keys, and after one has found the disk full. */
  sweepPauseMs: 10,
  sweepRetryMs: 1000,
} as const;
