// The tuning values of a store's file, its cache and its background work.

import { memoryLimitMiB } from "../platform/memory.js";

const [KiB, MiB] = [1024, 1024 * 1024];

export const tuning = {
  /** A smaller store fits in the cache, even beside those of a few other nodes, so it is not worth compressing. */
  smallStoreBytes: Math.max(32, memoryLimitMiB() / 8) * MiB,
  /** LMDB holds the pages that a transaction changes in memory. They may take this much, or the write buffer's size. */
  minDirtyBytes: 32 * MiB,
  /** Keys that one transaction removes for a range deletion. */
  clearSlice: 1500,
  /** The time that a slow disk may take for each change of a transaction before any of it counts as a stall. */
  msPerChange: 0.5,
  /** Work between two turns of the event loop. */
  turn: { entries: 400, bytes: 128 * KiB },
  cache: {
    /** How long a page is assumed to stay in the page cache, or a leaf to stay outside it unless it is loaded. */
    trustMs: 1000,
    /** The part of the file that is checked at each interval, to find out whether all of it is cached. */
    surveyMs: 250,
    stripeBytes: 32 * MiB,
    unwrittenShare: 0.005,
    /** Copies of recently examined pages, for the leaves and for each level above them. */
    leafSlots: 1024,
    branchSlots: 1024,
    /** Interval at which the node's metadata is used while other pages are being loaded, so that it stays cached. */
    refreshMs: 1000,
  },
  load: {
    maxInFlight: 128,
    maxBytesInFlight: 2 * MiB,
    /** Concurrent reads of one caller. */
    lanes: 32,
    /** Adjacent pages are read together, up to this size. */
    maxRunBytes: 128 * KiB,
    /** Each round finds the pages below those of the last one. Flushes and evictions may require more. */
    maxRounds: 12,
    /** Pages of one span that are examined. */
    maxSpanPages: 8192,
  },
  background: {
    bytesPerSecond: 64 * MiB,
    /** The share of that rate within `contendedMs` after a request has waited for the disk. */
    contendedShare: 0.25,
    contendedMs: 1000,
    /** On a slower disk, this many background reads start in the time for which one read waits. */
    readsPerWait: 8,
    waitSmoothing: { up: 0.02, down: 0.25 },
    /** Disks also limit the number of reads, so a smaller read is charged this much. */
    minReadBytes: 16 * KiB,
    /** Pause between the transactions that remove cleared keys, and after one has found the disk full. */
    sweepPauseMs: 10,
    sweepRetryMs: 1000,
  },
  compression: {
    level: 1,
    minValueBytes: 192,
    /** A row is stored uncompressed unless it shrinks to this share. */
    maxShare: 0.9,
    /** The dictionary is indexed again for each row, so a larger one slows writes. */
    dictionaryBytes: 4 * KiB,
    sampleRows: 48,
    sampleBytes: 2 * KiB,
  },
} as const;
