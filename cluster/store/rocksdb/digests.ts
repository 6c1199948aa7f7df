// Maintains the range digests of a store on RocksDB (`fragment/digest-buckets.ts`), on its writing thread.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { valueOfJson } from "../../../src/base/kernel/json-text.js";
import { allRows, DigestBuckets } from "../../../src/data/fragment/digest-buckets.js";
import { rowKeyspace } from "../../../src/data/fragment/layout.js";
import { bucketRange, decodeBucket, RangeDigest, type StoredBucket } from "../../../src/data/fragment/range-digests.js";
import { type KeyRange, keyBytes, keyRangeOf, subtract } from "../overlay.js";
import type { Commits } from "./commits.js";
import { headLength } from "./extents.js";
import type { InstanceKeys } from "./stored-keys.js";
import { tuning } from "./tuning.js";

/** The synced files of an instance, which are to hold these rows. */
export interface Attachment {
  readonly folder: string;
  readonly rows: KeyRange;
}

/** A checkpoint's buckets, so that its next store need not read the rows. The bounds are positions, or null for the end. */
const exported = z.array(z.tuple([z.string(), z.string().nullable(), z.number(), z.number(), z.coerce.bigint()]));
const exportedName = "digests.json";

export function exportBuckets(keys: InstanceKeys, rows: KeyRange, folder: string): void {
  const buckets = [...keys.range(keyRangeOf(bucketRange(boundsOf(rows))), {})].flatMap(
    (entry) => decodeBucket(entry) ?? [],
  );
  writeBuckets(buckets, rows, folder);
}

export function writeBuckets(buckets: readonly StoredBucket[], rows: KeyRange, folder: string): void {
  const listed = buckets
    .map((bucket) => ({ ...keyRangeOf(bucket), ...bucket.digest }))
    .filter(({ to }) => to <= rows.to)
    .map(({ from, to, rows: count, bytes, sum }) => {
      return [from.slice(headLength), to === rows.to ? null : to.slice(headLength), count, bytes, String(sum)];
    });
  writeFileSync(join(folder, exportedName), JSON.stringify(listed));
}

/** Without the file, as when a flush is repeated after the folder was renamed, the buckets are computed from the rows. */
function importBuckets({ folder, rows }: Attachment): StoredBucket[] {
  const [head, path] = [rows.from.slice(0, headLength), join(folder, exportedName)];
  const buckets = exported.safeParse(existsSync(path) && valueOfJson(readFileSync(path, "utf8"))).data ?? [];
  return buckets.map(([from, to, count, bytes, sum]) => ({
    ...boundsOf({ from: head + from, to: to === null ? rows.to : head + to }),
    digest: new RangeDigest(count, bytes, sum),
  }));
}

/** `cleared` names the deleted ranges whose keys are still stored. */
export class Digests {
  readonly buckets: DigestBuckets;
  /** False while the buckets in memory may differ from the stored ones. */
  private isCurrent = false;

  constructor(hash: Hash) {
    this.buckets = new DigestBuckets(hash);
  }

  /** Reads the stored buckets, unless the last result of `update` or `scan` was logged. */
  load(keys: InstanceKeys): void {
    if (!this.isCurrent) this.buckets.load(keys.range(keyRangeOf(bucketRange(allRows)), {}));
    this.isCurrent = true;
  }

  logged(): void {
    this.isCurrent = true;
  }

  /** The writes to log with a batch. It adds the rows of `attached` as files. */
  async update(
    keys: InstanceKeys,
    cleared: readonly KeyRange[],
    { writes, clears }: Commits,
    attached: Attachment | undefined,
  ): Promise<StoreWrite[]> {
    const { buckets } = this;
    this.load(keys);
    this.isCurrent = false;
    buckets.applyRequests();
    if (!buckets.isActive) return [];
    for (const range of clears) buckets.clear(boundsOf(range));
    if (attached !== undefined) buckets.adopt(boundsOf(attached.rows), importBuckets(attached));
    const deleted = [...cleared, ...clears].filter((range) => range.to > byteText(allRows.from));
    const reads = new ReadTimes();
    const readOld = (key: Bytes) => reads.time(() => keys.holderOf(key).borrow(key));
    const loading: Promise<void>[] = [];
    for (const { key, text, value } of writes) {
      if (key[0] !== rowKeyspace) continue;
      const isDeleted = deleted.some(({ from, to }) => from <= text && text < to);
      if (isDeleted || !reads.waitForDisk) {
        buckets.write(key, value, isDeleted ? () => undefined : readOld);
        continue;
      }
      const count = (old: Bytes | undefined): void => buckets.write(key, value, () => old);
      const old = keys.holderOf(key).load(key);
      if (!(old instanceof Promise)) count(old);
      else if (loading.push(old.then(count)) === tuning.oldValues.loads) await settled(loading.splice(0));
    }
    await settled(loading);
    return buckets.takeWrites();
  }

  /** Computes one bucket. */
  scan(keys: InstanceKeys, cleared: readonly KeyRange[]): { writes: StoreWrite[]; bytesRead: number } {
    this.load(keys);
    this.isCurrent = false;
    const scan = this.buckets.nextScan();
    let bytesRead = 0;
    reading: for (const part of scan === undefined ? [] : subtract([keyRangeOf(scan.span)], cleared))
      for (const row of keys.salvage(part, { isBulk: true })) {
        if (!scan?.visit(row)) break reading;
        bytesRead += row.value.length;
      }
    scan?.end();
    this.buckets.applyRequests();
    return { writes: this.buckets.takeWrites(), bytesRead };
  }
}

/**
 * A read on libuv's pool costs several times as much as one from the kernel's cache. The old values of a batch are
 * therefore read directly, until so many have waited for the disk that concurrent reads pay.
 */
class ReadTimes {
  private all = 0;
  private slow = 0;

  get waitForDisk(): boolean {
    const { loads, slowShare } = tuning.oldValues;
    return this.slow > loads + slowShare * this.all;
  }

  time<T>(read: () => T): T {
    const startMs = performance.now();
    const value = read();
    this.all++;
    if (performance.now() - startMs > tuning.oldValues.slowMs) this.slow++;
    return value;
  }
}

function boundsOf({ from, to }: KeyRange): { readonly from: Bytes; readonly to: Bytes } {
  return { from: keyBytes(from), to: keyBytes(to) };
}

/** Rejects only once none of them can change the buckets any more. */
async function settled(loads: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(loads);
  await Promise.all(loads);
}
