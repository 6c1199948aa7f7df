// A node's LMDB store: one database, binary keys, one writer (this thread). Keys starting with 0x01 are internal.
// - Commits are readable at once (overlay) and reach the disk later, in order; a transaction holds only whole commits.
// - `done` is called once the commit is durable, or with a fault if it has failed.
// - A transaction that fails for lack of space is retried; the overlay serves its commits meanwhile.
// - After any other failure the store rejects commits, so the disk holds a prefix of what was committed.
// - All values except internal ones have a checksum; a mismatch stops the node immediately (see damage.ts).
// - A snapshot contains exactly the commits made before it was requested. Later ones stay in the overlay until
//   `release`, or for at most `holdMs`.

import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { limits } from "../../src/config/limits.js";
import type { Space, Store } from "../../src/fragment/store.js";
import type { StoreClear, StoreWrite } from "../../src/kernel/effect.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/kernel/fault.js";
import { InvariantViolation, invariant } from "../../src/kernel/invariant.js";
import { boot } from "./boot.js";
import { discardInterruptedCopy } from "./compact-copy.js";
import { type CompactionOptions, type CompactionStats, Compactor } from "./compactor.js";
import { checkMark } from "./damage.js";
import { type Disk, openDisk } from "./disk.js";
import { freeSpaceOf, isOutOfSpace, minFreeBytes } from "./free-space.js";
import type { Identity } from "./identity.js";
import { checkLmdbFile } from "./lmdb-file.js";
import { Layer } from "./overlay.js";
import { getIn, rangeIn, walkIn } from "./reads.js";
import { salvageIn } from "./salvage.js";
import { type FileStats, fileStatsOf } from "./stats.js";
import { deadline, writeLayer } from "./transactions.js";

export interface NodeStore {
  readonly store: Store;
  /** Generated when the store is created; a copy of the folder has the same id. */
  readonly storeId: string;
  /** Incremented durably at each open, which reveals a restored older copy. */
  readonly bootCount: number;
  /** `soon` shortens the batching delay, for callers that wait for `done`. */
  commit(
    writes: readonly StoreWrite[],
    clears: readonly StoreClear[],
    done?: (fault?: Fault) => void,
    soon?: boolean,
  ): void;
  /** Calls `open` when the disk holds exactly the commits so far. It stays so until `release`, at most `holdMs`. */
  snapshot(open: (snapshot: Snapshot | Fault) => void): void;
  /** Bytes accepted and not yet on disk. */
  waitingBytes(): number;
  figures(): StoreStats;
  /** True while the write backlog calls for backpressure. */
  needsBackpressure(): boolean;
  /** The listener is called once, after a failed transaction or a checksum mismatch. */
  onFailure(listener: (fault: Fault) => void): void;
  /** Called when the disk is found to be full, and when it has space again. */
  onSpace(listener: (isFull: boolean) => void): void;
  /** Flushes pending commits, with a timeout, and closes. Without `flush` they are lost, as in a crash. */
  close(flush: boolean): Promise<void>;
}

export interface StoreStats extends FileStats {
  readonly compaction: CompactionStats;
}

/** A state of the store that another thread may open in `dir`. */
export interface Snapshot {
  readonly dir: string;
  /** Resumes disk writes. Call once the reader has opened its transaction or given up. */
  release(): void;
}

/**
 * Maximum delay before buffered commits are flushed. A transaction costs a sync and nearly a page per row, so larger
 * ones are cheaper and write hot rows only once. Clients do not wait for it, because the log provides durability.
 * Reaching `fullBytes` or requesting a snapshot flushes sooner.
 */
const commitEveryMs = 1000;
const fullBytes = 12 * 1024 * 1024;
const soonMs = 10;
/** Maximum entries per transaction; they are passed to LMDB synchronously, which blocks the event loop. */
const layerEntries = 24_000;
const layerBytes = 16 * 1024 * 1024;
/**
 * Time and size limits on delaying disk writes for a snapshot reader (a new thread takes a second on a busy machine). A
 * reader that opens too late detects this by the LSN.
 */
const holdMs = 5_000;
const heldBytes = (): number => limits.storeBufferBytes / 2;
/** Bytes that may be buffered while the disk is full, before followers stop applying log records. */
const maxStalledBytes = (): number => limits.storeBufferBytes / 2;
const minBytesToCreate = 1024 * 1024;
const closeTimeoutMs = 10_000;
const noSpace = fault("UNAVAILABLE", "the disk is full; free space, then try again");

/**
 * Opens the store in `dir`, runs crash recovery and counts the boot. `drawId` generates the id of a new store. Without
 * `compaction`, the file never shrinks.
 */
export async function openStore(
  dir: string,
  drawId: () => string,
  compaction?: CompactionOptions,
): Promise<Result<NodeStore>> {
  let disk: Disk | undefined;
  try {
    mkdirSync(dir, { recursive: true });
    const wasCompacting = await discardInterruptedCopy(dir);
    const checked = checkLmdbFile(join(dir, "data.mdb"));
    if (!checked.ok) return checked;
    const unmarked = checkMark(dir);
    if (!unmarked.ok) return unmarked;
    // LMDB maps a new lock file without allocating it, which ends in SIGBUS on a full disk.
    if (!existsSync(join(dir, "lock.mdb")) && freeSpaceOf(dir)() < minBytesToCreate) return noSpaceToOpen(dir);
    disk = openDisk(dir);
    const identity = await boot(disk, dir, drawId);
    return identity.ok ? ok(run(disk, dir, identity.value, { compaction, wasCompacting })) : identity;
  } catch (error) {
    await disk?.db.close();
    if (isOutOfSpace(error, dir)) return noSpaceToOpen(dir);
    return fail("DATA_DIR", `the store in ${dir} cannot be opened: ${messageOf(error)}`);
  }
}

function noSpaceToOpen(dir: string): Result<never> {
  return fail("DATA_DIR", `the store in ${dir} cannot be opened: its disk is full; free space`, { diskFull: true });
}

interface Startup {
  readonly compaction: CompactionOptions | undefined;
  readonly wasCompacting: boolean;
}

function run(opened: Disk, dir: string, { storeId, bootCount }: Identity, startup: Startup): NodeStore {
  /** Compaction replaces it. */
  let disk = opened;
  /** Batches of buffered commits, oldest first. The last takes new commits; the first is flushed during `writing`. */
  const layers: Layer[] = [new Layer()];
  /** An empty batch with the memory of the last one that was flushed. */
  let spare: Layer | undefined;
  const waiting = new Map<Layer, ((fault?: Fault) => void)[]>();
  const listeners: ((fault: Fault) => void)[] = [];
  /** Snapshot requests, by the batch whose flush they wait for. Such a batch takes no more commits. */
  const snapshots = new Map<Layer, ((snapshot: Snapshot | Fault) => void)[]>();
  /** Snapshot readers that have not opened their transaction yet. Disk writes wait for them. */
  const holds = new Set<() => void>();
  const released: (() => void)[] = [];
  let writing: Promise<void> = Promise.resolve();
  let busy = false;
  let timer: NodeJS.Timeout | undefined;
  let isSoon = false;
  /** A commit since the start of the last transaction was marked `soon`. */
  let isAwaited = false;
  let failure: Fault | undefined;
  let closing = false;
  let abandoned = false;
  /** The last transaction failed for lack of space. */
  let isStalled = false;
  let wasFull = false;
  let onSpace: (isFull: boolean) => void = () => undefined;
  const freeBytes = freeSpaceOf(dir);
  const compactor = new Compactor({ dir, disk: () => disk, exclusively, adopt, breakDown }, startup.compaction);
  if (startup.wasCompacting) compactor.interrupted();

  function space(): Space {
    const isDiskFull = isStalled || freeBytes() < minFreeBytes;
    if (isDiskFull !== wasFull) onSpace(isDiskFull);
    wasFull = isDiskFull;
    if (!isDiskFull) return "ok";
    return isStalled && waitingBytes() > maxStalledBytes() ? "exhausted" : "full";
  }
  function waitingBytes(): number {
    return layers.reduce((sum, layer) => sum + layer.bytes, 0);
  }
  function newest(): Layer {
    const last = layers[layers.length - 1];
    const open = last !== undefined && !snapshots.has(last);
    if (open && last.writes.size < layerEntries && last.bytes < layerBytes) return last;
    return addLayer();
  }
  function addLayer(): Layer {
    const layer = spare ?? new Layer();
    invariant(layer.empty, "a reused batch holds no earlier writes");
    spare = undefined;
    layers.push(layer);
    return layer;
  }
  function lastFilled(): Layer | undefined {
    return [...layers].reverse().find((layer) => !layer.empty);
  }
  /** Schedules a flush. `soon` is set if a caller is waiting or the write buffer is already large. */
  function schedule(soon: boolean): void {
    if (busy || failure !== undefined || (timer !== undefined && (isSoon || !soon))) return;
    clearTimeout(timer);
    isSoon = soon;
    timer = setTimeout(begin, soon && !isStalled ? soonMs : commitEveryMs);
  }
  function isFull(): boolean {
    const [first] = layers;
    return (
      layers.length > 1 || (first !== undefined && (first.bytes > fullBytes || first.writes.size > layerEntries * 0.75))
    );
  }
  function begin(): void {
    timer = undefined;
    isAwaited = false;
    if (busy || failure !== undefined) return;
    if (isStalled && !closing && freeBytes() < minFreeBytes) return schedule(false);
    occupy();
    writing = drain();
  }
  /** Flushes the batches buffered at the time of the call or, when closing, all batches. */
  async function drain(): Promise<void> {
    try {
      const last = layers[layers.length - 1];
      for (let layer = layers[0]; layer !== undefined && !layer.empty; layer = layers[0]) {
        // Wait only with a batch to write: new snapshots then queue behind it, so the wait ends.
        await unheld();
        if (layers.length === 1) addLayer();
        const { bytes } = layer;
        await writeLayer(disk.db, layer);
        invariant(layers[0] === layer, "batches are flushed one at a time, oldest first");
        invariant(layer.bytes === bytes, "a batch takes no commits while it is flushed");
        const isRetained = compactor.flushed(layer);
        isStalled = false;
        disk.db.resetReadTxn();
        layers.shift();
        if (!isRetained) spare = layer.recycle();
        settle(layer, undefined);
        openSnapshots(layer);
        if (abandoned || (layer === last && !closing)) break;
      }
    } catch (error) {
      if (isOutOfSpace(error, dir)) stall();
      else breakDown(error);
    }
    resume();
  }
  function occupy(): void {
    invariant(!busy, "the store's file has one writer at a time");
    busy = true;
    disk.releaseReader();
  }
  function resume(): void {
    busy = false;
    if (!closing && failure === undefined) disk.keepReader();
    if (layers[0]?.empty === false && !closing) schedule(isFull() || isAwaited || snapshots.size > 0);
  }
  async function exclusively(task: () => Promise<void>): Promise<void> {
    while (busy) await writing;
    occupy();
    const done = task().finally(resume);
    writing = done.catch(() => undefined);
    await done;
  }
  function adopt(next: Disk): void {
    disk = next;
    disk.onDamage = giveUp;
  }
  /** Opens the snapshots that waited for this batch's flush. */
  function openSnapshots(layer: Layer): void {
    const opens = snapshots.get(layer) ?? [];
    snapshots.delete(layer);
    for (const open of opens) hold(open);
  }
  function hold(open: (snapshot: Snapshot | Fault) => void): void {
    invariant(!isStalled, "no snapshot is opened while commits wait for disk space");
    const release = (): void => {
      clearTimeout(limit);
      if (holds.delete(release) && holds.size === 0) for (const go of released.splice(0)) go();
    };
    const limit = setTimeout(release, holdMs);
    holds.add(release);
    open({ dir, release });
  }
  async function unheld(): Promise<void> {
    while (holds.size > 0 && !closing) await new Promise<void>((resolve) => released.push(resolve));
  }
  function settle(layer: Layer, why: Fault | undefined): void {
    const dones = waiting.get(layer) ?? [];
    waiting.delete(layer);
    for (const done of dones) done(why);
  }
  function stall(): void {
    isStalled = true;
    failSnapshots(noSpace);
  }
  function failSnapshots(why: Fault): void {
    for (const opens of snapshots.values()) for (const open of opens) open(why);
    snapshots.clear();
  }
  function breakDown(error: unknown): void {
    if (error instanceof InvariantViolation)
      return giveUp(fault("INTERNAL", `the store broke the rule "${error.message}"; report this as a bug`));
    giveUp(
      fault(
        "DATA_DIR",
        `the store could not write to disk (${messageOf(error)}); the node is stopping, so check its disk`,
      ),
    );
  }
  function giveUp(why: Fault): void {
    if (failure !== undefined) return;
    failure = why;
    void compactor.stop("gracefully");
    for (const layer of layers) settle(layer, why);
    failSnapshots(why);
    for (const listener of listeners) listener(why);
  }

  adopt(opened);
  opened.keepReader();
  return {
    store: {
      get: (key) => getIn(disk, layers, key),
      range: (from, to, reverse) => rangeIn(disk, layers, from, to, reverse),
      walk: (from, to, visit) => walkIn(disk, layers, { from, to }, visit),
      salvage: (from, to) => salvageIn(disk, layers, from, to),
      freeBytes,
      space,
      takeIncidents: () => compactor.takeIncidents(),
    },
    storeId,
    bootCount,
    commit(writes, clears, done, soon = false) {
      if (failure !== undefined || closing) {
        const why = failure ?? fault("UNAVAILABLE", "the store is being closed");
        if (done !== undefined) setImmediate(done, why);
        return;
      }
      // Empty batches are never flushed, so an empty commit waits for the last non-empty batch instead.
      const isEmpty = writes.length === 0 && clears.length === 0;
      const layer = isEmpty ? lastFilled() : newest();
      if (layer === undefined) {
        if (done !== undefined) setImmediate(done, undefined);
        return;
      }
      if (!isEmpty) layer.add(writes, clears);
      if (done !== undefined) {
        const dones = waiting.get(layer);
        if (dones === undefined) waiting.set(layer, [done]);
        else dones.push(done);
      }
      if (holds.size > 0 && waitingBytes() > heldBytes()) for (const release of [...holds]) release();
      isAwaited ||= soon;
      schedule(soon || isFull());
    },
    snapshot(open) {
      if (failure !== undefined || closing)
        return void setImmediate(open, failure ?? fault("UNAVAILABLE", "the store is being closed"));
      if (isStalled) return void setImmediate(open, noSpace);
      const last = lastFilled();
      if (last === undefined) return hold(open);
      const opens = snapshots.get(last);
      if (opens === undefined) snapshots.set(last, [open]);
      else opens.push(open);
      schedule(true);
    },
    waitingBytes,
    figures: () => ({ ...fileStatsOf(disk.db), compaction: compactor.stats() }),
    // No backpressure on a full disk, as it would also stop reads and metadata updates; `space` limits the backlog.
    needsBackpressure: () => !isStalled && waitingBytes() > limits.storeBufferBytes,
    onSpace(listener) {
      onSpace = listener;
    },
    onFailure(listener) {
      listeners.push(listener);
    },
    async close(flush) {
      closing = true;
      disk.releaseReader();
      for (const release of [...holds]) release();
      failSnapshots(fault("UNAVAILABLE", "the store is being closed"));
      abandoned = !flush;
      clearTimeout(timer);
      const limit = deadline(closeTimeoutMs);
      await Promise.race([compactor.stop(flush ? "gracefully" : "abruptly"), limit.reached]);
      await Promise.race([writing, limit.reached]);
      if (flush && failure === undefined) begin();
      await Promise.race([writing, limit.reached]);
      limit.cancel();
      await disk.db.close();
    },
  };
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
