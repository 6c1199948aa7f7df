// Builds a copy on RocksDB of a store that is in use, in a folder beside its file. The store stays the authority.
// - The copy follows every flush. A first pass copies all keys in order, and a restart continues it.
// - A second pass compares all keys, from the beginning after every restart. It passes a slice only if both sides are
//   equal, and otherwise corrects the copy. So neither a crash nor a run without the copy needs a journal.

import { mkdirSync } from "node:fs";
import { type Bytes, byteText, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { allRows } from "../../../src/data/fragment/digest-buckets.js";
import { indexPrefixBytes, metadataRange } from "../../../src/data/fragment/layout.js";
import { bucketRange } from "../../../src/data/fragment/range-digests.js";
import { type StoreEntry, spanOf } from "../../../src/data/fragment/store.js";
import type { Engine, EngineHost } from "../engine.js";
import { stagingIn } from "../folder.js";
import { type KeyRange, keyBytes, keyRangeOf, Layer, subtract } from "../overlay.js";
import { rangeIn } from "../reads.js";
import { RocksDbEngine } from "../rocksdb/engine.js";
import { isEntryKey } from "../rocksdb/stored-keys.js";
import type { Sizing } from "../rocksdb/tuning.js";

/** Each engine has its own bookkeeping keys and digests. */
const sharedKeys = subtract([{ from: byteText(metadataRange.from), to: "\xff" }], [keyRangeOf(bucketRange(allRows))]);
/** Its value is the key at which the first pass continues. */
const progressKey = keyBytes("\u0001converted up to");
/** A slice is read on the event loop, so it is smaller than those of the writing thread. */
const sliceShare = 0.25;

export interface Original {
  readonly engine: Engine;
  /** Whether the index is declared, given the beginning of its keys. */
  isDeclared(keyStart: string): boolean;
}

interface Slice extends KeyRange {
  readonly entries: readonly StoreEntry[];
}

export class StagedCopy {
  readonly engine: RocksDbEngine;
  /** The keys that the comparison had to correct. */
  corrections = 0;
  private pass: "copy" | "compare" = "copy";
  private left: readonly KeyRange[] = sharedKeys;
  private failure: { readonly error: unknown } | undefined;
  private isStopped = false;

  /** Errors of the copy never stop the store. The next `advance` throws them. */
  constructor(
    private readonly original: Original,
    host: EngineHost,
    private readonly sizing: Sizing,
  ) {
    const { context } = original.engine;
    const dir = stagingIn(context.dir);
    const breakDown = (error: unknown): void => {
      this.failure ??= { error };
    };
    mkdirSync(dir, { recursive: true });
    this.engine = new RocksDbEngine({ ...context, dir, onDamage: ({ message }) => breakDown(new Error(message)) });
    const isStopped = (): boolean => this.isStopped || this.failure !== undefined || host.isStopped();
    this.engine.host = { ...host, breakDown, isStopped };
  }

  get isComplete(): boolean {
    return this.pass === "compare" && this.left.length === 0;
  }

  /** Returns whether an earlier run has left a copy. */
  async open(): Promise<boolean> {
    await this.engine.open(this.sizing);
    this.engine.startUpkeep();
    const progress = this.engine.keys().get(progressKey);
    if (progress !== undefined) this.passTo(byteText(progress));
    return progress !== undefined;
  }

  /** Never rejects. Like `advance` and `seal`, it requires that no batch is being flushed. */
  async follow(layer: Layer): Promise<void> {
    await this.flush(layer).catch((error: unknown) => (this.failure ??= { error }));
  }

  /** Loads the next slice within the I/O budget. */
  async prepare(): Promise<void> {
    const [range] = this.left;
    if (range === undefined) return;
    const { maxEntries, maxBytes } = this.limits;
    const spans = subtract([range], this.original.engine.cleared.clears).slice(0, 1).map(boundsOf);
    await this.original.engine.loader().load(
      spans.map((span) => spanOf(span, maxEntries + 1, maxBytes)),
      { background: true },
    );
    if (this.pass === "copy") return;
    const span = spanOf(boundsOf(this.sliceOf(range)), 2 * maxEntries);
    await this.engine.loader().load([span], { background: true });
  }

  /** Returns false if it has to wait: for the instances of large replicas, or for the definition of an index. */
  async advance(): Promise<boolean> {
    if (this.failure !== undefined) throw this.failure.error;
    const [range] = this.left;
    if (range === undefined) return true;
    // Rows that reached the shared instance first would be written twice.
    if (this.pass === "copy" && this.engine.isRearranging) return false;
    const slice = this.sliceOf(range);
    if (!slice.entries.every(({ key }) => !isEntryKey(key) || this.original.isDeclared(indexOf(key)))) return false;
    const writes =
      this.pass === "copy"
        ? [...slice.entries, { key: progressKey, value: keyBytes(slice.to) }]
        : differences(slice, entriesOf(this.engine, slice), this.limits.maxEntries);
    if (writes.length > 0) await this.flush(layerOf(writes));
    if (this.pass === "copy" || writes.length === 0) this.passTo(slice.to);
    else this.corrections += writes.length;
    return true;
  }

  /** Ends the background work, which must not be awaited while flushes are excluded. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.engine.upkeepEnded();
  }

  /** Makes a complete copy a store with these bookkeeping keys. */
  seal(identity: readonly StoreWrite[]): Promise<void> {
    return this.flush(layerOf([...identity, { key: progressKey, value: undefined }]));
  }

  private get limits(): { readonly maxEntries: number; readonly maxBytes: number } {
    return { maxEntries: Math.ceil(sliceShare * this.sizing.sliceKeys), maxBytes: sliceShare * this.sizing.sliceBytes };
  }

  private async flush(layer: Layer): Promise<void> {
    if (this.failure !== undefined) throw this.failure.error;
    await this.engine.flush(layer, undefined);
    this.engine.startUpkeep();
  }

  private passTo(key: string): void {
    this.left = subtract(this.left, [{ from: "", to: key }]);
    if (this.left.length === 0 && this.pass === "copy") [this.pass, this.left] = ["compare", sharedKeys];
  }

  private sliceOf(range: KeyRange): Slice {
    const { maxEntries, maxBytes } = this.limits;
    const entries: StoreEntry[] = [];
    let bytes = 0;
    for (const entry of entriesOf(this.original.engine, range)) {
      bytes += entry.value.length;
      if (entries.push(entry) === maxEntries || bytes >= maxBytes)
        return { from: range.from, to: `${byteText(entry.key)}\0`, entries };
    }
    return { ...range, entries };
  }
}

function indexOf(entryKey: Bytes): string {
  return byteText(entryKey.subarray(0, indexPrefixBytes));
}

function boundsOf({ from, to }: KeyRange): { readonly from: Bytes; readonly to: Bytes } {
  return { from: keyBytes(from), to: keyBytes(to) };
}

function entriesOf(engine: Engine, { from, to }: KeyRange): Iterable<StoreEntry> {
  return rangeIn(engine.keys(), [engine.cleared], keyBytes(from), keyBytes(to), false);
}

function layerOf(writes: readonly StoreWrite[]): Layer {
  const layer = new Layer();
  layer.add(writes, []);
  return layer;
}

/** Uses no range deletion, because one of rows could also delete index entries that have been compared. */
function differences({ entries }: Slice, copied: Iterable<StoreEntry>, maxDeletions: number): StoreWrite[] {
  const missing = new Map(entries.map((entry) => [byteText(entry.key), entry]));
  const deletions: StoreWrite[] = [];
  for (const { key, value } of copied) {
    const text = byteText(key);
    const wanted = missing.get(text);
    if (wanted !== undefined && sameBytes(wanted.value, value)) missing.delete(text);
    if (wanted === undefined && deletions.push({ key, value: undefined }) === maxDeletions) return deletions;
  }
  return [...deletions, ...missing.values()];
}
