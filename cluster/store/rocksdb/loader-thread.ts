// The functions of the threads that load ranges into the block cache. RocksDB's iterators can only block.

import { existsSync } from "node:fs";
import type { KeyRange } from "../overlay.js";
import { Instance } from "./instance.js";

export interface SpanLoad extends KeyRange {
  readonly folder: string;
  readonly table: string;
  readonly reverse: boolean;
  readonly maxEntries: number;
  readonly maxBytes: number;
}

const handles = new Map<string, Instance>();

/** Returns the number of bytes read. The reader of a span meets any error itself. */
export function load(spans: readonly SpanLoad[]): number {
  let total = 0;
  for (const { folder, table, reverse, maxEntries, maxBytes, ...range } of spans) {
    let [entries, bytes] = [0, 0];
    try {
      for (const { value } of handleOf(folder, table)?.scan(range, { reverse }) ?? []) {
        bytes += value.length;
        if (++entries >= maxEntries || bytes >= maxBytes) break;
      }
    } catch {
      // The instance was dropped, or is damaged.
    }
    total += bytes;
  }
  return total;
}

/** Dropping an instance closes its handles. It must not be created again. */
function handleOf(folder: string, table: string): Instance | undefined {
  if (!handles.has(folder) && existsSync(folder)) {
    for (const [other, { db }] of handles) if (!db.isOpen()) handles.delete(other);
    handles.set(folder, new Instance(folder, table));
  }
  return handles.get(folder);
}
