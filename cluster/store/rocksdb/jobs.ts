// The background jobs that move keys between the instances of a store, a slice at a time.

import { byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { type KeyRange, subtract } from "../overlay.js";
import { Batch } from "./batch.js";
import { type Extents, entriesOf, extentAt, ownerOf, partsOf, rowsOf, tableOf } from "./extents.js";
import type { Layout, Untrimmed } from "./layout.js";
import { type InstanceKeys, rowOfStored } from "./stored-keys.js";
import type { Sizing } from "./tuning.js";

export type Job = Rewrite | Trim;

/** No read depends on the batch until the job has ended. */
export interface Slice {
  readonly batch: Batch;
  readonly bytesRead: number;
  /** What the job has yet to read. */
  readonly left: readonly KeyRange[];
}

/** Copies ranges of rows and their index entries. Writes go to the targets too, so these end as exact copies. */
export class Rewrite {
  readonly table: string;
  left: readonly KeyRange[];

  constructor(readonly targets: Extents) {
    this.table = tableOf(targets[0]?.from ?? "");
    this.left = [entriesOf(this.table), ...targets];
  }

  nextSlice(keys: InstanceKeys, { cleared }: Layout, sizing: Sizing): Slice {
    const sources = new Set(
      this.targets.flatMap((rows) => partsOf(keys.extents, rows).map(({ instance }) => instance)),
    );
    const read = (range: KeyRange) => keys.stored(range, { isBulk: true, instances: sources });
    // A sweep that empties a cleared range empties the targets too.
    return sliceOf(subtract(this.left, cleared), read, sizing, (entry, batch) => {
      const target = extentAt(this.targets, rowOfStored(entry));
      if (target !== undefined) batch.put(target.instance, entry.key, entry.value);
    });
  }
}

/** Deletes the keys of a table that an instance holds but does not own. */
export class Trim {
  readonly table: string;
  readonly instance: number;
  left: readonly KeyRange[];

  constructor({ instance, table }: Untrimmed, extents: Extents) {
    this.table = table;
    this.instance = instance;
    this.left = [entriesOf(table), ...partsOf(extents, rowsOf(table)).filter((part) => part.instance !== instance)];
  }

  nextSlice(keys: InstanceKeys, { extents }: Layout, sizing: Sizing): Slice {
    const read = (range: KeyRange) => keys.instanceOf(this.instance).scan(range, { isBulk: true });
    return sliceOf(this.left, read, sizing, (entry, batch) => {
      if (ownerOf(extents, rowOfStored(entry)) === this.instance) return;
      const change = batch.changeOf(this.instance);
      change.deletedBytes = (change.deletedBytes ?? 0) + entry.value.length;
      batch.put(this.instance, entry.key, undefined);
    });
  }
}

function sliceOf(
  ranges: readonly KeyRange[],
  read: (range: KeyRange) => Iterable<StoreEntry>,
  { sliceKeys, sliceBytes }: Sizing,
  visit: (entry: StoreEntry, batch: Batch) => void,
): Slice {
  const batch = new Batch();
  let [keys, bytesRead] = [0, 0];
  for (const [at, range] of ranges.entries())
    for (const entry of read(range)) {
      if (keys++ >= sliceKeys || bytesRead >= sliceBytes)
        return { batch, bytesRead, left: [{ from: byteText(entry.key), to: range.to }, ...ranges.slice(at + 1)] };
      visit(entry, batch);
      bytesRead += entry.key.length + entry.value.length;
    }
  return { batch, bytesRead, left: [] };
}
