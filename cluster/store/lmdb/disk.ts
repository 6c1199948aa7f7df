// A store's open LMDB file. No value is returned unless its checksum matches.

import * as z from "zod";
import { type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { bufferOf } from "../checksum.js";
import { markDamage } from "../damage.js";
import type { StoreContext } from "../engine.js";
import type { Layer } from "../overlay.js";
import { type Bounds, type IsReplaced, rangeIn, type StoredKeys, withWalk } from "../reads.js";
import { type Database, openDatabase } from "./file.js";
import { PageLoader } from "./loader.js";
import { write } from "./transactions.js";
import { type Decode, decoderOf } from "./values.js";

const lmdbStats = z.object({
  pageSize: z.number(),
  entryCount: z.number(),
  root: z.object({ treeBranchPageCount: z.number(), treeLeafPageCount: z.number(), overflowPages: z.number() }),
});

export class Disk {
  readonly db: Database;
  readonly loader: PageLoader;
  readonly decode: Decode;
  readonly keys: StoredKeys = withWalk({ get: this.get.bind(this), range: this.range.bind(this) });
  /** As of the last transaction. */
  usedBytes = 0;
  entries = 0;

  constructor(readonly context: StoreContext) {
    this.db = openDatabase(context.dir);
    this.loader = new PageLoader(this.db, context, () => this.usedBytes);
    this.decode = decoderOf((key) => this.db.get(key));
    this.measure();
  }

  /** Runs one transaction, which later reads see. The values are in their stored form. */
  async write(changes: readonly StoreWrite[]): Promise<void> {
    await this.context.io.transaction(changes.length, write(this.db, changes));
    this.db.resetReadTxn();
    this.measure();
  }

  /** Reads rows that no replica depends on. A damaged one has an empty value, instead of stopping the node. */
  salvage(layers: readonly Layer[], from: Bytes, to: Bytes): Iterable<StoreEntry> {
    const { db, decode } = this;
    function* range(bounds: Bounds): Generator<StoreEntry> {
      for (const { key, value } of db.getRange(bounds)) yield { key, value: decode(key, value) ?? emptyBytes };
    }
    return rangeIn({ range }, layers, from, to, false);
  }

  async close(): Promise<void> {
    await this.loader.close();
    await this.db.close();
  }

  private get(key: Bytes): Bytes | undefined {
    const stored = this.db.get(bufferOf(key));
    return stored && (this.decode(key, stored) ?? this.stop(key));
  }

  private *range(bounds: Bounds, isReplaced?: IsReplaced): Generator<StoreEntry> {
    for (const { key, value: stored } of this.db.getRange(bounds)) {
      const value = this.decode(key, stored);
      if (value !== undefined) yield { key, value };
      else if (isReplaced?.(key) !== true) this.stop(key);
    }
  }

  private measure(): void {
    const { pageSize, entryCount, root } = lmdbStats.parse(this.db.getStats());
    this.usedBytes = pageSize * (root.treeBranchPageCount + root.treeLeafPageCount + root.overflowPages);
    this.entries = entryCount;
  }

  private stop(key: Bytes): never {
    const why = markDamage(this.context.dir, `checksum mismatch in the value at key ${bufferOf(key).toString("hex")}`);
    this.context.onDamage(why);
    // Throw, so that the caller cannot continue without the value.
    throw new Error(why.message);
  }
}
