// Defines the keys of a node's store. The first byte selects the keyspace.
//   0x01                               store identity and boot count (written by the runtime)
//   0x02 fragment                      replica metadata
//   0x03 fragment lsn                  the request ids of one record (I5), or its results (`window-results.ts`)
//   0x04 partition [entry]             the node's copy of the cluster view (`ledger/stored-view.ts`)
//   0x05 prefix position               a sparse replica's state at this position is authoritative (`sparse.ts`)
//   0x06 prefix                        some rows expire (`expiry.ts`)
//   0x07 prefix index value… position  an index entry (`indexes/value-key.ts`)
//   0x08 prefix [0 position]           there may be orphaned index entries, in these ranges (`indexes/orphans.ts`)
//   0x09 prefix position               there may be a transaction entry at this position (`lock-entry.ts`)
//   0x0a prefix position               the digest of a key range (`range-digests.ts`)
//   0x0b                               the ranges of parked rows (`parked.ts`)
//   0x0b 1                             the generations of the change history (`tracking/change-history.ts`)
//   0x0c                               the node's capacity estimate (float64)
//   0x0d generation prefix fragment lsn [lsn]  the summaries of one record, or of several (`tracking/summary.ts`)
//   0x10 prefix position               a row: version (float64, big-endian), then the encoded document
// - A table's replicas share one numeric prefix ("shelf"), so a split or merge changes only metadata. The metadata
//   records the prefix, because earlier versions gave each replica its own.
// - All keys are binary and compare as bytes.

import { limits } from "../../base/config/limits.js";
import { allocate, type Bytes, emptyBytes, sameBytes, write32 } from "../../base/kernel/bytes.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { Position, PositionRange } from "../table/table.js";

const metadataKeyspace = 0x02;
const windowKeyspace = 0x03;
const markKeyspace = 0x05;
const expiryKeyspace = 0x06;
export const indexKeyspace = 0x07;
const orphanKeyspace = 0x08;
const lockKeyspace = 0x09;
export const historyKeyspace = 0x0d;
export const rowKeyspace = 0x10;
const numberBytes = 8;
/** The offset of the document in a row's value. */
export const documentStart = numberBytes;
const prefixBytes = 4;

export const parkedKey: Bytes = Uint8Array.of(0x0b);
export const generationsKey: Bytes = Uint8Array.of(0x0b, 1);
export const capacityKey: Bytes = Uint8Array.of(0x0c);

export const metadataRange = {
  from: Uint8Array.of(metadataKeyspace),
  to: Uint8Array.of(metadataKeyspace + 1),
};

export function metadataKey(fragment: FragmentId): Bytes {
  const key = new Uint8Array(1 + numberBytes);
  key[0] = metadataKeyspace;
  writeNumber(key, 1, fragment);
  return key;
}

export function windowKey(fragment: FragmentId, lsn: number): Bytes {
  const key = new Uint8Array(1 + 2 * numberBytes);
  key[0] = windowKeyspace;
  writeNumber(key, 1, fragment);
  writeNumber(key, 1 + numberBytes, lsn);
  return key;
}

export function historyKey(
  generation: number,
  prefix: number,
  fragment: FragmentId,
  firstLsn: number,
  lastLsn = firstLsn,
): Bytes {
  const start = 1 + 2 * prefixBytes;
  const key = new Uint8Array(start + (lastLsn === firstLsn ? 2 : 3) * numberBytes);
  key[0] = historyKeyspace;
  write32(key, 1, generation);
  write32(key, 1 + prefixBytes, prefix);
  writeNumber(key, start, fragment);
  writeNumber(key, start + numberBytes, firstLsn);
  if (lastLsn !== firstLsn) writeNumber(key, start + 2 * numberBytes, lastLsn);
  return key;
}

/** Table prefixes start above all key prefixes of earlier versions, which counted from 1. */
const firstTablePrefix = 0x80000000;

/** A table's key prefix. Table ids are never reused. */
export function tablePrefix(partition: number, tableId: number): number {
  return firstTablePrefix + tableId * limits.controlPartitions + partition;
}

export function tableOfPrefix(prefix: number): { readonly partition: number; readonly tableId: number } {
  const number = prefix - firstTablePrefix;
  return { partition: number % limits.controlPartitions, tableId: Math.floor(number / limits.controlPartitions) };
}

/** The LSN of a request window entry, which is the last eight bytes of its key. */
export function lsnOfWindowKey(key: Bytes): number {
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength);
  return view.getUint32(key.byteLength - 8) * 4294967296 + view.getUint32(key.byteLength - 4);
}

/** The key range of a fragment's request window, which holds its recent request ids. */
export function windowRange(fragment: FragmentId): { readonly from: Bytes; readonly to: Bytes } {
  return { from: windowKey(fragment, 0), to: windowKey(fragment + 1, 0) };
}

export function rowKeyBytes(position: Position): number {
  return 1 + prefixBytes + position.length;
}

/** Fills `into`, which has `rowKeyBytes(position)` bytes. */
export function writeRowKey(into: Bytes, prefix: number, position: Position): void {
  writeKey(into, rowKeyspace, prefix, position);
}

function writeKey(into: Bytes, keyspace: number, prefix: number, position: Position): void {
  into[0] = keyspace;
  write32(into, 1, prefix);
  for (let at = 0; at < position.length; at++) into[1 + prefixBytes + at] = position[at] as number;
}

export function rowKey(prefix: number, position: Position): Bytes {
  const key = new Uint8Array(rowKeyBytes(position));
  writeRowKey(key, prefix, position);
  return key;
}

/** The row keys of a range of positions. */
export function rowRange(prefix: number, range: PositionRange): { readonly from: Bytes; readonly to: Bytes } {
  return {
    from: rowKey(prefix, range.from),
    to: range.to === undefined ? rowKey(prefix + 1, emptyBytes) : rowKey(prefix, range.to),
  };
}

/** The ranges of rows among the cleared keys of one table. */
export function clearedRows(clears: readonly { readonly from: Bytes; readonly to: Bytes }[]): PositionRange[] {
  return clears
    .filter(({ from }) => isRowKey(from))
    .map(({ from, to }) => ({
      from: positionOfRowKey(from),
      to: to.length === rowKeyBytes(emptyBytes) ? undefined : positionOfRowKey(to),
    }));
}

export function markKey(prefix: number, position: Position): Bytes {
  const key = new Uint8Array(rowKeyBytes(position));
  writeKey(key, markKeyspace, prefix, position);
  return key;
}

/** The key of a flag that is stored if rows under the prefix may expire. */
export function hasExpiryKey(prefix: number): Bytes {
  const key = new Uint8Array(rowKeyBytes(emptyBytes));
  writeKey(key, expiryKeyspace, prefix, emptyBytes);
  return key;
}

/** Size of an index key's header: keyspace, table prefix and index id. */
export const indexPrefixBytes = 1 + prefixBytes + prefixBytes;

/** `values` is the concatenation of the encoded field values. */
export function indexKey(prefix: number, index: number, values: Bytes, position: Position): Bytes {
  const key = new Uint8Array(indexPrefixBytes + values.length + position.length);
  writeKey(key, indexKeyspace, prefix, emptyBytes);
  write32(key, 1 + prefixBytes, index);
  key.set(values, indexPrefixBytes);
  key.set(position, indexPrefixBytes + values.length);
  return key;
}

/** All entries of one index. */
export function indexRange(prefix: number, index: number): { readonly from: Bytes; readonly to: Bytes } {
  return {
    from: indexKey(prefix, index, emptyBytes, emptyBytes),
    to: indexKey(prefix, index + 1, emptyBytes, emptyBytes),
  };
}

/** All index entries under a prefix. */
export function indexesRange(prefix: number): { readonly from: Bytes; readonly to: Bytes } {
  return { from: indexKey(prefix, 0, emptyBytes, emptyBytes), to: indexKey(prefix + 1, 0, emptyBytes, emptyBytes) };
}

/** The index entries under a prefix that belong to none of the indexes `ids`. */
export function otherIndexRanges(
  prefix: number,
  ids: readonly number[],
): { readonly from: Bytes; readonly to: Bytes }[] {
  const kept = ids.toSorted((a, b) => a - b).map((id) => indexRange(prefix, id));
  const { from, to } = indexesRange(prefix);
  return [from, ...kept.map((range) => range.to)]
    .map((start, at) => ({ from: start, to: kept[at]?.from ?? to }))
    .filter((gap) => !sameBytes(gap.from, gap.to));
}

/** The index that an entry belongs to. */
export function indexOfKey(key: Bytes): number {
  return new DataView(key.buffer, key.byteOffset, key.byteLength).getUint32(1 + prefixBytes);
}

/** The key of a flag that is stored if rows under the prefix were deleted without their index entries. */
export function hasOrphansKey(prefix: number): Bytes {
  const key = new Uint8Array(rowKeyBytes(emptyBytes));
  writeKey(key, orphanKeyspace, prefix, emptyBytes);
  return key;
}

/** The secondary key that is stored alongside the lock entry at `position`. */
export function lockIndexKey(prefix: number, position: Position): Bytes {
  const key = new Uint8Array(rowKeyBytes(position));
  writeKey(key, lockKeyspace, prefix, position);
  return key;
}

/** The secondary keys of the lock entries in a range. */
export function lockIndexRange(prefix: number, range: PositionRange): { readonly from: Bytes; readonly to: Bytes } {
  return {
    from: lockIndexKey(prefix, range.from),
    to: range.to === undefined ? lockIndexKey(prefix + 1, emptyBytes) : lockIndexKey(prefix, range.to),
  };
}

export function isLockIndexKey(key: Bytes): boolean {
  return key[0] === lockKeyspace;
}

export function isRowKey(key: Bytes): boolean {
  return key[0] === rowKeyspace;
}

/** The keys of the markers that say which rows in `range` are already current on a partially copied replica. */
export function markRange(prefix: number, range: PositionRange): { readonly from: Bytes; readonly to: Bytes } {
  return {
    from: markKey(prefix, range.from),
    to: range.to === undefined ? markKey(prefix + 1, emptyBytes) : markKey(prefix, range.to),
  };
}

export function positionOfRowKey(key: Bytes): Position {
  return key.subarray(1 + prefixBytes);
}

/** The fragment id in a replica's metadata key. */
export function fragmentOfKey(key: Bytes): FragmentId {
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength);
  return view.getUint32(1) * 4294967296 + view.getUint32(5);
}

export function rowValueBytes(document: Bytes): number {
  return numberBytes + document.length;
}

export function rowValue(version: number, document: Bytes): Bytes {
  const value = allocate(rowValueBytes(document));
  writeRowValue(value, 0, version, document);
  return value;
}

/** Writes `rowValueBytes(document)` bytes at `start`. */
export function writeRowValue(into: Bytes, start: number, version: number, document: Bytes): void {
  numberView.setFloat64(0, version);
  for (let at = 0; at < numberBytes; at++) into[start + at] = number[at] as number;
  into.set(document, start + numberBytes);
}

/** Scratch buffer for versions, which avoids a DataView per value. */
const number = new Uint8Array(numberBytes);
const numberView = new DataView(number.buffer);

export interface Row {
  readonly version: number;
  /** A view of the stored bytes. */
  readonly document: Bytes;
}

export function readRow(value: Bytes): Row {
  for (let at = 0; at < numberBytes; at++) number[at] = value[at] as number;
  return { version: numberView.getFloat64(0), document: value.subarray(numberBytes) };
}

/** Writes an integer up to 2^53 as eight big-endian bytes, which sort in numeric order. */
export function writeNumber(into: Bytes, at: number, value: number): void {
  write32(into, at, Math.floor(value / 4294967296));
  write32(into, at + 4, value % 4294967296);
}
