// The engine of an LMDB store that is to be converted. It serves from LMDB until a `StagedCopy` is complete.
// - One rename makes the copy the store, while both have the same contents. Only then is the LMDB file deleted.
// - A conversion that fails earlier is deleted and tried again; the store is unaffected.

import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Bytes, byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { ReceivedFiles, StoreClear, StoreWrite } from "../../../src/base/kernel/effect.js";
import { fail } from "../../../src/base/kernel/fault.js";
import { indexKey } from "../../../src/data/fragment/layout.js";
import type { Store, StoreEntry, StoreIncident } from "../../../src/data/fragment/store.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { renameDurably } from "../../platform/durable-file.js";
import type { Log } from "../../platform/log.js";
import type { Engine, EngineHost, StoreContext } from "../engine.js";
import { removeConverted, removeStaging, rootIn, stagingIn, transfersIn } from "../folder.js";
import { freeSpaceOf, isOutOfSpace, minFreeBytes } from "../free-space.js";
import type { StoreFiles, StoreStats } from "../node-store.js";
import type { Layer } from "../overlay.js";
import { type Loader, loadStartupKeys } from "../prefetcher.js";
import type { StoredKeys } from "../reads.js";
import { RocksDbEngine } from "../rocksdb/engine.js";
import type { Sizing } from "../rocksdb/tuning.js";
import { StagedCopy } from "./staged-copy.js";

export interface ConversionOptions {
  readonly log: Log;
  /** The interval between checks. The delays after a failure are multiples of it. */
  readonly checkEveryMs?: number | undefined;
  /** The bookkeeping keys of the converted store. */
  readonly identity: readonly StoreWrite[];
  readonly sizing: Sizing;
  readonly bufferBytes: number;
}

const defaultCheckEveryMs = 5000;
/** Checks skipped after the first failure. Doubles with each further one. */
const backoffChecks = { first: 4, max: 720 };
/** A copy is abandoned before the node would reject writes. */
const reserveBytes = 4 * minFreeBytes;
const waitMs = 20;
/** After this many waits in a row, the log says so. */
const waitsToReport = 3000;

export class ConvertingEngine implements Engine {
  readonly context: StoreContext;
  readonly features: Partial<Store>;
  readonly files: StoreFiles;
  private current: Engine;
  private copy: StagedCopy | undefined;
  /** What the actors have told the store, for an engine that is opened later. */
  private readonly indexes = new Map<string, Parameters<NonNullable<Store["declareIndex"]>>>();
  private readonly replicas = new Map<string, StoreClear>();
  private readonly freeBytes: () => number;
  private timer: NodeJS.Timeout | undefined;
  private running: Promise<void> | undefined;
  private readonly incidents: StoreIncident[] = [];
  private failuresInRow = 0;
  private checksToSkip = 0;
  /** LMDB's background work has to end. */
  private isSwitching = false;

  constructor(
    lmdbEngine: (host: EngineHost) => Engine,
    private readonly host: EngineHost,
    private readonly options: ConversionOptions,
  ) {
    const lmdb = lmdbEngine({ ...host, isStopped: () => this.isSwitching || host.isStopped() });
    this.current = lmdb;
    this.context = lmdb.context;
    this.freeBytes = freeSpaceOf(this.context.dir);
    this.features = {
      allowConversion: () => {
        this.timer ??= setInterval(() => this.check(), options.checkEveryMs ?? defaultCheckEveryMs).unref();
      },
      declareIndex: (prefix, index, fieldCount) => {
        this.indexes.set(byteText(indexKey(prefix, index, emptyBytes, emptyBytes)), [prefix, index, fieldCount]);
        for (const { features } of this.engines) features.declareIndex?.(prefix, index, fieldCount);
      },
      digests: {
        align: (rows) => {
          this.replicas.set(byteText(rows.from), rows);
          for (const { features } of this.engines) features.digests?.align(rows);
        },
        rebuild: (rows) => this.current.features.digests?.rebuild(rows),
      },
      diskSpace: () => this.current.features.diskSpace?.(),
      takeIncidents: () => this.incidents.splice(0),
      takesFiles: () => this.current !== lmdb,
      hasFiles: (rows) => this.current.features.hasFiles?.(rows) ?? false,
    };
    this.files = {
      transfersDir: transfersIn(this.context.dir),
      budget: this.context.io.budget.cells,
      checkpoint: async (rows, name) =>
        this.current.files?.checkpoint(rows, name) ?? fail("UNAVAILABLE", "the store has not been converted yet"),
    };
  }

  get cleared(): Layer {
    return this.current.cleared;
  }

  keys(rows?: PositionRange): StoredKeys {
    return this.current.keys(rows);
  }

  salvage(layers: readonly Layer[], from: Bytes, to: Bytes): Iterable<StoreEntry> {
    return this.current.salvage(layers, from, to);
  }

  loader(): Loader {
    return this.current.loader();
  }

  async flush(layer: Layer, files: ReceivedFiles | undefined): Promise<void> {
    await this.current.flush(layer, files);
    await this.copy?.follow(layer);
  }

  startUpkeep(): void {
    this.current.startUpkeep();
  }

  async upkeepEnded(): Promise<void> {
    await this.running;
    await this.current.upkeepEnded();
  }

  figures(): StoreStats {
    const figures = this.current.figures();
    const isRunning = figures.compaction.isRunning || this.running !== undefined;
    const failed = figures.compaction.failed + this.failuresInRow;
    return { ...figures, compaction: { ...figures.compaction, isRunning, failed } };
  }

  /** An incomplete copy stays, for the next run. */
  async close(): Promise<void> {
    clearInterval(this.timer);
    for (const engine of this.engines) await engine.close();
  }

  private get engines(): readonly Engine[] {
    return this.copy === undefined ? [this.current] : [this.current, this.copy.engine];
  }

  private check(): void {
    if (this.running !== undefined || this.host.isStopped() || this.checksToSkip-- > 0) return;
    this.running = this.convert()
      .catch((error: unknown) => this.discard(error))
      .catch(this.host.breakDown)
      .finally(() => (this.running = undefined));
  }

  private async convert(): Promise<void> {
    const { host, options, current: lmdb } = this;
    const [startMs, { usedBytes }] = [performance.now(), lmdb.figures()];
    const neededBytes = Math.min(usedBytes + reserveBytes, 2 * usedBytes + minFreeBytes);
    if (this.freeBytes() < neededBytes && !existsSync(stagingIn(this.context.dir)))
      throw new Error(`it needs ${Math.ceil(neededBytes / 2 ** 20)} MiB of free disk space`);
    const copy = new StagedCopy({ engine: lmdb, isDeclared: (start) => this.indexes.has(start) }, host, options.sizing);
    const isResumed = await copy.open().catch(async (error: unknown) => {
      await copy.engine.close("destroy");
      throw error;
    });
    this.copy = copy;
    this.introduce(copy.engine);
    options.log("info", "conversionStarted", { usedBytes, isResumed });
    await this.fill(copy, Math.min(reserveBytes, this.freeBytes() / 2));
    await copy.stop();
    if (host.isStopped()) return;
    this.isSwitching = true;
    await lmdb.upkeepEnded();
    await host.unobserved(() => this.switchTo(copy));
    if (this.current === lmdb) return;
    clearInterval(this.timer);
    // The file is still open, so its space is freed when it is closed, off the event loop.
    await removeConverted(this.context.dir).catch(() => undefined);
    await lmdb.close();
    const tookMs = Math.round(performance.now() - startMs);
    options.log("info", "conversionFinished", {
      usedBytes: this.figures().usedBytes,
      corrections: copy.corrections,
      tookMs,
    });
  }

  /** Pauses for as long as a slice took, so that flushes have the store at least half of the time. */
  private async fill(copy: StagedCopy, minBytes: number): Promise<void> {
    for (let waits = 0; !copy.isComplete && !this.host.isStopped();) {
      if (this.freeBytes() < minBytes) throw new Error("the disk is nearly full");
      await copy.prepare();
      let startMs = 0;
      const hasAdvanced = await this.host.exclusively(() => {
        startMs = performance.now();
        return copy.advance();
      });
      waits = hasAdvanced ? 0 : waits + 1;
      if (waits === waitsToReport) this.options.log("warn", "conversionWaiting", { why: waitingFor });
      await sleep(hasAdvanced ? performance.now() - startMs : waitMs);
    }
  }

  /** Once the rename has begun, LMDB must not be written again. */
  private async switchTo(copy: StagedCopy): Promise<void> {
    const { context, host, options } = this;
    if (host.isStopped()) return;
    await copy.seal(options.identity);
    this.copy = undefined;
    await copy.engine.close();
    const engine = new RocksDbEngine(context);
    try {
      await renameDurably(rootIn(stagingIn(context.dir)), rootIn(context.dir));
      await engine.open(options.sizing);
      await loadStartupKeys(engine.loader(), options.bufferBytes);
    } catch (error) {
      host.breakDown(error);
      return engine.close();
    }
    engine.host = host;
    this.current = engine;
    this.introduce(engine);
  }

  private introduce({ features }: Engine): void {
    for (const index of this.indexes.values()) features.declareIndex?.(...index);
    for (const rows of this.replicas.values()) features.digests?.align(rows);
  }

  private async discard(error: unknown): Promise<void> {
    const { copy, context, host } = this;
    const why = isOutOfSpace(error, context.dir) ? "the disk is full" : error instanceof Error ? error.message : error;
    this.copy = undefined;
    this.isSwitching = false;
    this.checksToSkip = Math.min(backoffChecks.max, backoffChecks.first * 2 ** this.failuresInRow++);
    await copy?.stop();
    await host.exclusively(async () => copy?.engine.close("destroy"));
    await removeStaging(context.dir);
    this.options.log("warn", "conversionFailed", { why });
    const note = `the store was not converted to RocksDB because ${why}; it is intact, and the node will try again`;
    if (this.failuresInRow === 1) this.incidents.push({ subtype: "compactionFailed", outcome: "noticed", note });
  }
}

const waitingFor = "a replica is being rewritten, or the entries of a dropped index have not been deleted yet";
