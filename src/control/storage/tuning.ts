// Tuning values of storage planning.

import { invariant } from "../../base/kernel/invariant.js";

export const dayMs = 86_400_000;

/** Shares of a file system's size. */
export const diskShares = {
  /** The node count, and moves that only improve the balance, keep disks below this. */
  planned: 0.75,
  /** Above this, parked rows are deleted and replicas move to emptier disks. */
  high: 0.8,
  /** No scale-in fills a disk beyond this. */
  max: 0.85,
} as const;
invariant(diskShares.planned < diskShares.high, "a move never makes another one necessary");

export const storageTuning = {
  /** On a disk that is mostly taken by other files, the shares apply to this part of the rest. */
  crowdedShare: 1 / 3,
  /** Balancing fills a disk beyond this share of its planned space only while it is at most `maxLead` ahead of the source. */
  refillShare: 0.75,
  maxLead: 0.15,
  /** A scale-in leaves room for this multiple of the data, so that the node count does not oscillate. */
  scaleInMargin: 1.05,
  /** No scale-in starts that growth would undo within this time. */
  scaleInLastsMs: dayMs / 4,
  /** Disk space per byte of rows, until a node's rows take `measurableShare` of its disk. */
  assumedExpansion: 1.3,
  measurableShare: 0.001,
  /** Two measurements must be further apart than a store buffers its commits, and agree within this share. */
  confirmExpansionMs: 3000,
  confirmShare: 0.05,
  /** Sizes are recorded whenever they have changed by this share of all disk space, and otherwise at these intervals. */
  sampleShare: 0.005,
  minSampleMs: 300_000,
  maxSampleMs: 3_600_000,
  /** A burst of growth is measured over this many samples, and expected to last this many times as long again. */
  burstSamples: 6,
  burstReach: 2,
  /** The end of a burst is noticed after one to two of these periods. */
  latelyMs: 30_000,
  /** A lack of space is a warning this long before, but at most this multiple of the history's length. */
  warningMs: 14 * dayMs,
  warningReach: 30,
  /** The bytes of all replicas that a restore stores in a second, as `bench large` measures it. */
  restoreBytesPerS: 90 * 1024 * 1024,
  /** Later times are reported as never. */
  maxAheadMs: 3650 * dayMs,
  /** The period over which read rates are measured. */
  readRateMs: 10_000,
  /** The share of the disks' read limit that a scale-in may use up. */
  readShare: 0.8,
} as const;
