// Bytes. Owns comparison and joining of byte strings; nothing about their meaning.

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
  return a.length === b.length && compareBytes(a, b) === 0;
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
 * Zeroed bytes for what lives a short while. Memory of its own costs as much as copying some kilobytes, so small pieces are cut from a slab, which lives as long
 * as any of them. No piece is given twice.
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
