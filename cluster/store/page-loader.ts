// Loads the pages of reads into the page cache, concurrently and off the event loop.
// Loading with `read` fetches a whole page at once and reports errors. A fault in LMDB's mapping would fetch 4 KiB at a
// time, and end the process with SIGBUS on an error.

import { setTimeout as sleep, setImmediate as turnPassed } from "node:timers/promises";
import type { StoreRead } from "../../src/base/kernel/effect.js";
import type { IoAccount } from "./io.js";
import type { Run } from "./lmdb-page.js";
import type { PageFile } from "./page-file.js";
import { PageReader } from "./page-reader.js";
import type { SearchOptions } from "./page-search.js";
import { tuning } from "./tuning.js";

export interface LoadOptions extends SearchOptions {
  /** The reads are paced by the I/O budget. */
  readonly background?: boolean;
  /** Background reads yield to these. They do not yield to a flush, whose writes may be their own. */
  readonly isRequested?: boolean;
}

export class PageLoader {
  /** By first page, so that concurrent callers share a read. */
  private readonly reading = new Map<number, Promise<void>>();
  private readonly reader: PageReader;
  private isClosed = false;

  constructor(
    private readonly file: PageFile,
    private readonly io: IoAccount,
  ) {
    this.reader = new PageReader(file.fd);
  }

  isCached(read: StoreRead, options: SearchOptions): boolean {
    return this.isClosed || this.file.missing(read, options).length === 0;
  }

  /** Rejects with a `ReadError` if the disk fails. */
  async load(reads: readonly StoreRead[], options: LoadOptions): Promise<void> {
    const [only] = reads;
    if (only !== undefined && reads.length === 1) return await this.loadOne(only, options);
    const uncached: StoreRead[] = [];
    for (const [at, read] of reads.entries()) {
      if (!this.isCached(read, options)) uncached.push(read);
      if ((at + 1) % tuning.turn.entries === 0) await turnPassed();
    }
    await inLanes(uncached, (read) => this.loadOne(read, options));
  }

  /** Closes the file once the reads in flight have ended. */
  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    await Promise.allSettled(this.reading.values());
    await this.reader.close();
    await this.file.close();
  }

  private async loadOne(read: StoreRead, options: LoadOptions): Promise<void> {
    for (let round = 0; round < tuning.load.maxRounds && !this.isClosed; round++) {
      const runs = this.file.missing(read, options);
      if (runs.length === 0) return;
      await inLanes(runs, (run) => this.loadRun(run, options));
    }
  }

  private async loadRun(run: Run, { background, isRequested }: LoadOptions): Promise<void> {
    const { budget, backgroundReads, foregroundReads } = this.io;
    if (background && !this.isClosed) {
      const delayMs = budget.reserve(run.count * this.file.meta.pageBytes);
      if (delayMs >= 1) await sleep(delayMs);
    }
    if (this.isClosed) return;
    if (!this.reading.has(run.first))
      this.reading.set(run.first, (background ? backgroundReads : foregroundReads).time(this.readRun(run)));
    await this.reading.get(run.first);
    if (isRequested) budget.contend();
  }

  private async readRun(run: Run): Promise<void> {
    const { file, reader } = this;
    const { meta } = file;
    const startMs = performance.now();
    try {
      await reader.read(run.first * meta.pageBytes, run.count * meta.pageBytes, (bytes) =>
        file.loaded(run, bytes, meta),
      );
      this.io.budget.observe(performance.now() - startMs);
    } finally {
      this.reading.delete(run.first);
    }
  }
}

export function inLanes<T>(items: readonly T[], task: (item: T) => Promise<void>): Promise<unknown> {
  const [only] = items;
  if (only !== undefined && items.length === 1) return task(only);
  const left = items.values();
  const lane = async (): Promise<void> => {
    for (const item of left) await task(item);
  };
  return Promise.all(items.slice(0, tuning.load.lanes).map(lane));
}
