// Maps a store's keys to its RocksDB instances. An extent gives a range of one table's rows, and the index entries of
// those rows, to an instance. All other keys are in the shared instance.
// - An instance may also hold keys that the extents give to another. They are never read.
// - Keys are strings with one character per byte, as in the overlay.

import { byteText } from "../../../src/base/kernel/bytes.js";
import { indexKeyspace, rowKeyspace } from "../../../src/data/fragment/layout.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { type KeyRange, subtract } from "../overlay.js";

/** The bounds are row keys. */
export interface Extent extends KeyRange {
  readonly instance: number;
}
/** Disjoint and in order. */
export type Extents = readonly Extent[];

/** A range of keys with the instances that may hold some of them. Only index entries have several. */
export interface Section extends KeyRange {
  readonly instances: readonly number[];
}

export const shared = 0;
/** The length of the keyspace and the table's prefix, with which the keys of rows and index entries begin. */
export const headLength = 5;
const [rowMark, indexMark] = [String.fromCharCode(rowKeyspace), String.fromCharCode(indexKeyspace)];

export function tableOf(key: string): string {
  return key.slice(1, headLength);
}

export function rowsOf(table: string, range?: PositionRange): KeyRange {
  const start = rowMark + table;
  return {
    from: range === undefined ? start : start + byteText(range.from),
    to: range?.to === undefined ? rowMark + tableAfter(table) : start + byteText(range.to),
  };
}

export function entriesOf(table: string): KeyRange {
  return { from: indexMark + table, to: indexMark + tableAfter(table) };
}

/** The key of the row that an index entry names. */
export function rowOfEntry(entry: string, positionLength: number): string {
  return rowMark + tableOf(entry) + entry.slice(entry.length - positionLength);
}

function tableAfter(table: string): string {
  const next = Buffer.from(table, "latin1");
  next.writeUInt32BE(next.readUInt32BE() + 1);
  return next.toString("latin1");
}

export function overlaps(a: KeyRange, b: KeyRange): boolean {
  return a.from < b.to && b.from < a.to;
}

function clip<R extends KeyRange>(range: R, { from, to }: KeyRange): R {
  return { ...range, from: range.from < from ? from : range.from, to: range.to > to ? to : range.to };
}

export function within(ranges: readonly KeyRange[], bounds: KeyRange): KeyRange[] {
  return ranges.filter((range) => overlaps(range, bounds)).map((range) => clip(range, bounds));
}

function byStart(a: KeyRange, b: KeyRange): number {
  return a.from < b.from ? -1 : 1;
}

/** The index of the first extent that ends after the key. */
function firstAfter(extents: Extents, key: string): number {
  let [low, high] = [0, extents.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((extents[middle] as Extent).to <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function extentAt(extents: Extents, row: string): Extent | undefined {
  const extent = extents[firstAfter(extents, row)];
  return extent !== undefined && extent.from <= row ? extent : undefined;
}

export function ownerOf(extents: Extents, row: string): number {
  return extentAt(extents, row)?.instance ?? shared;
}

/** Divides a range without gaps. */
export function partsOf(extents: Extents, range: KeyRange): Extent[] {
  const parts: Extent[] = [];
  let { from } = range;
  for (let at = firstAfter(extents, from); from < range.to; at++) {
    const next = extents[at];
    if (next === undefined || next.from >= range.to) return [...parts, { from, to: range.to, instance: shared }];
    if (from < next.from) parts.push({ from, to: next.from, instance: shared });
    parts.push(clip(next, range));
    from = next.to;
  }
  return parts;
}

export function ownersOf(extents: Extents, rows: KeyRange): number[] {
  return [...new Set(partsOf(extents, rows).map(({ instance }) => instance))];
}

/** The instance whose only extent is exactly this range. */
export function soleHolderOf(extents: Extents, rows: KeyRange): number | undefined {
  const [instance, other] = ownersOf(extents, rows);
  if (instance === undefined || instance === shared || other !== undefined) return undefined;
  const isSole = extents.every((one) => one.instance !== instance || (one.from === rows.from && one.to === rows.to));
  return isSole ? instance : undefined;
}

/** Divides any range of keys. With `rows`, it leaves out the instances that have no index entries of those rows. */
export function sectionsOf(extents: Extents, range: KeyRange, rows?: PositionRange): Section[] {
  const isOneTable = range.from.length >= headLength && range.to.startsWith(range.from.slice(0, headLength));
  const tables = isOneTable ? [tableOf(range.from)] : [...new Set(extents.map(({ from }) => tableOf(from)))];
  const indexed = (isOneTable && range.from[0] !== indexMark ? [] : tables)
    .filter((table) => overlaps(entriesOf(table), range))
    .map((table) => ({ ...clip(entriesOf(table), range), instances: ownersOf(extents, rowsOf(table, rows)) }));
  const others = subtract([range], indexed)
    .flatMap((part) => partsOf(extents, part))
    .map(({ from, to, instance }) => ({ from, to, instances: [instance] }));
  return [...indexed, ...others].sort(byStart);
}

/** Gives the ranges of `changes` to their instances, which may be the shared one. */
export function assign(extents: Extents, changes: Extents): Extents {
  const kept = extents.flatMap((extent) => subtract([extent], changes).map((part) => ({ ...extent, ...part })));
  return [...kept, ...changes.filter(({ instance }) => instance !== shared)].sort(byStart);
}

/** The table of each instance other than the shared one. */
export function tablesOf(extents: Extents): Map<number, string> {
  return new Map(extents.flatMap(({ from, instance }) => (instance === shared ? [] : [[instance, tableOf(from)]])));
}
