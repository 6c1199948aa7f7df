// Reads a replica's rows for background work, in slices that are bounded in rows and in bytes.

import { limits } from "../../src/config/limits.js";
import { positionOfRowKey, rowRange } from "../../src/fragment/layout.js";
import { spanOf, walk } from "../../src/fragment/store.js";
import { afterBytes, type Bytes } from "../../src/kernel/bytes.js";
import type { StoreSpan } from "../../src/kernel/effect.js";
import type { Position } from "../../src/table/table.js";
import type { ShardState } from "./state.js";

export function sliceFrom({ replica }: ShardState, cursor: Position, maxRows: number): StoreSpan {
  return spanOf(rowRange(replica.prefix, { from: cursor, to: replica.range.to }), maxRows, limits.sliceBytes);
}

/** Returns the cursor of the next slice, or undefined after the last. The bytes are valid only during `visit`. */
export function walkSlice(
  { wiring }: ShardState,
  { from, to, maxEntries, maxBytes }: StoreSpan,
  visit: (position: Position, entry: Bytes, keyLength: number) => void,
): Position | undefined {
  let rows = 0;
  let bytes = 0;
  let next: Position | undefined;
  walk(wiring.store, from, to, (entry, keyLength) => {
    const position = positionOfRowKey(entry.subarray(0, keyLength));
    visit(position, entry, keyLength);
    bytes += entry.length - keyLength;
    if (++rows >= maxEntries || bytes >= maxBytes) next = afterBytes(position);
    return next === undefined;
  });
  return next;
}
