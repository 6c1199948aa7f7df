// Tracks the build progress of a replica's indexes: rows before `cursor` are indexed.
// Progress is stored in the replica's metadata. Earlier releases drop some or all of it on rewrite, so an index that one
// of them has written to is rebuilt.

import { type Bytes, compareBytes, emptyBytes } from "../../base/kernel/bytes.js";
import type { IndexDef, PositionRange } from "../table/table.js";

export interface Coverage {
  readonly index: number;
  /** The position up to which rows are indexed; undefined if all are. */
  readonly cursor: Bytes | undefined;
  /** The rows from `cursor` on have the entries of an earlier release; see `query/former-spellings.ts`. */
  readonly isRebuild?: true;
  /** How far this replica, as primary, has rechecked a unique index of an earlier release, and what it found. */
  readonly rechecked?: { readonly cursor: Bytes; readonly duplicates: readonly string[] };
}

/** The coverage of an empty replica, whose indexes are complete. */
export function completeCoverage(defs: readonly IndexDef[]): readonly Coverage[] {
  return defs.map(({ id }) => ({ index: id, cursor: undefined }));
}

/** Starts coverage for new indexes and removes that of dropped ones. */
export function adjustCoverage(known: readonly Coverage[], defs: readonly IndexDef[]): readonly Coverage[] {
  const same = known.length === defs.length && defs.every(({ id }, at) => known[at]?.index === id);
  if (same) return known;
  return defs.map(({ id }) => known.find(({ index }) => index === id) ?? { index: id, cursor: emptyBytes });
}

export function isCovered(known: readonly Coverage[], index: number): boolean {
  return known.some((one) => one.index === index && one.cursor === undefined);
}

/** Whether all rows have entries, if only those of an earlier release. */
export function hasAllEntries(known: readonly Coverage[], index: number): boolean {
  return known.some((one) => one.index === index && (one.cursor === undefined || one.isRebuild === true));
}

/** `cursor` is undefined once all rows are indexed. */
export function advanceCoverage({ isRebuild, ...rest }: Coverage, cursor: Bytes | undefined): Coverage {
  return { ...rest, cursor, ...(isRebuild && cursor !== undefined && { isRebuild }) };
}

/** Makes the build of an index pass `position` again. */
export function rewindCoverage({ index, cursor }: Coverage, position: Bytes): Coverage {
  return { index, cursor: cursor === undefined || compareBytes(cursor, position) > 0 ? position.slice() : cursor };
}

/** Restricts coverage to `range`, for a split. */
export function coverageWithin(known: readonly Coverage[], range: PositionRange): readonly Coverage[] {
  return known.map((one) => {
    const { cursor } = one;
    const isDone = cursor === undefined || (range.to !== undefined && compareBytes(cursor, range.to) >= 0);
    return isDone ? advanceCoverage(one, undefined) : one;
  });
}

/** Combines the coverage of a replica and its right neighbour, for a merge. */
export function joinCoverage(left: readonly Coverage[], right: readonly Coverage[], at: Bytes): readonly Coverage[] {
  return left.map((one) => {
    const other = right.find(({ index }) => index === one.index) ?? { cursor: at };
    const cursor = one.cursor ?? (other.cursor && compareBytes(other.cursor, at) < 0 ? at : other.cursor);
    const { isRebuild: _, ...rest } = one;
    const isRebuild = hasAllEntries(left, one.index) && hasAllEntries(right, one.index);
    return advanceCoverage({ ...rest, ...(isRebuild && { isRebuild }) }, cursor);
  });
}

/** Releases up to 0.3 read and keep only the first two elements. */
export function encodeCoverage(known: readonly Coverage[]): object {
  const indexes = known.map(({ index, cursor = null, isRebuild, rechecked }) => [
    ...[index, isRebuild ? null : cursor, cursor],
    ...(rechecked === undefined ? [] : [rechecked.cursor, rechecked.duplicates]),
  ]);
  return known.length === 0 ? {} : { indexes };
}

/** Corrupt or missing metadata yields no coverage, so that the indexes are rebuilt. */
export function readCoverage(kept: unknown): readonly Coverage[] {
  if (!Array.isArray(kept)) return [];
  return (kept as readonly unknown[]).flatMap((one): Coverage[] => {
    if (!Array.isArray(one)) return [];
    const [index, formerCursor, cursor = emptyBytes, recheckedTo, duplicates] = one as readonly unknown[];
    if (typeof index !== "number" || !isCursor(formerCursor) || !isCursor(cursor)) return [];
    const isRebuild = formerCursor === null && cursor !== null;
    const coverage: Coverage = { index, cursor: cursor ?? undefined, ...(isRebuild && { isRebuild }) };
    if (!(recheckedTo instanceof Uint8Array) || !Array.isArray(duplicates)) return [coverage];
    return [{ ...coverage, rechecked: { cursor: recheckedTo, duplicates: duplicates.map(String) } }];
  });
}

function isCursor(given: unknown): given is Bytes | null {
  return given === null || given instanceof Uint8Array;
}
