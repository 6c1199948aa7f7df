// A store's open LMDB file. No value is returned unless its checksum matches.

import { join } from "node:path";
import { open, type RangeOptions, type Transaction } from "lmdb";
import { allocate, type Bytes, joinBytes } from "../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import { Blocks } from "./blocks.js";
import { checkedEntry, checksumBytes, hasChecksum } from "./checksum.js";
import { markDamage } from "./damage.js";
import type { IoAccount } from "./io.js";
import { PageFile } from "./page-file.js";
import { PageLoader } from "./page-loader.js";
import { RowCodec } from "./row-codec.js";
import { type Database, write } from "./transactions.js";
import type { Zstd } from "./zstd.js";

/** What the successive files of a store have in common. */
export interface StoreContext {
  readonly dir: string;
  readonly io: IoAccount;
  readonly zstd: Zstd;
  onDamage(why: Fault): void;
}

export type Bounds = RangeOptions & { readonly start: Buffer; readonly end: Buffer };
/** Whether a buffered commit replaces the key's value, so that damage to it does not matter. */
export type IsReplaced = (key: Bytes) => boolean;

/** The package's types omit these options. */
const largeFiles = {
  // Keys are read in random order, so readahead would only evict pages in use.
  noReadAhead: true,
  // A commit takes time quadratic in the loaded part of the free list, which is long after a snapshot under writes.
  maxFreeSpaceToLoad: 8000,
};

/** Opens the store's file, or a copy in `path` that is to replace it. */
export function openDisk(context: StoreContext, path: string = context.dir): Disk {
  const blocks = new Blocks();
  const { encoder, keyEncoder } = blocks;
  const db = open<Buffer, Buffer>({
    path,
    // With larger pages, lmdb 3.5 may split one that mixes small and large entries badly, and fail with MDB_PAGE_FULL.
    pageSize: 4096,
    encoder,
    keyEncoder,
    // Commits are acknowledged after their sync and already batched, so overlapping gains nothing.
    overlappingSync: false,
    // The promise of an automatic batch is inaccessible, and its rejection would terminate the process.
    eventTurnBatching: false,
    cache: false,
    ...largeFiles,
  });
  return new Disk(db, new PageFile(join(path, "data.mdb")), context, blocks);
}

/** The current entry of `Blocks.lendEach` (key, then value), or undefined if it is damaged. */
export function lentEntry({ lent, keyLength, entryLength }: Blocks, codec: RowCodec): Bytes | undefined {
  const entry = checkedEntry(lent, keyLength, entryLength);
  if (entry !== undefined) return entry;
  const key = lent.subarray(0, keyLength);
  const value = codec.expand(key, lent.subarray(keyLength, entryLength));
  if (value === undefined) return undefined;
  if (keyLength + value.length > lent.length) return joinBytes(key, value);
  lent.set(value, keyLength);
  return new Uint8Array(lent.buffer, lent.byteOffset, keyLength + value.length);
}

interface Reader {
  readonly transaction: Transaction;
}

/** The package's types omit the second parameter. */
interface FastReads {
  getBinaryFast(key: Buffer, options?: Reader): Buffer | undefined;
}

export class Disk {
  readonly loader: PageLoader;
  readonly codec: RowCodec;
  private isUnchanging = false;
  private reader: Reader | undefined;

  constructor(
    readonly db: Database,
    readonly file: PageFile,
    readonly context: StoreContext,
    private readonly blocks: Blocks,
  ) {
    this.loader = new PageLoader(file, context.io);
    this.codec = new RowCodec(context.zstd, (key) => db.get(key));
  }

  get usedBytes(): number {
    return this.file.meta.main.pages * this.file.meta.pageBytes;
  }

  /** Runs one transaction, which later reads see. The values are in their stored form. */
  async write(changes: readonly StoreWrite[], mode?: "append"): Promise<void> {
    await this.context.io.transaction(changes.length, write(this.db, changes, mode));
    this.db.resetReadTxn();
    this.file.advance();
  }

  async close(): Promise<void> {
    await this.db.close();
    // Freeing a large deleted file takes seconds. That happens off the event loop, when this last descriptor closes.
    await this.loader.close();
  }

  /**
   * Lets gets share one read transaction until `releaseReader`, which must precede any write and closing. Otherwise the
   * library starts one for each request, and wakes the thread again to end it.
   */
  keepReader(): void {
    this.isUnchanging = true;
  }

  releaseReader(): void {
    this.isUnchanging = false;
    this.reader?.transaction.done();
    this.reader = undefined;
  }

  /** The caller may retain the value. */
  get(key: Bytes): Bytes | undefined {
    if (this.isUnchanging) this.reader ??= { transaction: this.db.useReadTransaction() };
    const reads: FastReads = this.db;
    // LMDB only copies the key's bytes, so any byte array works.
    const found = reads.getBinaryFast(key as Buffer, this.reader);
    if (found === undefined) return undefined;
    // Place the value after its key, so that one checksum call covers both.
    const entry = allocate(key.length + Math.max(0, found.length - checksumBytes));
    for (let at = 0; at < key.length; at++) entry[at] = key[at] as number;
    const length = entry.length - key.length;
    entry.set(new Uint8Array(found.buffer, found.byteOffset, length), key.length);
    if (hasChecksum(entry, found)) return entry.subarray(key.length);
    // Reading a dictionary would overwrite `found`.
    const stored = Buffer.from(new Uint8Array(found.buffer, found.byteOffset, found.length));
    return this.codec.expand(key, stored) ?? this.stop(key);
  }

  /** The caller may retain the keys and values. */
  *range(bounds: Bounds, isReplaced?: IsReplaced): Generator<StoreEntry> {
    for (const { key, value: sealed } of this.db.getRange(bounds)) {
      const value = this.codec.decode(key, sealed);
      if (value !== undefined) yield { key, value };
      else this.skipOrStop(key, isReplaced);
    }
  }

  /** Visits each entry (key, then value) in a reused buffer, until `visit` returns false. */
  walk(bounds: Bounds, visit: (entry: Bytes, keyLength: number) => boolean, isReplaced?: IsReplaced): void {
    const { blocks } = this;
    blocks.lendEach(this.db.getRange(bounds), () => {
      const { lent, keyLength } = blocks;
      const entry = lentEntry(blocks, this.codec);
      return entry === undefined ? this.skipOrStop(lent.subarray(0, keyLength), isReplaced) : visit(entry, keyLength);
    });
  }

  private skipOrStop(key: Bytes, isReplaced: IsReplaced | undefined): true {
    return isReplaced?.(key) === true || this.stop(key);
  }

  private stop(key: Bytes): never {
    const why = markDamage(
      this.context.dir,
      `checksum mismatch in the value at key ${Buffer.from(key).toString("hex")}`,
    );
    this.context.onDamage(why);
    // Throw, so that the caller cannot continue without the value.
    throw new Error(why.message);
  }
}
