// Checksum. Owns the checksum of every stored value, which detects damage on disk.
// - The checksum is of key and value together: a value that turns up under another key is damage too.
// It is the CRC-32 of zlib, four bytes behind the value, big-endian; LMDB itself checks nothing that it reads.

import { crc32 } from "node:zlib";
import type { Bytes } from "../../src/kernel/bytes.js";

export const checksumBytes = 4;

/** `entry`: key and value as one. `sealed`: the value with room behind it. */
export function writeChecksum(entry: Bytes, sealed: Bytes): void {
  const sum = crc32(entry);
  for (let at = 0; at < checksumBytes; at++) sealed[sealed.length - 1 - at] = sum >>> (8 * at);
}

export function hasChecksum(entry: Bytes, sealed: Bytes): boolean {
  const { length } = sealed;
  let sum = 0;
  for (let at = length - checksumBytes; at < length; at++) sum = (sum << 8) | (sealed[at] as number);
  return length >= checksumBytes && crc32(entry) === sum >>> 0;
}

/** A view of the value inside, or undefined: it is damaged. */
export function checkedValue(key: Bytes, sealed: Buffer): Bytes | undefined {
  const length = sealed.length - checksumBytes;
  if (length < 0) return undefined;
  const value = sealed.subarray(0, length);
  return checksum(key, value) === sealed.readUInt32BE(length) ? value : undefined;
}

/** The same of an entry of `length` bytes whose sealed value lies right behind its key: key and value. */
export function checkedEntry(lent: Buffer, keyLength: number, length: number): Bytes | undefined {
  const end = length - checksumBytes;
  if (end < keyLength) return undefined;
  const entry = new Uint8Array(lent.buffer, lent.byteOffset, end);
  return crc32(entry) === lent.readUInt32BE(end) ? entry : undefined;
}

/**
 * What is read from a disk mostly has the value right behind its key: then one call does for both, and a call costs as much as some hundreds of bytes.
 * An empty value adds nothing: zlib forgets what came before it where it has no address.
 */
function checksum(key: Bytes, value: Bytes): number {
  if (value.length === 0) return crc32(key);
  const isBehind = key.buffer === value.buffer && key.byteOffset + key.length === value.byteOffset;
  return isBehind
    ? crc32(new Uint8Array(key.buffer, key.byteOffset, key.length + value.length))
    : crc32(value, crc32(key));
}

/** The same bytes, as lmdb wants them. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
