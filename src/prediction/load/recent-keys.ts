// The keys of a node's latest requests, in a ring of fixed-size slots. Recording a key allocates nothing.
// A long key is truncated, which may still locate its block.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { FragmentId } from "../../base/names/subjects.js";

/** One length byte and the key. */
const slotBytes = 64;

export interface Accesses {
  /** Newest first. A key appears once for each access. */
  readonly positions: Bytes[];
  /** How many of these accesses missed the cache. */
  readonly misses: number;
  /** Selects only later accesses. */
  readonly cursor: number;
}

export class RecentKeys {
  private readonly fragments: Float64Array;
  private readonly misses: Uint8Array;
  private readonly keys: Uint8Array;
  private count = 0;

  constructor(private readonly slots = 65_536) {
    this.fragments = new Float64Array(slots);
    this.misses = new Uint8Array(slots);
    this.keys = new Uint8Array(slots * slotBytes);
  }

  add(fragment: FragmentId, key: Bytes, isMiss = false): void {
    const slot = this.count++ % this.slots;
    const length = Math.min(key.length, slotBytes - 1);
    this.fragments[slot] = fragment;
    this.misses[slot] = Number(isMiss);
    this.keys[slot * slotBytes] = length;
    for (let at = 0; at < length; at++) this.keys[slot * slotBytes + 1 + at] = key[at] ?? 0;
  }

  /** Up to `limit` accesses to the fragment, since the cursor `after`. */
  of(fragment: FragmentId, limit: number, after = 0): Accesses {
    const found: Bytes[] = [];
    let misses = 0;
    const oldest = Math.max(after, this.count - this.slots);
    for (let at = this.count - 1; at >= oldest && found.length < limit; at--) {
      const slot = at % this.slots;
      if (this.fragments[slot] !== fragment) continue;
      const start = slot * slotBytes + 1;
      found.push(this.keys.slice(start, start + (this.keys[start - 1] ?? 0)));
      misses += this.misses[slot] ?? 0;
    }
    return { positions: found, misses, cursor: this.count };
  }
}
