// Stores a row's expiry time as a reserved first field of its document.
// The log, copies, digests, backups and version 0.1 treat documents as opaque, so they all preserve it. A row without a
// TTL is stored unchanged and costs a check of three bytes.

import { type Bytes, joinBytes } from "../../base/kernel/bytes.js";

/** The field's name is U+0000, in its shortest encoding. */
const nameByte = 0x00;
/** Encoded size of the expiry field: a string header, a one-character name, a float64 header and the timestamp. */
const fieldBytes = 1 + 1 + 1 + 8;
/** The most that `withExpiry` adds: that field, a longer map header and an escaped name. */
export const maxExpiryBytes = fieldBytes + 2 + 1;
const fixedMap = 0x80;
const str8 = 0xd9;
const map16 = 0xde;
const map32 = 0xdf;
const maxFixedMapSize = 15;

const number = new DataView(new ArrayBuffer(8));

/** The expiry time of the document at `start`, in milliseconds since 1970, or Infinity. */
export function expiryOf(bytes: Bytes, start = 0): number {
  const at = start + headerBytes(bytes[start]);
  if (bytes[at + 1] !== nameByte || bytes[at] !== 0xa1 || bytes[at + 2] !== 0xcb) return Number.POSITIVE_INFINITY;
  for (let index = 0; index < 8; index++) number.setUint8(index, bytes[at + 3 + index] ?? 0);
  return number.getFloat64(0);
}

/** Converts a user's document to its stored form. `expiresMs` is Infinity for a row without a TTL. */
export function withExpiry(given: Bytes, expiresMs: number): Bytes {
  const document = escaped(given);
  if (expiresMs === Number.POSITIVE_INFINITY) return document;
  const head = headerBytes(document[0]);
  const header = mapHeader(fieldsIn(document) + 1);
  const stored = new Uint8Array(header.length + fieldBytes + document.length - head);
  stored.set(header);
  const at = header.length;
  stored[at] = 0xa1;
  stored[at + 1] = nameByte;
  stored[at + 2] = 0xcb;
  new DataView(stored.buffer).setFloat64(at + 3, expiresMs);
  stored.set(document.subarray(head), at + fieldBytes);
  return stored;
}

/** Removes the expiry field. A document without one is returned without copying. */
export function withoutExpiry(stored: Bytes): Bytes {
  if (expiryOf(stored) === Number.POSITIVE_INFINITY) return stored;
  const head = headerBytes(stored[0]);
  const header = mapHeader(fieldsIn(stored) - 1);
  const document = new Uint8Array(header.length + stored.length - head - fieldBytes);
  document.set(header);
  document.set(stored.subarray(head + fieldBytes), header.length);
  return document;
}

/** If the user's first field looks like an expiry time, its name gets a longer encoding that decodes the same. */
function escaped(document: Bytes): Bytes {
  if (expiryOf(document) === Number.POSITIVE_INFINITY) return document;
  const head = headerBytes(document[0]);
  return joinBytes(document.subarray(0, head), Uint8Array.of(str8, 1), document.subarray(head + 1));
}

function headerBytes(first: number | undefined): number {
  return first === map16 ? 3 : first === map32 ? 5 : 1;
}

function fieldsIn(document: Bytes): number {
  const [first = fixedMap, a = 0, b = 0, c = 0, d = 0] = document;
  if (first === map16) return a * 256 + b;
  if (first === map32) return ((a * 256 + b) * 256 + c) * 256 + d;
  return first - fixedMap;
}

function mapHeader(fields: number): Bytes {
  if (fields <= maxFixedMapSize) return Uint8Array.of(fixedMap + fields);
  if (fields <= 0xffff) return Uint8Array.of(map16, fields >> 8, fields & 0xff);
  return Uint8Array.of(map32, fields >>> 24, (fields >> 16) & 0xff, (fields >> 8) & 0xff, fields & 0xff);
}
