// The tuning values of a store's loads and its background budget, on either engine.

const [KiB, MiB] = [1024, 1024 * 1024];

export const tuning = {
  /** The time that a slow disk may take for each change of a flush before any of it counts as a stall. */
  msPerChange: 0.5,
  /** Interval at which the node's metadata is used while other keys are being loaded, so that it stays cached. */
  refreshMs: 1000,
  load: {
    /** Concurrent reads of one caller. */
    lanes: 32,
    /** Ranges are loaded by up to this many threads. */
    threads: 2,
    /** A load that is faster than this did not wait for the disk. */
    minDiskWaitMs: 1,
  },
  background: {
    bytesPerSecond: 128 * MiB,
    /** The share of that rate within `contendedMs` after a request has waited for the disk. */
    contendedShare: 0.25,
    contendedMs: 1000,
    /** On a slower disk, this many background reads start in the time for which one read waits. */
    readsPerWait: 8,
    waitSmoothing: { up: 0.02, down: 0.25 },
    /** Disks also limit the number of reads, so a smaller read is charged this much. */
    minReadBytes: 32 * KiB,
    maxCopyWaitMs: 500,
  },
} as const;
