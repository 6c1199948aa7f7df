// Reads of a store: the LMDB file, overlaid with the commits that are not on disk yet.

import { type StoreEntry, type Visit, visitEach } from "../../src/fragment/store.js";
import type { Bytes } from "../../src/kernel/bytes.js";
import { byteText } from "../../src/kernel/bytes.js";
import { bufferOf } from "./checksum.js";
import type { Disk } from "./disk.js";
import { type DiskEntry, type KeyRange, type Layer, lookUp, merge, untouched } from "./overlay.js";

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
  if (untouched(layers, range)) disk.walk({ start: bufferOf(from), end: bufferOf(to) }, visit);
  else visitEach(rangeIn(disk, layers, from, to, false), visit);
}

function* withText(entries: Iterable<StoreEntry>): Generator<DiskEntry> {
  for (const { key, value } of entries) yield { text: byteText(key), key, value };
}

function isEmpty(layer: Layer): boolean {
  return layer.empty;
}
