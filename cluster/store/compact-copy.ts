// Builds a copy of a store's file without free pages while the store is in use, and replaces the file with it.
// - Entries are copied in key order. Intact rows may be compressed; damaged ones are copied as they are.
// - Each transaction of the store is repeated on the keys copied so far, before the next one starts. It also stores its
//   number and those keys in a journal entry, so after a restart the copy can catch up and continue.
// - The file is replaced by one rename while both have the same contents, so a crash leaves either of them, complete.
// - `lmdb` identifies an open environment by its lock file, which is therefore moved with the data file. A thread that
//   has the old environment open keeps reading it, and the file's space is returned when that thread closes it.

import { existsSync } from "node:fs";
import { mkdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep, setImmediate as turnPassed } from "node:timers/promises";
import * as z from "zod";
import { afterBytes, type Bytes } from "../../src/base/kernel/bytes.js";
import type { StoreSpan, StoreWrite } from "../../src/base/kernel/effect.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { syncFolder } from "../platform/durable-file.js";
import { bufferOf, checkedValue, checksumBytes, withChecksum } from "./checksum.js";
import { type Disk, openDisk } from "./disk.js";
import { bookkeeping, convertedMark } from "./identity.js";
import { checkLmdbFile } from "./lmdb-file.js";
import { fileStatsOf } from "./stats.js";
import { tuning } from "./tuning.js";
import type { Mirror, Writer } from "./writer.js";
import { expandedBytes } from "./zstd.js";

const folderName = "compacting";
const [dataName, lockName] = ["data.mdb", "lock.mdb"] as const;
/** LMDB maps a lock file without allocating it, which ends in SIGBUS on a full disk, so it is written beforehand. */
const lockBytes = 16 * 1024;
/** A slice is read synchronously, in a few milliseconds. */
const slice = { to: Uint8Array.of(0xff), reverse: false, maxEntries: 2048, maxBytes: 1024 * 1024 };
const firstKey = Buffer.of(0);
const journalEntry = z.tuple([z.number(), z.array(z.instanceof(Uint8Array))]);
/** A change without effect, for a transaction that has no other. */
export const emptyJournal: StoreWrite = { key: bookkeeping.journal, value: Uint8Array.of(0) };

/** The old file has been replaced, but that may not be durable. The store must not write again. */
export class IncompleteSwap extends Error {}

/** Returns whether the last run left a copy in `dir`. Call before opening the store. */
export async function findInterruptedCopy(dir: string): Promise<boolean> {
  if (!existsSync(join(dir, folderName))) return false;
  // The lock file may belong to the other data file.
  if (!existsSync(join(dir, folderName, dataName))) await rm(join(dir, lockName), { force: true });
  return true;
}

export class CompactCopy implements Mirror {
  private readonly source: Disk;
  private readonly folder: string;
  private lastKey: Buffer | undefined;
  private target: Disk | undefined;
  /** Why the copy could not follow a transaction. */
  private failure: { readonly error: unknown } | undefined;
  private isConverted = true;
  /** True once the last key has been copied. From then on, the copy follows all changes. */
  isComplete = false;

  /** Except for `create`, `prepareSlice` and `removeFolder`, methods require exclusive use of the writer. */
  constructor(private readonly writer: Writer) {
    this.source = writer.disk;
    this.folder = join(this.source.context.dir, folderName);
  }

  async create(): Promise<void> {
    await this.removeFolder();
    await mkdir(this.folder);
    // A crash must not bring back an earlier copy, which the journal would not describe.
    await syncFolder(this.source.context.dir);
    await writeFile(join(this.folder, lockName), Buffer.alloc(lockBytes));
    this.target = openDisk(this.source.context, this.folder);
  }

  /** Opens the copy of the last run. Returns false if it is unusable, or the store has changed without it. */
  async reopen(): Promise<boolean> {
    const { db, loader, context } = this.source;
    const keys = this.journalKeys();
    const checked = checkLmdbFile(join(this.folder, dataName));
    if (keys === undefined || !checked.ok || checked.value === "new") return false;
    this.target = openDisk(context, this.folder);
    [this.lastKey] = this.target.db.getKeys({ reverse: true, limit: 1 });
    await loader.load(keys, {});
    // An interrupted swap may have marked the copy.
    await this.follow([...keys, bookkeeping.converted].map((key) => ({ key, value: db.get(bufferOf(key)) })));
    this.writer.mirror = this;
    return this.failure === undefined;
  }

  /** Starts to follow the store's transactions. */
  async attach(): Promise<void> {
    this.writer.mirror = this;
    await this.writer.commit([]);
  }

  journal(changes: readonly StoreWrite[]): StoreWrite | undefined {
    if (this.failure !== undefined) return undefined;
    const entry = pack([this.source.file.meta.transaction + 1, this.copied(changes).map(({ key }) => key)]);
    return { key: bookkeeping.journal, value: withChecksum(bookkeeping.journal, entry) };
  }

  async follow(changes: readonly StoreWrite[]): Promise<void> {
    const copied = this.copied(changes);
    if (copied.length === 0) return;
    try {
      const target = this.opened();
      await target.loader.load(
        copied.map(({ key }) => key),
        { keysOnly: true },
      );
      await target.write(copied);
    } catch (error) {
      this.failure = { error };
    }
  }

  /** Loads the next slice, and waits until the I/O budget allows writing it. */
  async prepareSlice(): Promise<void> {
    await this.source.loader.load([this.nextSlice()], { background: true });
    await sleep(this.source.context.io.budget.reserve(slice.maxBytes));
  }

  async copySlice(): Promise<void> {
    const { transaction } = this.source.file.meta;
    const { entries, isLast } = this.readSlice();
    if (this.writer.isCompressing) await this.compress(entries);
    else this.isConverted = false;
    // A dictionary was stored meanwhile, whose key may belong to this slice.
    if (this.source.file.meta.transaction !== transaction) return;
    await this.opened().write(entries, "append");
    this.lastKey = entries.at(-1)?.key ?? this.lastKey;
    this.isComplete = isLast;
  }

  /** Replaces the store's file. */
  async swap(): Promise<void> {
    const target = this.opened();
    const { dir } = this.source.context;
    invariant(this.isComplete, "a compacted file has every key");
    // The journal entry is not copied.
    const [expected, found] = [fileStatsOf(this.source).entries - 1, fileStatsOf(target).entries];
    if (found !== expected || found === 0) throw new Error(`the copy has ${found} entries instead of ${expected}`);
    if (this.isConverted) await target.write([convertedMark]);
    await rename(join(this.folder, dataName), join(dir, dataName));
    try {
      await rename(join(this.folder, lockName), join(dir, lockName));
      this.target = undefined;
      this.writer.mirror = undefined;
      this.writer.disk = target;
      this.writer.isConverted ||= this.isConverted;
      await syncFolder(dir);
      await this.source.close();
    } catch (error) {
      throw new IncompleteSwap(error instanceof Error ? error.message : String(error));
    }
  }

  /** Closes the copy unless the store has adopted it. */
  async close(): Promise<void> {
    const { target } = this;
    this.target = undefined;
    this.writer.mirror = undefined;
    await target?.close();
  }

  async removeFolder(): Promise<void> {
    await rm(this.folder, { recursive: true, force: true });
  }

  private copied(changes: readonly StoreWrite[]): readonly StoreWrite[] {
    const { lastKey } = this;
    return this.isComplete ? changes : changes.filter(({ key }) => lastKey !== undefined && lastKey.compare(key) >= 0);
  }

  /** The keys that the copy may lack, if the store's last transaction recorded them. */
  private journalKeys(): readonly Bytes[] | undefined {
    const stored = this.source.db.get(bookkeeping.journal);
    const value = stored && checkedValue(bookkeeping.journal, stored);
    const unpacked = value && unpack(value);
    const [transaction, keys] = (unpacked?.ok === true ? journalEntry.safeParse(unpacked.value).data : undefined) ?? [];
    return transaction === this.source.file.meta.transaction ? keys : undefined;
  }

  private nextSlice(): StoreSpan {
    return { ...slice, from: this.lastKey === undefined ? firstKey : afterBytes(this.lastKey) };
  }

  private readSlice(): { readonly entries: Entry[]; readonly isLast: boolean } {
    const { lastKey, source } = this;
    const entries: Entry[] = [];
    let bytes = 0;
    for (const { key, value } of source.db.getRange({
      start: lastKey ?? firstKey,
      exclusiveStart: lastKey !== undefined,
    })) {
      if (key.equals(bookkeeping.journal)) continue;
      entries.push({ key, value });
      bytes += expandedBytes(value, 0, value.length - checksumBytes);
      if (bytes >= slice.maxBytes || entries.length === slice.maxEntries) return { entries, isLast: false };
    }
    return { entries, isLast: true };
  }

  private async compress(entries: readonly Entry[]): Promise<void> {
    let bytes = 0;
    for (const entry of entries) {
      const value = checkedValue(entry.key, entry.value);
      if (value === undefined) continue;
      entry.value = bufferOf((await this.writer.compress(entry.key, value)) ?? entry.value);
      bytes += value.length;
      if (bytes < tuning.turn.bytes) continue;
      bytes = 0;
      await turnPassed();
    }
  }

  private opened(): Disk {
    if (this.failure !== undefined) throw this.failure.error;
    invariant(this.target !== undefined, "a compacted file is used only while it is open");
    return this.target;
  }
}

interface Entry {
  readonly key: Buffer;
  value: Buffer;
}
