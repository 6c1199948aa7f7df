// Describes a node's disk space, and how much of it replicas may take. Free pages and parked rows count as free.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { type StoreSpace, storeSpaceSchema } from "../../data/fragment/store-space.js";
import { diskShares, storageTuning } from "./tuning.js";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

/** Sent in heartbeats. Row sizes are uncompressed, exclude indexes, and cover all control partitions. */
export const nodeSpaceSchema = storeSpaceSchema.extend({
  rowBytes: amount,
  /** The part of `rowBytes` that belongs to other control partitions than the recipient's. */
  foreignBytes: amount,
  parkedBytes: amount,
  /** Reads of the store since it was opened, cached or not. */
  reads: amount,
});
export type NodeSpace = Readonly<z.output<typeof nodeSpaceSchema>>;

/** A node's last report, with what the leader has derived from earlier ones. */
export interface TrackedSpace extends NodeSpace {
  /** Disk space per byte of rows, when it could last be measured. */
  readonly expansion: number | undefined;
  /** A measurement that a later one must confirm, because the row counts change before the file does. */
  readonly unconfirmed?: { readonly expansion: number; readonly atMs: number };
  readonly readRate: { readonly perSecond: number; readonly reads: number; readonly atMs: number };
}

export function trackSpace(before: TrackedSpace | undefined, report: NodeSpace, atMs: number): TrackedSpace {
  const { reads } = report;
  const last = before?.readRate ?? { perSecond: 0, reads, atMs };
  const spanMs = atMs - last.atMs;
  return {
    ...report,
    ...expansionOf(before, report, atMs),
    readRate:
      spanMs < storageTuning.readRateMs ? last : { perSecond: (1000 * (reads - last.reads)) / spanMs, reads, atMs },
  };
}

function expansionOf(
  before: TrackedSpace | undefined,
  report: NodeSpace,
  atMs: number,
): Pick<TrackedSpace, "expansion" | "unconfirmed"> {
  const rowBytes = report.rowBytes + report.parkedBytes;
  if (!report.isSettled || rowBytes < storageTuning.measurableShare * report.totalBytes)
    return { expansion: before?.expansion };
  const now = { expansion: report.usedBytes / rowBytes, atMs };
  if (before === undefined) return { expansion: now.expansion, unconfirmed: now };
  const { expansion, unconfirmed = now } = before;
  if (atMs - unconfirmed.atMs < storageTuning.confirmExpansionMs) return { expansion, unconfirmed };
  const isConfirmed = Math.abs(now.expansion - unconfirmed.expansion) <= storageTuning.confirmShare * now.expansion;
  return { expansion: isConfirmed ? now.expansion : expansion, unconfirmed: now };
}

export interface VolumeSize {
  readonly totalBytes: number;
  /** What the stores could take at most: their files and the free space. */
  readonly availableBytes: number;
}

/** What the stores may take until the file system is `share` full. */
export function usableBytes({ totalBytes, availableBytes }: VolumeSize, share: number): number {
  return Math.max(availableBytes - (1 - share) * totalBytes, share * storageTuning.crowdedShare * availableBytes);
}

interface Measured {
  freeBytes?(): number;
  diskSpace?(): StoreSpace | undefined;
}

/** Whether a store should give up its parked rows. */
export function isShortOfSpace(store: Measured): boolean {
  if ((store.freeBytes?.() ?? Number.POSITIVE_INFINITY) < limits.diskFloorBytes) return true;
  const space = store.diskSpace?.();
  if (space === undefined) return false;
  const { totalBytes, freeBytes, fileBytes, usedBytes } = space;
  return usedBytes > usableBytes({ totalBytes, availableBytes: freeBytes + fileBytes }, diskShares.high);
}
