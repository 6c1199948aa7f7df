// Checksums detect damage to stored values, since LMDB does not verify what it reads. Each value is followed by zlib's
// CRC-32 in four big-endian bytes.
// - The checksum covers key and value, so a value under the wrong key is detected too.
// - Copies transfer it with sealed rows, so it is also part of the protocol between nodes.

import { crc32 } from "node:zlib";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import { sealBytes } from "../../src/data/fragment/sealed-write.js";

const checksumBytes = sealBytes;
/** The checksum of a compressed value has these bits inverted. */
export const compressedMask = 0xffffffff;

/** A copy of the value, followed by its checksum. */
export function withChecksum(key: Bytes, value: Bytes): Buffer {
  const sealed = Buffer.allocUnsafe(value.length + checksumBytes);
  sealed.set(value);
  sealed.writeInt32BE(checksum(key, value) | 0, value.length);
  return sealed;
}

/** `entry` is the key followed by the value; `sealed` is the value followed by space for the checksum. */
export function writeChecksum(entry: Bytes, sealed: Bytes): void {
  const sum = crc32(entry);
  for (let at = 0; at < checksumBytes; at++) sealed[sealed.length - 1 - at] = sum >>> (8 * at);
}

/** Returns a view of the value without its checksum, or undefined if it is damaged. */
export function checkedValue(key: Bytes, sealed: Buffer, mask = 0): Bytes | undefined {
  const length = sealed.length - checksumBytes;
  if (length < 0) return undefined;
  const value = sealed.subarray(0, length);
  return (checksum(key, value) ^ mask) === sealed.readInt32BE(length) ? value : undefined;
}

/**
 * Key and value are usually contiguous and then need only one CRC call; each call costs as much as checksumming
 * hundreds of bytes. An empty value is skipped, because zlib resets the checksum when given a null pointer.
 */
function checksum(key: Bytes, value: Bytes): number {
  if (value.length === 0) return crc32(key);
  const isBehind = key.buffer === value.buffer && key.byteOffset + key.length === value.byteOffset;
  return isBehind
    ? crc32(new Uint8Array(key.buffer, key.byteOffset, key.length + value.length))
    : crc32(value, crc32(key));
}

/** Wraps the bytes in a Buffer for lmdb, without copying. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
