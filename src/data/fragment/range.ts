// Operations on ranges of positions. `from` is inclusive; `to` is exclusive, or undefined if unbounded.

import { compareBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { Position, PositionRange } from "../table/table.js";

export function contains(range: PositionRange, position: Position): boolean {
  return compareBytes(range.from, position) <= 0 && (range.to === undefined || compareBytes(position, range.to) < 0);
}

export function sameRange(a: PositionRange, b: PositionRange): boolean {
  if (compareBytes(a.from, b.from) !== 0) return false;
  return a.to === undefined || b.to === undefined ? a.to === b.to : compareBytes(a.to, b.to) === 0;
}

/** Whether all of `part` lies in `range`. */
export function covers(range: PositionRange, part: PositionRange): boolean {
  if (compareBytes(range.from, part.from) > 0) return false;
  if (range.to === undefined) return true;
  return part.to !== undefined && compareBytes(part.to, range.to) <= 0;
}

/** The intersection, or undefined if it is empty. */
export function intersect(a: PositionRange, b: PositionRange): PositionRange | undefined {
  const from = compareBytes(a.from, b.from) >= 0 ? a.from : b.from;
  const to = earlierEnd(a.to, b.to);
  if (to !== undefined && compareBytes(from, to) >= 0) return undefined;
  return { from, to };
}

/** Clips `ranges` to `bounds`. */
export function within(ranges: readonly PositionRange[], bounds: PositionRange): readonly PositionRange[] {
  return ranges.flatMap((range) => intersect(range, bounds) ?? []);
}

/** Subtracts `gone` from `ranges`. */
export function withoutRange(ranges: readonly PositionRange[], gone: PositionRange): readonly PositionRange[] {
  return ranges.flatMap((range) => {
    const common = intersect(range, gone);
    if (common === undefined) return [range];
    const left: PositionRange[] = [];
    if (compareBytes(range.from, common.from) < 0) left.push({ from: range.from, to: common.from });
    if (common.to !== undefined && !endsAt(range, common.to)) left.push({ from: common.to, to: range.to });
    return left;
  });
}

/** Sorts the ranges and joins those that overlap. */
export function coalesce(ranges: readonly PositionRange[]): readonly PositionRange[] {
  const joined: PositionRange[] = [];
  for (const range of ranges.toSorted((a, b) => compareBytes(a.from, b.from))) {
    const last = joined.at(-1);
    if (last === undefined || !contains(last, range.from)) joined.push(range);
    else if (!covers(last, range)) joined[joined.length - 1] = { from: last.from, to: range.to };
  }
  return joined;
}

/** Finds the range that contains `position` among sorted, disjoint ones. */
export function rangeAround(sorted: readonly PositionRange[], position: Position): PositionRange | undefined {
  const range = sorted[countUpTo(sorted, position) - 1];
  return range !== undefined && contains(range, position) ? range : undefined;
}

/** Whether `range` overlaps any of the sorted, disjoint ranges. */
export function overlapsAny(sorted: readonly PositionRange[], range: PositionRange): boolean {
  const count = countUpTo(sorted, range.from);
  return sorted.slice(Math.max(0, count - 1), count + 1).some((near) => intersect(near, range) !== undefined);
}

/** The number of ranges that start at or before `position`. */
function countUpTo(sorted: readonly PositionRange[], position: Position): number {
  return countLeading(sorted, ({ from }) => compareBytes(from, position) <= 0);
}

/** Binary search: the number of elements that pass `test`, all of which must precede the others. */
export function countLeading<T>(sorted: readonly T[], test: (element: T) => boolean): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (test(sorted[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function endsAt({ to }: PositionRange, end: Position): boolean {
  return to !== undefined && sameBytes(to, end);
}

function earlierEnd(a: Position | undefined, b: Position | undefined): Position | undefined {
  if (a === undefined) return b;
  if (b === undefined) return a;
  return compareBytes(a, b) <= 0 ? a : b;
}
