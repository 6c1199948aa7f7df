// Reads a store's LMDB file. No value is returned unless its checksum matches.

import { open, type RootDatabase, type Transaction } from "lmdb";
import type { StoreEntry } from "../../src/fragment/store.js";
import { allocate, type Bytes } from "../../src/kernel/bytes.js";
import type { Fault } from "../../src/kernel/fault.js";
import { Blocks } from "./blocks.js";
import { checkedEntry, checkedValue, checksumBytes, hasChecksum } from "./checksum.js";
import { markDamage } from "./damage.js";

export type Database = RootDatabase<Buffer, Buffer>;
export type Bounds = NonNullable<Parameters<Database["getRange"]>[0]>;
/** Whether a buffered commit replaces the key's value, so that damage to it does not matter. */
export type IsReplaced = (key: Bytes) => boolean;

/** Keys are read in random order, so readahead would only evict pages in use. The package's types omit the option. */
const randomAccess = { noReadAhead: true };

/** Opens the store of `dir`, or a copy in `path` that is to replace it. */
export function openDisk(dir: string, path: string = dir): Disk {
  const blocks = new Blocks();
  const { encoder, keyEncoder } = blocks;
  const db = open<Buffer, Buffer>({
    path,
    encoder,
    keyEncoder,
    // Commits are acknowledged after their sync and already batched, so overlapping gains nothing.
    overlappingSync: false,
    // The promise of an automatic batch is inaccessible, and its rejection would terminate the process.
    eventTurnBatching: false,
    cache: false,
    ...randomAccess,
  });
  return new Disk(db, dir, blocks);
}

interface Reader {
  readonly transaction: Transaction;
}

/** The package's types omit the second parameter. */
interface FastReads {
  getBinaryFast(key: Buffer, options?: Reader): Buffer | undefined;
}

export class Disk {
  onDamage: (why: Fault) => void = () => undefined;
  private isUnchanging = false;
  private reader: Reader | undefined;

  constructor(
    readonly db: Database,
    private readonly dir: string,
    private readonly blocks: Blocks,
  ) {}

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
    return hasChecksum(entry, found) ? entry.subarray(key.length) : this.stop(key);
  }

  /** The caller may retain the keys and values. */
  *range(bounds: Bounds, isReplaced?: IsReplaced): Generator<StoreEntry> {
    for (const { key, value: sealed } of this.db.getRange(bounds)) {
      const value = checkedValue(key, sealed);
      if (value !== undefined) yield { key, value };
      else this.skipOrStop(key, isReplaced);
    }
  }

  /** Visits each entry (key, then value) in a reused buffer, until `visit` returns false. */
  walk(bounds: Bounds, visit: (entry: Bytes, keyLength: number) => boolean, isReplaced?: IsReplaced): void {
    const { blocks } = this;
    blocks.lendEach(this.db.getRange(bounds), () => {
      const { lent, keyLength, entryLength } = blocks;
      const entry = checkedEntry(lent, keyLength, entryLength);
      return entry === undefined ? this.skipOrStop(lent.subarray(0, keyLength), isReplaced) : visit(entry, keyLength);
    });
  }

  private skipOrStop(key: Bytes, isReplaced: IsReplaced | undefined): true {
    return isReplaced?.(key) === true || this.stop(key);
  }

  private stop(key: Bytes): never {
    const why = markDamage(this.dir, `checksum mismatch in the value at key ${Buffer.from(key).toString("hex")}`);
    this.onDamage(why);
    // Throw, so that the caller cannot continue without the value.
    throw new Error(why.message);
  }
}
