// The interface through which actors read a node's store. Reads are synchronous; writes are `commit` effects.
// - A read sees all commits of earlier steps, including those not yet on disk.
// - A read is correct whether or not it is cached, but an uncached one blocks the host. Actors `prefetch` those first.
// - Clearing a range of rows may also delete their index entries.
// - Returned bytes are immutable, so they may be retained or sent in replies.
// - Entries from `range` may share a buffer. Callers that retain only a few should copy them.

import { allocate, type Bytes } from "../../base/kernel/bytes.js";
import type { StoreClear, StoreRead, StoreSpan } from "../../base/kernel/effect.js";
import type { PositionRange } from "../table/table.js";
import type { StoreSpace } from "./store-space.js";

export interface StoreEntry {
  readonly key: Bytes;
  readonly value: Bytes;
}

/** `entry` (key, then value) is valid only during the call. Return false to stop. */
export type Visit = (entry: Bytes, keyLength: number) => boolean;

/** `full`: the disk is (nearly) full, and commits may be buffered in memory. `exhausted`: that buffer is full too. */
export type Space = "ok" | "full" | "exhausted";

/** An event in the store that operators should know of. */
export interface StoreIncident {
  readonly subtype: "compactionFailed" | "compactionInterrupted";
  readonly outcome: "healed" | "noticed";
  readonly note: string;
}

export interface Compression {
  compress(bytes: Bytes): Bytes;
  /** Returns undefined for invalid input. */
  expand(bytes: Bytes): Bytes | undefined;
}

/** Directs the background work on a store's range digests (`range-digests.ts`). No result depends on it. */
export interface DigestControl {
  /** Starts maintaining digests, with bucket boundaries at both ends of these row keys. */
  align(rows: StoreClear): void;
  /** Computes the buckets of these row keys again. */
  rebuild(rows: StoreClear): void;
}

/** The one rate that a node's copies, scans and rewrites share, on all its threads. */
export interface BackgroundBudget {
  readonly bytesPerSecond: number;
  /** Lowers the rate to this fraction, while moves make requests slow. */
  setShare(share: number): void;
  /** Limits background reads while requests use the disk too. */
  setSpareReads(perSecond: number): void;
  /** Charges a part of a copy, and returns how many milliseconds it must wait. That is short, since a peer waits too. */
  reserveForCopy(bytes: number): number;
}

export interface Store {
  get(key: Bytes): Bytes | undefined;
  /**
   * Lazily yields the entries with from <= key < to, in ascending or descending key order. With `rows`, the store may
   * leave out the index entries of other rows.
   */
  range(from: Bytes, to: Bytes, reverse: boolean, rows?: PositionRange): Iterable<StoreEntry>;
  /** Whether `read` would not wait for the disk. It never waits itself, and may answer false when it cannot tell. */
  isCached?(read: StoreRead): boolean;
  /** An optional faster forward scan that allocates no object per entry. */
  walk?(from: Bytes, to: Bytes, visit: Visit, rows?: PositionRange): void;
  /** A forward scan in which a damaged value is empty. Other reads stop the node at such a value. */
  salvage?(from: Bytes, to: Bytes): Iterable<StoreEntry>;
  /** Free disk space, measured within the last few seconds. Absent if the store cannot measure it. */
  freeBytes?(): number;
  diskSpace?(): StoreSpace | undefined;
  space?(): Space;
  /** Whether so many commits wait for the disk that new writes should wait too. */
  needsBackpressure?(): boolean;
  io?(): StoreIo;
  readonly budget?: BackgroundBudget;
  /** Called once no node can be downgraded to a release that cannot read a store on RocksDB. */
  allowConversion?(): void;
  /** Must precede the first entry of an index, so that the store can keep each entry with its row. */
  declareIndex?(prefix: number, index: number, fieldCount: number): void;
  /** Whether these rows have files of their own. */
  hasFiles?(rows: StoreClear): boolean;
  /** Whether a commit may add the files of another store. Once true, it stays so. */
  takesFiles?(): boolean;
  /** Used for the chunks of copies. */
  readonly compression?: Compression;
  readonly digests?: DigestControl;
  /** Returns the incidents since the last call. */
  takeIncidents?(): readonly StoreIncident[];
}

/**
 * The reads that some work will make, in stages. A generator may read what its earlier stages named, in order to find
 * the next. A plan is only a forecast: its stages may run in different steps, and no result may depend on it.
 */
export type ReadPlan = Iterable<readonly StoreRead[]>;

export function isCached(store: Store, read: StoreRead): boolean {
  return store.isCached?.(read) ?? true;
}

export function spanOf(
  { from, to }: StoreClear,
  maxEntries: number,
  maxBytes: number = Number.MAX_SAFE_INTEGER,
  reverse = false,
): StoreSpan {
  return { from, to, reverse, maxEntries, maxBytes };
}

export function walk(store: Store, from: Bytes, to: Bytes, visit: Visit, rows?: PositionRange): void {
  if (store.walk !== undefined) store.walk(from, to, visit, rows);
  else visitEach(store.range(from, to, false, rows), visit);
}

export function salvage(store: Store, { from, to }: StoreClear): Iterable<StoreEntry> {
  return store.salvage?.(from, to) ?? store.range(from, to, false);
}

export function isEmptyRange(store: Store, keys: StoreClear): boolean {
  for (const _entry of salvage(store, keys)) return false;
  return true;
}

export function visitEach(entries: Iterable<StoreEntry>, visit: Visit): void {
  for (const { key, value } of entries) {
    const entry = allocate(key.length + value.length);
    entry.set(key);
    entry.set(value, key.length);
    if (!visit(entry, key.length)) return;
  }
}

/** What a store has counted since it was opened. Reads are those of requests and of log application. */
export interface StoreIo {
  /** Reads that were answered from memory. */
  readonly cachedReads: number;
  /** Completed reads that had to wait for the disk. */
  readonly diskReads: number;
  /** Their total time from submission to completion, including the wait in queues. */
  readonly readWaitMs: number;
  /** Time during which at least one of them was outstanding. */
  readonly readBusyMs: number;
  /** Disk reads of scrubbing, copies, index builds and other background work. */
  readonly backgroundReads: number;
  /** Time for which commits have waited for the flushes and compactions of RocksDB. */
  readonly writeStallMs?: number;
  /** Not cumulative: for how long reads or commits have been outstanding without any of them completing. */
  readonly stalledMs: number;
}
