// Gives the backups of a simulated cluster real checkpoints. The functions of the worker threads run in this thread.
// The keys that a replica offers are written to an instance that lasts, so that its checkpoints have files in common.

import { copyFileSync, linkSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type * as linkThread from "../../../cluster/bulk/files/link-thread.js";
import type { RowSources } from "../../../cluster/bulk/files/merged-rows.js";
import * as workThread from "../../../cluster/bulk/files/work-thread.js";
import { connectedAddresses } from "../../../cluster/client/connected-address.js";
import { Instance } from "../../../cluster/store/rocksdb/instance.js";
import { ModuleThreads } from "../../../cluster/store/threads.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { override } from "../../sim/combined/virtual-time.js";
import type { Site } from "./simulated.js";

type Input<Name extends keyof typeof linkThread> = Parameters<(typeof linkThread)[Name]>[0];

/** Fewer files than RocksDB would compact at a time of its own choice. */
const flushesPerCompaction = 3;
const isImmutable = (file: string): boolean => /\.(sst|blob)$/.test(file);

export class SimulatedFiles {
  /** The files that backups have fetched, those that they had already, and the checkpoints that were read again. */
  readonly counts = { fetched: 0, reused: 0, read: 0 };
  private readonly instances = new Map<string, { readonly keys: readonly Uint8Array[]; readonly flushes: number }>();

  /** The site's cluster must move files, and each of its tables must have one fragment. */
  constructor(private readonly site: Site) {}

  async during(work: () => Promise<void>): Promise<void> {
    const functions: Record<string, (input: never) => unknown> = {
      ...workThread,
      read: (sources: RowSources) => {
        this.counts.read += sources.checkpoints.length;
        return workThread.read(sources);
      },
      list: (input: Input<"list">) => this.list(input),
      fetch: (input: Input<"fetch">) => this.fetch(input),
    };
    const restore = override(ModuleThreads.prototype, {
      call: async (name: string, input: never) => functions[name]?.(input),
    });
    connectedAddresses.set(this.site.db, { servers: [], inboxPrefix: "_INBOX" });
    process.env.FORESHARD_STORE_INSTANCE_BYTES = "4";
    try {
      await work();
    } finally {
      delete process.env.FORESHARD_STORE_INSTANCE_BYTES;
      restore();
    }
  }

  private list({ name }: Input<"list">) {
    const { rows, entries } = this.site.world.files.offered(name);
    const table = Buffer.from(rows.from.subarray(1, 5));
    const [live, checkpoint] = [join(this.site.root, table.toString("hex")), join(this.site.root, name)];
    this.update(live, table.toString("latin1"), entries);
    mkdirSync(checkpoint);
    return readdirSync(live)
      .filter((file) => isImmutable(file) || /^(CURRENT|MANIFEST|OPTIONS)/.test(file))
      .map((file) => {
        (isImmutable(file) ? linkSync : copyFileSync)(join(live, file), join(checkpoint, file));
        const tag = isImmutable(file) ? `${table.toString("hex")}/${file}` : undefined;
        return { file, bytes: statSync(join(checkpoint, file)).size, tag };
      });
  }

  private update(folder: string, table: string, entries: readonly StoreEntry[]): void {
    const { keys = [], flushes = 0 } = this.instances.get(folder) ?? {};
    const instance = new Instance(folder, table, { noBlockCache: true });
    if (flushes === 0) {
      // A key beyond all rows gives the instance a file that never changes.
      instance.db.putSync(Buffer.from(`\xf0${table}`, "latin1"), Buffer.alloc(1));
      instance.db.flushSync();
      instance.db.compactSync();
    }
    for (const key of keys) instance.db.removeSync(key);
    for (const { key, value } of entries) instance.db.putSync(key, value);
    instance.db.flushSync();
    if (flushes % flushesPerCompaction === flushesPerCompaction - 1) instance.db.compactSync();
    instance.close();
    this.instances.set(folder, { keys: entries.map(({ key }) => key), flushes: flushes + 1 });
  }

  private fetch({ name, folder, files }: Input<"fetch">): linkThread.Progress {
    const checkpoint = join(this.site.root, name);
    for (const { file } of files) copyFileSync(join(checkpoint, file), join(folder, file));
    this.counts.fetched += files.length;
    this.counts.reused += readdirSync(checkpoint).length - files.length;
    return { bytes: files.reduce((sum, { bytes }) => sum + bytes, 0), isDone: true };
  }
}
