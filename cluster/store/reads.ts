// Reads of a store: the LMDB file, overlaid with the commits that are not on disk yet.

import { type StoreEntry, type Visit, visitEach } from "../../src/fragment/store.js";
import type { Bytes } from "../../src/kernel/bytes.js";
import { byteText, joinBytes } from "../../src/kernel/bytes.js";
import { bufferOf } from "./checksum.js";
import type { Bounds, Disk } from "./disk.js";
import {
  type DiskEntry,
  hasClears,
  type KeyRange,
  keyBytes,
  type Layer,
  lookUp,
  merge,
  overlaidKeys,
  untouched,
} from "./overlay.js";

export function getIn(disk: Disk, layers: readonly Layer[], key: Bytes): Bytes | undefined {
  const held = layers.every(isEmpty) ? undefined : lookUp(layers, key);
  return held === undefined ? disk.get(key) : held.value;
}

export function rangeIn(
  disk: Pick<Disk, "range">,
  layers: readonly Layer[],
  from: Bytes,
  to: Bytes,
  reverse: boolean,
): Iterable<StoreEntry> {
  const range: KeyRange = { from: byteText(from), to: byteText(to) };
  if (range.from >= range.to) return [];
  const bounds = reverse
    ? { start: bufferOf(to), exclusiveStart: true, end: bufferOf(from), inclusiveEnd: true, reverse: true }
    : { start: bufferOf(from), end: bufferOf(to) };
  const entries = disk.range(bounds);
  if (untouched(layers, range)) return entries;
  return merge(layers, withText(entries), range, reverse);
}

export function walkIn(
  disk: Disk,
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
function walkMerged(disk: Disk, layers: readonly Layer[], bounds: Bounds, texts: Iterator<string>, visit: Visit): void {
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
  disk.walk(bounds, (entry, keyLength) => {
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
  });
  while (goesOn && key !== undefined) goesOn = visitBuffered(key);
}

function compareToEntry(key: Bytes, entry: Bytes, keyLength: number): number {
  for (let at = 0; at < key.length && at < keyLength; at++)
    if (key[at] !== entry[at]) return (key[at] as number) - (entry[at] as number);
  return key.length - keyLength;
}

function* withText(entries: Iterable<StoreEntry>): Generator<DiskEntry> {
  for (const { key, value } of entries) yield { text: byteText(key), key, value };
}

function isEmpty(layer: Layer): boolean {
  return layer.empty;
}
