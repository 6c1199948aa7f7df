// Reads rows that no replica depends on. A damaged one is returned with an empty value instead of stopping the node.

import { type Bytes, emptyBytes } from "../../src/base/kernel/bytes.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import type { Bounds, Disk } from "./disk.js";
import type { Layer } from "./overlay.js";
import { rangeIn } from "./reads.js";

export function salvageIn({ db, codec }: Disk, layers: readonly Layer[], from: Bytes, to: Bytes): Iterable<StoreEntry> {
  function* range(bounds: Bounds): Generator<StoreEntry> {
    for (const { key, value } of db.getRange(bounds)) yield { key, value: codec.decode(key, value) ?? emptyBytes };
  }
  return rangeIn({ range }, layers, from, to, false);
}
