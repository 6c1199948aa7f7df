// A hash table for one batch of buffered writes (a `Layer`), keyed by bytes and without an object per entry. Writes
// live through many garbage collections; as objects they would cost more to keep than to write to disk.
// - A chunk stores each entry as its key and then its value.
// - A value is replaced in place if the new one fits, as is usual for replica metadata and hot rows. Views are therefore
//   valid only until the next change.
// - The memory of a sealed row becomes a chunk itself, which is only read.

import { randomInt } from "node:crypto";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import { rowValueBytes, writeRowValue } from "../../src/data/fragment/layout.js";
import type { SealedWrite } from "../../src/data/fragment/sealed-write.js";

/** Layout of an entry's fields in `numbers`. `roomAt` is the largest value length that may be written in place. */
const [hashAt, chunkAt, offsetAt, keyLengthAt, valueLengthAt, roomAt, width] = [0, 1, 2, 3, 4, 5, 6] as const;
const deleted = -1;
const noRoom = -2;
const firstEntries = 64;
/** A reset replaces a hash table of which less than this was used. */
const minUsedShare = 1 / 64;
const minChunkBytes = 8 * 1024;
const maxChunkBytes = 256 * 1024;
/** Secret, so that clients cannot choose colliding keys. */
const seed = randomInt(2 ** 31);

export function hashOfKey(key: Bytes): number {
  let hash = seed;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ (key[at] as number), 0x5bd1e995);
    hash ^= hash >>> 15;
  }
  return hash;
}

interface Chunk {
  readonly memory: ArrayBufferLike;
  readonly all: Bytes;
  readonly isSealed: boolean;
}

/** The entries of a table in two buffers, which can be transferred to another thread. */
export interface PackedEntries {
  /** Each key, followed by its value. */
  readonly memory: ArrayBuffer;
  /** Of each key and its value, in turn. */
  readonly lengths: Int32Array<ArrayBuffer>;
}

export class EntryTable {
  /** Entries are numbered from 0 in order of first insertion. */
  size = 0;
  /** Memory used, including replaced values. */
  bytes = 0;
  /** Open-addressing hash slots, at most half full. Each holds an entry number plus 1, or 0 if it is empty. */
  private slots = new Int32Array(2 * firstEntries);
  private numbers = new Int32Array(width * firstEntries);
  private readonly chunks: Chunk[] = [];
  /** Chunks from before the last `reset`. The last one is used first. */
  private spare: Chunk[] = [];
  /** The chunk that takes new entries, and how much of it is used. */
  private current = -1;
  private used = 0;

  /** Uses `earlier` if its size suits. New memory costs more in page faults than the copy itself. */
  pack(earlier?: ArrayBuffer): PackedEntries {
    const lengths = new Int32Array(2 * this.size);
    let bytes = 0;
    for (let entry = 0; entry < this.size; entry++) {
      lengths[2 * entry] = this.number(entry, keyLengthAt);
      lengths[2 * entry + 1] = this.number(entry, valueLengthAt);
      bytes += this.lengthOf(entry);
    }
    const suits = earlier !== undefined && bytes <= earlier.byteLength && earlier.byteLength <= 4 * bytes;
    const memory = suits ? earlier : Buffer.allocUnsafeSlow(2 * bytes).buffer;
    const all = new Uint8Array(memory);
    for (let [entry, offset] = [0, 0]; entry < this.size; offset += this.lengthOf(entry++))
      all.set(this.view(entry, 0, this.lengthOf(entry)), offset);
    return { memory, lengths };
  }

  /** The entry with this key, or -1. */
  find(key: Bytes, hash: number): number {
    return (this.slots[this.slotOf(key, hash)] as number) - 1;
  }

  /** Copies the key and the value. */
  set(key: Bytes, value: Bytes | undefined): void {
    const entry = this.reserve(key, value?.length ?? deleted);
    if (value !== undefined) this.chunkOf(entry).all.set(value, this.number(entry, offsetAt) + key.length);
  }

  /** Equivalent to `set(key, rowValue(version, document))`, with one copy fewer. */
  setRow(key: Bytes, version: number, document: Bytes): void {
    const entry = this.reserve(key, rowValueBytes(document));
    writeRowValue(this.chunkOf(entry).all, this.number(entry, offsetAt) + key.length, version, document);
  }

  /** Like `set`, without copying. */
  adopt({ memory, offset, key, value }: SealedWrite): void {
    if (this.chunks.at(-1)?.memory !== memory)
      this.chunks.push({ memory, all: new Uint8Array(memory), isSealed: true });
    const entry = this.entryFor(key);
    const line = entry * width;
    const { numbers } = this;
    numbers[line + chunkAt] = this.chunks.length - 1;
    numbers[line + offsetAt] = offset;
    numbers[line + valueLengthAt] = value.length;
    numbers[line + roomAt] = noRoom;
    this.bytes += this.lengthOf(entry);
  }

  /**
   * Removes all entries, and keeps about as much memory as they used. A batch outlives the young generation, so only a
   * full garbage collection would free its buffers, and V8 starts one after every 64 MB of them.
   */
  reset(): void {
    const reusable = this.chunks.splice(0).filter(({ all, isSealed }) => !isSealed && all.length <= maxChunkBytes);
    const unused = this.spare.slice(Math.max(0, this.spare.length - reusable.length));
    this.spare = [...unused, ...reusable.reverse()];
    if (this.size < minUsedShare * this.slots.length) {
      this.slots = new Int32Array(2 * firstEntries);
      this.numbers = new Int32Array(width * firstEntries);
    } else this.slots.fill(0);
    this.size = 0;
    this.bytes = 0;
    this.current = -1;
  }

  key(entry: number): Bytes {
    return this.view(entry, 0, this.number(entry, keyLengthAt));
  }

  firstByte(entry: number): number | undefined {
    return this.chunkOf(entry).all[this.number(entry, offsetAt)];
  }

  /** Returns undefined for a deletion. */
  value(entry: number): Bytes | undefined {
    const length = this.number(entry, valueLengthAt);
    return length === deleted ? undefined : this.view(entry, this.number(entry, keyLengthAt), length);
  }

  /** Of the key and the value together. */
  private lengthOf(entry: number): number {
    return this.number(entry, keyLengthAt) + Math.max(0, this.number(entry, valueLengthAt));
  }

  /** Returns the key's entry, with space for a value of this length. */
  private reserve(key: Bytes, valueLength: number): number {
    const entry = this.entryFor(key);
    const line = entry * width;
    this.numbers[line + valueLengthAt] = valueLength;
    if (valueLength <= this.number(entry, roomAt)) return entry;
    const size = key.length + Math.max(0, valueLength);
    const chunk = this.chunkFor(size);
    const { numbers, used } = this;
    for (let at = 0; at < key.length; at++) chunk[used + at] = key[at] as number;
    numbers[line + chunkAt] = this.current;
    numbers[line + offsetAt] = used;
    numbers[line + roomAt] = valueLength;
    this.used += size;
    this.bytes += size;
    return entry;
  }

  /** Finds the key's entry or adds one, which the caller must then place in a chunk. */
  private entryFor(key: Bytes): number {
    if (2 * this.size === this.slots.length) this.grow();
    const hash = hashOfKey(key);
    const slot = this.slotOf(key, hash);
    if (this.slots[slot] !== 0) return (this.slots[slot] as number) - 1;
    const line = this.size * width;
    this.numbers[line + hashAt] = hash;
    this.numbers[line + keyLengthAt] = key.length;
    this.numbers[line + roomAt] = noRoom;
    this.slots[slot] = ++this.size;
    return this.size - 1;
  }

  private number(entry: number, field: number): number {
    return this.numbers[entry * width + field] as number;
  }

  private chunkOf(entry: number): Chunk {
    return this.chunks[this.number(entry, chunkAt)] as Chunk;
  }

  private view(entry: number, from: number, length: number): Bytes {
    return new Uint8Array(this.chunkOf(entry).memory, this.number(entry, offsetAt) + from, length);
  }

  private slotOf(key: Bytes, hash: number): number {
    const mask = this.slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const entry = (this.slots[slot] as number) - 1;
      if (entry < 0 || (this.number(entry, hashAt) === hash && this.hasKey(entry, key))) return slot;
    }
  }

  private hasKey(entry: number, key: Bytes): boolean {
    if (this.number(entry, keyLengthAt) !== key.length) return false;
    const { all } = this.chunkOf(entry);
    const offset = this.number(entry, offsetAt);
    for (let at = 0; at < key.length; at++) if (all[offset + at] !== key[at]) return false;
    return true;
  }

  private chunkFor(size: number): Bytes {
    const last = this.current < 0 ? undefined : this.chunks[this.current]?.all;
    if (last !== undefined && this.used + size <= last.length) return last;
    const chunk = size <= (this.spare.at(-1)?.all.length ?? -1) ? (this.spare.pop() as Chunk) : this.newChunk(size);
    this.current = this.chunks.push(chunk) - 1;
    this.used = 0;
    return chunk.all;
  }

  private newChunk(minBytes: number): Chunk {
    const usual = Math.min(maxChunkBytes, Math.max(minChunkBytes, this.bytes));
    const memory = Buffer.allocUnsafeSlow(Math.max(minBytes, usual)).buffer;
    return { memory, all: new Uint8Array(memory), isSealed: false };
  }

  private grow(): void {
    const { numbers } = this;
    this.numbers = new Int32Array(4 * numbers.length);
    this.numbers.set(numbers);
    this.slots = new Int32Array(4 * this.slots.length);
    const mask = this.slots.length - 1;
    for (let entry = 0; entry < this.size; entry++) {
      let slot = this.number(entry, hashAt) & mask;
      while (this.slots[slot] !== 0) slot = (slot + 1) & mask;
      this.slots[slot] = entry + 1;
    }
  }
}
