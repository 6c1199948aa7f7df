// Tracks the missing ranges of a replica that took over before it had all rows.
// A sparse replica starts with the request window and log position at a base LSN and applies all later records.
// Untouched rows are `missing` until they are pulled from a complete replica at or beyond that LSN.
// - A position in a missing range is marked when written or pulled individually. Its local state is then authoritative.
// - A pull never overwrites a marked position, because pulled data is not newer. Deleted rows thus stay deleted.
// - One commit stores a pulled range, clears its marks and removes it from `missing`.
// - `missing` has sorted, disjoint, non-empty ranges: at most `missingRanges`, as it is written with every record.

import type { StoreClear, StoreWrite } from "../../base/kernel/effect.js";
import type { Position, PositionRange } from "../table/table.js";
import { markKey, markRange, rowKey } from "./layout.js";
import { contains, intersect, withoutRange } from "./range.js";
import type { RowChange } from "./record.js";

export type Missing = readonly PositionRange[];
/** A position and its stored value, or undefined if the source has no such row. */
export type Pulled = readonly [position: Position, value: Uint8Array | undefined];

/** Maximum number of disjoint ranges that a partially copied replica may lack. */
export const missingRanges = 32;
const markValue = Uint8Array.of(1);

export function isMissing(missing: Missing, position: Position): boolean {
  return missing.some((range) => contains(range, position));
}

/** The first missing part of `range`, in scan order. */
export function nextMissing(missing: Missing, range: PositionRange, reverse: boolean): PositionRange | undefined {
  for (const candidate of reverse ? missing.toReversed() : missing) {
    const common = intersect(candidate, range);
    if (common !== undefined) return common;
  }
  return undefined;
}

/** The whole missing range that holds `part`. */
export function around(missing: Missing, part: PositionRange): PositionRange {
  return missing.find((range) => intersect(range, part) !== undefined) ?? part;
}

/** Marks the positions in missing ranges that a record changes, so that a pull cannot overwrite them. */
export function markWrites(prefix: number, missing: Missing, changes: readonly RowChange[]): StoreWrite[] {
  if (missing.length === 0) return [];
  return changes
    .filter(({ position }) => isMissing(missing, position))
    .map(({ position }) => ({ key: markKey(prefix, position), value: markValue }));
}

export interface Merge {
  readonly writes: StoreWrite[];
  readonly clears: readonly StoreClear[];
  readonly missing: Missing;
  readonly rows: number;
  readonly bytes: number;
}

/** Merges pulled data into a replica: individual positions, and all of the source's rows in `covered`. */
export function mergePulled(
  prefix: number,
  missing: Missing,
  pulled: { readonly single: readonly Pulled[]; readonly rows: readonly Pulled[]; readonly covered?: PositionRange },
  isMarked: (position: Position) => boolean,
): Merge {
  const writes: StoreWrite[] = [];
  let rows = 0;
  let bytes = 0;
  const take = ([position, value]: Pulled): boolean => {
    if (!isMissing(missing, position) || isMarked(position)) return false;
    if (value === undefined) return true;
    writes.push({ key: rowKey(prefix, position), value });
    rows++;
    bytes += position.length + value.length;
    return true;
  };
  const { covered } = pulled;
  for (const row of pulled.rows) if (covered !== undefined && contains(covered, row[0])) take(row);
  for (const row of pulled.single) {
    if (covered !== undefined && contains(covered, row[0])) continue;
    if (take(row)) writes.push({ key: markKey(prefix, row[0]), value: markValue });
  }
  if (covered === undefined) return { writes, clears: [], missing, rows, bytes };
  return {
    writes,
    clears: [markRange(prefix, covered)],
    missing: withoutRange(missing, covered),
    rows,
    bytes,
  };
}
