// Reads a replica's rows, singly or in slices that are bounded in rows and in bytes, and keeps counts of them.

import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreSpan } from "../../../src/base/kernel/effect.js";
import { documentStart, positionOfRowKey, rowKey, rowRange, rowValueBytes } from "../../../src/data/fragment/layout.js";
import { contains } from "../../../src/data/fragment/range.js";
import type { RowChange } from "../../../src/data/fragment/record.js";
import { spanOf, walk } from "../../../src/data/fragment/store.js";
import type { Budget } from "../../../src/data/query/budget.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import type { Shard } from "./shard.js";

export function storedAt({ wiring, replica }: Shard, position: Position): Bytes | undefined {
  return wiring.store.get(rowKey(replica.prefix, position))?.subarray(documentStart);
}

/** How many rows of mean size fill a slice. This bounds loads by key, whose sizes are unknown beforehand. */
export function rowsInSliceBytes({ replica: { rows, bytes } }: Shard): number {
  return Math.ceil((limits.sliceBytes * Math.max(1, rows)) / Math.max(1, bytes));
}

export function sliceFrom({ replica }: Shard, cursor: Position, maxRows: number): StoreSpan {
  return spanOf(rowRange(replica.prefix, { from: cursor, to: replica.range.to }), maxRows, limits.sliceBytes);
}

/** Returns the cursor of the next slice, or undefined after the last. The bytes are valid only during `visit`. */
export function walkSlice(
  { wiring }: Shard,
  { from, to, maxEntries, maxBytes }: StoreSpan,
  visit: (position: Position, entry: Bytes, keyLength: number) => void,
  budget?: Budget,
): Position | undefined {
  let rows = 0;
  let bytes = 0;
  let next: Position | undefined;
  walk(wiring.store, from, to, (entry, keyLength) => {
    const position = positionOfRowKey(entry.subarray(0, keyLength));
    visit(position, entry, keyLength);
    bytes += entry.length - keyLength;
    if (++rows >= maxEntries || bytes >= maxBytes || budget?.shouldYield) next = afterBytes(position);
    return next === undefined;
  });
  return next;
}

/** Keeps `count` correct while the rows in `counted` change. The store must not contain the changes yet. */
export function adjustCount(
  { replica, wiring }: Shard,
  count: { rows: number; bytes: number },
  counted: PositionRange,
  changes: readonly RowChange[],
): void {
  const sizes = new Map<string, number>();
  for (const { position, document } of changes) {
    if (!contains(counted, position)) continue;
    const name = byteText(position);
    const stored = wiring.store.get(rowKey(replica.prefix, position));
    const before = sizes.get(name) ?? (stored === undefined ? 0 : position.length + stored.length);
    const after = document === undefined ? 0 : position.length + rowValueBytes(document);
    count.rows += Math.sign(after) - Math.sign(before);
    count.bytes += after - before;
    sizes.set(name, after);
  }
}
