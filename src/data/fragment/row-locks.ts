// Row locks: exclusive for writes, shared for reads.
// Wait-die prevents deadlocks: a transaction waits for younger holders and aborts on older ones. It keeps its age on
// retry, so it cannot starve.

import type { TransactionId } from "../query/phase.js";

export interface RowLock {
  readonly id: TransactionId;
  readonly writes: boolean;
}

/** Locks by row position, encoded with `byteText`. */
export type RowLocks = ReadonlyMap<string, readonly RowLock[]>;

export const noRowLocks: RowLocks = new Map();

/** The locks of other transactions that conflict with a write lock or, without `writes`, a read lock. */
export function conflictingLocks(holds: readonly RowLock[], writes: boolean, id?: TransactionId): readonly RowLock[] {
  return holds.filter((hold) => hold.id !== id && (writes || hold.writes));
}

export function mayWait(id: TransactionId, holders: readonly RowLock[]): boolean {
  return holders.every((holder) => id < holder.id);
}
