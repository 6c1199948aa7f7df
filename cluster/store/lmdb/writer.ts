// Writes batches of buffered commits (`Layer`s) to a store's file. Its callers run one operation at a time.
// - A large range deletion only adds its range to the redo record. Reads skip the range until `sweep` has emptied it.
// - No live key is in such a range: before a batch writes there, the stretch that it writes to is emptied. If that takes
//   several transactions, the redo record also holds the batch's writes, which keeps the batch atomic.
// - Applying the redo record to the file is therefore always correct, as earlier releases do when they start.

import { byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreSpan, StoreWrite } from "../../../src/base/kernel/effect.js";
import { withChecksum } from "../checksum.js";
import type { EntryTable } from "../entry-table.js";
import { bookkeeping, packCleared, packRedo, unpackRedo } from "../identity.js";
import { type KeyRange, keyBytes, Layer, subtract, union, writtenStretches } from "../overlay.js";
import type { StoreDigests } from "./digests.js";
import type { Disk } from "./disk.js";
import { tuning } from "./tuning.js";

export class Writer {
  /** The deleted ranges whose keys are still in the file. Reads treat it as the oldest layer. */
  readonly cleared = new Layer();
  /** The redo record holds the writes of a batch. */
  private isMidBatch = false;

  constructor(
    readonly disk: Disk,
    readonly digests: StoreDigests,
  ) {}

  get needsSweep(): boolean {
    return !this.isMidBatch && !this.cleared.empty;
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
    const changes = encode(layer.writes);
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
      await this.disk.write([{ key: bookkeeping.redo, value: packRedo({ clears: deferred, writes: layer.writes }) }]);
      for (; deletions.length === tuning.clearSlice; deletions = await this.deletionsIn(emptied))
        await this.disk.write(deletions);
    }
    // Digests need the old values.
    await this.disk.loader.load(
      changes.map(({ key }) => key),
      {},
    );
    const buckets = await this.digests.update(this, layer);
    await this.commitWithCleared([...deletions, ...changes, ...buckets], subtract(deferred, emptied));
    this.digests.committed();
  }

  /** Loads the pages of the next `sweep` within the I/O budget. Other operations may run meanwhile. */
  async prepareSweep(): Promise<void> {
    const spans = this.cleared.clears.slice(0, 1).map((range) => spanOf(range, tuning.clearSlice));
    await this.disk.loader.load(spans, { background: true });
  }

  /** Removes the next keys of the cleared ranges. */
  async sweep(): Promise<void> {
    if (!this.needsSweep) return;
    const deletions = await this.deletionsIn(this.cleared.clears);
    const last = deletions[tuning.clearSlice - 1];
    const left = last === undefined ? [] : subtract(this.cleared.clears, [{ from: "", to: byteText(last.key) }]);
    await this.commitWithCleared(deletions, left);
  }

  /** Computes the digest of one key range from its rows. */
  async scan(): Promise<void> {
    if (!this.needsScan) return;
    const buckets = await this.digests.scan(this);
    if (buckets.length > 0) await this.disk.write(buckets);
    this.digests.committed();
  }

  private async commitWithCleared(changes: StoreWrite[], ranges: readonly KeyRange[]): Promise<void> {
    if (ranges.length > 0) changes.push({ key: bookkeeping.redo, value: packCleared(ranges) });
    else if (this.isMidBatch || !this.cleared.empty) changes.push({ key: bookkeeping.redo, value: undefined });
    await this.disk.write(changes);
    this.cleared.clears.splice(0, this.cleared.clears.length, ...ranges);
    this.isMidBatch = false;
  }

  /** Deletions of the first keys in the ranges. */
  private async deletionsIn(ranges: readonly KeyRange[]): Promise<StoreWrite[]> {
    const found: StoreWrite[] = [];
    for (const range of ranges) {
      const limit = tuning.clearSlice - found.length;
      if (limit === 0) break;
      await this.disk.loader.load([spanOf(range, limit)], {});
      for (const key of this.disk.db.getKeys({ start: keyBytes(range.from), end: keyBytes(range.to), limit }))
        found.push({ key, value: undefined });
    }
    return found;
  }
}

function encode(writes: EntryTable): StoreWrite[] {
  return Array.from({ length: writes.size }, (_, entry) => {
    const [key, value] = [writes.key(entry), writes.value(entry)];
    return { key, value: value && withChecksum(key, value) };
  });
}

/** The library's cursor advances once beyond its limit. */
function spanOf({ from, to }: KeyRange, limit: number): StoreSpan {
  const maxBytes = Number.POSITIVE_INFINITY;
  return { from: keyBytes(from), to: keyBytes(to), reverse: false, maxEntries: limit + 1, maxBytes };
}
