// The engine that keeps a store in RocksDB instances. The event loop only reads them; `writer.ts` changes them.
// Reads switch to a new layout when the writing thread replies, and only then are the former instances deleted.

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Bytes, byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { ReceivedFiles, StoreClear } from "../../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { InvariantViolation, invariant } from "../../../src/base/kernel/invariant.js";
import { allRows } from "../../../src/data/fragment/digest-buckets.js";
import { indexKey } from "../../../src/data/fragment/layout.js";
import type { Store, StoreEntry } from "../../../src/data/fragment/store.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { markDamage, ReadError } from "../damage.js";
import { diskSpaceOf } from "../disk-space.js";
import type { Engine, EngineHost, StoreContext } from "../engine.js";
import { rootIn, transfersIn } from "../folder.js";
import { isOutOfSpace } from "../free-space.js";
import type { StoreFiles, StoreStats } from "../node-store.js";
import { hasClears, keyRangeOf, Layer } from "../overlay.js";
import { rangeIn, type StoredKeys } from "../reads.js";
import { ModuleThreads } from "../threads.js";
import { shared, tablesOf } from "./extents.js";
import { Damage, Instance, instanceFolder, isDamage } from "./instance.js";
import type { Closing } from "./instances.js";
import { filesOf } from "./layout.js";
import { InstanceLoader } from "./loader.js";
import { RowCache } from "./row-cache.js";
import { InstanceKeys, storedKeysOf } from "./stored-keys.js";
import { type Sizing, tuning } from "./tuning.js";
import type * as writerThread from "./writer-thread.js";
import type { Failure, Reply, Requests, Status } from "./writer-thread.js";

export class RocksDbEngine implements Engine {
  readonly cleared = new Layer();
  readonly features: Partial<Store>;
  readonly files: StoreFiles;
  host: EngineHost | undefined;
  private readonly writer = new ModuleThreads<typeof writerThread>("cluster/store/rocksdb/writer-thread.js");
  private readonly instanceLoader: InstanceLoader;
  private readonly handles = new Map<number, Instance>();
  private rowCache = new RowCache(0);
  private instanceKeys = new InstanceKeys([], (id) => this.handles.get(id) as Instance);
  private allKeys = this.storedKeys(undefined);
  private status: Status | undefined;
  private readonly indexFields: Requests["indexFields"][number][] = [];
  private readonly digestRequests: Requests["digests"][number][] = [];
  private lastCall: Promise<unknown> = Promise.resolve();
  private flushes = 0;
  /** The buffer of the last flush, once the writing thread has given it back. */
  private flushMemory: ArrayBuffer | undefined;
  private upkeep: Promise<void> | undefined;

  constructor(readonly context: StoreContext) {
    const { dir, io } = context;
    const isSmall = (): boolean => this.usedBytes <= tuning.cachedStoreBytes;
    const hasRow = (key: Bytes): boolean => this.rowCache.has(key);
    this.instanceLoader = new InstanceLoader(rootIn(dir), { keys: () => this.instanceKeys, isSmall, hasRow }, io);
    const request = (kind: "align" | "rebuild") => (rows: StoreClear) => {
      this.digestRequests.push([kind, { from: Uint8Array.from(rows.from), to: Uint8Array.from(rows.to) }]);
      this.startUpkeep();
    };
    this.features = {
      takesFiles: () => true,
      hasFiles: (rows) => this.status !== undefined && filesOf(this.status.layout, keyRangeOf(rows)) !== undefined,
      digests: { align: request("align"), rebuild: request("rebuild") },
      declareIndex: (prefix, index, fieldCount) =>
        void this.indexFields.push([byteText(indexKey(prefix, index, emptyBytes, emptyBytes)), fieldCount]),
      diskSpace: diskSpaceOf(dir, {
        fileBytes: () => this.figures().fileBytes,
        usage: () => ({ usedBytes: this.usedBytes, isSettled: this.cleared.empty && !this.isRearranging }),
      }),
    };
    this.files = {
      transfersDir: transfersIn(dir),
      budget: io.budget.cells,
      checkpoint: (rows, name) => this.checkpoint(rows, name),
    };
  }

  /** Runs crash recovery. */
  async open(sizing: Sizing): Promise<void> {
    this.rowCache = new RowCache(sizing.rowCacheBytes);
    await this.call(() => this.writer.call("open", { dir: this.context.dir, sizing }));
  }

  keys(rows?: PositionRange): StoredKeys {
    return rows === undefined ? this.allKeys : this.storedKeys(rows);
  }

  /** Damage makes a whole block of keys unreadable, so it cannot be skipped. */
  salvage(layers: readonly Layer[], from: Bytes, to: Bytes): Iterable<StoreEntry> {
    return rangeIn(this.allKeys, layers, from, to, false);
  }

  loader(): InstanceLoader {
    return this.instanceLoader;
  }

  async flush(layer: Layer, files: ReceivedFiles | undefined): Promise<void> {
    const attachment = files && { folder: join(this.files.transfersDir, files.name), rows: keyRangeOf(files.rows) };
    const flushed = this.call(() => {
      const writes = layer.writes.pack(this.flushMemory);
      this.flushMemory = undefined;
      const flush = {
        number: this.flushes + 1,
        clears: layer.clears,
        writes,
        attachment,
        requests: this.takeRequests(),
      };
      return this.writer.call("flush", flush, [writes.memory, writes.lengths.buffer]);
    });
    this.flushMemory = await this.context.io.transaction(layer.writes.size, flushed);
    this.flushes++;
    if (files !== undefined || hasClears([layer], keyRangeOf(allRows))) this.rowCache.clear();
    else this.rowCache.update(layer);
  }

  startUpkeep(): void {
    if (this.host === undefined || this.upkeep !== undefined || !this.isUpkeepDue) return;
    this.upkeep = this.runUpkeep(this.host).finally(() => (this.upkeep = undefined));
  }

  async upkeepEnded(): Promise<void> {
    await this.upkeep;
  }

  figures(): StoreStats {
    invariant(this.status !== undefined, "an engine is opened before it is used");
    return this.status.stats;
  }

  /** The writing thread closes last, because closing the last handle waits for a flush. */
  async close(how: Closing = "keep"): Promise<void> {
    await this.instanceLoader.close();
    await this.lastCall;
    for (const handle of this.handles.values()) handle.close();
    await this.writer.call("close", how).catch(() => undefined);
    await this.writer.close();
  }

  get isRearranging(): boolean {
    return this.status?.isRearranging === true;
  }

  private get usedBytes(): number {
    return this.status?.stats.usedBytes ?? 0;
  }

  private get isUpkeepDue(): boolean {
    // The figures change when a compaction ends.
    return this.hasWork || this.status?.stats.compaction.isRunning === true;
  }

  private get hasWork(): boolean {
    return this.status?.hasWork === true || this.digestRequests.length > 0;
  }

  private takeRequests(): Requests {
    return { indexFields: this.indexFields.splice(0), digests: this.digestRequests.splice(0) };
  }

  private storedKeys(rows: PositionRange | undefined): StoredKeys {
    const keys = storedKeysOf(this.instanceKeys, { rows }, (error) => {
      const message = error instanceof Error ? error.message : String(error);
      this.report(isDamage(error) ? new Damage(message) : new ReadError(message));
      // Throw, so that the caller cannot continue without the value.
      throw error;
    });
    return { ...keys, get: (key) => this.rowCache.get(key, keys.get) };
  }

  private report(error: unknown): void {
    if (error instanceof Damage) this.context.onDamage(markDamage(this.context.dir, error.message));
    else this.host?.breakDown(error);
  }

  /** Pauses for as long as a step took, or longer if the background budget requires it. */
  private async runUpkeep({ unobserved, isStopped }: EngineHost): Promise<void> {
    while (this.isUpkeepDue && !isStopped()) {
      let pauseMs = 0;
      try {
        await unobserved(async () => {
          if (isStopped()) return;
          const startMs = performance.now();
          const bytes = await this.call(() => this.writer.call("step", this.takeRequests()));
          pauseMs = Math.max(performance.now() - startMs, this.context.io.budget.reserve(bytes));
        });
        if (!this.hasWork) pauseMs = tuning.compactionPollMs;
        else if (this.status?.isBehind) pauseMs = 0;
      } catch (error) {
        if (!isOutOfSpace(error, this.context.dir)) return this.report(error);
        pauseMs = tuning.maxPauseMs;
      }
      if (this.isUpkeepDue) await sleep(Math.min(pauseMs, tuning.maxPauseMs));
    }
  }

  private async checkpoint(rows: StoreClear, name: string): Promise<Result<void>> {
    const request = { rows: keyRangeOf(rows), folder: join(this.files.transfersDir, name) };
    try {
      const isMade = await this.call(() => this.writer.call("checkpoint", request));
      return isMade ? ok(undefined) : fail("UNAVAILABLE", "the rows share their files with others");
    } catch (error) {
      return fail("UNAVAILABLE", `no checkpoint could be made: ${error instanceof Error ? error.message : error}`);
    }
  }

  /** Runs the calls of the writing thread in order, and takes over the state that each reports. */
  private call<T>(send: () => Promise<Reply<T>>): Promise<T> {
    const called = this.lastCall.then(async () => {
      const { status, failure, value } = await send();
      if (status !== undefined) this.adopt(status);
      if (status?.hasRetired) this.adopt((await this.writer.call("dropRetired", undefined)).status ?? status);
      if (failure === undefined) return value as T;
      const error = errorOf(failure);
      if (error instanceof Damage) this.report(error);
      throw error;
    });
    this.lastCall = called.catch(() => undefined);
    return called;
  }

  private adopt(status: Status): void {
    const { extents, cleared } = status.layout;
    const tables = tablesOf(extents).set(shared, "");
    for (const [id, table] of tables)
      if (!this.handles.has(id))
        this.handles.set(id, new Instance(instanceFolder(rootIn(this.context.dir), id), table));
    for (const [id, handle] of this.handles) if (!tables.has(id) && this.handles.delete(id)) handle.close();
    const [{ io }, { pendingBytes, writeStallMs }] = [this.context, status.stats.compaction];
    // The binding cannot limit its compactions, so the other background work yields to them.
    if (pendingBytes > tuning.maxPendingBytes) io.budget.contend();
    io.writeStallMs += writeStallMs - (this.status?.stats.compaction.writeStallMs ?? 0);
    this.status = status;
    this.cleared.clears.splice(0, this.cleared.clears.length, ...cleared);
    this.instanceKeys = new InstanceKeys(extents, this.instanceKeys.instanceOf);
    this.allKeys = this.storedKeys(undefined);
  }
}

function errorOf({ cause, message }: Failure): Error {
  if (cause === "damage") return new Damage(message);
  if (cause === "invariant") return new InvariantViolation(message);
  return Object.assign(new Error(message), { code: cause === "space" ? "ENOSPC" : undefined });
}
