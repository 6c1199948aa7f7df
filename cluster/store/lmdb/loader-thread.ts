// The function of the threads that load ranges of an LMDB file into the page cache.

import type { StoreSpan } from "../../../src/base/kernel/effect.js";
import { type KeyRange, keyBytes } from "../overlay.js";
import { boundsOf } from "../reads.js";
import { withReadOnly } from "./file.js";

type SpanLoad = KeyRange & Pick<StoreSpan, "reverse" | "maxEntries" | "maxBytes"> & { readonly dir: string };

/** Returns the number of bytes read. */
export function load({ dir, from, to, reverse, maxEntries, maxBytes }: SpanLoad): Promise<number> {
  return withReadOnly(dir, (db) => {
    let [entries, bytes] = [0, 0];
    for (const { value } of db.getRange(boundsOf(keyBytes(from), keyBytes(to), reverse))) {
      bytes += value.length;
      if (++entries >= maxEntries || bytes >= maxBytes) break;
    }
    return bytes;
  });
}
