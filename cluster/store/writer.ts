// Writes batches of buffered commits (`Layer`s) to a store's file. Its callers run one operation at a time.
// - A large range deletion only adds its range to the redo record. Reads skip the range until `sweep` has emptied it.
// - No live key is in such a range: before a batch writes there, the stretch that it writes to is emptied. If that takes
//   several transactions, the redo record also holds the batch's writes, which keeps the batch atomic.
// - Applying the redo record to the file is therefore always correct, which is what release 0.3 does when it starts.

import { setImmediate as turnPassed } from "node:timers/promises";
import { type Bytes, byteText } from "../../src/base/kernel/bytes.js";
import type { StoreSpan, StoreWrite } from "../../src/base/kernel/effect.js";
import { rowKeyspace } from "../../src/data/fragment/layout.js";
import { checksumBytes, writeChecksum } from "./checksum.js";
import type { StoreDigests } from "./digests.js";
import type { Disk } from "./disk.js";
import type { EntryTable } from "./entry-table.js";
import { bookkeeping, compressedFormat, convertedMark, packCleared, packRedo, unpackRedo } from "./identity.js";
import { type KeyRange, keyBytes, keyRangeOf, Layer, subtract, union, writtenStretches } from "./overlay.js";
import { dictionaryKeys, rowsOfDictionary } from "./row-codec.js";
import { tuning } from "./tuning.js";

/** A copy of the file that follows its transactions. */
export interface Mirror {
  /** A write to add to the transaction that makes these changes. */
  journal(changes: readonly StoreWrite[]): StoreWrite | undefined;
  /** Called once the transaction is durable. Never rejects. */
  follow(changes: readonly StoreWrite[]): Promise<void>;
}

export class Writer {
  /** The deleted ranges whose keys are still in the file. Reads treat it as the oldest layer. */
  readonly cleared = new Layer();
  mirror: Mirror | undefined;
  /** The cluster version permits files that release 0.3 cannot read. */
  mayCompress = false;
  /** Whether the file has the `converted` key. */
  isConverted: boolean;
  /** The redo record holds the writes of a batch. */
  private isMidBatch = false;
  private hasClearedRows = false;

  /** Compaction replaces `disk`. */
  constructor(
    public disk: Disk,
    readonly digests: StoreDigests,
  ) {
    this.isConverted = disk.db.doesExist(bookkeeping.converted);
  }

  get isCompressing(): boolean {
    return this.mayCompress && this.disk.usedBytes >= tuning.smallStoreBytes;
  }

  get needsSweep(): boolean {
    return !this.isMidBatch && (!this.cleared.empty || this.hasClearedRows);
  }

  get needsScan(): boolean {
    return !this.isMidBatch && this.digests.buckets.hasWork;
  }

  /** Finishes the batch that a crash interrupted, and restores `cleared`. */
  async recover(): Promise<void> {
    await this.digests.load(this);
    const redo = this.disk.db.get(bookkeeping.redo);
    if (redo === undefined) return;
    this.isMidBatch = true;
    await this.flush(unpackRedo(redo));
  }

  /** May be repeated with the same batch after a failure. */
  async flush(layer: Layer): Promise<void> {
    if (this.mayCompress && !this.isCompressing && !this.isConverted) {
      await this.commit([convertedMark]);
      this.isConverted = true;
    }
    const changes = await this.encode(layer.writes);
    let deferred = this.cleared.clears;
    let emptied = union([...layer.clears, ...writtenStretches(layer, deferred)]);
    let deletions = await this.deletionsIn(emptied);
    if (deletions.length === tuning.clearSlice) {
      deferred = union([...deferred, ...layer.clears]);
      emptied = writtenStretches(layer, deferred);
      deletions = await this.deletionsIn(emptied);
    }
    if (deletions.length === tuning.clearSlice) {
      this.isMidBatch = true;
      await this.commit([{ key: bookkeeping.redo, value: packRedo({ clears: deferred, writes: layer.writes }) }]);
      for (; deletions.length === tuning.clearSlice; deletions = await this.deletionsIn(emptied))
        await this.commit(deletions);
    }
    // LMDB would read the pages that it changes one after another. Digests also need the old values.
    await this.disk.loader.load(
      changes.map(({ key }) => key),
      { keysOnly: !this.digests.buckets.isActive },
    );
    const buckets = await this.digests.update(this, layer);
    await this.commitWithCleared([...deletions, ...changes, ...buckets], subtract(deferred, emptied));
    this.digests.committed();
    this.hasClearedRows ||= layer.clears.some(({ from }) => from.charCodeAt(0) === rowKeyspace);
  }

  /** Loads the pages of the next `sweep` within the I/O budget. Other operations may run meanwhile. */
  async prepareSweep(): Promise<void> {
    const spans = this.cleared.clears.slice(0, 1).map((range) => spanOf(range, tuning.clearSlice));
    await this.disk.loader.load(spans, { keysOnly: true, background: true });
  }

  /** Removes the next keys of the cleared ranges, and finally the dictionaries of tables without rows. */
  async sweep(): Promise<void> {
    if (!this.needsSweep) return;
    if (this.cleared.empty) return this.dropUnusedDictionaries();
    const deletions = await this.deletionsIn(this.cleared.clears);
    const last = deletions[tuning.clearSlice - 1];
    const left = last === undefined ? [] : subtract(this.cleared.clears, [{ from: "", to: byteText(last.key) }]);
    await this.commitWithCleared(deletions, left);
  }

  /** Computes the digest of one key range from its rows. */
  async scan(): Promise<void> {
    if (!this.needsScan) return;
    const buckets = await this.digests.scan(this);
    if (buckets.length > 0) await this.commit(buckets);
    this.digests.committed();
  }

  /** Runs one transaction. The values are in their stored form. */
  async commit(changes: readonly StoreWrite[]): Promise<void> {
    const { mirror } = this;
    const journal = mirror?.journal(changes);
    await this.disk.write(journal === undefined ? changes : [...changes, journal]);
    await mirror?.follow(changes);
  }

  /** The stored form of a row, or undefined if it stays uncompressed. */
  async compress(key: Bytes, value: Bytes): Promise<Bytes | undefined> {
    const { codec } = this.disk;
    const dictionary = codec.sample(key, value);
    if (dictionary !== undefined) await this.commit([dictionary, compressedFormat]).finally(() => codec.reload());
    return codec.compress(key, value);
  }

  private async commitWithCleared(changes: StoreWrite[], ranges: readonly KeyRange[]): Promise<void> {
    if (ranges.length > 0) changes.push({ key: bookkeeping.redo, value: packCleared(ranges) });
    else if (this.isMidBatch || !this.cleared.empty) changes.push({ key: bookkeeping.redo, value: undefined });
    await this.commit(changes);
    this.cleared.clears.splice(0, this.cleared.clears.length, ...ranges);
    this.isMidBatch = false;
  }

  /** Yielding is safe, because a batch that is being written takes no more commits. */
  private async encode(writes: EntryTable): Promise<StoreWrite[]> {
    const { isCompressing } = this;
    const changes: StoreWrite[] = [];
    let compressedBytes = 0;
    for (let entry = 0; entry < writes.size; entry++) {
      const key = writes.key(entry);
      const value = isCompressing ? writes.value(entry) : undefined;
      changes.push({ key, value: (value && (await this.compress(key, value))) ?? sealedValue(writes, entry) });
      compressedBytes += value?.length ?? 0;
      if (changes.length % tuning.turn.entries !== 0 && compressedBytes < tuning.turn.bytes) continue;
      compressedBytes = 0;
      await turnPassed();
    }
    return changes;
  }

  /** Deletions of the first keys in the ranges. */
  private async deletionsIn(ranges: readonly KeyRange[], maxKeys: number = tuning.clearSlice): Promise<StoreWrite[]> {
    const found: StoreWrite[] = [];
    for (const range of ranges) {
      const limit = maxKeys - found.length;
      if (limit === 0) break;
      await this.disk.loader.load([spanOf(range, limit)], { keysOnly: true });
      for (const key of this.disk.db.getKeys({ start: keyBytes(range.from), end: keyBytes(range.to), limit }))
        found.push({ key, value: undefined });
    }
    return found;
  }

  private async dropUnusedDictionaries(): Promise<void> {
    const unused: StoreWrite[] = [];
    for (const deletion of await this.deletionsIn([keyRangeOf(dictionaryKeys)])) {
      const rows = await this.deletionsIn([keyRangeOf(rowsOfDictionary(deletion.key))], 1);
      if (rows.length === 0) unused.push(deletion);
    }
    if (unused.length > 0) await this.commit(unused).finally(() => this.disk.codec.reload());
    this.hasClearedRows = false;
  }
}

function sealedValue(writes: EntryTable, entry: number): Bytes | undefined {
  const value = writes.value(entry, checksumBytes);
  const whole = writes.isSealed(entry) ? undefined : writes.whole(entry);
  if (whole !== undefined && value !== undefined) writeChecksum(whole, value);
  return value;
}

/** The library's cursor advances once beyond its limit. */
function spanOf({ from, to }: KeyRange, limit: number): StoreSpan {
  const maxBytes = Number.POSITIVE_INFINITY;
  return { from: keyBytes(from), to: keyBytes(to), reverse: false, maxEntries: limit + 1, maxBytes };
}
