// Encodes messages on a node's shared subject. Each contains complete records of several fragments.
// - Messages are numbered from the last barrier (empty, number 0), and each contains its predecessor's sequence.
// - The checksum covers only the directory. Records have their own, so a reader hashes only those it needs, once.

import { allocate, type Bytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { FragmentId } from "../../base/names/subjects.js";

export interface SharedEntry {
  readonly fragment: FragmentId;
  /** The stream sequence of the anchor record, which points here from the fragment's own subject. */
  readonly anchorSeq: number;
  /** The record's LSN, or `released`. */
  readonly lsn: number;
  readonly bytes: Bytes;
}

/** The LSN of an empty entry which tells readers that the fragment's run of shared records has ended. */
export const released = 0;

export interface SharedMessage {
  readonly number: number;
  readonly previousSeq: number;
  readonly entries: readonly SharedEntry[];
}

const magic = 0x46535331; // "FSS1"
const headBytes = 4 + 4 + 8 + 8;
const lineBytes = 8 + 8 + 8 + 4;
const checksumBytes = 4;

/** Bytes that an entry adds to a message. */
export function entryBytes({ bytes }: SharedEntry): number {
  return lineBytes + bytes.length;
}

/** Encodes a barrier: an empty message that makes the previous writer's next append fail. */
export function encodeBarrier(previousSeq: number, hash: Hash): Bytes {
  return encodeShared({ number: 0, previousSeq, entries: [] }, hash);
}

export function encodeShared({ number, previousSeq, entries }: SharedMessage, hash: Hash): Bytes {
  const bytes = allocate(entries.reduce((sum, entry) => sum + entryBytes(entry), headBytes + checksumBytes));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  view.setUint32(0, magic);
  view.setUint32(4, entries.length);
  view.setFloat64(8, number);
  view.setFloat64(16, previousSeq);
  let line = headBytes;
  let at = headBytes + entries.length * lineBytes + checksumBytes;
  for (const entry of entries) {
    view.setFloat64(line, entry.fragment);
    view.setFloat64(line + 8, entry.anchorSeq);
    view.setFloat64(line + 16, entry.lsn);
    view.setUint32(line + 24, entry.bytes.length);
    bytes.set(entry.bytes, at);
    line += lineBytes;
    at += entry.bytes.length;
  }
  view.setUint32(line, hash.h32(bytes.subarray(0, line)));
  return bytes;
}

/** Records are returned as unvalidated views of `bytes`. Other corruption yields a fault, never an exception. */
export function decodeShared(bytes: Bytes, hash: Hash): Result<SharedMessage> {
  const { buffer, byteOffset, length } = bytes;
  const view = new DataView(buffer, byteOffset, length);
  if (length < headBytes || view.getUint32(0) !== magic) return fail("UNDECODABLE", "not a shared log message");
  const end = headBytes + view.getUint32(4) * lineBytes;
  if (end + checksumBytes > length || view.getUint32(end) !== hash.h32(bytes.subarray(0, end)))
    return fail("UNDECODABLE", "the checksum of the message's directory does not match");
  const entries: SharedEntry[] = [];
  let at = end + checksumBytes;
  for (let line = headBytes; line < end; line += lineBytes) {
    const size = view.getUint32(line + 24);
    if (at + size > length) return fail("UNDECODABLE", "the message is truncated");
    entries.push({
      fragment: view.getFloat64(line),
      anchorSeq: view.getFloat64(line + 8),
      lsn: view.getFloat64(line + 16),
      bytes: new Uint8Array(buffer, byteOffset + at, size),
    });
    at += size;
  }
  return ok({ number: view.getFloat64(8), previousSeq: view.getFloat64(16), entries });
}
