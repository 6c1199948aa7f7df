// Builds a copy of a store's file without free pages while the store is in use, and replaces the file with it.
// - Entries are copied in key order as raw bytes, so checksums are preserved and the kind of entry does not matter.
// - Every batch that the store flushes meanwhile is replayed on the keys copied so far. No read transaction stays open.
// - The file is replaced by one rename while both have the same contents, so a crash leaves either of them, complete.
// - `lmdb` identifies an open environment by its lock file, which is therefore moved with the data file. A thread that
//   has the old environment open keeps reading it, and the file's space is returned when that thread closes it.

import { existsSync, renameSync } from "node:fs";
import { mkdir, open, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { invariant } from "../../src/kernel/invariant.js";
import { syncFolder } from "../platform/durable-file.js";
import { type Database, type Disk, openDisk } from "./disk.js";
import { bookkeeping } from "./identity.js";
import type { Layer } from "./overlay.js";
import { fileStatsOf } from "./stats.js";
import { replayLayer, write } from "./transactions.js";

const folderName = "compacting";
const [dataName, lockName] = ["data.mdb", "lock.mdb"] as const;
/** LMDB maps a lock file without allocating it, which ends in SIGBUS on a full disk, so it is written beforehand. */
const lockBytes = 16 * 1024;
/** A slice is read and queued synchronously, in about two milliseconds. */
const sliceBytes = 512 * 1024;
const sliceEntries = 1024;
const firstKey = Buffer.of(0);

/** The old file has been replaced, but that may not be durable. The store must not write again. */
export class IncompleteSwap extends Error {}

/** Deletes the copy that a crash left in `dir`, and returns whether there was one. Call before opening the store. */
export async function discardInterruptedCopy(dir: string): Promise<boolean> {
  if (!existsSync(join(dir, folderName))) return false;
  // The lock file may belong to the other data file.
  await rm(join(dir, lockName), { force: true });
  await rm(join(dir, folderName), { recursive: true, force: true });
  return true;
}

export class CompactCopy {
  /** Flushed batches that have not been replayed yet, oldest first. */
  private readonly backlog: Layer[] = [];
  private lastKey: Buffer | undefined;
  private target: Disk | undefined;
  private readonly folder: string;
  /** True once the last key has been copied. From then on, replay covers all keys. */
  isComplete = false;

  constructor(
    private readonly source: Database,
    private readonly dir: string,
  ) {
    this.folder = join(dir, folderName);
  }

  get backlogBytes(): number {
    return this.backlog.reduce((sum, layer) => sum + layer.bytes, 0);
  }

  async open(): Promise<void> {
    await rm(this.folder, { recursive: true, force: true });
    await mkdir(this.folder);
    await writeFile(join(this.folder, lockName), Buffer.alloc(lockBytes));
    this.target = openDisk(this.dir, this.folder);
  }

  /** Must be called for every batch that reaches the source after construction. */
  flushed(layer: Layer): void {
    this.backlog.push(layer);
  }

  /** Replays the batches flushed so far. */
  async catchUp(): Promise<void> {
    for (const layer of [...this.backlog]) {
      if (this.isComplete) await replayLayer(this.opened().db, layer, undefined);
      else if (this.lastKey !== undefined) await replayLayer(this.opened().db, layer, this.lastKey);
      this.backlog.shift();
    }
  }

  /** Copies the next entries. Returns the time for which it blocked the event loop, in milliseconds. */
  async copySlice(): Promise<number> {
    const { db } = this.opened();
    const startMs = performance.now();
    const entries = this.readSlice();
    const written = write(db, () => {
      // The redo record belongs to a batch that is being flushed, and which is replayed as a whole.
      for (const { key, value } of entries) if (!key.equals(bookkeeping.redo)) void append(db, key, value);
    });
    const busyMs = performance.now() - startMs;
    await written;
    return busyMs;
  }

  /** Replaces the store's file, and passes the new one to `adopt`. The store must not flush during the call. */
  async swap(adopt: (disk: Disk) => void): Promise<void> {
    await this.catchUp();
    const target = this.opened();
    invariant(this.isComplete && this.backlog.length === 0, "a compacted file has every key and every flushed batch");
    this.verify(target.db);
    // Freeing a large file takes seconds. With this handle, that happens off the event loop.
    const oldFile = await open(join(this.dir, dataName), "r");
    try {
      renameSync(join(this.folder, dataName), join(this.dir, dataName));
      await this.completeSwap(target, adopt);
    } finally {
      void oldFile.close().catch(() => undefined);
    }
  }

  /** Closes the copy unless the store has adopted it. */
  async close(): Promise<void> {
    const { target } = this;
    this.target = undefined;
    await target?.db.close();
  }

  async removeFolder(): Promise<void> {
    await rm(this.folder, { recursive: true, force: true });
  }

  private async completeSwap(target: Disk, adopt: (disk: Disk) => void): Promise<void> {
    try {
      renameSync(join(this.folder, lockName), join(this.dir, lockName));
      this.target = undefined;
      adopt(target);
      await this.source.close();
      await syncFolder(this.dir);
    } catch (error) {
      throw new IncompleteSwap(error instanceof Error ? error.message : String(error));
    }
  }

  private readSlice(): { readonly key: Buffer; readonly value: Buffer }[] {
    const { lastKey, source } = this;
    const entries = [];
    let bytes = 0;
    source.resetReadTxn();
    for (const entry of source.getRange({ start: lastKey ?? firstKey, exclusiveStart: lastKey !== undefined })) {
      entries.push(entry);
      this.lastKey = entry.key;
      bytes += entry.key.length + entry.value.length;
      if (bytes >= sliceBytes || entries.length === sliceEntries) return entries;
    }
    this.isComplete = true;
    return entries;
  }

  private verify(target: Database): void {
    for (const db of [this.source, target]) db.resetReadTxn();
    if (this.source.doesExist(bookkeeping.redo)) throw new Error("the store has an unfinished transaction");
    const [expected, found] = [fileStatsOf(this.source).entries, fileStatsOf(target).entries];
    if (found !== expected || found === 0) throw new Error(`the copy has ${found} entries instead of ${expected}`);
  }

  private opened(): Disk {
    invariant(this.target !== undefined, "a compacted file is used only while it is open");
    return this.target;
  }
}

/** Appending fills each page. `put` accepts the options of `putSync`, although its declaration lacks them. */
function append(db: Database, key: Buffer, value: Buffer): unknown {
  return (db.put as Database["putSync"]).call(db, key, value, { append: true });
}
