// Encodes values as index keys. Within a type, keys sort like `compareValues`, and equal values have equal keys.
// - The encoding is prefix-free, so the next field or the row's position follows without a separator.
// - Long values are truncated to `partBytes` and may share a key, so readers recheck the row.
// - List members are tagged, because filters distinguish them from scalars.
// - Objects and nested lists are not indexed.

import { type Bytes, byteText, compareBytes } from "../../base/kernel/bytes.js";
import type { Value } from "../query/query.js";
import { isFields } from "../query/value.js";

/** Maximum key bytes per field. Four fields, a position and the prefix fit into an LMDB key of 1,978 bytes. */
export const partBytes = 224;

/** The key of a row whose lists would need too many entries. Every lookup reads it. */
export const anyValue: Bytes = Uint8Array.of(0x01);
/** The placeholder for a missing field other than the first. */
export const noValue: Bytes = Uint8Array.of(0x02);

const code = { null: 0x10, boolean: 0x18, number: 0x20, string: 0x30, date: 0x40, bytes: 0x50 } as const;
const member = 0x80;
const end = 0x00;
/** Escapes 0x00 and 0x01 in strings and bytes, so that 0x00 can be the terminator. */
const escapeCode = 0x01;
const utf8 = new TextEncoder();
const number = new DataView(new ArrayBuffer(8));

/** Encodes a value, or a list member if `inList` is set. Returns undefined if it cannot be indexed. */
export function valueKey(value: Value, inList = false, maxBytes = partBytes): Bytes | undefined {
  const mark = inList ? member : 0;
  if (value === null) return Uint8Array.of(code.null + mark);
  if (typeof value === "boolean") return Uint8Array.of(code.boolean + mark, value ? 1 : 0);
  if (typeof value === "number") return numberKey(code.number + mark, value);
  if (typeof value === "string") return textKey(code.string + mark, value, true, maxBytes);
  if (value instanceof Date) return numberKey(code.date + mark, value.getTime());
  if (value instanceof Uint8Array) return escaped(code.bytes + mark, value, true, maxBytes);
  return undefined;
}

/** Converts the key of a value, or a bound of such keys, to that of a list member. */
export function asMember(key: Bytes): Bytes {
  return Uint8Array.from(key, (byte, at) => (at === 0 ? byte + member : byte));
}

/** Keys between two bounds: `from` inclusive, `to` exclusive. */
export interface KeySpan {
  readonly from: Bytes;
  readonly to: Bytes;
}

/** The keys of all scalars other than null. */
export const sortableKeys: KeySpan = { from: Uint8Array.of(code.boolean), to: Uint8Array.of(code.bytes + 1) };

/** The keys of all values of the same type as `key`. */
export function typeSpan([type = 0]: Bytes): KeySpan {
  return { from: Uint8Array.of(type), to: Uint8Array.of(type + 1) };
}

export function isStringKey(key: Bytes): boolean {
  return key[0] === code.string;
}

/** Whether several values share this key. */
export function isTruncated(key: Bytes): boolean {
  return key.length === partBytes && key.at(-1) !== end;
}

/** A key range that includes all values from `low` to `high`. A missing bound extends to the end of the type. */
export function spanBetween(low: Value | undefined, high: Value | undefined): KeySpan | undefined {
  const first = low === undefined ? undefined : valueKey(low);
  const last = high === undefined ? undefined : valueKey(high);
  const type = (first ?? last)?.[0];
  if (type === undefined || (first !== undefined && last !== undefined && first[0] !== last[0])) return undefined;
  if ((low !== undefined && first === undefined) || (high !== undefined && last === undefined)) return undefined;
  return { from: first ?? Uint8Array.of(type), to: last === undefined ? Uint8Array.of(type + 1) : prefixEnd(last) };
}

/** The key range of strings that start with `prefix`. */
export function spanOfPrefix(prefix: string): KeySpan {
  const from = textKey(code.string, prefix, false, partBytes);
  return { from, to: prefixEnd(from) };
}

/** The exclusive upper bound of keys that start with `prefix`, which must not consist only of 0xff. */
export function prefixEnd(prefix: Bytes): Bytes {
  let length = prefix.length;
  while (length > 1 && prefix[length - 1] === 0xff) length--;
  const next = prefix.slice(0, length);
  next[length - 1] = (next[length - 1] ?? 0) + 1;
  return next;
}

/** The end offset of the encoded value at `at`. */
export function endOfValueKey(key: Bytes, at: number): number {
  const type = (key[at] ?? 0) & ~member;
  if (type === code.number || type === code.date) return at + 9;
  if (type === code.boolean) return at + 2;
  if (type !== code.string && type !== code.bytes) return at + 1;
  const limit = at + partBytes;
  for (let next = at + 1; next < limit; next++) if (key[next] === end) return next + 1;
  return limit;
}

/**
 * The keys of a field: one for a scalar, one per distinct list member, or none if it cannot be indexed. A list is read
 * only until it has more than `max` keys.
 */
export function valueKeys(value: Value | undefined, max = Number.POSITIVE_INFINITY): readonly Bytes[] {
  if (value === undefined || (isFields(value) && !Array.isArray(value))) return [];
  if (!Array.isArray(value)) {
    const key = valueKey(value);
    return key === undefined ? [] : [key];
  }
  const seen = new Set<Value>();
  const keys = new Map<string, Bytes>();
  for (const element of value as readonly Value[]) {
    if (seen.size === seen.add(element).size) continue;
    const key = valueKey(element, true);
    if (key !== undefined && keys.set(byteText(key), key).size > max) break;
  }
  return [...keys.values()].sort(compareBytes);
}

/** IEEE 754 double, big-endian; the sign bit flipped, and all bits of negatives, so that bytes order like numbers. */
function numberKey(type: number, value: number): Bytes {
  number.setFloat64(0, value + 0);
  const high = number.getUint32(0);
  const isNegative = high >= 0x80000000;
  const key = new Uint8Array(9);
  key[0] = type;
  for (let at = 0; at < 8; at++) {
    const byte = number.getUint8(at);
    key[at + 1] = isNegative ? ~byte : at === 0 ? byte | 0x80 : byte;
  }
  return key;
}

function textKey(type: number, text: string, whole: boolean, maxBytes: number): Bytes {
  // Each UTF-16 code unit needs at least one byte, so the rest would be truncated anyway.
  const short = text.length > maxBytes ? text.slice(0, maxBytes) : text;
  return plainKey(type, short, whole, maxBytes) ?? escaped(type, utf8.encode(short), whole, maxBytes);
}

/** Fast path for short ASCII strings, which avoids TextEncoder. */
function plainKey(type: number, text: string, whole: boolean, maxBytes: number): Bytes | undefined {
  if (text.length > maxBytes - 2) return undefined;
  const key = new Uint8Array(text.length + (whole ? 2 : 1));
  key[0] = type;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit <= escapeCode || unit > 0x7f) return undefined;
    key[at + 1] = unit;
  }
  return key;
}

function escaped(type: number, bytes: Bytes, whole: boolean, maxBytes: number): Bytes {
  const key = new Uint8Array(Math.min(maxBytes, bytes.length * 2 + 2));
  key[0] = type;
  let at = 1;
  for (const byte of bytes) {
    if (at >= maxBytes) return key;
    if (byte <= escapeCode) {
      key[at++] = escapeCode;
      if (at < maxBytes) key[at++] = byte + 1;
    } else key[at++] = byte;
  }
  if (whole && at < maxBytes) key[at++] = end;
  return key.subarray(0, at);
}
