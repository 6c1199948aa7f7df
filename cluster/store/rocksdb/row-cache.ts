// Keeps the rows that the event loop has recently read from RocksDB. A lookup there costs several times as much, even in
// its block cache, and a large store needs two: one to learn that the row is cached, and one to read it.
// Invariant: an entry equals what the instances hold, unless a buffered commit covers its key.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { isRowKey } from "../../../src/data/fragment/layout.js";
import { isBuffered, Layer, lookUp } from "../overlay.js";

/** Copying a larger row costs about as much as finding it. */
const maxValueBytes = 16 * 1024;

export class RowCache {
  /** New entries go to the second, which hides the first. Once it is full, the first is dropped. */
  private generations: readonly [Layer, Layer] = [new Layer(), new Layer()];

  constructor(private readonly maxBytes: number) {}

  get bytes(): number {
    return this.generations[0].bytes + this.generations[1].bytes;
  }

  has(key: Bytes): boolean {
    return isBuffered(this.generations, key);
  }

  /** Call only for keys that no buffered commit covers. */
  get(key: Bytes, read: (key: Bytes) => Bytes | undefined): Bytes | undefined {
    if (!isRowKey(key)) return read(key);
    const known = lookUp(this.generations, key);
    if (known !== undefined) return known.value;
    const value = read(key);
    if ((value?.length ?? 0) <= maxValueBytes) this.keep(key, value);
    return value;
  }

  /** Call after a batch has been flushed, and before it leaves the overlay. */
  update({ writes }: Layer): void {
    if (this.bytes === 0) return;
    for (let entry = 0; entry < writes.size; entry++) {
      const key = writes.key(entry);
      if (isRowKey(key) && this.has(key)) this.keep(key, writes.value(entry));
    }
  }

  clear(): void {
    if (this.bytes > 0) this.generations = [this.generations[0].recycle(), this.generations[1].recycle()];
  }

  private keep(key: Bytes, value: Bytes | undefined): void {
    const [older, newer] = this.generations;
    newer.writes.set(key, value);
    if (2 * newer.bytes >= this.maxBytes) this.generations = [newer, older.recycle()];
  }
}
