// The engine that keeps a store in one LMDB file.

import type { CompactCopy } from "./compact-copy.js";
import { type CompactionOptions, Compactor } from "./compactor.js";
import { diskSpaceOf } from "./disk-space.js";
import type { Engine, EngineHost } from "./engine.js";
import { salvageIn } from "./salvage.js";
import { fileStatsOf } from "./stats.js";
import { tuning } from "./tuning.js";
import { Upkeep } from "./upkeep.js";
import type { Writer } from "./writer.js";

export interface Startup {
  readonly compaction: CompactionOptions | undefined;
  /** The copy of a compaction that the last run did not finish. */
  readonly copy: CompactCopy | "discarded" | undefined;
  readonly bufferBytes: number;
}

export function lmdbEngine(writer: Writer, host: EngineHost, { compaction, copy, bufferBytes }: Startup): Engine {
  const { context } = writer.disk;
  const compactor = new Compactor({ ...host, dir: context.dir, writer }, compaction);
  const upkeep = new Upkeep({ ...host, writer });
  let interrupted = copy;
  return {
    context,
    cleared: writer.cleared,
    features: {
      digests: writer.digests.control(() => upkeep.start()),
      allowCompression() {
        writer.mayCompress = true;
      },
      diskSpace: diskSpaceOf(context.dir, {
        fileBytes: () => writer.disk.file.allocatedBytes(),
        usage: () => ({ usedBytes: writer.disk.usedBytes, isSettled: writer.cleared.empty }),
      }),
      takeIncidents: () => compactor.takeIncidents(),
    },
    keys: () => writer.disk,
    salvage: (layers, from, to) => salvageIn(writer.disk, layers, from, to),
    loader: () => writer.disk.loader,
    /** In a large file, nearly every entry changes a page of its own. */
    maxEntries() {
      const { usedBytes, file } = writer.disk;
      const dirtyBytes = Math.max(tuning.minDirtyBytes, bufferBytes);
      return usedBytes <= dirtyBytes ? Number.POSITIVE_INFINITY : dirtyBytes / file.meta.pageBytes;
    },
    async flush(layer) {
      await writer.flush(layer);
      compactor.flushed(layer);
    },
    setUnchanging: (isUnchanging) => (isUnchanging ? writer.disk.keepReader() : writer.disk.releaseReader()),
    startUpkeep() {
      if (interrupted === "discarded") compactor.interrupted();
      else if (interrupted !== undefined) compactor.resume(interrupted);
      interrupted = undefined;
      upkeep.start();
    },
    upkeepEnded: () => upkeep.ended(),
    stop: () => compactor.stop(),
    figures: () => ({ ...fileStatsOf(writer.disk), compaction: compactor.stats() }),
    async close() {
      await compactor.close();
      await writer.disk.close();
    },
  };
}
