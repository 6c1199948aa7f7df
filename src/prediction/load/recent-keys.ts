// The keys of a node's latest requests, in a ring of fixed-size slots. Recording a key allocates nothing.
// A long key is truncated, which still locates its part of the B-tree.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { FragmentId } from "../../base/names/subjects.js";

/** One length byte and the key. */
const slotBytes = 64;

export class RecentKeys {
  private readonly fragments: Float64Array;
  private readonly keys: Uint8Array;
  private count = 0;

  constructor(private readonly slots = 65_536) {
    this.fragments = new Float64Array(slots);
    this.keys = new Uint8Array(slots * slotBytes);
  }

  add(fragment: FragmentId, key: Bytes): void {
    const slot = this.count++ % this.slots;
    const length = Math.min(key.length, slotBytes - 1);
    this.fragments[slot] = fragment;
    this.keys[slot * slotBytes] = length;
    for (let at = 0; at < length; at++) this.keys[slot * slotBytes + 1 + at] = key[at] ?? 0;
  }

  /** Up to `limit` keys of the fragment, newest first. A key appears once for each access. */
  of(fragment: FragmentId, limit: number): Bytes[] {
    const found: Bytes[] = [];
    const oldest = Math.max(0, this.count - this.slots);
    for (let at = this.count - 1; at >= oldest && found.length < limit; at--) {
      const slot = at % this.slots;
      if (this.fragments[slot] !== fragment) continue;
      const start = slot * slotBytes + 1;
      found.push(this.keys.slice(start, start + (this.keys[start - 1] ?? 0)));
    }
    return found;
  }
}
