// Overlay. Owns the commits that the store accepted and that are not on disk yet, as layers from old to new.
// - Within a layer clears come before writes: a clear takes the layer's own earlier writes with it.
// - A newer layer hides an older one, and every layer hides the disk, key by key.
// In ranges keys are texts: one character per byte, so that their order is the order of the bytes.

import type { StoreEntry } from "../../src/fragment/store.js";
import { byteText } from "../../src/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../src/kernel/effect.js";
import { EntryTable, hashOfKey } from "./entry-table.js";

export interface KeyRange {
  readonly from: string;
  readonly to: string;
}

/** What a layer says of a key: a value, gone, or nothing. */
export type Held = { readonly value: Uint8Array | undefined } | undefined;

const gone: Held = { value: undefined };
/** What an entry costs beside its key and value. */
const entryOverheadBytes = 50;

export function keyBytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** Those of `keys` from `first` on, before `end`. */
interface Stretch {
  readonly keys: readonly string[];
  first: number;
  end: number;
}

export class Layer {
  readonly writes = new EntryTable();
  readonly clears: KeyRange[] = [];
  /** Keys in order, and how many entries they cover: made when a range is asked for, and only of keys with its first byte where it has one. */
  private readonly orders = new Map<number | undefined, { sorted: readonly string[]; entries: number }>();

  get bytes(): number {
    return this.writes.bytes + (this.writes.size + this.clears.length) * entryOverheadBytes;
  }
  get empty(): boolean {
    return this.writes.size === 0 && this.clears.length === 0;
  }

  add(writes: readonly StoreWrite[], clears: readonly StoreClear[]): void {
    for (const { from, to } of clears) this.clear({ from: byteText(from), to: byteText(to) });
    for (const { key, value } of writes) this.writes.set(key, value);
  }

  get(key: Uint8Array, hash: number): Held {
    const entry = this.writes.find(key, hash);
    if (entry >= 0) return { value: this.writes.value(entry) };
    return this.clears.length > 0 && this.hides(byteText(key)) ? gone : undefined;
  }

  /** True when a clear of this layer covers the key. */
  hides(key: string): boolean {
    return this.clears.some(({ from, to }) => from <= key && key < to);
  }

  /** Keys written in [from, to), in order: a stretch of all that were. */
  keys({ from, to }: KeyRange): Stretch {
    const { writes } = this;
    const firstByte = from !== "" && to <= String.fromCharCode(from.charCodeAt(0) + 1) ? from.charCodeAt(0) : undefined;
    const order = this.orders.get(firstByte) ?? { sorted: [], entries: 0 };
    this.orders.set(firstByte, order);
    const fresh: string[] = [];
    for (; order.entries < writes.size; order.entries++)
      if (firstByte === undefined || writes.firstByte(order.entries) === firstByte)
        fresh.push(byteText(writes.key(order.entries)));
    if (fresh.length > 0) order.sorted = mergeSorted(order.sorted, fresh.sort());
    return { keys: order.sorted, first: lowerBound(order.sorted, from), end: lowerBound(order.sorted, to) };
  }

  private clear(range: KeyRange): void {
    if (range.from >= range.to) return;
    // A copy clears piece by piece, and every read looks through all clears.
    const before = this.clears.at(-1)?.to === range.from ? this.clears.pop() : undefined;
    this.clears.push({ from: before?.from ?? range.from, to: range.to });
    const { keys, first, end } = this.keys(range);
    for (const key of keys.slice(first, end)) this.writes.set(keyBytes(key), undefined);
  }
}

/** Mostly few come to many: only those are compared. */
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

/** What the layers (old to new) say of a key; undefined: ask the disk. */
export function lookUp(layers: readonly Layer[], key: Uint8Array): Held {
  const hash = hashOfKey(key);
  for (let index = layers.length - 1; index >= 0; index--) {
    const held = layers[index]?.get(key, hash);
    if (held !== undefined) return held;
  }
  return undefined;
}

/** An entry of the disk, its key as text too. */
export interface DiskEntry {
  readonly text: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Merges the disk's entries (in order, reversed when `reverse`) with the layers. */
export function* merge(
  layers: readonly Layer[],
  disk: Iterator<DiskEntry>,
  range: KeyRange,
  reverse: boolean,
): Generator<StoreEntry> {
  // Of a key that no layer wrote only a clear can tell something.
  const cleared = layers.filter(({ clears }) => clears.length > 0);
  const isCleared = (text: string): boolean => cleared.some((layer) => layer.hides(text));
  const ahead = reverse ? (a: string, b: string) => a > b : (a: string, b: string) => a < b;
  try {
    let next = disk.next();
    for (const key of overlaidKeys(layers, range, reverse)) {
      for (; !next.done && ahead(next.value.text, key); next = disk.next())
        if (!isCleared(next.value.text)) yield next.value;
      if (!next.done && next.value.text === key) next = disk.next();
      const bytes = keyBytes(key);
      const value = lookUp(layers, bytes)?.value;
      if (value !== undefined) yield { key: bytes, value };
    }
    for (; !next.done; next = disk.next()) if (!isCleared(next.value.text)) yield next.value;
  } finally {
    // Whoever stops early frees the disk's cursor.
    disk.return?.();
  }
}

/** True when nothing that the layers hold lies in the range: the disk alone answers. */
export function untouched(layers: readonly Layer[], range: KeyRange): boolean {
  return layers.every((layer) => {
    const { first, end } = layer.keys(range);
    return first === end && layer.clears.every(({ from, to }) => to <= range.from || range.to <= from);
  });
}

/** Every key that a layer wrote in the range, once, in the order wanted; found as it is asked for, since most who read stop early. */
function* overlaidKeys(layers: readonly Layer[], range: KeyRange, reverse: boolean): Generator<string> {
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
