// Holds the commits that are not yet on disk, as layers from oldest to newest. A layer is an in-memory batch of writes
// and range deletions (clears) that is flushed atomically, like a memtable.
// - Within a layer, clears apply before writes; adding a clear also deletes the layer's earlier writes in its range.
// - For each key, a newer layer shadows older ones, and every layer shadows the disk.
// Range keys are strings with one character per byte, so that string order equals byte order.

import { allocate, byteText } from "../../src/base/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../src/base/kernel/effect.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { RowWrite } from "../../src/data/fragment/row-write.js";
import { SealedWrite } from "../../src/data/fragment/sealed-write.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import { EntryTable, hashOfKey } from "./entry-table.js";

export interface KeyRange {
  readonly from: string;
  readonly to: string;
}

/** The result of a lookup in a layer: a value, a deletion, or no entry. */
export type LayerLookup = { readonly value: Uint8Array | undefined } | undefined;

const gone: LayerLookup = { value: undefined };
/** Memory per entry in addition to its key and value. */
const entryOverheadBytes = 50;

export function keyBytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export function keyRangeOf({ from, to }: StoreClear): KeyRange {
  return { from: byteText(from), to: byteText(to) };
}

/** The slice [first, end) of `keys`. */
interface Stretch {
  readonly keys: readonly string[];
  first: number;
  end: number;
}

export class Layer {
  /**
   * Cache of sorted keys, with the number of entries at the time of sorting. It is built on demand, separately for each
   * first key byte; `undefined` serves ranges that span several first bytes.
   */
  private readonly orders = new Map<number | undefined, { sorted: readonly string[]; entries: number }>();
  private rowWrites = 0;
  /** The row writes that replaced an earlier one in this layer. */
  private replacedRows = 0;

  constructor(
    readonly writes = new EntryTable(),
    readonly clears: KeyRange[] = [],
  ) {}

  /** Returns an empty layer that reuses the memory of this one, which must not be used again. */
  recycle(): Layer {
    this.writes.reset();
    return new Layer(this.writes);
  }

  get bytes(): number {
    return this.writes.bytes + (this.writes.size + this.clears.length) * entryOverheadBytes;
  }
  get empty(): boolean {
    return this.writes.size === 0 && this.clears.length === 0;
  }

  get replacedShare(): number {
    return this.replacedRows / Math.max(1, this.rowWrites);
  }

  add(writes: readonly StoreWrite[], clears: readonly StoreClear[]): void {
    for (const range of clears) this.clear(keyRangeOf(range));
    for (const write of writes) {
      if (write instanceof RowWrite) this.addRow(write);
      else if (write instanceof SealedWrite) this.writes.adopt(write);
      else this.writes.set(write.key, write.value);
    }
  }

  private addRow({ key, version, document }: RowWrite): void {
    const { size } = this.writes;
    this.writes.setRow(key, version, document);
    this.rowWrites++;
    if (this.writes.size === size) this.replacedRows++;
  }

  /** The value is a copy, which the caller may keep. */
  get(key: Uint8Array, hash: number): LayerLookup {
    const entry = this.writes.find(key, hash);
    if (entry < 0) return this.clears.length > 0 && this.hides(byteText(key)) ? gone : undefined;
    const view = this.writes.value(entry);
    if (view === undefined) return gone;
    const value = allocate(view.length);
    value.set(view);
    return { value };
  }

  has(key: Uint8Array, hash: number): boolean {
    return this.writes.find(key, hash) >= 0 || (this.clears.length > 0 && this.hides(byteText(key)));
  }

  /** Whether a range deletion in this layer covers the key. */
  private hides(key: string): boolean {
    return this.clears.some(({ from, to }) => from <= key && key < to);
  }

  /** The keys written in [from, to), in order. */
  keys({ from, to }: KeyRange): Stretch {
    const { writes } = this;
    const firstByte = from !== "" && to <= String.fromCharCode(from.charCodeAt(0) + 1) ? from.charCodeAt(0) : undefined;
    const order = this.orders.get(firstByte) ?? { sorted: [], entries: 0 };
    this.orders.set(firstByte, order);
    invariant(order.entries <= writes.size, "a batch is not read after its memory has been reused");
    const fresh: string[] = [];
    for (; order.entries < writes.size; order.entries++)
      if (firstByte === undefined || writes.firstByte(order.entries) === firstByte)
        fresh.push(byteText(writes.key(order.entries)));
    if (fresh.length > 0) order.sorted = mergeSorted(order.sorted, fresh.sort());
    return { keys: order.sorted, first: lowerBound(order.sorted, from), end: lowerBound(order.sorted, to) };
  }

  private clear(range: KeyRange): void {
    if (range.from >= range.to) return;
    // Coalesce adjacent range deletions: copying a replica issues one per chunk, and every read scans them all.
    const before = this.clears.at(-1)?.to === range.from ? this.clears.pop() : undefined;
    this.clears.push({ from: before?.from ?? range.from, to: range.to });
    const { keys, first, end } = this.keys(range);
    for (const key of keys.slice(first, end)) this.writes.set(keyBytes(key), undefined);
  }
}

/** Uses a binary search per key of `few`, which is usually much shorter than `many`. */
function mergeSorted(many: readonly string[], few: readonly string[]): string[] {
  const merged = new Array<string>(many.length + few.length);
  let taken = 0;
  for (const [at, text] of few.entries()) {
    for (const end = lowerBound(many, text); taken < end; taken++) merged[taken + at] = many[taken] as string;
    merged[taken + at] = text;
  }
  for (; taken < many.length; taken++) merged[taken + few.length] = many[taken] as string;
  return merged;
}

/** Index of the first text that is not below `text`. */
function lowerBound(sorted: readonly string[], text: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) < text) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Looks a key up in the layers (oldest first in the array). Undefined means that the disk must be read. */
export function lookUp(layers: readonly Layer[], key: Uint8Array): LayerLookup {
  const hash = hashOfKey(key);
  for (let index = layers.length - 1; index >= 0; index--) {
    const held = layers[index]?.get(key, hash);
    if (held !== undefined) return held;
  }
  return undefined;
}

/** Whether a layer writes or deletes the key. */
export function isBuffered(layers: readonly Layer[], key: Uint8Array): boolean {
  const hash = hashOfKey(key);
  return layers.some((layer) => layer.has(key, hash));
}

/** An entry read from disk, with its key also as a string. */
export interface DiskEntry {
  readonly text: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** The parts of the range that no buffered range deletion covers, in order. */
export function unclearedParts(layers: readonly Layer[], range: KeyRange): KeyRange[] {
  return partsOutside(
    range,
    layers.flatMap(({ clears }) => clears),
  );
}

export function subtract(ranges: readonly KeyRange[], removed: readonly KeyRange[]): KeyRange[] {
  return ranges.flatMap((range) => partsOutside(range, removed));
}

/** The same keys as disjoint ranges, in order. */
export function union(ranges: readonly KeyRange[]): KeyRange[] {
  const merged: KeyRange[] = [];
  for (const range of [...ranges].sort(byStart)) {
    const last = merged.at(-1);
    if (last === undefined || last.to < range.from) merged.push(range);
    else if (last.to < range.to) merged[merged.length - 1] = { from: last.from, to: range.to };
  }
  return merged;
}

/** In each range, the stretch from the first to the last key to which the batch gives a value. */
export function writtenStretches(layer: Layer, ranges: readonly KeyRange[]): KeyRange[] {
  const hasValue = (key: Uint8Array): boolean =>
    layer.writes.value(layer.writes.find(key, hashOfKey(key))) !== undefined;
  return ranges.flatMap((range) => {
    const { keys, first, end } = layer.keys(range);
    const written = keys.slice(first, end).filter((key) => hasValue(keyBytes(key)));
    return written[0] === undefined ? [] : [{ from: written[0], to: `${written.at(-1)}\0` }];
  });
}

function byStart(a: KeyRange, b: KeyRange): number {
  return a.from < b.from ? -1 : 1;
}

function partsOutside(range: KeyRange, removed: readonly KeyRange[]): KeyRange[] {
  const clears = removed.filter(({ from, to }) => from < range.to && range.from < to);
  const parts: KeyRange[] = [];
  let { from } = range;
  for (const clear of clears.sort(byStart)) {
    if (from < clear.from) parts.push({ from, to: clear.from });
    if (from < clear.to) from = clear.to;
  }
  return from < range.to ? [...parts, { from, to: range.to }] : parts;
}

/** Merges the disk's entries from `unclearedParts` (in order, reversed when `reverse`) with the layers. */
export function* merge(
  layers: readonly Layer[],
  disk: Iterator<DiskEntry>,
  range: KeyRange,
  reverse: boolean,
): Generator<StoreEntry> {
  const ahead = reverse ? (a: string, b: string) => a > b : (a: string, b: string) => a < b;
  try {
    let next = disk.next();
    for (const key of overlaidKeys(layers, range, reverse)) {
      for (; !next.done && ahead(next.value.text, key); next = disk.next()) yield next.value;
      if (!next.done && next.value.text === key) next = disk.next();
      const bytes = keyBytes(key);
      const value = lookUp(layers, bytes)?.value;
      if (value !== undefined) yield { key: bytes, value };
    }
    for (; !next.done; next = disk.next()) yield next.value;
  } finally {
    // Release the disk cursor if the consumer stops early.
    disk.return?.();
  }
}

/** True if no buffered write or deletion affects the range, so that it can be read directly from disk. */
export function untouched(layers: readonly Layer[], range: KeyRange): boolean {
  return !hasClears(layers, range) && layers.map((layer) => layer.keys(range)).every(({ first, end }) => first === end);
}

/** Whether a buffered range deletion overlaps the range. */
export function hasClears(layers: readonly Layer[], range: KeyRange): boolean {
  return layers.some(({ clears }) => clears.some(({ from, to }) => from < range.to && range.from < to));
}

/** Yields the distinct keys written in the range, in order. Lazy, because most readers stop early. */
export function* overlaidKeys(layers: readonly Layer[], range: KeyRange, reverse: boolean): Generator<string> {
  const left = layers.map((layer) => layer.keys(range));
  const headOf = ({ keys, first, end }: Stretch): string | undefined =>
    first === end ? undefined : keys[reverse ? end - 1 : first];
  for (;;) {
    let next: string | undefined;
    for (const stretch of left) {
      const head = headOf(stretch);
      if (head !== undefined && (next === undefined || (reverse ? head > next : head < next))) next = head;
    }
    if (next === undefined) return;
    for (const stretch of left) {
      if (headOf(stretch) !== next) continue;
      if (reverse) stretch.end--;
      else stretch.first++;
    }
    yield next;
  }
}
