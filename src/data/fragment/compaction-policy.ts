// Decides when a node's store is worth compacting.
// - Pages that recent transactions need for copy-on-write do not count as reclaimable, since they would return at once.
// - A store whose contents are growing or shrinking quickly is left alone until they have settled.

const MiB = 1024 * 1024;

export interface StoreUsage {
  readonly fileBytes: number;
  readonly usedBytes: number;
  /** `usedBytes` at the previous check. */
  readonly usedBeforeBytes: number;
  /** Size of the pages that the largest recent transaction rewrote. */
  readonly rewrittenBytes: number;
}

const minGainBytes = 8 * MiB;
const minGainShare = 0.25;
const settledShare = 0.02;
/** LMDB reuses a page only two transactions after the one that freed it. */
const liveTransactions = 3;

export function isWorthCompacting({ fileBytes, usedBytes, usedBeforeBytes, rewrittenBytes }: StoreUsage): boolean {
  const gainBytes = fileBytes - usedBytes - liveTransactions * Math.min(usedBytes, rewrittenBytes);
  const isSettled = Math.abs(usedBytes - usedBeforeBytes) <= settledShare * fileBytes;
  return isSettled && gainBytes >= Math.max(minGainBytes, minGainShare * fileBytes);
}

export interface CopyRoom {
  /** Free space required to start. */
  readonly neededBytes: number;
  /** The copy is abandoned if less than this remains. */
  readonly reserveBytes: number;
}

/**
 * The space for a copy of the store. `minFreeBytes` is the level at which the node rejects writes. The reserve is
 * smaller on a nearly full disk, where compacting a small store is the only way to regain space.
 */
export function roomForCopy(usedBytes: number, freeBytes: number, minFreeBytes: number): CopyRoom {
  const copyBytes = Math.ceil(usedBytes * 1.1) + MiB;
  const fullReserveBytes = 4 * minFreeBytes;
  return {
    neededBytes: copyBytes + Math.min(fullReserveBytes, copyBytes),
    reserveBytes: Math.min(fullReserveBytes, freeBytes / 2),
  };
}
