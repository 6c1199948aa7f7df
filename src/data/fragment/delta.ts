// Lets a copy skip the rows that its destination already stores. The destination sends a fingerprint of each of its
// next rows. The source sends only its rows without a matching fingerprint, and a bitmap of the fingerprints that matched.
// A fingerprint covers position, version and document, so the age and origin of the destination's rows do not matter.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Hash } from "../../base/kernel/hash.js";

export const fingerprintBytes = 8;
/** Maximum fingerprints in one request. */
export const maxFingerprints = 1024;
/** Comparing this many bytes costs about as much as copying one. */
export const comparedPerCopied = 4;

/** A row is its position followed by its stored value. */
export function fingerprintsOf(rows: readonly Bytes[], hash: Hash): Bytes {
  const fingerprints = new Uint8Array(rows.length * fingerprintBytes);
  const view = new DataView(fingerprints.buffer);
  for (const [at, row] of rows.entries()) view.setBigUint64(at * fingerprintBytes, hash.h64(row));
  return fingerprints;
}

/** The source's side of the comparison. */
export class RowMatcher {
  readonly bitmap: Bytes;
  private readonly indexes = new Map<bigint, number>();

  constructor(
    fingerprints: Bytes,
    private readonly hash: Hash,
  ) {
    const count = Math.floor(fingerprints.length / fingerprintBytes);
    const view = new DataView(fingerprints.buffer, fingerprints.byteOffset, fingerprints.byteLength);
    for (let at = 0; at < count; at++) this.indexes.set(view.getBigUint64(at * fingerprintBytes), at);
    this.bitmap = new Uint8Array(Math.ceil(count / 8));
  }

  /** Whether the destination has this row. If so, its bit is set. */
  match(row: Bytes): boolean {
    const at = this.indexes.get(this.hash.h64(row));
    if (at !== undefined) this.bitmap[at >> 3] = (this.bitmap[at >> 3] ?? 0) | (1 << (at & 7));
    return at !== undefined;
  }
}

export function isMatched(bitmap: Bytes, at: number): boolean {
  return ((bitmap[at >> 3] ?? 0) & (1 << (at & 7))) !== 0;
}
