// Reads row positions from indexes, in row order and in bounded batches.
// - Entries of exact values are in row order and are merged while reading, so the cost is proportional to the page.
// - Entries of ranges are collected once, up to a limit beyond which a table scan is cheaper.

import { type Bytes, compareBytes, emptyBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreClear, StoreSpan } from "../../base/kernel/effect.js";
import { indexKey } from "../fragment/layout.js";
import { contains } from "../fragment/range.js";
import { type Store, spanOf, type Visit, walk } from "../fragment/store.js";
import type { Position, PositionRange } from "../table/table.js";
import { positionStart } from "./entries.js";
import type { Lookup } from "./plan.js";
import { prefixEnd } from "./value-key.js";

/** Maximum entries collected for a range. */
export const maxGathered = 4096;
/** Entries of parked rows that do not count towards that limit. */
const maxSkipped = 3 * maxGathered;

/** The entries with exactly these values, for the rows in `range`. */
export function entryRange(prefix: number, index: number, values: Bytes, { from, to }: PositionRange): StoreClear {
  return {
    from: indexKey(prefix, index, values, from),
    to: to === undefined ? indexKey(prefix, index, prefixEnd(values), emptyBytes) : indexKey(prefix, index, values, to),
  };
}

/** The entries that `gatherSpans` reads. */
export function rangeSpans(
  prefix: number,
  { index, spans }: Lookup,
  rows: PositionRange,
  hasParked = false,
): readonly StoreSpan[] {
  const keyOf = (values: Bytes): Bytes => indexKey(prefix, index.id, values, emptyBytes);
  const maxEntries = maxGathered + (hasParked ? maxSkipped : 0);
  return spans
    .filter(({ from, to }) => compareBytes(from, to) < 0)
    .map(({ from, to }) => ({ ...spanOf({ from: keyOf(from), to: keyOf(to) }, maxEntries), rows }));
}

/** The entries that `nextPositions` reads. */
export function exactSpans(
  prefix: number,
  lookups: readonly Lookup[],
  range: PositionRange,
  reverse: boolean,
  maxCount: number,
): readonly StoreSpan[] {
  const ranges = lookups.flatMap(({ index, exact }) =>
    exact.map((values) => entryRange(prefix, index.id, values, range)),
  );
  const each =
    ranges.length === 1 ? maxCount : Math.max(Math.min(8, maxCount), Math.ceil((maxCount * 2) / ranges.length));
  return ranges.map((keys) => ({ ...spanOf(keys, each, undefined, reverse), rows: range }));
}

/** Collects the sorted row positions in `range` for range lookups. Returns undefined if there are too many. */
export function gatherSpans(
  store: Store,
  prefix: number,
  lookups: readonly Lookup[],
  range: PositionRange,
  isParked?: (position: Position) => boolean,
): readonly Position[] | undefined {
  const found: Position[] = [];
  let left = maxGathered;
  let skipped = 0;
  for (const lookup of lookups)
    for (const { from, to } of rangeSpans(prefix, lookup, range)) {
      const gather: Visit = (entry, keyLength) => {
        const key = entry.subarray(0, keyLength);
        const position = key.subarray(positionStart(lookup.index, key));
        const maySkip = isParked?.(position) === true;
        if (contains(range, position)) found.push(position.slice());
        else if (maySkip && ++skipped <= maxSkipped) return true;
        return --left > 0;
      };
      walk(store, from, to, gather, range);
      if (left <= 0) return undefined;
    }
  return inOrder(found);
}

export interface Found {
  /** Distinct positions in scan order. They are views, so copy them before retaining them. */
  readonly positions: readonly Position[];
  /** The range contains no further positions. */
  readonly isAll: boolean;
}

/** Returns roughly `maxCount` further positions in `range`. `gathered` is the result of `gatherSpans`. */
export function nextPositions(
  store: Store,
  prefix: number,
  lookups: readonly Lookup[],
  gathered: readonly Position[],
  range: PositionRange,
  reverse: boolean,
  maxCount: number,
): Found {
  const found: Position[] = [];
  /** The results are complete up to this position, in scan order. */
  let edge: Position | undefined;
  const stopAt = (position: Position): void => {
    if (edge === undefined || compareBytes(position, edge) < 0 !== reverse) edge = position;
  };
  for (const { from, to, maxEntries } of exactSpans(prefix, lookups, range, reverse, maxCount)) {
    let count = 0;
    const start = from.length - range.from.length;
    for (const { key } of store.range(from, to, reverse, range)) {
      const position = key.subarray(start);
      found.push(position);
      if (++count < maxEntries) continue;
      stopAt(position);
      break;
    }
  }
  const own = within(gathered, range);
  const near = reverse ? own.slice(-maxCount) : own.slice(0, maxCount);
  found.push(...near);
  const last = reverse ? near[0] : near.at(-1);
  if (near.length < own.length && last !== undefined) stopAt(last);
  const all = inOrder(found);
  const limit = edge;
  const known =
    limit === undefined
      ? all
      : all.filter((position) => (reverse ? compareBytes(position, limit) >= 0 : compareBytes(position, limit) <= 0));
  return { positions: reverse ? known.reverse() : known, isAll: limit === undefined };
}

function within(positions: readonly Position[], range: PositionRange): readonly Position[] {
  const from = firstFrom(positions, range.from);
  return positions.slice(from, range.to === undefined ? undefined : firstFrom(positions, range.to));
}

function firstFrom(positions: readonly Position[], bound: Bytes): number {
  let low = 0;
  let high = positions.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(positions[middle] as Position, bound) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function inOrder(positions: Position[]): Position[] {
  if (positions.length < 2) return positions;
  positions.sort(compareBytes);
  return positions.filter((position, at) => at === 0 || !sameBytes(position, positions[at - 1] as Position));
}
