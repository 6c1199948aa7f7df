// Loads keys and ranges into RocksDB's block cache, off the event loop.
// RocksDB cannot tell whether a range is cached, so in all but a small store every range counts as uncached.

import { setTimeout as sleep } from "node:timers/promises";
import type { StoreRead, StoreSpan } from "../../../src/base/kernel/effect.js";
import type { IoAccount } from "../io.js";
import { keyRangeOf } from "../overlay.js";
import { inLanes, type LoadOptions } from "../page-loader.js";
import type { Loader } from "../prefetcher.js";
import { ModuleThreads } from "../threads.js";
import { sectionsOf, shared, tableOf } from "./extents.js";
import { instanceFolder } from "./instance.js";
import type * as loaderThread from "./loader-thread.js";
import type { InstanceKeys } from "./stored-keys.js";
import { tuning } from "./tuning.js";

export interface LoadedStore {
  keys(): InstanceKeys;
  isSmall(): boolean;
}

export class InstanceLoader implements Loader {
  private readonly threads = new ModuleThreads<typeof loaderThread>(
    new URL("./loader-thread.js", import.meta.url),
    tuning.loadingThreads,
  );
  private isClosed = false;

  constructor(
    private readonly root: string,
    private readonly store: LoadedStore,
    private readonly io: IoAccount,
  ) {}

  isCached(read: StoreRead): boolean {
    if (this.isClosed || this.store.isSmall()) return true;
    return read instanceof Uint8Array && this.store.keys().holderOf(read).isCached(read);
  }

  /** Never rejects: the read that follows meets the same error. */
  async load(reads: readonly StoreRead[], options: LoadOptions): Promise<void> {
    const uncached = reads.filter((read) => !this.isCached(read));
    const keys = uncached.filter((read) => read instanceof Uint8Array);
    const spans = uncached.filter((read): read is StoreSpan => !(read instanceof Uint8Array));
    const loadKey = async (key: Uint8Array) => (await this.store.keys().holderOf(key).load(key))?.length ?? 0;
    await Promise.all([
      inLanes(keys, (key) => this.account(options, () => loadKey(key))),
      spans.length > 0 && this.account(options, () => this.threads.call("load", spans.flatMap(this.partsOf, this))),
    ]);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.threads.close();
  }

  private partsOf({ reverse, maxEntries, maxBytes, rows, ...keys }: StoreSpan): loaderThread.SpanLoad[] {
    return sectionsOf(this.store.keys().extents, keyRangeOf(keys), rows).flatMap(({ from, to, instances }) =>
      instances.map((id) => {
        const [folder, table] = [instanceFolder(this.root, id), id === shared ? "" : tableOf(from)];
        return { folder, table, from, to, reverse, maxEntries, maxBytes };
      }),
    );
  }

  /** The size of a read is known only afterwards, so it delays the next one. */
  private async account({ background, isRequested }: LoadOptions, read: () => Promise<number>): Promise<void> {
    const { budget, backgroundReads, foregroundReads } = this.io;
    const delayMs = background ? budget.reserve(0) : 0;
    if (delayMs >= 1) await sleep(delayMs);
    if (this.isClosed) return;
    const startMs = performance.now();
    const bytes = await (background ? backgroundReads : foregroundReads).time(read()).catch(() => 0);
    const waitedMs = performance.now() - startMs;
    budget.observe(waitedMs);
    if (background && bytes > tuning.minChargedBytes) budget.reserve(bytes);
    if (isRequested && waitedMs >= tuning.minDiskWaitMs) budget.contend();
  }
}
