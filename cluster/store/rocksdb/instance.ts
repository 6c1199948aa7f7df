// One thread's handle of a RocksDB instance. The threads of a process share the instance itself.
// - An instance of one table stores its keys without the table's prefix, so that its files can serve any table.
// - RocksDB's own write-ahead log is off, because the store has one for all instances (`write-log.ts`).

import { existsSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import {
  constants,
  RocksDatabase,
  type RocksDatabaseOptions,
  registryStatus,
  Transaction,
} from "@harperfast/rocksdb-js";
import { allocate, type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { type KeyRange, keyBytes } from "../overlay.js";
import { tuning } from "./tuning.js";

export interface ScanOptions {
  readonly reverse?: boolean | undefined;
  /** For keys that are read once: they are read ahead, and do not enter the block cache. */
  readonly isBulk?: boolean | undefined;
  /** Reads this far ahead in each file, and so fills the kernel's cache. */
  readonly aheadBytes?: number | undefined;
  /** The values are then undefined. */
  readonly keysOnly?: boolean | undefined;
}

/** The deletions since the last compaction that the store has asked for, and what they have left in the files. */
export interface Litter {
  keys: number;
  bytes: number;
}

/** The store's files contradict themselves. */
export class Damage extends Error {}

export function isDamage(error: unknown): boolean {
  return error instanceof Damage || (error instanceof Error && /Corruption|No such file/.test(error.message));
}

/** Applies to all instances that the process opens afterwards. */
export function configure(): void {
  // The default validation takes 2.5 MiB for each instance.
  RocksDatabase.config({ occValidation: "serial" });
  if (registryStatus().length === 0) RocksDatabase.config({ blockCacheSize: tuning.blockCache.minBytes });
}

export function instanceFolder(root: string, id: number): string {
  return join(root, "instances", String(id));
}

const keptEnding = ".kept";

/**
 * Lets this process open the instances in `folder` again after their close has failed, as on a full disk. The binding
 * refuses that until they are destroyed, so their files are moved aside meanwhile. The write log has what they lack.
 */
export function releaseUnclosed(folder: string): void {
  for (const { path, closeError } of registryStatus()) {
    if (closeError === undefined || ![resolve(folder), realpathSync(folder)].includes(dirname(path))) continue;
    // The folder may have been deleted or replaced since.
    if (existsSync(path) && !existsSync(path + keptEnding)) renameSync(path, path + keptEnding);
    destroyUnclosed(path);
  }
  for (const name of readdirSync(folder).filter((found) => found.endsWith(keptEnding))) {
    const path = join(folder, name.slice(0, -keptEnding.length));
    rmSync(path, { recursive: true, force: true });
    renameSync(path + keptEnding, path);
  }
}

function destroyUnclosed(path: string): void {
  const db = new RocksDatabase(path);
  try {
    db.open();
  } catch {
    // Only a handle that has tried to open an instance may destroy it.
  }
  db.destroy();
}

const errorsOnly = 3;
const options: RocksDatabaseOptions = {
  compression: "lz4",
  disableWAL: true,
  arenaBlockSize: 65_536,
  // Compactions then rewrite only a reference to a large row.
  minBlobSize: 2048,
  // The store flushes sooner. This limit only bounds a large range deletion.
  writeBufferSize: 2 * tuning.maxFlushBytes,
  maxWriteBufferNumber: 4,
  maxWriteBufferSizeToMaintain: 1,
  infoLogLevel: errorsOnly,
  maxLogFileSize: 65_536,
  encoder: {
    encode: (value) => value,
    decode(lent, bounds) {
      const value = allocate(bounds?.end ?? lent.length);
      value.set(new Uint8Array(lent.buffer, lent.byteOffset, value.length));
      return value;
    },
  },
};

/** The only key of another table that an instance is given is the end of a range, which follows all of its own. */
function keyEncoderOf(table: Bytes): NonNullable<RocksDatabaseOptions["keyEncoder"]> {
  const skipped = table.length;
  return {
    writeKey(given, target, start) {
      const key = given as Bytes;
      target[start] = key[0] as number;
      for (let at = 0; at < skipped; at++)
        if (key[1 + at] !== table[at]) {
          target[start] = (key[0] as number) + 1;
          return start + 1;
        }
      for (let at = 1 + skipped; at < key.length; at++) target[start + at - skipped] = key[at] as number;
      return start + key.length - skipped;
    },
    readKey(source, start, end = source.length) {
      const key = allocate(end - start + skipped);
      key[0] = source[start] as number;
      key.set(table, 1);
      for (let at = start + 1; at < end; at++) key[at - start + skipped] = source[at] as number;
      return key;
    },
  };
}

/** Throws at any damage in the files of an instance that is not open. */
export function readAllBlocks(folder: string): void {
  // Copying the keys would add a third to the cost.
  const keyEncoder = { ...keyEncoderOf(emptyBytes), readKey: () => emptyBytes };
  const db = RocksDatabase.open(folder, { ...options, keyEncoder, readOnly: true, noBlockCache: true });
  try {
    for (const _key of db.getRange({ values: false, readaheadSize: tuning.readaheadBytes }));
  } finally {
    db.close();
  }
}

/** Throws unless the folder has all files of an instance. */
export function checkComplete(folder: string): void {
  RocksDatabase.open(folder, { ...options, readOnly: true, noBlockCache: true }).close();
}

interface OpenOptions extends Pick<RocksDatabaseOptions, "readOnly" | "noBlockCache"> {
  /** Values are not copied, and last only until this thread's next read. */
  readonly lendsValues?: boolean;
}

const lendingEncoder: NonNullable<RocksDatabaseOptions["encoder"]> = {
  encode: (value) => value,
  decode: (lent, bounds) => new Uint8Array(lent.buffer, lent.byteOffset, bounds?.end ?? lent.length),
};

export class Instance {
  readonly db: RocksDatabase;
  private readonly appliedKey: Bytes;
  private readonly litterKey: Bytes;
  private snapshot: Transaction | undefined;

  /** `table` is empty for the shared instance. Blocks while it opens an instance that no other thread has open. */
  constructor(folder: string, table: string, { lendsValues, ...how }: OpenOptions = {}) {
    this.db = RocksDatabase.open(folder, {
      ...options,
      ...how,
      ...(lendsValues && { encoder: lendingEncoder }),
      keyEncoder: keyEncoderOf(keyBytes(table)),
    });
    this.appliedKey = keyBytes(`\u0001${table}applied`);
    this.litterKey = keyBytes(`\u0001${table}litter`);
  }

  /** The number of the last record of the write log that the instance contains. */
  get applied(): number {
    return Number(Buffer.from(this.get(this.appliedKey) ?? []).toString());
  }

  markApplied(record: number): void {
    this.write([this.appliedKey], [Buffer.from(String(record))]);
  }

  get litter(): Litter {
    return JSON.parse(Buffer.from(this.get(this.litterKey) ?? []).toString() || '{"keys":0,"bytes":0}');
  }

  markLitter(litter: Litter): void {
    this.write([this.litterKey], [Buffer.from(JSON.stringify(litter))]);
  }

  /** Later reads of this handle see the present state. */
  freeze(): void {
    this.snapshot = new Transaction(this.db.store);
    // The first read takes the snapshot.
    this.get(this.appliedKey);
  }

  get(key: Bytes): Bytes | undefined {
    return (this.snapshot ?? this.db).getSync(key);
  }

  /** Like `get`, but the value lasts only until this thread's next read. */
  borrow(key: Bytes): Bytes | undefined {
    const lent = this.db.getBinaryFastSync(key) as (Bytes & { readonly end?: number }) | undefined;
    return lent && new Uint8Array(lent.buffer, lent.byteOffset, lent.end ?? lent.length);
  }

  /** The binding's own test would also start to load the value, outside the node's queues. */
  isCached(key: Bytes): boolean {
    const { store } = this.db;
    const found: unknown = store.db.getSync(store.encodeKey(key).end, constants.ONLY_IF_IN_MEMORY_CACHE_FLAG);
    return found !== constants.NOT_IN_MEMORY_CACHE_FLAG;
  }

  /** Reads on libuv's thread pool, unless the value is cached. */
  load(key: Bytes): Promise<Bytes | undefined> | Bytes | undefined {
    return this.db.getBinary(key) as Promise<Bytes | undefined> | Bytes | undefined;
  }

  *scan(
    { from, to }: KeyRange,
    { reverse = false, isBulk = false, aheadBytes = 0, keysOnly = false }: ScanOptions,
  ): Generator<StoreEntry> {
    const [low, high] = [keyBytes(from || "\0"), keyBytes(to)];
    const range = (this.snapshot ?? this.db).getRange({
      start: reverse ? high : low,
      end: reverse ? low : high,
      reverse,
      // These name the lower and the upper bound in either direction.
      exclusiveStart: false,
      inclusiveEnd: false,
      values: !keysOnly,
      ...(isBulk ? { readaheadSize: tuning.readaheadBytes } : { readaheadSize: aheadBytes, fillCache: true }),
    }) as Iterable<StoreEntry>;
    const entries = range[Symbol.iterator]();
    try {
      for (let next = entries.next(); next.done !== true; next = entries.next()) yield next.value;
    } finally {
      // The binding leaves an exhausted iterator open, and so keeps its write buffers and files until it is collected.
      entries.return?.();
    }
  }

  /** A null value deletes its key. The writes are not atomic, and block during a write stall. */
  write(keys: readonly Bytes[], values: readonly (Bytes | null)[]): void {
    this.resume();
    keys.forEach((key, at) => {
      const value = values[at];
      if (value) this.db.putSync(key, value);
      else this.db.removeSync(key);
    });
  }

  /** Writes the buffered changes to a synced file, and frees their memory. */
  async flush(): Promise<void> {
    this.resume();
    await this.db.flush({ allowWriteStall: true });
    // RocksDB keeps a flushed buffer until the second write after it, which an idle instance would never get.
    for (let writes = 0; writes < 2; writes++) this.markApplied(this.applied);
  }

  /** All stores of a process share the cache, so none may shrink it. */
  growBlockCache(bytes: number): void {
    const capacity = this.db.getDBIntProperty("rocksdb.block-cache-capacity") ?? 0;
    if (bytes > capacity) RocksDatabase.config({ blockCacheSize: bytes });
  }

  get fileBytes(): number {
    return this.blockBytes + (this.db.getDBIntProperty("rocksdb.live-blob-file-size") ?? 0);
  }

  /** The files without the large values, which are never in the block cache. */
  get blockBytes(): number {
    return this.db.getDBIntProperty("rocksdb.live-sst-files-size") ?? 0;
  }

  /** Large values that were replaced or deleted. RocksDB itself rewrites only the oldest quarter of their files. */
  get blobGarbageBytes(): number {
    return this.db.getDBIntProperty("rocksdb.live-blob-file-garbage-size") ?? 0;
  }

  get pendingCompactionBytes(): number {
    return this.db.getDBIntProperty("rocksdb.estimate-pending-compaction-bytes") ?? 0;
  }

  get estimatedKeys(): number {
    return this.db.getDBIntProperty("rocksdb.estimate-num-keys") ?? 0;
  }

  close(): void {
    this.snapshot?.abort();
    this.db.close();
  }

  /** A flush or compaction that fails, as on a full disk, stops all writes. Throws if the cause remains. */
  private resume(): void {
    const error = this.db.getLastError();
    if (error === null) return;
    if (isDamage(error)) throw new Damage(error.message);
    this.db.resume();
    this.db.setLastError(null);
  }
}
