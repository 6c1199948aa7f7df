// Encodes store entries for transfer between replicas as one block, which avoids an object per byte string.
// An entry is u16 key length, u32 value length (big-endian), key, value. The key is a keyspace byte followed by the
// position or the request window's LSN.
// A sealed row is in the form in which the destination stores it: the key is its store key, and the store's checksum
// follows the value. It is sent only to a destination that has named its key prefix.
// A piece of a window entry follows an empty header, so that releases before 0.4 reject it instead of storing it.
// From cluster version 4, a block may be compressed. It then begins with a byte that no key length begins with.
// Corruption yields a fault, never an exception: the block's digest (XXH64) is verified before entries are read.

import { afterBytes, type Bytes, joinBytes, write32 } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { PositionRange } from "../table/table.js";
import { rowKeyspace } from "./layout.js";
import { intersect } from "./range.js";
import { type Seal, SealedWrite, sealBytes } from "./sealed-write.js";
import type { Compression, StoreEntry } from "./store.js";
import { isPieceKey } from "./window-transfer.js";

export const rowsPart = 0;
export const windowKeyspace = 1;
/** The bitmap of matched fingerprints (`delta.ts`), which is sent only in reply to them. */
export const matchesPart = 2;

const compressedMark = 0xff;
const headBytes = 6;
/** The key prefix and the checksum. */
const sealedRowExtraBytes = 4 + sealBytes;

/** The part of `range` that a copy has yet to read at `cursor`. */
export function rangeAfter(range: PositionRange, cursor: Bytes): PositionRange | undefined {
  if ((cursor[0] ?? rowsPart) !== rowsPart) return undefined;
  return cursor.length <= 1 ? range : intersect(range, { from: afterBytes(cursor.subarray(1)), to: undefined });
}

/** Appends entries to a block. `bytes` is their size, with sealed rows counted like plain ones. */
export interface ChunkWriter {
  readonly bytes: number;
  readonly count: number;
  /** Copies an entry into the block. `key` excludes the prefix that the receiver adds. */
  add(keyspace: number, key: Bytes, value: Bytes): void;
  /** Copies a stored row (key, then value) into the block as a sealed row with another key prefix. */
  addSealed(entry: Bytes, keyLength: number, prefix: number, seal: Seal): void;
  /** Returns the encoded entries without copying. The bytes are valid until the next `add`. */
  block(): Bytes;
}

export function chunkWriter(expectedBytes: number): ChunkWriter {
  let buffer = new Uint8Array(expectedBytes);
  let view = new DataView(buffer.buffer);
  let at = 0;
  let count = 0;
  let sealingBytes = 0;
  function reserve(more: number): void {
    if (at + more <= buffer.length) return;
    const grown = new Uint8Array(Math.max(buffer.length * 2, at + more));
    grown.set(buffer.subarray(0, at));
    buffer = grown;
    view = new DataView(buffer.buffer);
  }
  return {
    get bytes() {
      return at - sealingBytes;
    },
    get count() {
      return count;
    },
    add(keyspace, key, value) {
      if (keyspace === windowKeyspace && isPieceKey(key)) {
        reserve(headBytes);
        at += headBytes;
      }
      reserve(headBytes + 1 + key.length + value.length);
      view.setUint16(at, key.length + 1);
      view.setUint32(at + 2, value.length);
      buffer[at + headBytes] = keyspace;
      buffer.set(key, at + headBytes + 1);
      buffer.set(value, at + headBytes + 1 + key.length);
      at += headBytes + 1 + key.length + value.length;
      count++;
    },
    addSealed(entry, keyLength, prefix, seal) {
      reserve(headBytes + entry.length + sealBytes);
      view.setUint16(at, keyLength);
      view.setUint32(at + 2, entry.length - keyLength + sealBytes);
      const start = at + headBytes;
      buffer.set(entry, start);
      write32(buffer, start + 1, prefix);
      at = start + entry.length + sealBytes;
      seal(buffer.subarray(start, at - sealBytes), buffer.subarray(start, at));
      sealingBytes += sealedRowExtraBytes;
      count++;
    },
    block: () => buffer.subarray(0, at),
  };
}

/** Returns the block itself if compression does not shrink it. */
export function compressBlock(block: Bytes, compression: Compression | undefined): Bytes {
  const compressed = compression?.compress(block) ?? block;
  return compressed.length + 1 < block.length ? joinBytes(Uint8Array.of(compressedMark), compressed) : block;
}

/** Returns undefined if the block cannot be expanded. */
export function expandBlock(block: Bytes, compression: Compression | undefined): Bytes | undefined {
  return block[0] === compressedMark ? compression?.expand(block.subarray(1)) : block;
}

/** Decodes the entries, which share memory with `block`. A sealed row is returned as a `SealedWrite`. */
export function readChunk(block: Bytes): Result<StoreEntry[]> {
  const { buffer, byteOffset } = block;
  const view = new DataView(buffer, byteOffset, block.byteLength);
  const entries: StoreEntry[] = [];
  let at = 0;
  while (at < block.length) {
    if (at + headBytes < block.length && view.getUint16(at) === 0 && view.getUint32(at + 2) === 0) at += headBytes;
    if (at + headBytes > block.length) return endsEarly;
    const keyAt = at + headBytes;
    const keyEnd = keyAt + view.getUint16(at);
    const valueEnd = keyEnd + view.getUint32(at + 2);
    if (keyEnd === keyAt || valueEnd > block.length) return endsEarly;
    if (block[keyAt] !== rowKeyspace)
      entries.push({ key: block.subarray(keyAt, keyEnd), value: block.subarray(keyEnd, valueEnd) });
    else if (valueEnd - keyEnd < sealBytes) return endsEarly;
    else entries.push(new SealedWrite(buffer, byteOffset + keyAt, keyEnd - keyAt, valueEnd - keyEnd - sealBytes));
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
