// Runs an open store: buffers its commits, and schedules the flushes and the background work on its file.
// - Commits are readable at once (overlay) and reach the disk later, in order; a transaction holds only whole commits.
// - `done` is called once the commit is durable, or with a fault if it has failed.
// - A transaction that fails for lack of space is retried; the overlay serves its commits meanwhile.
// - After any other failure the store rejects commits, so the disk holds a prefix of what was committed.
// - Stored values have checksums; a mismatch stops the node immediately (see damage.ts).
// - A snapshot contains exactly the commits made before it was requested. Later ones stay in the overlay until
//   `release`, or for at most `holdMs`.

import type { ReceivedFiles } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { InvariantViolation, invariant } from "../../src/base/kernel/invariant.js";
import type { Space } from "../../src/data/fragment/store.js";
import { deadline } from "../platform/deadline.js";
import { ReadError, remedyFor } from "./damage.js";
import type { Engine, EngineHost } from "./engine.js";
import { freeSpaceOf, isOutOfSpace, minFreeBytes } from "./free-space.js";
import type { Identity } from "./identity.js";
import type { NodeStore, Snapshot } from "./node-store.js";
import { Layer } from "./overlay.js";
import { Prefetcher } from "./prefetcher.js";
import { getIn, rangeIn, walkIn } from "./reads.js";
import { zstd } from "./zstd.js";

/**
 * The usual delay before buffered commits are flushed. A flush costs a sync, so larger ones are cheaper and write hot rows
 * only once. Clients do not wait for it, because the log provides durability. Reaching `fullBytes` or requesting a
 * snapshot flushes sooner.
 */
const commitEveryMs = 1000;
const fullBytes = 12 * 1024 * 1024;
const soonMs = 10;
/** A batch is copied several times on its way. The copies of a larger one would outlive the young generation. */
const layerEntries = 4096;
const layerBytes = 16 * 1024 * 1024;
/**
 * A batch is hot if this share of its row writes have replaced earlier ones. A larger batch would then save many more,
 * so its limits on delay and entries are multiplied by `hotFactor`. Its limits on bytes stay.
 */
const hotShare = 1 / 16;
const hotFactor = 4;
/**
 * Time limit on delaying disk writes for a snapshot reader (a new thread takes a second on a busy machine). A
 * reader that opens too late detects this by the LSN.
 */
const holdMs = 5_000;
const closeTimeoutMs = 10_000;
const noSpace = fault("UNAVAILABLE", "the disk is full; free space, then try again");

export function runStore(
  createEngine: (host: EngineHost) => Engine,
  { storeId, bootCount }: Identity,
  bufferBytes: number,
): NodeStore {
  /** What may be buffered for a snapshot reader, or while the disk is full before followers stop applying records. */
  const maxDelayedBytes = bufferBytes / 2;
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
  let writing: Promise<unknown> = Promise.resolve();
  let busy = false;
  /** A flush became due during other work on the file. */
  let isOverdue = false;
  /** While the engine changes its files, the snapshot requests that wait for that. */
  let afterSwap: ((snapshot: Snapshot | Fault) => void)[] | undefined;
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
  /** The files that a batch adds, by that batch. It holds only one commit. */
  const attachments = new Map<Layer, ReceivedFiles>();
  const isStopped = (): boolean => closing || failure !== undefined;
  const engine = createEngine({ exclusively, unobserved, breakDown, isStopped });
  const { context } = engine;
  const { dir, io } = context;
  const freeBytes = freeSpaceOf(dir);
  const overlay = (): readonly Layer[] => (engine.cleared.empty ? layers : [engine.cleared, ...layers]);
  const prefetcher = new Prefetcher(() => engine.loader(), io, overlay, bufferBytes);

  function space(): Space {
    const isDiskFull = isStalled || freeBytes() < minFreeBytes;
    if (isDiskFull !== wasFull) onSpace(isDiskFull);
    wasFull = isDiskFull;
    if (!isDiskFull) return "ok";
    return isStalled && waitingBytes() > maxDelayedBytes ? "exhausted" : "full";
  }
  /** Never on a full disk, as that would also stop reads and metadata updates; `space` limits the backlog then. */
  function needsBackpressure(): boolean {
    return !isStalled && waitingBytes() > bufferBytes;
  }
  function waitingBytes(): number {
    return layers.reduce((sum, layer) => sum + layer.bytes, 0);
  }
  function newest(): Layer {
    const last = layers[layers.length - 1];
    const open = last !== undefined && !snapshots.has(last) && !attachments.has(last);
    if (open && last.writes.size < layerEntries * factorOf(last) && last.bytes < layerBytes) return last;
    return addLayer();
  }
  function layerFor(files: ReceivedFiles): Layer {
    const last = newest();
    const layer = last.empty ? last : addLayer();
    attachments.set(layer, files);
    return layer;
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
    timer = soon ? setTimeout(begin, isStalled ? commitEveryMs : soonMs) : setTimeout(onDelayEnded, commitEveryMs, 1);
  }
  function onDelayEnded(delays: number): void {
    const [first] = layers;
    if (first === undefined || isStalled || delays >= factorOf(first)) begin();
    else timer = setTimeout(onDelayEnded, commitEveryMs, delays + 1);
  }
  function isFull(): boolean {
    const [first] = layers;
    if (first === undefined) return false;
    return layers.length > 1 || first.bytes > fullBytes || first.writes.size > layerEntries * factorOf(first) * 0.75;
  }
  function begin(): void {
    clearTimeout(timer);
    timer = undefined;
    isAwaited = false;
    isOverdue = busy;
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
        await engine.flush(layer, attachments.get(layer));
        attachments.delete(layer);
        invariant(layers[0] === layer, "batches are flushed one at a time, oldest first");
        invariant(layer.bytes === bytes, "a batch takes no commits while it is flushed");
        isStalled = false;
        layers.shift();
        spare = layer.recycle();
        settle(layer, undefined);
        openSnapshots(layer);
        if (abandoned || (layer === last && !closing)) break;
      }
    } catch (error) {
      if (isOutOfSpace(error, dir)) stall();
      else breakDown(error);
    }
    resume();
    engine.startUpkeep();
    prefetcher.refresh().catch(breakDown);
  }
  function occupy(): void {
    invariant(!busy, "the store's file has one writer at a time");
    busy = true;
  }
  function resume(): void {
    busy = false;
    if (layers[0]?.empty !== false || closing) return;
    if (isOverdue) begin();
    else schedule(isFull() || isAwaited || snapshots.size > 0);
  }
  async function exclusively<T>(task: () => Promise<T>): Promise<T> {
    while (busy) await writing;
    occupy();
    const done = task().finally(resume);
    writing = done.catch(() => undefined);
    return done;
  }
  function unobserved(task: () => Promise<void>): Promise<void> {
    return exclusively(async () => {
      afterSwap = [];
      try {
        await unheld();
        await task();
      } finally {
        for (const open of afterSwap) {
          if (failure === undefined) hold(open);
          else open(failure);
        }
        afterSwap = undefined;
      }
    });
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
    open({ dir, budget: io.budget.cells, release });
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
    const action = error instanceof ReadError ? "read from" : "write to";
    const why = `the store could not ${action} disk (${error instanceof Error ? error.message : error})`;
    giveUp(fault("DATA_DIR", `${why}; the node is stopping, so ${remedyFor(error)}`));
  }
  function giveUp(why: Fault): void {
    if (failure !== undefined) return;
    failure = why;
    for (const layer of layers) settle(layer, why);
    failSnapshots(why);
    for (const listener of listeners) listener(why);
  }

  context.onDamage = giveUp;
  engine.startUpkeep();
  return {
    store: {
      ...engine.features,
      get: (key) => getIn(engine.keys(), overlay(), key),
      range: (from, to, reverse, rows) => rangeIn(engine.keys(rows), overlay(), from, to, reverse),
      walk: (from, to, visit, rows) => walkIn(engine.keys(rows), overlay(), { from, to }, visit),
      salvage: (from, to) => engine.salvage(overlay(), from, to),
      isCached: (read) => prefetcher.isCached(read),
      io: () => io.counters(),
      budget: io.budget,
      needsBackpressure,
      compression: zstd,
      freeBytes,
      space,
    },
    storeId,
    bootCount,
    files: engine.files,
    commit(writes, clears, done, soon = false, files = undefined) {
      if (failure !== undefined || closing) {
        const why = failure ?? fault("UNAVAILABLE", "the store is being closed");
        if (done !== undefined) setImmediate(done, why);
        return;
      }
      // Empty batches are never flushed, so an empty commit waits for the last non-empty batch instead.
      const isEmpty = writes.length === 0 && clears.length === 0;
      const layer = isEmpty ? lastFilled() : files === undefined ? newest() : layerFor(files);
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
      if (holds.size > 0 && waitingBytes() > maxDelayedBytes) for (const release of [...holds]) release();
      isAwaited ||= soon;
      schedule(soon || isFull());
    },
    prefetch(reads, background, done) {
      prefetcher.refresh().catch(breakDown);
      void prefetcher.load(reads, background).catch(breakDown).then(done);
    },
    snapshot(open) {
      if (failure !== undefined || closing)
        return void setImmediate(open, failure ?? fault("UNAVAILABLE", "the store is being closed"));
      if (isStalled) return void setImmediate(open, noSpace);
      const last = lastFilled();
      if (last === undefined) return afterSwap === undefined ? hold(open) : void afterSwap.push(open);
      const opens = snapshots.get(last);
      if (opens === undefined) snapshots.set(last, [open]);
      else opens.push(open);
      schedule(true);
    },
    waitingBytes,
    figures: () => engine.figures(),
    needsBackpressure,
    onSpace(listener) {
      onSpace = listener;
    },
    onFailure(listener) {
      listeners.push(listener);
    },
    async close(flush) {
      closing = true;
      for (const release of [...holds]) release();
      failSnapshots(fault("UNAVAILABLE", "the store is being closed"));
      abandoned = !flush;
      clearTimeout(timer);
      const limit = deadline(closeTimeoutMs);
      await Promise.race([engine.upkeepEnded(), limit.reached]);
      await Promise.race([writing, limit.reached]);
      if (flush && failure === undefined) begin();
      await Promise.race([writing, limit.reached]);
      limit.cancel();
      await engine.close();
    },
  };
}

function factorOf(layer: Layer): number {
  return layer.replacedShare >= hotShare ? hotFactor : 1;
}
