// Reads of a store: its files, overlaid with the commits that are not on disk yet.

import type { Bytes } from "../../src/base/kernel/bytes.js";
import { byteText, joinBytes } from "../../src/base/kernel/bytes.js";
import { type StoreEntry, type Visit, visitEach } from "../../src/data/fragment/store.js";
import { bufferOf } from "./checksum.js";
import {
  type DiskEntry,
  hasClears,
  isBuffered,
  type KeyRange,
  keyBytes,
  type Layer,
  lookUp,
  merge,
  overlaidKeys,
  unclearedParts,
  untouched,
} from "./overlay.js";

/** A reverse read starts at the greater key, which it excludes. */
export interface Bounds {
  readonly start: Buffer;
  readonly end: Buffer;
  readonly reverse?: boolean;
  readonly exclusiveStart?: boolean;
  readonly inclusiveEnd?: boolean;
}

/** Whether a buffered commit replaces the key's value, so that damage to it does not matter. */
export type IsReplaced = (key: Bytes) => boolean;

/** The keys in an engine's files. The caller may retain what `get` and `range` return. */
export interface StoredKeys {
  get(key: Bytes): Bytes | undefined;
  range(bounds: Bounds, isReplaced?: IsReplaced): Iterable<StoreEntry>;
  walk(bounds: Bounds, visit: Visit, isReplaced?: IsReplaced): void;
}

/** For an engine whose `range` is as fast as a walk. */
export function withWalk(keys: Omit<StoredKeys, "walk">): StoredKeys {
  return { ...keys, walk: (bounds, visit, isReplaced) => visitEach(keys.range(bounds, isReplaced), visit) };
}

export function getIn(disk: Pick<StoredKeys, "get">, layers: readonly Layer[], key: Bytes): Bytes | undefined {
  const held = layers.every(isEmpty) ? undefined : lookUp(layers, key);
  return held === undefined ? disk.get(key) : held.value;
}

export function rangeIn(
  disk: Pick<StoredKeys, "range">,
  layers: readonly Layer[],
  from: Bytes,
  to: Bytes,
  reverse: boolean,
): Iterable<StoreEntry> {
  const range: KeyRange = { from: byteText(from), to: byteText(to) };
  if (range.from >= range.to) return [];
  if (untouched(layers, range)) return disk.range(boundsOf(bufferOf(from), bufferOf(to), reverse));
  return merge(layers, unclearedEntries(disk, layers, range, reverse), range, reverse);
}

export function boundsOf(from: Buffer, to: Buffer, reverse: boolean): Bounds {
  return reverse
    ? { start: to, exclusiveStart: true, end: from, inclusiveEnd: true, reverse: true }
    : { start: from, end: to };
}

/** Seeks past buffered range deletions, which may hide a whole fragment. */
function* unclearedEntries(
  disk: Pick<StoredKeys, "range">,
  layers: readonly Layer[],
  range: KeyRange,
  reverse: boolean,
): Generator<DiskEntry> {
  const parts = unclearedParts(layers, range);
  for (const { from, to } of reverse ? parts.reverse() : parts)
    for (const { key, value } of disk.range(boundsOf(keyBytes(from), keyBytes(to), reverse), replacedBy(layers)))
      yield { text: byteText(key), key, value };
}

function replacedBy(layers: readonly Layer[]): IsReplaced {
  return (key) => isBuffered(layers, key);
}

export function walkIn(
  disk: Pick<StoredKeys, "range" | "walk">,
  layers: readonly Layer[],
  { from, to }: { readonly from: Bytes; readonly to: Bytes },
  visit: Visit,
): void {
  const range: KeyRange = { from: byteText(from), to: byteText(to) };
  if (range.from >= range.to) return;
  const bounds = { start: bufferOf(from), end: bufferOf(to) };
  if (untouched(layers, range)) disk.walk(bounds, visit);
  else if (hasClears(layers, range)) visitEach(rangeIn(disk, layers, from, to, false), visit);
  else walkMerged(disk, layers, bounds, overlaidKeys(layers, range, false), visit);
}

/** Interleaves buffered writes with a walk of the disk. Only those allocate, and they are few in a large range. */
function walkMerged(
  disk: Pick<StoredKeys, "walk">,
  layers: readonly Layer[],
  bounds: Bounds,
  texts: Iterator<string>,
  visit: Visit,
): void {
  const nextKey = (): Bytes | undefined => {
    const text = texts.next();
    return text.done ? undefined : keyBytes(text.value);
  };
  let key = nextKey();
  let goesOn = true;
  const visitBuffered = (buffered: Bytes): boolean => {
    const value = lookUp(layers, buffered)?.value;
    key = nextKey();
    return value === undefined || visit(joinBytes(buffered, value), buffered.length);
  };
  const visitStored: Visit = (entry, keyLength) => {
    const order = key === undefined ? 1 : compareToEntry(key, entry, keyLength);
    if (order > 0) goesOn = visit(entry, keyLength);
    else {
      // A visitor may start another walk, which reuses the buffer of `entry`.
      const kept = entry.slice();
      let isShadowed = false;
      while (goesOn && key !== undefined && compareToEntry(key, kept, keyLength) <= 0) {
        isShadowed = compareToEntry(key, kept, keyLength) === 0;
        goesOn = visitBuffered(key);
      }
      if (goesOn && !isShadowed) goesOn = visit(kept, keyLength);
    }
    return goesOn;
  };
  disk.walk(bounds, visitStored, replacedBy(layers));
  while (goesOn && key !== undefined) goesOn = visitBuffered(key);
}

function compareToEntry(key: Bytes, entry: Bytes, keyLength: number): number {
  for (let at = 0; at < key.length && at < keyLength; at++)
    if (key[at] !== entry[at]) return (key[at] as number) - (entry[at] as number);
  return key.length - keyLength;
}

function isEmpty(layer: Layer): boolean {
  return layer.empty;
}
