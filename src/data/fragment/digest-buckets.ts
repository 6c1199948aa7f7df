// Maintains the buckets of a store (`range-digests.ts`). The store reports every change of its rows, and adds the
// result of `takeWrites` to the same transaction.
// - The buckets in memory partition all row keys. A bucket's digest is exact or unknown.
// - Only buckets that are known and have rows are stored.
// - Background scans compute unknown digests and divide large buckets. Ascending inserts, as in a copy, need no scan.
// - A bucket that one transaction largely overwrites stays unknown for a while. One scan afterwards costs less than
//   reading the old value of each row.
// Bounds are row keys with one character per byte.

import { type Bytes, byteText, compareBytes } from "../../base/kernel/bytes.js";
import type { StoreClear, StoreSpan, StoreWrite } from "../../base/kernel/effect.js";
import type { Hash } from "../../base/kernel/hash.js";
import { rowKeyspace } from "./layout.js";
import { bucketKey, decodeBucket, encodeBucket, RangeDigest, type StoredBucket } from "./range-digests.js";
import { type DigestControl, type StoreEntry, spanOf } from "./store.js";

export const allRows: StoreClear = { from: Uint8Array.of(rowKeyspace), to: Uint8Array.of(rowKeyspace + 1) };
const [firstKey, endKey] = [byteText(allRows.from), byteText(allRows.to)];
/** Relative to the target size, when a bucket is divided and when two are merged. */
const [maxFill, minFill] = [2, 0.5];
/** A bucket is suspended for `transactions` if one replaces this share of its rows, and at least `minRows`. */
const suspension = { share: 1 / 8, minRows: 64, transactions: 32 };

export interface BucketSize {
  readonly rows: number;
  /** At least the size of the largest row. */
  readonly bytes: number;
}

/** Smaller buckets would add more writes to each flush, and larger ones more reads to each split. */
export const defaultBucketSize: BucketSize = { rows: 8192, bytes: 8 * 1024 * 1024 };

interface Bucket {
  readonly from: string;
  to: string;
  digest: RangeDigest | undefined;
  /** No row of the bucket has a greater key. */
  maxKey: string;
}

/** Reads the first rows of a bucket. The rows must not change until `end`. */
export interface BucketScan {
  readonly span: StoreSpan;
  /** Takes the next row, whose value is empty if it is damaged. Returns false if no more are needed. */
  visit(row: StoreEntry): boolean;
  end(): void;
}

export class DigestBuckets implements DigestControl {
  private buckets: Bucket[] = [];
  /** The starts of the buckets that are in the store, and of those that changed since `takeWrites`. */
  private readonly stored = new Set<string>();
  private readonly changed = new Set<string>();
  /** The starts of the buckets that need a scan. */
  private readonly pending = new Set<string>();
  /** The rows that this transaction has replaced in each bucket. */
  private readonly replaced = new Map<Bucket, number>();
  /** The transactions for which a bucket is not scanned yet, by its start. */
  private readonly suspended = new Map<string, number>();
  /** The bounds of replicas, across which buckets are not merged. */
  private readonly bounds = new Set<string>();
  /** The ends of replicas, by their starts. Elsewhere, as in parked rows after a restart, the bounds are not known. */
  private readonly aligned = new Map<string, string>();
  /** Requests may arrive during a transaction, so they take effect in `applyRequests`. */
  private newBounds: string[] = [];
  private readonly distrusted: StoreClear[] = [];
  /** By how many buckets the writes have outrun the scans, since none was last needed. */
  private backlog = 0;
  private scratch = new Uint8Array(0);
  /** False in a store that has never had digests, which an older release may still write to. */
  isActive = false;

  constructor(
    private readonly hash: Hash,
    private readonly size: BucketSize = defaultBucketSize,
  ) {
    this.load([]);
  }

  /** Continues from the stored buckets: after a start, or a transaction that failed. */
  load(entries: Iterable<StoreEntry>): void {
    for (const set of [this.stored, this.changed, this.pending, this.replaced, this.suspended]) set.clear();
    this.newBounds = [...this.bounds];
    this.buckets = [];
    for (const entry of entries) {
      const [from, bucket] = [byteText(entry.key, 1), decodeBucket(entry)];
      this.isActive = true;
      this.stored.add(from);
      if (bucket === undefined) this.changed.add(from);
      else {
        this.append(from, undefined);
        this.append(byteText(bucket.to), bucket.digest);
      }
    }
    this.append(endKey, undefined);
  }

  align({ from, to }: StoreClear): void {
    this.aligned.set(byteText(from), byteText(to));
    for (const bound of [byteText(from), byteText(to)]) {
      if (!this.bounds.has(bound)) this.newBounds.push(bound);
      this.bounds.add(bound);
    }
  }

  rebuild(rows: StoreClear): void {
    this.distrusted.push(rows);
  }

  get hasWork(): boolean {
    return this.newBounds.length + this.distrusted.length > 0 || (this.isActive && this.pending.size > 0);
  }

  /** Scans must not pause while this holds, or a bulk load would fill one bucket without limit. */
  get isBehind(): boolean {
    return this.backlog >= 1;
  }

  /** Call at the start of a transaction. */
  applyRequests(): void {
    this.isActive ||= this.bounds.size > 0;
    for (const bound of this.newBounds.splice(0)) this.cut(bound);
    for (const rows of this.distrusted.splice(0))
      for (const bucket of this.isolate(rows)) this.replace(bucket, undefined, bucket.to);
  }

  /** Reports a range deletion, in any keyspace. */
  clear(keys: StoreClear): void {
    for (const bucket of this.isolate(keys)) this.replace(bucket, new RangeDigest(), "");
  }

  /** Reports that the rows were replaced by another store's, which has these buckets for some or all of them. */
  adopt(rows: StoreClear, known: readonly StoredBucket[]): void {
    const [whole, ...others] = this.isolate(rows);
    if (whole === undefined) return;
    for (const { from } of this.buckets.splice(this.indexOf(whole.from) + 1, others.length)) this.changed.add(from);
    const to = others.at(-1)?.to ?? whole.to;
    whole.to = to;
    this.replace(whole, undefined, to);
    for (const bucket of known) for (const same of this.isolate(bucket)) this.replace(same, bucket.digest, same.to);
    for (const bound of this.bounds) if (whole.from < bound && bound < to) this.cut(bound);
  }

  /** Reports the write or deletion of a row. `readOld` returns an empty value if the old one is damaged. */
  write(key: Bytes, value: Bytes | undefined, readOld: (key: Bytes) => Bytes | undefined): void {
    const text = byteText(key);
    let bucket = this.bucketAt(this.indexOf(text));
    if (value !== undefined && this.pending.has(bucket.from))
      this.backlog += this.fillOf({ rows: 1, bytes: key.length + value.length });
    if (bucket.digest === undefined) return;
    if (text <= bucket.maxKey) {
      const old = readOld(key);
      if (old?.length === 0) return this.replace(bucket, undefined, bucket.to);
      if (old !== undefined && this.isOverwritten(bucket, bucket.digest.rows)) return this.suspend(bucket);
      if (old !== undefined) bucket.digest.count(this.entryOf(key, old), this.hash, -1);
    } else if (value !== undefined) {
      if (this.fillOf(bucket.digest) >= 1) bucket = this.bucketAt(this.cut(after(bucket.maxKey)));
      bucket.maxKey = text;
    }
    if (value !== undefined) bucket.digest?.count(this.entryOf(key, value), this.hash);
    this.changed.add(bucket.from);
  }

  /** The next background scan. It has no effect unless it is ended. */
  nextScan(): BucketScan | undefined {
    const [from] = this.pending;
    if (from === undefined || !this.isActive) return undefined;
    const bucket = this.bucketAt(this.indexOf(from));
    const head = new RangeDigest();
    let { to } = bucket;
    let maxKey = "";
    let isDamaged = false;
    return {
      span: spanOf({ from: bytesOf(bucket.from), to: bytesOf(to) }, this.size.rows + 1, this.size.bytes),
      visit: ({ key, value }) => {
        if (this.fillOf(head) >= 1) {
          to = after(maxKey);
          return false;
        }
        head.count(this.entryOf(key, value), this.hash);
        maxKey = byteText(key);
        isDamaged ||= value.length === 0;
        return true;
      },
      end: () => {
        if (to < bucket.to) {
          const rest = isDamaged ? undefined : bucket.digest;
          rest?.add(head, -1);
          this.divide(bucket, to, rest, bucket.maxKey);
        }
        this.replace(bucket, head, maxKey);
        this.backlog = Math.max(0, this.backlog - this.fillOf(head));
      },
    };
  }

  /** The writes that bring the stored buckets up to date. */
  takeWrites(): StoreWrite[] {
    this.replaced.clear();
    for (const [from, left] of this.suspended)
      if (left > 0) this.suspended.set(from, left - 1);
      else if (this.suspended.delete(from)) this.changed.add(from);
    for (const from of this.changed) this.mergeIfSmall(this.indexOf(from));
    const writes: StoreWrite[] = [];
    for (const from of this.changed) {
      const bucket = this.bucketAt(this.indexOf(from));
      const exists = bucket.from === from;
      if (exists && this.needsScan(bucket)) this.pending.add(from);
      else this.pending.delete(from);
      if (exists && bucket.digest !== undefined && bucket.digest.rows > 0) {
        this.stored.add(from);
        writes.push({ key: bucketKey(bytesOf(from)), value: encodeBucket(bytesOf(bucket.to), bucket.digest) });
      } else if (this.stored.delete(from)) writes.push({ key: bucketKey(bytesOf(from)), value: undefined });
    }
    this.changed.clear();
    if (this.pending.size === 0) this.backlog = 0;
    return writes;
  }

  /** Counts one replaced row. */
  private isOverwritten(bucket: Bucket, rows: number): boolean {
    const count = (this.replaced.get(bucket) ?? 0) + 1;
    this.replaced.set(bucket, count);
    return count >= Math.max(suspension.minRows, suspension.share * rows);
  }

  private suspend(bucket: Bucket): void {
    this.replace(bucket, undefined, bucket.to);
    this.suspended.set(bucket.from, suspension.transactions);
  }

  private append(to: string, digest: RangeDigest | undefined): void {
    const bucket = { from: this.buckets.at(-1)?.to ?? firstKey, to, digest, maxKey: to };
    if (bucket.from >= to) return;
    this.buckets.push(bucket);
    if (this.needsScan(bucket)) this.pending.add(bucket.from);
  }

  /** The buckets that cover exactly the rows among these keys. */
  private isolate({ from, to }: StoreClear): readonly Bucket[] {
    return compareBytes(from, to) < 0 ? this.buckets.slice(this.cut(byteText(from)), this.cut(byteText(to))) : [];
  }

  /** Makes a bucket start at `key`, and returns its index. A cut that may fall between rows loses the digest. */
  private cut(key: string): number {
    if (key >= endKey) return this.buckets.length;
    const index = this.indexOf(key);
    const bucket = this.bucketAt(index);
    if (key <= bucket.from) return index;
    if (bucket.digest !== undefined && key > bucket.maxKey) this.divide(bucket, key, new RangeDigest(), "");
    else {
      this.divide(bucket, key, undefined, bucket.to);
      this.replace(bucket, undefined, key);
    }
    return index + 1;
  }

  /** Gives the keys from `from` to a new bucket. */
  private divide(bucket: Bucket, from: string, digest: RangeDigest | undefined, maxKey: string): void {
    this.buckets.splice(this.indexOf(from) + 1, 0, { from, to: bucket.to, digest, maxKey });
    bucket.to = from;
    this.changed.add(bucket.from).add(from);
  }

  private replace(bucket: Bucket, digest: RangeDigest | undefined, maxKey: string): void {
    bucket.digest = digest;
    bucket.maxKey = maxKey;
    this.changed.add(bucket.from);
  }

  private mergeIfSmall(index: number): void {
    const [left, right] = [this.buckets[index - 1], this.bucketAt(index)];
    if (left?.digest === undefined || right.digest === undefined || this.bounds.has(right.from)) return;
    if (this.fillOf(left.digest) + this.fillOf(right.digest) > minFill || !this.isInsideReplica(right.from)) return;
    left.digest.add(right.digest);
    left.to = right.to;
    if (right.maxKey > left.maxKey) left.maxKey = right.maxKey;
    this.buckets.splice(index, 1);
    this.changed.add(left.from).add(right.from);
  }

  private isInsideReplica(key: string): boolean {
    for (const [from, to] of this.aligned) if (from < key && key < to) return true;
    return false;
  }

  /** A wrong digest that counts no rows is not stored, so no comparison would find it. */
  private needsScan({ from, digest }: Bucket): boolean {
    if (digest === undefined) return !this.suspended.has(from);
    return (digest.rows <= 0 && digest.sum !== 0n) || this.fillOf(digest) > maxFill;
  }

  private fillOf({ rows, bytes }: Pick<RangeDigest, "rows" | "bytes">): number {
    return Math.max(rows / this.size.rows, bytes / this.size.bytes);
  }

  /** The last bucket that starts at or before `key`, or the first one. */
  private indexOf(key: string): number {
    let [low, high] = [0, this.buckets.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.bucketAt(middle).from <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  private bucketAt(index: number): Bucket {
    return this.buckets[index] as Bucket;
  }

  /** Valid until the next call. */
  private entryOf(key: Bytes, value: Bytes): Bytes {
    const length = key.length + value.length;
    if (this.scratch.length < length) this.scratch = new Uint8Array(2 * length);
    this.scratch.set(key);
    this.scratch.set(value, key.length);
    return this.scratch.subarray(0, length);
  }
}

function after(key: string): string {
  return `${key}\0`;
}

function bytesOf(text: string): Bytes {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
