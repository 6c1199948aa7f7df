// Compares, joins and allocates byte strings.

export type Bytes = Uint8Array;
export const emptyBytes: Bytes = new Uint8Array(0);

/** Lexicographic order, negative when `a` comes first. */
export function compareBytes(a: Bytes, b: Bytes): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

export function sameBytes(a: Bytes, b: Bytes): boolean {
  if (a.length !== b.length) return false;
  let at = 0;
  if (a.length > wordwiseBytes) {
    const [one, other] = [viewOf(a), viewOf(b)];
    for (; at + 4 <= a.length; at += 4) if (one.getInt32(at, true) !== other.getInt32(at, true)) return false;
  }
  for (; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

/** Above this length, comparing through a DataView is faster. */
const wordwiseBytes = 256;

function viewOf(bytes: Bytes): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Reads a big-endian unsigned integer of up to four bytes, without the cost of creating a DataView. */
export function readUnsigned(bytes: Bytes, start: number, size: number): number {
  let value = 0;
  for (let at = start; at < start + size; at++) value = (value << 8) | (bytes[at] as number);
  return value >>> 0;
}

/** Writes four big-endian bytes. */
export function write32(into: Bytes, at: number, value: number): void {
  into[at] = value >>> 24;
  into[at + 1] = value >>> 16;
  into[at + 2] = value >>> 8;
  into[at + 3] = value;
}

export function joinBytes(...parts: readonly Bytes[]): Bytes {
  const joined = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/** The smallest byte string above `bytes`. */
export function afterBytes(bytes: Bytes): Bytes {
  return joinBytes(bytes, new Uint8Array(1));
}

export function toHex(bytes: Bytes): string {
  let hex = "";
  for (const byte of bytes) hex += byte.toString(16).padStart(2, "0");
  return hex;
}

const slabBytes = 64 * 1024;
let slab = new ArrayBuffer(0);
let slabUsed = 0;

/**
 * Allocates zeroed, short-lived bytes. A separate buffer costs as much as copying several kilobytes, so small ones are
 * cut from a slab, which lives as long as any of them. Memory is never reused.
 */
export function allocate(size: number): Bytes {
  if (size > slabBytes / 4) return new Uint8Array(size);
  if (slabUsed + size > slab.byteLength) {
    slab = new ArrayBuffer(slabBytes);
    slabUsed = 0;
  }
  slabUsed += size;
  return new Uint8Array(slab, slabUsed - size, size);
}

/** Copies into a separate buffer. `Buffer.slice` returns a view, which would retain the whole message. */
export function copyBytes(bytes: Bytes, from = 0, to = bytes.length): Bytes {
  const copy = new Uint8Array(to - from);
  for (let at = from; at < to; at++) copy[at - from] = bytes[at] as number;
  return copy;
}

const longestPiece = 128;
/** Reusable scratch arrays, one per length. */
const codeLists: number[][] = [];

/**
 * One character per byte, giving map keys that sort like their bytes. Several times faster than TextDecoder on short
 * input.
 */
export function byteText(bytes: Bytes, from = 0, to = bytes.length): string {
  const length = Math.min(to - from, longestPiece);
  while (codeLists.length <= length) codeLists.push(Array.from(codeLists, () => 0));
  const codes = codeLists[length] as number[];
  for (let at = 0; at < length; at++) codes[at] = bytes[from + at] as number;
  const piece = String.fromCharCode.apply(null, codes);
  return from + length === to ? piece : piece + byteText(bytes, from + length, to);
}
