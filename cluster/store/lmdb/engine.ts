// The engine that keeps a store in one LMDB file, as releases up to 0.4 did. It serves while a node can be rolled back
// to 0.4, and then until the store is converted. It neither compresses rows nor returns free pages.

import { statSync } from "node:fs";
import { diskSpaceOf } from "../disk-space.js";
import type { Engine, EngineHost } from "../engine.js";
import { lmdbFileIn } from "../folder.js";
import { Upkeep } from "./upkeep.js";
import type { Writer } from "./writer.js";

const compaction = { isRunning: false, completed: 0, failed: 0, reclaimedBytes: 0, pendingBytes: 0, writeStallMs: 0 };

export function lmdbEngine(writer: Writer, host: EngineHost): Engine {
  const { disk, cleared } = writer;
  const { context } = disk;
  const upkeep = new Upkeep({ ...host, writer });
  const fileBytes = (): number => 512 * (statSync(lmdbFileIn(context.dir), { throwIfNoEntry: false })?.blocks ?? 0);
  return {
    context,
    cleared,
    features: {
      digests: writer.digests.control(() => upkeep.start()),
      diskSpace: diskSpaceOf(context.dir, {
        fileBytes,
        usage: () => ({ usedBytes: disk.usedBytes, isSettled: cleared.empty }),
      }),
    },
    keys: () => disk.keys,
    salvage: (layers, from, to) => disk.salvage(layers, from, to),
    loader: () => disk.loader,
    flush: (layer) => writer.flush(layer),
    startUpkeep: () => upkeep.start(),
    upkeepEnded: () => upkeep.ended(),
    figures: () => ({
      usedBytes: disk.usedBytes,
      fileBytes: fileBytes(),
      entries: disk.entries,
      instances: 0,
      compaction,
    }),
    close: () => disk.close(),
  };
}
