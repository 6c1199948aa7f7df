// Returns the free pages of a store's file to the file system, and converts the files of earlier releases. Both copy
// the file. On a disk without room for a copy, the free pages are released in place.
// - A compaction that fails before the swap is discarded and reported; the store is unaffected.
// - The copy is abandoned before it fills the disk. One that a restart interrupts is continued.

import { setTimeout as sleep } from "node:timers/promises";
import { isWorthCompacting, roomForCopy } from "../../src/data/fragment/compaction-policy.js";
import type { StoreIncident } from "../../src/data/fragment/store.js";
import type { Log } from "../platform/log.js";
import { CompactCopy, emptyJournal, IncompleteSwap } from "./compact-copy.js";
import { releaseFreePages } from "./free-pages.js";
import { freeSpaceOf, isOutOfSpace, minFreeBytes } from "./free-space.js";
import type { Layer } from "./overlay.js";
import { fileStatsOf } from "./stats.js";
import type { Writer } from "./writer.js";

export interface CompactionOptions {
  readonly log: Log;
  /** Interval between checks of the file; the delays after a failure are multiples of it. Default: 5 s. */
  readonly checkEveryMs?: number;
}

export interface CompactionStats {
  readonly isRunning: boolean;
  readonly completed: number;
  readonly failed: number;
  readonly reclaimedBytes: number;
}

/** What a compactor needs from its store. */
export interface CompactedStore {
  readonly dir: string;
  readonly writer: Writer;
  /** Runs `task` while no batch is being flushed. */
  exclusively<T>(task: () => Promise<T>): Promise<T>;
  /** Like `exclusively`, while no other thread is opening the file. */
  unobserved(task: () => Promise<void>): Promise<void>;
  breakDown(error: unknown): void;
}

const MiB = 1024 * 1024;
const defaultCheckEveryMs = 5000;
/** The expected size of a converted file, relative to the pages in use. */
const convertedShare = 1 / 3;
/** That is only an estimate, so a copy is abandoned when this share of the free space remains. */
const reserveShare = 0.1;
/** Per check, so that a burst of writes is forgotten within a few minutes. */
const rewriteDecay = 0.9;
/** Pause after a slice, relative to the time that it took. */
const pauseFactor = 1;
/** Checks skipped after the first failure. Doubles with each further one. */
const firstBackoffChecks = 4;
const maxBackoffChecks = 720;

export class Compactor {
  private readonly incidents: StoreIncident[] = [];
  private readonly counts = { completed: 0, failed: 0, reclaimedBytes: 0 };
  private readonly timer: NodeJS.Timeout | undefined;
  private readonly freeBytes: () => number;
  private copy: CompactCopy | undefined;
  private running: Promise<void> | undefined;
  private usedBeforeBytes = Number.POSITIVE_INFINITY;
  private rewrittenBytes = 0;
  private failuresInRow = 0;
  private checksToSkip = 0;
  /** A copy did not fit, so `convertedShare` is not relied on again. */
  private hasRunOutOfRoom = false;
  private isStopping = false;

  /** Without `options`, the store is never compacted. */
  constructor(
    private readonly store: CompactedStore,
    private readonly options: CompactionOptions | undefined,
  ) {
    this.freeBytes = freeSpaceOf(store.dir);
    if (options !== undefined)
      this.timer = setInterval(() => this.check(), options.checkEveryMs ?? defaultCheckEveryMs).unref();
  }

  /** Reports that the previous run of the node left a copy that could not be continued. */
  interrupted(): void {
    const note = "the node stopped during a compaction; the temporary files were deleted and the store is intact";
    this.incidents.push({ subtype: "compactionInterrupted", outcome: "healed", note });
    this.checksToSkip = firstBackoffChecks;
  }

  /** Continues the copy of the previous run. */
  resume(copy: CompactCopy): void {
    this.start(this.compact(copy, "resumed"));
  }

  flushed(layer: Layer): void {
    const { pageBytes } = this.store.writer.disk.file.meta;
    this.rewrittenBytes = Math.max(this.rewrittenBytes, layer.bytes + layer.writes.size * pageBytes);
  }

  takeIncidents(): readonly StoreIncident[] {
    return this.incidents.splice(0);
  }

  stats(): CompactionStats {
    return { isRunning: this.running !== undefined, ...this.counts };
  }

  /** Pauses a running compaction. Its copy follows the store until `close`, so that the next run can continue it. */
  async stop(): Promise<void> {
    this.isStopping = true;
    clearInterval(this.timer);
    await this.running;
  }

  async close(): Promise<void> {
    await this.copy?.close();
  }

  private check(): void {
    const { writer } = this.store;
    if (this.running !== undefined || !writer.cleared.empty) return;
    const file = fileStatsOf(writer.disk);
    const { usedBeforeBytes, rewrittenBytes } = this;
    this.usedBeforeBytes = file.usedBytes;
    this.rewrittenBytes *= rewriteDecay;
    // Nothing is gained by waiting if the store has shrunk to a fraction since the failure.
    if (file.usedBytes < usedBeforeBytes / 2 && Number.isFinite(usedBeforeBytes)) this.checksToSkip = 0;
    const isSparse = isWorthCompacting({ ...file, usedBeforeBytes, rewrittenBytes });
    const isOutdated = writer.isCompressing && !writer.isConverted;
    if (this.checksToSkip-- > 0 || !(isSparse || isOutdated)) return;
    const freeBytes = this.freeBytes();
    const { neededBytes } = roomForCopy(
      file.usedBytes * (isOutdated && !this.hasRunOutOfRoom ? convertedShare : 1),
      freeBytes,
      minFreeBytes,
    );
    const noRoom = `it needs ${mib(neededBytes)} of free disk space, and there are ${mib(freeBytes)}`;
    if (freeBytes >= neededBytes)
      this.start(this.compact(new CompactCopy(writer), isOutdated ? "conversion" : "freePages"));
    else if (isSparse) this.start(this.releaseInPlace(noRoom).catch((error: unknown) => this.failedWith(error)));
    else if (this.failuresInRow === 0) this.failed(noRoom);
  }

  private start(work: Promise<void>): void {
    this.running = work.finally(() => {
      this.running = undefined;
    });
  }

  private async releaseInPlace(noRoom: string): Promise<void> {
    const { writer } = this.store;
    const [startMs, beforeBytes] = [performance.now(), fileStatsOf(writer.disk).fileBytes];
    // The pages that the last two transactions freed could not be released.
    for (let count = 0; count < 2; count++) await this.store.exclusively(() => writer.commit([emptyJournal]));
    for (let page = 0; !this.isStopping; ) {
      const next = await this.paced(() => releaseFreePages(writer.disk, page));
      if (typeof next === "number") page = next;
      else if (fileStatsOf(writer.disk).fileBytes < beforeBytes) return this.finished(beforeBytes, startMs);
      else return this.failed(noRoom);
    }
  }

  private async compact(copy: CompactCopy, reason: "freePages" | "conversion" | "resumed"): Promise<void> {
    const { store, options } = this;
    const startMs = performance.now();
    const { fileBytes, usedBytes } = fileStatsOf(store.writer.disk);
    this.copy = copy;
    options?.log("info", "compactionStarted", { fileBytes, usedBytes, reason });
    try {
      const freeBytes = this.freeBytes();
      const { reserveBytes } = roomForCopy(usedBytes, freeBytes, minFreeBytes);
      if (reason !== "resumed") await copy.create().then(() => store.exclusively(() => copy.attach()));
      await this.fill(copy, Math.max(reserveBytes, reserveShare * freeBytes));
      if (this.isStopping) return;
      await store.unobserved(() => this.swap(copy, startMs));
    } catch (error) {
      this.failedWith(error);
      if (error instanceof IncompleteSwap) return;
    }
    this.copy = undefined;
    // The next compaction or start deletes whatever remains.
    await store.exclusively(() => copy.close()).catch(() => undefined);
    await copy.removeFolder().catch(() => undefined);
  }

  private async fill(copy: CompactCopy, reserveBytes: number): Promise<void> {
    while (!copy.isComplete && !this.isStopping) {
      if (this.freeBytes() < reserveBytes) {
        this.hasRunOutOfRoom = true;
        throw new Error("the disk is nearly full");
      }
      await copy.prepareSlice();
      await this.paced(() => copy.copySlice());
    }
  }

  /** Runs a slice of work, and then leaves the file to flushes for a while. */
  private async paced<T>(slice: () => Promise<T>): Promise<T> {
    let startMs = 0;
    const result = await this.store.exclusively(() => {
      startMs = performance.now();
      return slice();
    });
    await sleep(pauseFactor * (performance.now() - startMs));
    return result;
  }

  private async swap(copy: CompactCopy, startMs: number): Promise<void> {
    if (this.isStopping) return;
    const beforeBytes = fileStatsOf(this.store.writer.disk).fileBytes;
    try {
      await copy.swap();
    } catch (error) {
      // The store must fail before it is allowed to flush again.
      if (error instanceof IncompleteSwap) this.store.breakDown(error);
      throw error;
    }
    this.finished(beforeBytes, startMs);
  }

  private finished(beforeBytes: number, startMs: number): void {
    const { fileBytes } = fileStatsOf(this.store.writer.disk);
    const reclaimedBytes = Math.max(0, beforeBytes - fileBytes);
    this.counts.completed++;
    this.counts.reclaimedBytes += reclaimedBytes;
    this.failuresInRow = 0;
    const tookMs = Math.round(performance.now() - startMs);
    this.options?.log("info", "compactionFinished", { fileBytes, reclaimedBytes, tookMs });
  }

  private failedWith(error: unknown): void {
    const isFull = isOutOfSpace(error, this.store.dir);
    this.failed(isFull ? "the disk is full" : error instanceof Error ? error.message : String(error));
  }

  /** Only the first of consecutive failures becomes an incident. */
  private failed(why: string): void {
    this.counts.failed++;
    this.options?.log("warn", "compactionFailed", { why });
    const note = `the store was not compacted because ${why}; it is intact, and compaction will be retried`;
    if (this.failuresInRow === 0) this.incidents.push({ subtype: "compactionFailed", outcome: "noticed", note });
    this.checksToSkip = Math.min(maxBackoffChecks, firstBackoffChecks * 2 ** this.failuresInRow++);
  }
}

function mib(bytes: number): string {
  return `${Math.ceil(bytes / MiB)} MiB`;
}
