// Owns the open instances of a store, and changes them atomically: a batch is synced in the write log, then applied.
// - An instance stores the number of the last record that it contains. A restart applies the later ones again.
// - The shared instance also stores that number for every other one, which reveals an instance that has lost files.
// - A record is deleted only once all its changes are flushed.

import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { renameDurably, syncFolder } from "../../platform/durable-file.js";
import { keyBytes } from "../overlay.js";
import { deleteAbandonedBlobs } from "./abandoned-blobs.js";
import { type Batch, type Change, type LoggedChange, packChanges, unpackChanges } from "./batch.js";
import { shared } from "./extents.js";
import { Damage, Instance, instanceFolder, type Litter, releaseUnclosed } from "./instance.js";
import { type Sizing, tuning } from "./tuning.js";
import { WriteLog } from "./write-log.js";

/** Changes that are only in memory: their size, and a record that precedes or is the first of them. */
interface Buffered {
  bytes: number;
  readonly since: number;
}

interface Open {
  readonly instance: Instance;
  applied: number;
  buffered: Buffered | undefined;
  readonly flushing: Buffered[];
  readonly litter: Litter;
}

export type Closing = "keep" | "destroy";

const segmentsInLog = 8;
const erasedAtOnce = 4096;

function writtenKey(id: number): Bytes {
  return keyBytes(`\u0001written ${id}`);
}

export class Instances {
  private readonly open = new Map<number, Open>();
  private readonly log: WriteLog;
  /** The changes of the last record that have not been applied, as after an error. */
  private unapplied: LoggedChange[] = [];
  private flush: Promise<unknown> | undefined;
  private compaction: Promise<unknown> | undefined;
  private isClosed = false;
  /** A dropped instance counts as a compaction. */
  readonly counts = { completed: 0, failed: 0, reclaimedBytes: 0, writeStallMs: 0 };

  constructor(
    private readonly root: string,
    private readonly sizing: Sizing,
  ) {
    mkdirSync(dirname(instanceFolder(root, shared)), { recursive: true });
    const segmentBytes = (tuning.logFactor * sizing.writeBufferBytes) / segmentsInLog;
    this.log = new WriteLog(join(root, "log"), Math.min(segmentBytes, tuning.maxSegmentBytes));
  }

  readonly get = (id: number): Instance => this.openOf(id).instance;

  get count(): number {
    return this.open.size;
  }

  get logBytes(): number {
    return this.log.bytes;
  }

  get isCompacting(): boolean {
    return this.compaction !== undefined;
  }

  /** Includes the buffered changes. */
  bytesOf(id: number): number {
    const { instance, buffered } = this.openOf(id);
    return instance.fileBytes + (buffered?.bytes ?? 0);
  }

  sum(of: (id: number) => number): number {
    return [...this.open.keys()].reduce((sum, id) => sum + of(id), 0);
  }

  /** `tablesIn` reads from the shared instance which others exist. Folders that it does not name are deleted. */
  async recover(tablesIn: (instance: Instance) => ReadonlyMap<number, string>): Promise<void> {
    const folder = dirname(instanceFolder(this.root, shared));
    releaseUnclosed(folder);
    const first = this.add(shared, "");
    this.replay((id) => id === shared);
    if (Math.floor(this.openOf(shared).applied) !== this.log.last)
      throw new Damage("the end of the write log is missing");
    const tables = tablesIn(first);
    for (const name of readdirSync(folder))
      if (Number(name) !== shared && !tables.has(Number(name))) rmSync(join(folder, name), { recursive: true });
    for (const [id, table] of tables) {
      if (!existsSync(join(instanceFolder(this.root, id), "CURRENT"))) throw new Damage(`instance ${id} is missing`);
      this.add(id, table);
    }
    if (tables.size > 0) this.replay((id) => tables.has(id));
    for (const id of tables.keys()) {
      const [written, { applied }] = [Number(Buffer.from(first.get(writtenKey(id)) ?? []).toString()), this.openOf(id)];
      if (applied < written) throw new Damage(`instance ${id} ends before record ${written}`);
      if (Math.floor(applied) > this.log.last) throw new Damage("the end of the write log is missing");
    }
    this.growBlockCache();
    // Reads will assume that a small store is cached.
    if (this.sum((id) => this.bytesOf(id)) <= tuning.cachedStoreBytes)
      for (const { instance } of this.open.values())
        for (const _key of instance.scan({ from: "", to: "\xff" }, { isBulk: true, keysOnly: true }));
    for (const created of [folder, this.root]) await syncFolder(created);
  }

  /** Opens an instance, or creates it. Unless the layout names it, it does not survive a restart. */
  add(id: number, table: string): Instance {
    const instance = new Instance(instanceFolder(this.root, id), table);
    void deleteAbandonedBlobs(instance.db);
    // The next write reports the error.
    instance.db.on("error", () => void deleteAbandonedBlobs(instance.db));
    this.open.set(id, {
      instance,
      applied: instance.applied,
      buffered: undefined,
      flushing: [],
      litter: instance.litter,
    });
    return instance;
  }

  /** Like `add`, for the synced files of another node. May be repeated after an error. */
  async install(id: number, table: string, folder: string): Promise<void> {
    if (!existsSync(instanceFolder(this.root, id))) await renameDurably(folder, instanceFolder(this.root, id));
    if (!this.open.has(id)) this.add(id, table);
  }

  /**
   * Makes all changes of an instance durable, including unlogged ones. It then stands between two records, which no
   * replay can reach, so the next record reveals whether those changes were lost.
   */
  async settle(id: number): Promise<void> {
    const open = this.openOf(id);
    open.instance.markApplied(this.log.last + 0.5);
    open.applied = this.log.last + 0.5;
    await this.flushOne(open);
    await syncFolder(dirname(instanceFolder(this.root, id)));
  }

  /** Closes the handles of all threads, and deletes the files. */
  drop(id: number): void {
    const instance = this.open.get(id)?.instance;
    if (instance === undefined) return;
    this.countCompaction(instance.fileBytes);
    instance.db.destroy();
    this.open.delete(id);
  }

  /** After this, the batch survives a crash. `catchUp` applies it. It leaves `kept` in the layout, and not `dropped`. */
  async append(batch: Batch, kept: ReadonlyMap<number, unknown>, dropped: readonly number[]): Promise<void> {
    invariant(this.unapplied.length === 0, "a record is applied before the next is logged");
    const number = Buffer.from(String(this.log.last + 1));
    batch.changeOf(shared);
    for (const id of batch.changes.keys()) if (kept.has(id)) batch.put(shared, writtenKey(id), number);
    for (const id of dropped) batch.put(shared, writtenKey(id), undefined);
    const changes = [...batch.changes].map(([id, change]) => {
      return { ...change, instance: id, previous: this.openOf(id).applied };
    });
    await this.log.append((add) => packChanges(changes, add));
    this.unapplied = changes;
  }

  /** Applies the last record, and waits while far too much is buffered. May be repeated after an error. */
  async catchUp(): Promise<void> {
    for (let next = this.unapplied.at(-1); next !== undefined; next = this.unapplied.at(-1)) {
      this.apply(this.openOf(next.instance), next, this.log.last);
      this.unapplied.pop();
    }
    for (let due = this.dueForFlush(1.5); due !== undefined; due = this.dueForFlush(1.5)) {
      const countStall = this.beginStall();
      await this.flushOne(due).finally(countStall);
    }
    this.relieve();
  }

  /** For changes that no read depends on until `settle`. */
  applyUnlogged(batch: Batch): void {
    for (const [id, change] of batch.changes) this.apply(this.openOf(id), change, undefined);
  }

  /** Errors are ignored, because the write log has all changes. */
  async close(how: Closing): Promise<void> {
    this.isClosed = true;
    await this.flush;
    // Closing would flush too, but only this shortens the log that the next start reads.
    for (const open of this.open.values())
      if (how === "keep" && open.buffered !== undefined) await this.flushOne(open).catch(() => undefined);
    for (const { instance } of this.open.values())
      try {
        if (how === "destroy") instance.db.destroy();
        else instance.close();
      } catch {
        // The instance could not be flushed.
      }
    this.log.close();
  }

  private openOf(id: number): Open {
    const open = this.open.get(id);
    invariant(open !== undefined, "only open instances are used");
    return open;
  }

  private replay(isWanted: (id: number) => boolean): void {
    for (const { number, payload } of this.log.read())
      for (const change of unpackChanges(payload).filter(({ instance }) => isWanted(instance))) {
        const open = this.openOf(change.instance);
        if (number <= open.applied) continue;
        if (change.previous > open.applied)
          throw new Damage(`instance ${change.instance} lacks record ${change.previous}, and so does the write log`);
        this.apply(open, change, number);
      }
  }

  /** Applying a change again, wholly or in part, gives the same result. */
  private apply(open: Open, { erased, keys, values, deletedBytes = 0 }: Change, record: number | undefined): void {
    open.buffered ??= { bytes: 0, since: record ?? this.log.last };
    const { keys: litterKeys } = open.litter;
    open.litter.bytes += deletedBytes;
    const { instance, buffered } = open;
    const write = (some: readonly Bytes[], theirs: readonly (Bytes | null)[]): void => {
      some.forEach((key, at) => {
        buffered.bytes += key.length + (theirs[at]?.length ?? 0) + tuning.entryOverheadBytes;
        if (!theirs[at]) open.litter.keys++;
      });
      if (some.length === 0) return;
      const countStall = instance.db.isWriteStalled() ? this.beginStall() : undefined;
      instance.write(some, theirs);
      countStall?.();
    };
    const found: Bytes[] = [];
    for (const range of erased)
      for (const { key, value } of instance.scan(range, { isBulk: true })) {
        open.litter.bytes += value.length;
        if (found.push(key) === erasedAtOnce) write(found.splice(0), []);
      }
    write(found, []);
    write(keys, values);
    if (open.litter.keys > litterKeys) instance.markLitter(open.litter);
    if (record === undefined) return;
    instance.markApplied(record);
    open.applied = record;
  }

  /** The instance to flush next, if the write buffers or the log exceed this multiple of their limits. */
  private dueForFlush(factor: number): Open | undefined {
    const limit = factor * this.sizing.writeBufferBytes;
    let [total, fullest] = [0, { bytes: 0, open: undefined as Open | undefined }];
    for (const open of this.open.values()) {
      if (open.buffered === undefined) continue;
      const { bytes, since } = open.buffered;
      if (since < this.log.secondSegmentStart && this.log.bytes > tuning.logFactor * limit) return open;
      total += bytes;
      if (bytes > fullest.bytes) fullest = { bytes, open };
    }
    return total > limit || fullest.bytes > factor * tuning.maxFlushBytes ? fullest.open : undefined;
  }

  /** Flushes and compacts in the background, one instance at a time. A failed flush is repeated after the next record. */
  private relieve(): void {
    if (this.isClosed) return;
    this.trimLog();
    const due = this.flush === undefined ? this.dueForFlush(1) : undefined;
    if (due !== undefined)
      this.flush = this.flushOne(due)
        .finally(() => (this.flush = undefined))
        .then(() => this.relieve())
        .catch(() => undefined);
    const littered = this.compaction ? undefined : [...this.open.values()].find((open) => this.isLittered(open));
    if (littered !== undefined) this.compaction = this.compact(littered).finally(() => (this.compaction = undefined));
  }

  private async compact({ instance, litter }: Open): Promise<void> {
    const [before, { keys, bytes }] = [instance.fileBytes, litter];
    Object.assign(litter, { keys: 0, bytes: 0 });
    try {
      await instance.db.compact({ bottommost: true });
      // An automatic compaction that overtakes this one drops the keys of large values, but keeps their files.
      if (instance.blobGarbageBytes > 0) await instance.db.compact({ bottommost: true });
      instance.markLitter(litter);
      this.countCompaction(before - instance.fileBytes);
    } catch {
      Object.assign(litter, { keys: litter.keys + keys, bytes: litter.bytes + bytes });
      this.counts.failed++;
      await sleep(tuning.compactionRetryMs, undefined, { ref: false });
    }
  }

  private countCompaction(reclaimedBytes: number): void {
    this.counts.completed++;
    this.counts.reclaimedBytes += Math.max(0, reclaimedBytes);
  }

  /** Returns the function that ends it. */
  private beginStall(): () => void {
    const startMs = performance.now();
    return () => {
      this.counts.writeStallMs += performance.now() - startMs;
    };
  }

  /** A compaction rewrites the whole instance, so it waits until a large part of that is deleted. */
  private isLittered({ instance, buffered, flushing, litter: { keys, bytes } }: Open): boolean {
    if (keys >= tuning.litter.keys && keys > instance.estimatedKeys / 2) return true;
    const unusedBytes = Math.max(bytes, instance.blobGarbageBytes);
    if (unusedBytes < tuning.litter.bytes) return false;
    return (
      3 * unusedBytes > flushing.reduce((sum, one) => sum + one.bytes, instance.fileBytes + (buffered?.bytes ?? 0))
    );
  }

  private async flushOne(open: Open): Promise<void> {
    const flushed = open.buffered ?? { bytes: 0, since: this.log.last };
    const { bytes, since } = flushed;
    open.buffered = undefined;
    open.flushing.push(flushed);
    try {
      await open.instance.flush();
    } catch (error) {
      const later = open.buffered as Open["buffered"];
      open.buffered = { bytes: bytes + (later?.bytes ?? 0), since: Math.min(since, later?.since ?? since) };
      throw error;
    } finally {
      open.flushing.splice(open.flushing.indexOf(flushed), 1);
    }
    this.trimLog();
    this.growBlockCache();
  }

  /** The cache keeps the blocks of deleted files until it is full, so it would waste any room that the files cannot use. */
  private growBlockCache(): void {
    const usefulBytes = tuning.blockCache.perFileByte * this.sum((id) => this.get(id).blockBytes);
    this.get(shared).growBlockCache(Math.min(usefulBytes, this.sizing.maxBlockCacheBytes));
  }

  private trimLog(): void {
    const needed = [...this.open.values()].flatMap(({ buffered, flushing }) => flushing.concat(buffered ?? []));
    this.log.trimBefore(Math.min(this.log.last, ...needed.map(({ since }) => since)));
  }
}
