// Reads the rows of checkpoints and of sorted runs as one sequence. It runs on worker threads, and blocks.
// The last row of the runs for a position wins. One without a document deletes the row.

import { compareBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import { withExpiry } from "../../../src/data/fragment/expiry.js";
import {
  documentStart,
  positionOfRowKey,
  readRow,
  rowKey,
  rowRange,
  rowValue,
} from "../../../src/data/fragment/layout.js";
import { isLockEntry } from "../../../src/data/fragment/lock-entry.js";
import { contains, intersect } from "../../../src/data/fragment/range.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { keyRangeOf } from "../../store/overlay.js";
import { Instance } from "../../store/rocksdb/instance.js";
import type { CheckedRow } from "../row-check.js";
import { mergeRuns, type SortedRuns } from "../sorted-runs.js";

export interface RowSources {
  readonly range: PositionRange;
  /** Disjoint, and in order. */
  readonly checkpoints: readonly { readonly folder: string; readonly range: PositionRange }[];
  /** Beside checkpoints, the number of a row is its version. */
  readonly sorted: SortedRuns;
  /** For the rows that have no `expiresAt`. */
  readonly defaultExpiryMs: number;
}

/** Files hold their keys without a table's prefix, so any will do. */
export const anyPrefix = 0;
export const anyTable = "\0\0\0\0";

/** A copy shares its cached blocks with the original, so there is no cache. */
export function openCheckpoint(folder: string): Instance {
  return new Instance(folder, anyTable, { readOnly: true, noBlockCache: true, lendsValues: true });
}

export function* latestOf({ sorted, range }: RowSources): Generator<CheckedRow, undefined> {
  let last: CheckedRow | undefined;
  for (const row of mergeRuns(sorted)) {
    if (!contains(range, row.position)) continue;
    if (last !== undefined && !sameBytes(last.position, row.position)) yield last;
    last = row;
  }
  if (last !== undefined) yield last;
}

function* checkpointRows({ checkpoints, range }: RowSources): Generator<StoreEntry> {
  for (const checkpoint of checkpoints) {
    const part = intersect(checkpoint.range, range);
    if (part === undefined) continue;
    const instance = openCheckpoint(checkpoint.folder);
    try {
      for (const entry of instance.scan(keyRangeOf(rowRange(anyPrefix, part)), { isBulk: true }))
        if (!isLockEntry(entry.value, documentStart)) yield entry;
    } finally {
      instance.close();
    }
  }
}

export function expiryMsOf({ expiresAt }: CheckedRow, defaultExpiryMs: number): number {
  return expiresAt === undefined ? defaultExpiryMs : (expiresAt?.getTime() ?? Number.POSITIVE_INFINITY);
}

/**
 * Yields the rows in their stored form, with the number of a sorted row as its version. The caller may change a value,
 * which lasts until the next row. Until the end, this thread must read nothing else from RocksDB.
 */
export function* mergedRows(sources: RowSources): Generator<StoreEntry> {
  const latest = latestOf(sources);
  let next = latest.next().value;
  function* take(row: CheckedRow): Generator<StoreEntry> {
    next = latest.next().value;
    if (row.doc.length === 0) return;
    const value = rowValue(row.number, withExpiry(row.doc, expiryMsOf(row, sources.defaultExpiryMs)));
    yield { key: rowKey(anyPrefix, row.position), value };
  }
  for (const entry of checkpointRows(sources)) {
    const position = next && positionOfRowKey(entry.key);
    while (next !== undefined && position !== undefined && compareBytes(next.position, position) < 0) yield* take(next);
    if (next === undefined || position === undefined || !sameBytes(next.position, position)) yield entry;
    else if (readRow(entry.value).version > next.number)
      throw new Error("a row of the backup is newer than its last change");
  }
  while (next !== undefined) yield* take(next);
}
