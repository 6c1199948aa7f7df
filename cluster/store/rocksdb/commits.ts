// The commits of one flush, as the writing thread reads them.

import { type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import type { PackedEntries } from "../entry-table.js";
import type { KeyRange } from "../overlay.js";

export interface Write {
  readonly key: Bytes;
  /** The key, with one character per byte. */
  readonly text: string;
  readonly value: Bytes | undefined;
}

/** The range deletions apply first. The writes are sorted by key, in which order a store is fastest. */
export interface Commits {
  readonly clears: readonly KeyRange[];
  readonly writes: readonly Write[];
}

export const noCommits: Commits = { clears: [], writes: [] };

/** Keys and values refer to the packed memory, so they must not be kept after the flush. */
export function commitsOf({ memory, lengths }: PackedEntries, clears: readonly KeyRange[]): Commits {
  const all = new Uint8Array(memory);
  const entries: { readonly text: string; readonly start: number; readonly valueLength: number }[] = [];
  for (let at = 0, start = 0; at < lengths.length; at += 2) {
    const end = start + (lengths[at] as number);
    const valueLength = lengths[at + 1] as number;
    entries.push({ text: byteText(all, start, end), start, valueLength });
    start = end + Math.max(0, valueLength);
  }
  // The views are made after sorting, so that each later pass finds them next to each other in memory.
  entries.sort((a, b) => (a.text < b.text ? -1 : 1));
  const writes = entries.map(({ text, start, valueLength }) => ({
    key: new Uint8Array(memory, start, text.length),
    text,
    value: valueLength < 0 ? undefined : new Uint8Array(memory, start + text.length, valueLength),
  }));
  return { clears, writes };
}

/** In each range, the stretch from the first to the last key that gets a value. The ranges are disjoint and in order. */
export function stretchesWritten({ writes }: Commits, ranges: readonly KeyRange[]): KeyRange[] {
  let at = 0;
  return ranges.flatMap(({ from, to }) => {
    const written: string[] = [];
    for (let next = writes[at]; next !== undefined && next.text < to; next = writes[++at])
      if (next.text >= from && next.value !== undefined) written.push(next.text);
    return written[0] === undefined ? [] : [{ from: written[0], to: `${written.at(-1)}\0` }];
  });
}
