// The functions of the threads that load ranges into the block cache. RocksDB's iterators can only block.

import { existsSync } from "node:fs";
import { byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { KeyRange } from "../overlay.js";
import { Instance } from "./instance.js";
import type { Loaded } from "./read-ahead.js";

export interface SpanLoad extends KeyRange {
  readonly folder: string;
  readonly table: string;
  readonly reverse: boolean;
  readonly aheadBytes?: number;
  readonly maxEntries: number;
  readonly maxBytes: number;
}

const handles = new Map<string, Instance>();

/** The reader of a span meets any error itself. */
export function load(spans: readonly SpanLoad[]): Loaded[] {
  return spans.map(({ folder, table, reverse, aheadBytes, maxEntries, maxBytes, ...range }) => {
    let [entries, bytes, last] = [0, 0, emptyBytes];
    try {
      for (const { key, value } of handleOf(folder, table)?.scan(range, { reverse, aheadBytes }) ?? []) {
        last = key;
        bytes += value.length;
        if (++entries >= maxEntries || bytes >= maxBytes) break;
      }
    } catch {
      // The instance was dropped, or is damaged.
    }
    return { bytes, lastKey: byteText(last) };
  });
}

/** Dropping an instance closes its handles. It must not be created again. */
function handleOf(folder: string, table: string): Instance | undefined {
  if (!handles.has(folder) && existsSync(folder)) {
    for (const [other, { db }] of handles) if (!db.isOpen()) handles.delete(other);
    handles.set(folder, new Instance(folder, table));
  }
  return handles.get(folder);
}
