// Digests of key ranges that can be maintained as rows change. A digest is the sum of the hashes of its rows (AdHash,
// Bellare and Micciancio 1997), so the digests of adjacent ranges add up, and nodes need not divide their rows alike.
// - A store keeps the digests of disjoint ranges, called buckets. Each changes in the same transaction as its rows.
// - Any bucket may be absent. Its rows are then read, which gives the same result.

import { allocate, type Bytes, compareBytes, joinBytes } from "../../base/kernel/bytes.js";
import type { StoreClear } from "../../base/kernel/effect.js";
import type { Hash } from "../../base/kernel/hash.js";
import { positionOfRowKey } from "./layout.js";
import { type Store, type StoreEntry, salvage, walk } from "./store.js";

const bucketKeyspace = 0x0a;
/** A stored bucket holds rows, bytes and sum in eight bytes each, the length of its end key in two, and that key. */
const headBytes = 26;

export class RangeDigest {
  constructor(
    public rows = 0,
    /** Of the positions and values. */
    public bytes = 0,
    /** Modulo 2^64. */
    public sum = 0n,
  ) {}

  /** Adds or removes a row. `entry` is its key followed by its value. The table prefix may differ between nodes. */
  count(entry: Bytes, hash: Hash, sign: 1 | -1 = 1): void {
    const row = positionOfRowKey(entry);
    this.add({ rows: 1, bytes: row.length, sum: hash.h64(row) }, sign);
  }

  add({ rows, bytes, sum }: Pick<RangeDigest, "rows" | "bytes" | "sum">, sign: 1 | -1 = 1): void {
    this.rows += sign * rows;
    this.bytes += sign * bytes;
    this.sum = BigInt.asUintN(64, sign === 1 ? this.sum + sum : this.sum - sum);
  }

  get text(): string {
    return `${this.rows} rows, ${this.bytes} bytes, sum ${this.sum.toString(16)}`;
  }
}

/** The bounds are row keys. */
export interface StoredBucket extends StoreClear {
  readonly digest: RangeDigest;
}

export function bucketKey(from: Bytes): Bytes {
  return joinBytes(Uint8Array.of(bucketKeyspace), from);
}

/** The keys of the buckets that start within these row keys. */
export function bucketRange({ from, to }: StoreClear): StoreClear {
  return { from: bucketKey(from), to: bucketKey(to) };
}

export function encodeBucket(to: Bytes, { rows, bytes, sum }: RangeDigest): Bytes {
  const value = allocate(headBytes + to.length);
  const view = new DataView(value.buffer, value.byteOffset, headBytes);
  view.setFloat64(0, rows);
  view.setFloat64(8, bytes);
  view.setBigUint64(16, sum);
  view.setUint16(24, to.length);
  value.set(to, headBytes);
  return value;
}

/** Undefined if the entry is damaged. */
export function decodeBucket({ key, value }: StoreEntry): StoredBucket | undefined {
  const view = new DataView(value.buffer, value.byteOffset, value.length);
  if (value.length < headBytes || value.length !== headBytes + view.getUint16(24)) return undefined;
  const digest = new RangeDigest(view.getFloat64(0), view.getFloat64(8), view.getBigUint64(16));
  return { from: key.subarray(1), to: value.subarray(headBytes), digest };
}

/** The intact buckets that lie wholly within these row keys, in order. */
export function bucketsIn(store: Store, rows: StoreClear): readonly StoredBucket[] {
  return [...salvage(store, bucketRange(rows))]
    .flatMap((entry) => decodeBucket(entry) ?? [])
    .filter(({ to }) => compareBytes(to, rows.to) <= 0);
}

/** The digest of a range of row keys. Reads the rows outside `buckets`, until `stopped` returns true. */
export function rangeDigest(
  store: Store,
  rows: StoreClear,
  buckets: readonly StoredBucket[],
  hash: Hash,
  stopped: () => boolean = () => false,
): RangeDigest {
  const total = new RangeDigest();
  const count = (entry: Bytes): boolean => {
    total.count(entry, hash);
    return !stopped();
  };
  let { from } = rows;
  for (const bucket of buckets) {
    walk(store, from, bucket.from, count);
    total.add(bucket.digest);
    from = bucket.to;
  }
  walk(store, from, rows.to, count);
  return total;
}

/** Checks buckets against the rows of an ascending scan. */
export class BucketAudit {
  private readonly checks: readonly { readonly bucket: StoredBucket; readonly found: RangeDigest }[];
  private at = 0;

  constructor(
    buckets: readonly StoredBucket[],
    private readonly hash: Hash,
  ) {
    this.checks = buckets.map((bucket) => ({ bucket, found: new RangeDigest() }));
  }

  visit(entry: Bytes, key: Bytes): void {
    let check = this.checks[this.at];
    while (check !== undefined && compareBytes(check.bucket.to, key) <= 0) check = this.checks[++this.at];
    if (check !== undefined && compareBytes(check.bucket.from, key) <= 0) check.found.count(entry, this.hash);
  }

  /** The ranges of the buckets that differ from their rows. */
  get wrong(): readonly StoreClear[] {
    return this.checks
      .filter(({ bucket, found }) => bucket.digest.text !== found.text)
      .map(({ bucket: { from, to } }) => ({ from: new Uint8Array(from), to: new Uint8Array(to) }));
  }
}
