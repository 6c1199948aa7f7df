// Loads keys and ranges into RocksDB's block cache, off the event loop.
// RocksDB cannot tell whether a range is cached, so in all but a small store every range counts as uncached.

import type { StoreRead, StoreSpan } from "../../../src/base/kernel/effect.js";
import type { IoAccount, LoadOptions } from "../io.js";
import { keyRangeOf } from "../overlay.js";
import { inLanes, type Loader } from "../prefetcher.js";
import { ModuleThreads } from "../threads.js";
import { tuning } from "../tuning.js";
import { sectionsOf, shared, tableOf } from "./extents.js";
import { instanceFolder } from "./instance.js";
import type * as loaderThread from "./loader-thread.js";
import { type Loaded, ReadAhead } from "./read-ahead.js";
import type { InstanceKeys } from "./stored-keys.js";

export interface LoadedStore {
  keys(): InstanceKeys;
  isSmall(): boolean;
  hasRow(key: Uint8Array): boolean;
}

export class InstanceLoader implements Loader {
  private readonly threads = new ModuleThreads<typeof loaderThread>(
    "cluster/store/rocksdb/loader-thread.js",
    tuning.load.threads,
  );
  private readonly readAhead = new ReadAhead();
  private isClosed = false;

  constructor(
    private readonly root: string,
    private readonly store: LoadedStore,
    private readonly io: IoAccount,
  ) {}

  isCached(read: StoreRead): boolean {
    if (this.isClosed || this.store.isSmall()) return true;
    return read instanceof Uint8Array && (this.store.hasRow(read) || this.store.keys().holderOf(read).isCached(read));
  }

  async load(reads: readonly StoreRead[], options: LoadOptions): Promise<void> {
    const uncached = reads.filter((read) => !this.isCached(read));
    const keys = uncached.filter((read) => read instanceof Uint8Array);
    const spans = uncached.filter((read): read is StoreSpan => !(read instanceof Uint8Array));
    const loadKey = async (key: Uint8Array) =>
      this.isClosed ? 0 : ((await this.store.keys().holderOf(key).load(key))?.length ?? 0);
    await Promise.all([
      inLanes(keys, (key) => this.io.load(options, () => loadKey(key))),
      spans.length > 0 && this.io.load(options, () => this.loadSpans(spans.flatMap(this.partsOf, this))),
    ]);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.threads.close();
  }

  /** Returns the number of bytes read. */
  private async loadSpans(spans: readonly loaderThread.SpanLoad[]): Promise<number> {
    const begun = spans.map((span) => ({ span, scan: this.readAhead.begin(span) }));
    const loads = begun.map(({ span, scan: { aheadBytes } }) => ({ ...span, aheadBytes }));
    const loaded = await this.threads.call("load", loads);
    for (const [at, { span, scan }] of begun.entries()) this.readAhead.end(span, scan, loaded[at] as Loaded);
    return loaded.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  private partsOf({ reverse, maxEntries, maxBytes, rows, ...keys }: StoreSpan): loaderThread.SpanLoad[] {
    return sectionsOf(this.store.keys().extents, keyRangeOf(keys), rows).flatMap(({ from, to, instances }) =>
      instances.map((id) => {
        const [folder, table] = [instanceFolder(this.root, id), id === shared ? "" : tableOf(from)];
        return { folder, table, from, to, reverse, maxEntries, maxBytes };
      }),
    );
  }
}
