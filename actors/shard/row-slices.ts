// Reads a replica's rows in slices that are bounded in rows and in bytes.

import { limits } from "../../src/base/config/limits.js";
import { afterBytes, type Bytes } from "../../src/base/kernel/bytes.js";
import type { StoreSpan } from "../../src/base/kernel/effect.js";
import { positionOfRowKey, rowRange } from "../../src/data/fragment/layout.js";
import { spanOf, walk } from "../../src/data/fragment/store.js";
import type { Budget } from "../../src/data/query/budget.js";
import type { Position } from "../../src/data/table/table.js";
import type { ShardState } from "./state.js";

/** How many rows of mean size fill a slice. This bounds loads by key, whose sizes are unknown beforehand. */
export function rowsInSliceBytes({ replica: { rows, bytes } }: ShardState): number {
  return Math.ceil((limits.sliceBytes * Math.max(1, rows)) / Math.max(1, bytes));
}

export function sliceFrom({ replica }: ShardState, cursor: Position, maxRows: number): StoreSpan {
  return spanOf(rowRange(replica.prefix, { from: cursor, to: replica.range.to }), maxRows, limits.sliceBytes);
}

/** Returns the cursor of the next slice, or undefined after the last. The bytes are valid only during `visit`. */
export function walkSlice(
  { wiring }: ShardState,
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
