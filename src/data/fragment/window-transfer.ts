// Reads a request window for another replica, and reassembles it there.
// A merge in release 0.3 could store an entry of many megabytes, so an entry that does not fit its message is sent in
// pieces. An entry's key is its number (eight bytes). A piece's key adds the offset of its end and the entry's size
// (u32 each). Either key is a cursor for what follows it.

import { afterBytes, type Bytes, joinBytes, sameBytes, write32 } from "../../base/kernel/bytes.js";
import type { StoreClear } from "../../base/kernel/effect.js";
import { invariant } from "../../base/kernel/invariant.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { lsnOfWindowKey, windowKey, windowRange } from "./layout.js";
import { maxPageBytes } from "./message-sizes.js";
import { type Store, walk } from "./store.js";

const numberBytes = 8;

export interface WindowSink {
  /** Whether the message has room for an entry of this size. It must always have room for a page. */
  fits(bytes: number): boolean;
  /** Copies an entry or piece. Returns whether the message is full. */
  add(key: Bytes, value: Bytes): boolean;
}

/** The store keys that remain after the cursor `after`. */
export function windowKeysAfter(fragment: FragmentId, after: Bytes): StoreClear {
  const range = windowRange(fragment);
  const last = parseKey(after);
  const lastKey = joinBytes(range.from.subarray(0, -numberBytes), last.entry);
  const from = after.length === 0 ? range.from : last.end < last.size ? lastKey : afterBytes(lastKey);
  return { from, to: range.to };
}

/** Reads from the cursor `after`, which is empty at first. Returns the next cursor, or undefined at the end. */
export function readWindow(store: Store, fragment: FragmentId, after: Bytes, sink: WindowSink): Bytes | undefined {
  const { from, to } = windowKeysAfter(fragment, after);
  const last = parseKey(after);
  let next: Bytes | undefined;
  walk(store, from, to, (stored, keyLength) => {
    const key = stored.subarray(keyLength - numberBytes, keyLength);
    const value = stored.subarray(keyLength);
    const start = value.length === last.size && sameBytes(key, last.entry) ? last.end : 0;
    if (start > 0 || !sink.fits(value.length)) {
      const end = Math.min(value.length, start + maxPageBytes());
      next = pieceKey(key, end, value.length);
      sink.add(next, value.subarray(start, end));
    } else if (sink.add(key, value)) next = Uint8Array.from(key);
    return next === undefined;
  });
  return next;
}

export function isPieceKey(key: Bytes): boolean {
  return key.length > numberBytes;
}

/** Pieces are collected in memory, so an interrupted transfer resumes at the start of an unfinished entry. */
export function resumableCursor(cursor: Bytes): Bytes {
  const { entry, end, size } = parseKey(cursor);
  return end < size ? windowKey(0, lsnOfWindowKey(entry) - 1).subarray(-numberBytes) : entry;
}

/** The pieces that a destination has received of the current entry. */
export interface Assembly {
  pieces?: Bytes[] | undefined;
}

/** Returns the entry once it is complete. If the source evicts an entry meanwhile, its pieces are dropped. */
export function assemble(assembly: Assembly, key: Bytes, value: Bytes): { number: number; value: Bytes } | undefined {
  const { entry, end, size } = parseKey(key);
  const number = lsnOfWindowKey(entry);
  if (!isPieceKey(key)) return { number, value };
  const pieces = end === value.length ? [value] : [...(assembly.pieces ?? []), value];
  assembly.pieces = end < size ? pieces : undefined;
  if (end < size) return undefined;
  const whole = joinBytes(...pieces);
  invariant(whole.length === size, "the pieces of a window entry arrive in order");
  return { number, value: whole };
}

function pieceKey(entry: Bytes, end: number, size: number): Bytes {
  const key = joinBytes(entry, new Uint8Array(8));
  write32(key, numberBytes, end);
  write32(key, numberBytes + 4, size);
  return key;
}

function parseKey(key: Bytes): { readonly entry: Bytes; readonly end: number; readonly size: number } {
  if (key.length !== numberBytes + 8) return { entry: key, end: 0, size: 0 };
  const view = new DataView(key.buffer, key.byteOffset + numberBytes, 8);
  return { entry: key.subarray(0, numberBytes), end: view.getUint32(0), size: view.getUint32(4) };
}
