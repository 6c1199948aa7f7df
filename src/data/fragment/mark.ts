// Encodes the trailer of a split or merge record.
// It contains everything a replica needs besides its store, so all replicas apply it identically.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { Position } from "../table/table.js";

/** Rows at or above `at` move to the fragment `child`. */
export interface SplitMark {
  readonly kind: "split";
  readonly child: FragmentId;
  readonly at: Position;
}

/** This fragment takes over the rows of its right neighbour, which was sealed at `rightLsn`. */
export interface AbsorbMark {
  readonly kind: "absorb";
  readonly right: FragmentId;
  readonly rightLsn: number;
  /** Hash of the right neighbour's last record. */
  readonly rightHash: Bytes;
  /** The LSN of the preceding record. A merge record skips all LSNs that the right neighbour has used. */
  readonly after: number;
}

export type Mark = SplitMark | AbsorbMark;

const hashBytes = 8;

export function markBytes(mark: Mark | undefined): number {
  if (mark === undefined) return 0;
  return mark.kind === "split" ? 8 + 2 + mark.at.length : 8 + 8 + 8 + hashBytes;
}

/** Fills `markBytes(mark)` bytes of `into` from `start`. */
export function writeMark(into: Bytes, start: number, mark: Mark): void {
  const view = new DataView(into.buffer, into.byteOffset, into.byteLength);
  if (mark.kind === "split") {
    view.setFloat64(start, mark.child);
    view.setUint16(start + 8, mark.at.length);
    into.set(mark.at, start + 10);
    return;
  }
  view.setFloat64(start, mark.right);
  view.setFloat64(start + 8, mark.rightLsn);
  view.setFloat64(start + 16, mark.after);
  into.set(mark.rightHash, start + 24);
}

/** Throws a RangeError if the bytes are truncated. */
export function readMark(kind: Mark["kind"], from: Bytes, start: number): Mark {
  const view = new DataView(from.buffer, from.byteOffset, from.byteLength);
  if (kind === "split") {
    const length = view.getUint16(start + 8);
    return { kind, child: view.getFloat64(start), at: from.slice(start + 10, start + 10 + length) };
  }
  return {
    kind,
    right: view.getFloat64(start),
    rightLsn: view.getFloat64(start + 8),
    after: view.getFloat64(start + 16),
    rightHash: from.slice(start + 24, start + 24 + hashBytes),
  };
}
