// A node's simulated store: a sorted map whose commits are visible at once and durable after a flush.
// - A crash undoes all commits that are not durable, newest first.
// - `committed` is sent only for durable commits, in order.
// - Range digests change with each commit, and each flush runs one of their background scans.

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { emptyBytes, readUnsigned } from "../../src/base/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../src/base/kernel/effect.js";
import { allRows, DigestBuckets } from "../../src/data/fragment/digest-buckets.js";
import { indexesRange, indexKey, indexPrefixBytes, isRowKey, rowKey } from "../../src/data/fragment/layout.js";
import { contains } from "../../src/data/fragment/range.js";
import { bucketRange } from "../../src/data/fragment/range-digests.js";
import type { Compression, Space, Store, StoreEntry, StoreIncident } from "../../src/data/fragment/store.js";
import { positionStartAfter } from "../../src/data/indexes/entries.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { testHash } from "../hash.js";

interface Undo {
  readonly key: string;
  readonly before: Uint8Array | undefined;
  /** Set if the previous value was corrupt. */
  readonly flip: Flip | undefined;
}

interface Pending {
  readonly undo: Undo[];
  readonly durable: (() => void) | undefined;
}

/** A snapshot of a disk, for faults that restore an outdated one. */
export interface DiskCopy {
  readonly storeId: string;
  readonly bootCount: number;
  readonly entries: ReadonlyMap<string, Uint8Array>;
}

/** A corrupt value was read. In production its checksum fails and the node stops. */
export class DamagedValue extends Error {
  override readonly name = "DamagedValue";
}

/** A flipped bit, which lasts until the value is overwritten. */
export interface Flip {
  readonly key: string;
  readonly damaged: Uint8Array;
  ended: boolean;
}

export const simCompression: Compression = {
  compress: (bytes) => deflateRawSync(bytes, { level: 1 }),
  expand: (bytes) => new Uint8Array(inflateRawSync(bytes)),
};

/** Small, so that buckets are often divided and merged. */
const bucketSize = { rows: 6, bytes: 512 * 1024 };

export class SimStore implements Store {
  readonly digests = new DigestBuckets(testHash, bucketSize);
  private values = new Map<string, Uint8Array>();
  private keys: string[] = [];
  private pending: Pending[] = [];
  commits = 0;
  space: () => Space = () => "ok";
  /** Currently corrupt values by key. `flips` also lists earlier ones. */
  private readonly damage = new Map<string, Flip>();
  readonly flips: Flip[] = [];
  /** Called when an actor reads a corrupt value. */
  onDamage: () => void = () => {};

  constructor(
    public storeId: string,
    public bootCount = 0,
  ) {}

  /** The free space to report, or undefined for unknown. */
  room: number | undefined;

  freeBytes(): number {
    return this.room ?? Number.MAX_SAFE_INTEGER;
  }

  readonly incidents: StoreIncident[] = [];

  takeIncidents(): readonly StoreIncident[] {
    return this.incidents.splice(0);
  }

  /** The number of fields of each index, by the beginning of its keys. */
  private readonly indexFields = new Map<string, number>();
  /** If set, the store gives and takes files, and reads only the index entries of the rows that are asked for. */
  hasFiles?: (rows: StoreClear) => boolean;

  takesFiles(): boolean {
    return this.hasFiles !== undefined;
  }

  declareIndex(prefix: number, index: number, fieldCount: number): void {
    this.indexFields.set(spell(indexKey(prefix, index, emptyBytes, emptyBytes)), fieldCount);
  }

  /** Undefined for a key that is not an entry of a known index. */
  private positionOfEntry(key: Uint8Array): Uint8Array | undefined {
    const fields = this.indexFields.get(spell(key.subarray(0, indexPrefixBytes)));
    return fields === undefined ? undefined : key.subarray(positionStartAfter(fields, key));
  }

  private entriesOfRows({ from, to }: StoreClear): StoreEntry[] {
    const prefix = readUnsigned(from, 1, 4);
    const entries = indexesRange(prefix);
    return [...this.bareRange(entries.from, entries.to, false)].filter(({ key }) => {
      const position = this.positionOfEntry(key);
      const row = position && spell(rowKey(prefix, position));
      return row !== undefined && row >= spell(from) && row < spell(to);
    });
  }

  /** These rows and their index entries. Undefined if any is damaged, which the destination would notice. */
  checkpoint(rows: StoreClear): StoreEntry[] | undefined {
    const entries = [...this.bareRange(rows.from, rows.to, false), ...this.entriesOfRows(rows)];
    return entries.some(({ key }) => this.damage.has(spell(key))) ? undefined : entries;
  }

  /** The writes that replace the entries of these rows by those of a checkpoint, and add its rows. */
  attachmentWrites(rows: StoreClear, checkpoint: readonly StoreEntry[]): StoreWrite[] {
    return [...this.entriesOfRows(rows).map(({ key }) => ({ key, value: undefined })), ...checkpoint];
  }

  get size(): number {
    return this.values.size;
  }

  /** True while a commit waits for its flush. */
  get dirty(): boolean {
    return this.pending.length > 0;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const name = spell(key);
    if (this.damage.has(name)) this.stumble();
    return this.values.get(name);
  }

  *range(from: Uint8Array, to: Uint8Array, reverse: boolean, rows?: PositionRange): Iterable<StoreEntry> {
    for (const entry of this.bareRange(from, to, reverse)) {
      const position = rows && this.hasFiles && this.positionOfEntry(entry.key);
      if (rows && position && !contains(rows, position)) continue;
      if (this.damage.size > 0 && this.damage.has(spell(entry.key))) this.stumble();
      yield entry;
    }
  }

  *salvage(from: Uint8Array, to: Uint8Array): Iterable<StoreEntry> {
    for (const { key, value } of this.bareRange(from, to, false))
      yield { key, value: this.damage.size > 0 && this.damage.has(spell(key)) ? new Uint8Array() : value };
  }

  /** A view without checksum verification, as used for digests. */
  get bare(): Store {
    return {
      get: (key) => this.values.get(spell(key)),
      range: (from, to, reverse) => this.bareRange(from, to, reverse),
    };
  }

  private stumble(): never {
    this.onDamage();
    throw new DamagedValue("a stored value is corrupt");
  }

  private *bareRange(from: Uint8Array, to: Uint8Array, reverse: boolean): Iterable<StoreEntry> {
    const low = this.find(spell(from));
    const high = this.find(spell(to));
    const keys = this.keys.slice(low, high);
    if (reverse) keys.reverse();
    for (const key of keys) {
      const value = this.values.get(key);
      if (value !== undefined) yield { key: bytesOf(key), value };
    }
  }

  /** Applies one transaction. The next flush calls `durable`. */
  commit(writes: readonly StoreWrite[], clears: readonly StoreClear[], durable: (() => void) | undefined): void {
    const undo: Undo[] = [];
    const { digests } = this;
    digests.applyRequests();
    for (const { from, to } of clears) {
      if (digests.isActive) digests.clear({ from, to });
      const low = this.find(spell(from));
      const high = this.find(spell(to));
      for (const key of this.keys.splice(low, Math.max(0, high - low))) {
        undo.push({ key, before: this.values.get(key), flip: this.damage.get(key) });
        this.values.delete(key);
        this.mended(key);
      }
    }
    for (const { key, value } of writes) {
      if (digests.isActive && isRowKey(key))
        digests.write(key, value, () => (this.damage.has(spell(key)) ? new Uint8Array() : this.get(key)));
      undo.push(this.write({ key, value }));
    }
    for (const write of digests.takeWrites()) undo.push(this.write(write));
    this.pending.push({ undo, durable });
    this.commits++;
  }

  private write({ key, value }: StoreWrite): Undo {
    const name = spell(key);
    const undo = { key: name, before: this.values.get(name), flip: this.damage.get(name) };
    this.mended(name);
    this.set(name, value?.slice());
    return undo;
  }

  private scanBucket(): void {
    const scan = this.digests.nextScan();
    if (scan !== undefined) for (const row of this.salvage(scan.span.from, scan.span.to)) if (!scan.visit(row)) break;
    scan?.end();
    this.digests.applyRequests();
    for (const write of this.digests.takeWrites()) this.write(write);
  }

  private reopenDigests(): void {
    const { from, to } = bucketRange(allRows);
    this.digests.load(this.salvage(from, to));
  }

  /** Makes all commits durable. */
  flush(): void {
    if (this.digests.hasWork) this.scanBucket();
    const done = this.pending;
    this.pending = [];
    for (const { durable } of done) durable?.();
  }

  /** Discards all commits since the last flush. */
  crash(): void {
    for (const { undo } of this.pending.reverse())
      for (const { key, before, flip } of undo.reverse()) {
        this.set(key, before);
        if (flip === undefined) this.mended(key);
        else {
          flip.ended = false;
          this.damage.set(key, flip);
        }
      }
    this.pending = [];
    this.reopenDigests();
  }

  /** A copy of what is on the disk now, unflushed commits included (call after `crash` or `flush`). */
  copy(): DiskCopy {
    return { storeId: this.storeId, bootCount: this.bootCount, entries: new Map(this.values) };
  }

  restore(disk: DiskCopy): void {
    this.storeId = disk.storeId;
    this.bootCount = disk.bootCount;
    this.values = new Map(disk.entries);
    this.keys = [...this.values.keys()].sort(byteOrder);
    this.pending = [];
    for (const key of [...this.damage.keys()]) this.mended(key);
    this.reopenDigests();
    // A flipped bit in the copy is no longer marked, so it counts as an ordinary value.
    if (this.flips.some(({ key, damaged }) => this.values.get(key) === damaged)) this.digests.rebuild(allRows);
  }

  wipe(storeId: string): void {
    this.restore({ storeId, bootCount: 0, entries: new Map() });
  }

  /** Silently flips one bit in a durable row, chosen by `pick` in [0, 1). Returns the row's key. */
  flipBit(pick: number, bit: number): string | undefined {
    const rows = this.keys.slice(this.find("\u0010"), this.find("\u0011"));
    const key = rows[Math.floor(pick * rows.length)];
    const value = key === undefined ? undefined : this.values.get(key);
    if (this.dirty || key === undefined || value === undefined || value.length === 0 || this.damage.has(key))
      return undefined;
    const damaged = value.slice();
    const at = bit % (value.length * 8);
    damaged[at >> 3] = (damaged[at >> 3] ?? 0) ^ (1 << (at & 7));
    this.values.set(key, damaged);
    const flip: Flip = { key, damaged, ended: false };
    this.damage.set(key, flip);
    this.flips.push(flip);
    return Buffer.from(key, "latin1").toString("hex");
  }

  private mended(key: string): void {
    const flip = this.damage.get(key);
    if (flip === undefined) return;
    flip.ended = true;
    this.damage.delete(key);
  }

  private set(key: string, value: Uint8Array | undefined): void {
    const known = this.values.has(key);
    if (value !== undefined) {
      this.values.set(key, value);
      if (!known) this.keys.splice(this.find(key), 0, key);
    } else if (known) {
      this.values.delete(key);
      this.keys.splice(this.find(key), 1);
    }
  }

  /** Index of the first key at or above `key`. */
  private find(key: string): number {
    let low = 0;
    let high = this.keys.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const probe = this.keys[middle];
      if (probe !== undefined && probe < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

// One character per byte: JavaScript's string order is then the order of the bytes.
function spell(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

function bytesOf(key: string): Uint8Array {
  return new Uint8Array(Buffer.from(key, "latin1"));
}

function byteOrder(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
