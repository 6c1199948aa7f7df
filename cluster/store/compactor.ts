// Returns the free pages of a store's file to the file system: checks the file periodically, and paces its copy.
// - A compaction that fails before the swap is discarded and reported; the store is unaffected.
// - The copy is abandoned before it fills the disk, and if it falls too far behind the store's writes.

import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../src/config/limits.js";
import { isWorthCompacting, roomForCopy } from "../../src/fragment/compaction-policy.js";
import type { StoreIncident } from "../../src/fragment/store.js";
import type { Log } from "../platform/log.js";
import { CompactCopy, IncompleteSwap } from "./compact-copy.js";
import type { Disk } from "./disk.js";
import { freeSpaceOf, isOutOfSpace, minFreeBytes } from "./free-space.js";
import type { Layer } from "./overlay.js";
import { type FileStats, fileStatsOf } from "./stats.js";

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
  disk(): Disk;
  /** Runs `task` while no batch is being flushed. */
  exclusively(task: () => Promise<void>): Promise<void>;
  adopt(disk: Disk): void;
  breakDown(error: unknown): void;
}

const MiB = 1024 * 1024;
const defaultCheckEveryMs = 5000;
const pageBytes = 4096;
/** Per check, so that a burst of writes is forgotten within a few minutes. */
const rewriteDecay = 0.9;
/** Pause after a slice, relative to the time for which it blocked the event loop. */
const pauseFactor = 4;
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
  private stopping: "gracefully" | "abruptly" | undefined;

  /** Without `options`, the store is never compacted. */
  constructor(
    private readonly store: CompactedStore,
    private readonly options: CompactionOptions | undefined,
  ) {
    this.freeBytes = freeSpaceOf(store.dir);
    if (options !== undefined)
      this.timer = setInterval(() => this.check(), options.checkEveryMs ?? defaultCheckEveryMs).unref();
  }

  /** Reports that the previous run of the node ended during a compaction. */
  interrupted(): void {
    const note = "the node stopped during a compaction; the temporary files were deleted and the store is intact";
    this.incidents.push({ subtype: "compactionInterrupted", outcome: "healed", note });
    this.checksToSkip = firstBackoffChecks;
  }

  /** Returns whether the layer is still needed, for the copy that a compaction is making. */
  flushed(layer: Layer): boolean {
    this.rewrittenBytes = Math.max(this.rewrittenBytes, layer.bytes + layer.writes.size * pageBytes);
    this.copy?.flushed(layer);
    return this.copy !== undefined;
  }

  takeIncidents(): readonly StoreIncident[] {
    return this.incidents.splice(0);
  }

  stats(): CompactionStats {
    return { isRunning: this.running !== undefined, ...this.counts };
  }

  /** Abandons a running compaction. An abrupt stop leaves its files behind, as a crash does. */
  async stop(how: "gracefully" | "abruptly"): Promise<void> {
    this.stopping ??= how;
    clearInterval(this.timer);
    await this.running;
  }

  private check(): void {
    if (this.running !== undefined) return;
    const file = fileStatsOf(this.store.disk().db);
    const { usedBeforeBytes, rewrittenBytes } = this;
    this.usedBeforeBytes = file.usedBytes;
    this.rewrittenBytes *= rewriteDecay;
    // Nothing is gained by waiting if the store has shrunk to a fraction since the failure.
    if (file.usedBytes < usedBeforeBytes / 2 && Number.isFinite(usedBeforeBytes)) this.checksToSkip = 0;
    if (this.checksToSkip-- > 0 || !isWorthCompacting({ ...file, usedBeforeBytes, rewrittenBytes })) return;
    const freeBytes = this.freeBytes();
    const { neededBytes, reserveBytes } = roomForCopy(file.usedBytes, freeBytes, minFreeBytes);
    if (freeBytes >= neededBytes)
      this.running = this.compact(file, reserveBytes).finally(() => {
        this.running = undefined;
      });
    else if (this.failuresInRow === 0)
      this.failed(`it needs ${mib(neededBytes)} of free disk space, and there are ${mib(freeBytes)}`);
  }

  private async compact(before: FileStats, reserveBytes: number): Promise<void> {
    const { store, options } = this;
    const startMs = performance.now();
    const copy = new CompactCopy(store.disk().db, store.dir);
    this.copy = copy;
    options?.log("info", "compactionStarted", { fileBytes: before.fileBytes, usedBytes: before.usedBytes });
    let keepsFolder = false;
    try {
      await copy.open();
      if (await this.fill(copy, reserveBytes)) await store.exclusively(() => this.swap(copy, startMs));
    } catch (error) {
      keepsFolder = error instanceof IncompleteSwap;
      const isFull = isOutOfSpace(error, store.dir);
      this.failed(isFull ? "the disk is full" : error instanceof Error ? error.message : String(error));
    }
    this.copy = undefined;
    // The next compaction or start deletes whatever remains.
    await copy.close().catch(() => undefined);
    if (!keepsFolder && this.stopping !== "abruptly") await copy.removeFolder().catch(() => undefined);
  }

  /** Returns false if the store is being closed. */
  private async fill(copy: CompactCopy, reserveBytes: number): Promise<boolean> {
    while (!copy.isComplete && this.stopping === undefined) {
      if (this.freeBytes() < reserveBytes) throw new Error("the disk is nearly full");
      if (copy.backlogBytes > 2 * limits.storeBufferBytes) throw new Error("it could not keep up with the writes");
      await copy.catchUp();
      await sleep(pauseFactor * (await copy.copySlice()));
    }
    if (this.stopping === undefined) await copy.catchUp();
    return this.stopping === undefined;
  }

  private async swap(copy: CompactCopy, startMs: number): Promise<void> {
    if (this.stopping !== undefined) return;
    const { store } = this;
    const before = fileStatsOf(store.disk().db);
    try {
      await copy.swap(store.adopt);
    } catch (error) {
      // The store must fail before it is allowed to flush again.
      if (error instanceof IncompleteSwap) store.breakDown(error);
      throw error;
    }
    this.copy = undefined;
    const { fileBytes } = fileStatsOf(store.disk().db);
    const reclaimedBytes = Math.max(0, before.fileBytes - fileBytes);
    this.counts.completed++;
    this.counts.reclaimedBytes += reclaimedBytes;
    this.failuresInRow = 0;
    const tookMs = Math.round(performance.now() - startMs);
    this.options?.log("info", "compactionFinished", { fileBytes, reclaimedBytes, tookMs });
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
