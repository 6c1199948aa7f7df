// Loads keys and ranges of an LMDB file into the page cache, off the event loop.
// LMDB cannot tell what is cached, so in all but a small store every read counts as uncached.

import type { StoreRead, StoreSpan } from "../../../src/base/kernel/effect.js";
import { bufferOf } from "../checksum.js";
import type { StoreContext } from "../engine.js";
import type { LoadOptions } from "../io.js";
import { keyRangeOf } from "../overlay.js";
import { inLanes, type Loader } from "../prefetcher.js";
import { ModuleThreads } from "../threads.js";
import { tuning as storeTuning } from "../tuning.js";
import type { Database } from "./file.js";
import type * as loaderThread from "./loader-thread.js";
import { tuning } from "./tuning.js";

export class PageLoader implements Loader {
  private readonly threads = new ModuleThreads<typeof loaderThread>(
    "cluster/store/lmdb/loader-thread.js",
    storeTuning.load.threads,
  );
  private readonly running = new Set<Promise<unknown>>();
  private isClosed = false;

  constructor(
    private readonly db: Database,
    private readonly context: StoreContext,
    private readonly usedBytes: () => number,
  ) {}

  isCached(): boolean {
    return this.isClosed || this.usedBytes() <= tuning.cachedStoreBytes;
  }

  async load(reads: readonly StoreRead[], options: LoadOptions): Promise<void> {
    if (!this.isCached()) await inLanes(reads, (read) => this.context.io.load(options, () => this.loadOne(read)));
  }

  /** No read may outlive the file. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.allSettled(this.running);
    await this.threads.close();
  }

  private async loadOne(read: StoreRead): Promise<number> {
    if (this.isClosed) return 0;
    const loading = read instanceof Uint8Array ? this.db.prefetch([bufferOf(read)]).then(() => 0) : this.loadSpan(read);
    this.running.add(loading);
    return loading.finally(() => this.running.delete(loading));
  }

  private loadSpan({ reverse, maxEntries, maxBytes, ...keys }: StoreSpan): Promise<number> {
    return this.threads.call("load", { dir: this.context.dir, ...keyRangeOf(keys), reverse, maxEntries, maxBytes });
  }
}
