// Builds the files of one fragment: its rows, their index entries and their range digests, as a node would store them.

import { type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { defaultBucketSize } from "../../../src/data/fragment/digest-buckets.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import {
  documentStart,
  indexKey,
  positionOfRowKey,
  rowRange,
  writeRowValue,
} from "../../../src/data/fragment/layout.js";
import { RangeDigest } from "../../../src/data/fragment/range-digests.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { entryValues, type Indexes, prepareIndexes } from "../../../src/data/indexes/entries.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { keyRangeOf } from "../../store/overlay.js";
import { writeBuckets } from "../../store/rocksdb/digests.js";
import { Instance } from "../../store/rocksdb/instance.js";
import { storedEntryValue } from "../../store/rocksdb/stored-keys.js";
import { anyPrefix, anyTable, mergedRows, type RowSources } from "./merged-rows.js";

export interface BuildJob {
  readonly sources: RowSources;
  readonly folder: string;
  readonly indexes: readonly IndexDef[];
  /** Of every row. */
  readonly version: number;
  /** Rows that have expired by then are left out. */
  readonly nowMs: number;
}

export interface Built {
  readonly rows: number;
  /** As a replica counts them. */
  readonly bytes: number;
  readonly expired: number;
  readonly mayExpire: boolean;
}

const maxBufferedEntries = 500_000;

export async function buildFiles({ sources, folder, indexes, version, nowMs }: BuildJob, hash: Hash): Promise<Built> {
  const instance = new Instance(folder, anyTable, { noBlockCache: true });
  try {
    const entries = new EntryBuffer(instance, prepareIndexes(indexes));
    const bounds = rowRange(anyPrefix, sources.range);
    const buckets = new Buckets(bounds, hash);
    const built = { rows: 0, bytes: 0, expired: 0, mayExpire: false };
    for (const row of mergedRows(sources)) {
      const expiresMs = expiryOf(row.value, documentStart);
      if (expiresMs <= nowMs) {
        built.expired++;
        continue;
      }
      writeRowValue(row.value, 0, version, emptyBytes);
      instance.db.putSync(row.key, row.value);
      built.rows++;
      built.bytes += buckets.add(row);
      built.mayExpire ||= expiresMs !== Number.POSITIVE_INFINITY;
      if (entries.add(row) >= maxBufferedEntries) await entries.write();
    }
    await entries.write();
    // Otherwise every replica would rewrite the files after its first snapshot, to clear their sequence numbers.
    await instance.db.compact({ bottommost: true });
    writeBuckets(buckets.all, keyRangeOf(bounds), folder);
    return built;
  } finally {
    instance.close();
  }
}

/** Index entries get files of their own. The rows' files then overlap no other, and are compacted only once. */
class EntryBuffer {
  private readonly keys: Bytes[] = [];
  private readonly positionLengths: number[] = [];

  constructor(
    private readonly instance: Instance,
    private readonly indexes: Indexes,
  ) {}

  /** Returns the number of buffered entries. */
  add({ key, value }: StoreEntry): number {
    const { defs, extract } = this.indexes;
    if (defs.length === 0) return 0;
    const [position, document] = [positionOfRowKey(key), extract.from(value, documentStart)];
    for (const def of defs)
      for (const values of entryValues(def, document)) {
        this.keys.push(indexKey(anyPrefix, def.id, values, position));
        this.positionLengths.push(position.length);
      }
    return this.keys.length;
  }

  async write(): Promise<void> {
    const { db } = this.instance;
    await db.flush();
    const [lengths, values] = [this.positionLengths.splice(0), [] as Bytes[]];
    for (const [at, key] of this.keys.splice(0).entries()) {
      const length = lengths[at] as number;
      values[length] ??= storedEntryValue(length, emptyBytes);
      db.putSync(key, values[length]);
    }
    await db.flush();
  }
}

class Buckets {
  readonly all: { from: Bytes; to: Bytes; readonly digest: RangeDigest }[];
  private scratch = new Uint8Array(0);

  constructor(
    bounds: { readonly from: Bytes; readonly to: Bytes },
    private readonly hash: Hash,
  ) {
    this.all = [{ ...bounds, digest: new RangeDigest() }];
  }

  /** Takes the rows in order. Returns the size of this one's position and value. */
  add({ key, value }: StoreEntry): number {
    let last = this.all.at(-1) as Buckets["all"][number];
    if (last.digest.rows >= defaultBucketSize.rows || last.digest.bytes >= defaultBucketSize.bytes) {
      const next = { from: Uint8Array.from(key), to: last.to, digest: new RangeDigest() };
      last.to = next.from;
      this.all.push(next);
      last = next;
    }
    const [length, before] = [key.length + value.length, last.digest.bytes];
    if (this.scratch.length < length) this.scratch = new Uint8Array(2 * length);
    this.scratch.set(key);
    this.scratch.set(value, key.length);
    last.digest.count(this.scratch.subarray(0, length), this.hash);
    return last.digest.bytes - before;
  }
}
