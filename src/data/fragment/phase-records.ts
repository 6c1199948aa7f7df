// Divides a transaction phase that is too large for one log record. Each function picks the changes for the next
// record. The remainder is derived from the stored entries again, so it survives failovers, splits and merges.

import { limits } from "../../base/config/limits.js";
import { changeBytes, type RowChange } from "./record.js";
import { requestBytes } from "./request-set.js";

/** The changes that a commit or abort makes for one locked row. */
export interface Unlock {
  readonly isHome: boolean;
  /** The write to the row, if one is still due. */
  readonly row: RowChange | undefined;
  readonly entry: RowChange;
}

/** A NATS message holds twice `recordBytes`. The rest is left for the record's header and a remembered result. */
const maxRecordFactor = 1.875;

/** The space reserved for a transaction's outcome and its request id. */
export function outcomeBytes(): number {
  return 2 * requestBytes(limits.requestIdLength);
}

export function bytesOfChanges(changes: readonly RowChange[]): number {
  return changes.reduce((sum, change) => sum + changeBytes(change), 0);
}

/** The lock entries that a prepare writes to its next log record: at least one. */
export function nextLocks(entries: readonly RowChange[]): readonly RowChange[] {
  return prefix(entries, limits.recordBytes - outcomeBytes(), limits.recordWrites, 1);
}

/**
 * The changes that a commit or abort writes to its next log record.
 * - The primary lock's row and entry go into the first record, because that entry makes the decision permanent.
 * - All rows are written before any other lock is released. They share one record, and so get consecutive versions,
 *   unless a merge has joined several participants.
 */
export function nextUnlocks(unlocks: readonly Unlock[]): {
  readonly rows: readonly RowChange[];
  readonly entries: readonly RowChange[];
} {
  const home = unlocks.filter(({ isHome }) => isHome);
  const ordered = [...home, ...unlocks.filter(({ isHome }) => !isHome)];
  const due = ordered.flatMap(({ row }) => row ?? []);
  const decision = home.map(({ entry }) => entry);
  const maxRowBytes = Math.min(limits.recordBytes, limits.recordBytes * maxRecordFactor - bytesOfChanges(decision));
  const rows = prefix(due, maxRowBytes, limits.recordWrites - decision.length, 1);
  if (rows.length < due.length) return { rows, entries: decision };
  const entries = prefix(
    ordered.map(({ entry }) => entry),
    limits.recordBytes - outcomeBytes() - bytesOfChanges(rows),
    limits.recordWrites - rows.length,
    rows.length === 0 ? 1 : decision.length,
  );
  return { rows, entries };
}

function prefix(
  changes: readonly RowChange[],
  maxBytes: number,
  maxCount: number,
  minCount: number,
): readonly RowChange[] {
  let bytes = 0;
  for (const [index, change] of changes.entries()) {
    bytes += changeBytes(change);
    if (index >= minCount && (bytes > maxBytes || index >= maxCount)) return changes.slice(0, index);
  }
  return changes;
}
