// Encodes store entries for transfer between replicas as one block, which avoids an object per byte string.
// An entry is u16 key length, u32 value length (big-endian), key, value. The key is a keyspace byte followed by the
// position or the request window's LSN.
// Corruption yields a fault, never an exception: the block's digest (XXH64) is verified before entries are read.

import type { Bytes } from "../kernel/bytes.js";
import { fail, ok, type Result } from "../kernel/fault.js";
import type { Hash } from "../kernel/hash.js";
import type { StoreEntry } from "./store.js";

export const rowsPart = 0;
export const windowKeyspace = 1;
/** The bitmap of matched fingerprints (`delta.ts`), which is sent only in reply to them. */
export const matchesPart = 2;

const headBytes = 6;

/** Appends entries to a block. `bytes` is the block's current size. */
export interface ChunkWriter {
  readonly bytes: number;
  readonly count: number;
  /** Copies an entry into the block. `key` excludes the prefix that the receiver adds. */
  add(keyspace: number, key: Bytes, value: Bytes): void;
  /** Returns the encoded entries without copying. The bytes are valid until the next `add`. */
  block(): Bytes;
}

export function chunkWriter(expectedBytes: number): ChunkWriter {
  let buffer = new Uint8Array(expectedBytes);
  let view = new DataView(buffer.buffer);
  let at = 0;
  let count = 0;
  function reserve(more: number): void {
    if (at + more <= buffer.length) return;
    const grown = new Uint8Array(Math.max(buffer.length * 2, at + more));
    grown.set(buffer.subarray(0, at));
    buffer = grown;
    view = new DataView(buffer.buffer);
  }
  return {
    get bytes() {
      return at;
    },
    get count() {
      return count;
    },
    add(keyspace, key, value) {
      reserve(headBytes + 1 + key.length + value.length);
      view.setUint16(at, key.length + 1);
      view.setUint32(at + 2, value.length);
      buffer[at + headBytes] = keyspace;
      buffer.set(key, at + headBytes + 1);
      buffer.set(value, at + headBytes + 1 + key.length);
      at += headBytes + 1 + key.length + value.length;
      count++;
    },
    block: () => buffer.subarray(0, at),
  };
}

/** Decodes the entries, which share memory with `block`. */
export function readChunk(block: Bytes): Result<StoreEntry[]> {
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  const entries: StoreEntry[] = [];
  let at = 0;
  while (at < block.length) {
    if (at + headBytes > block.length) return endsEarly;
    const keyEnd = at + headBytes + view.getUint16(at);
    const valueEnd = keyEnd + view.getUint32(at + 2);
    if (keyEnd === at + headBytes || valueEnd > block.length) return endsEarly;
    entries.push({ key: block.subarray(at + headBytes, keyEnd), value: block.subarray(keyEnd, valueEnd) });
    at = valueEnd;
  }
  return ok(entries);
}

const endsEarly = fail("UNDECODABLE", "the chunk is truncated");

export function chunkDigest(block: Bytes, hash: Hash): Bytes {
  const digest = new Uint8Array(8);
  new DataView(digest.buffer).setBigUint64(0, hash.h64(block));
  return digest;
}
