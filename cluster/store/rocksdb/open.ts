// Opens a node's store on RocksDB, or lets an LMDB store become one. Only this module's users load the binding.

import { mkdirSync } from "node:fs";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { checkMark } from "../damage.js";
import type { Engine, EngineHost } from "../engine.js";
import { isOutOfSpace, noSpaceToOpen } from "../free-space.js";
import { readIdentity } from "../identity.js";
import { IoAccount, IoBudget } from "../io.js";
import type { NodeStore } from "../node-store.js";
import { Layer } from "../overlay.js";
import { loadStartupKeys } from "../prefetcher.js";
import { runStore } from "../running-store.js";
import { loadZstd } from "../zstd.js";
import { type ConversionOptions, ConvertingEngine } from "./converting-engine.js";
import { RocksDbEngine } from "./engine.js";
import { removeConverted, rootIn } from "./folder.js";
import { type Sizing, sizingFor } from "./tuning.js";

export interface RocksDbOptions {
  readonly backgroundBytesPerSecond?: number | undefined;
  readonly bufferBytes: number;
  readonly sizing?: Partial<Sizing> | undefined;
}

type CreateEngine = (host: EngineHost) => Engine;

export function converting(
  lmdb: CreateEngine,
  options: Omit<ConversionOptions, "sizing"> & Pick<RocksDbOptions, "sizing">,
): CreateEngine {
  const sizing = { ...sizingFor(options.bufferBytes), ...options.sizing };
  return (host) => new ConvertingEngine(lmdb, host, { ...options, sizing });
}

/** Runs crash recovery and counts the boot. `drawId` generates the id of a new store. */
export async function openRocksDbStore(
  dir: string,
  drawId: () => string,
  { backgroundBytesPerSecond, bufferBytes, sizing }: RocksDbOptions,
): Promise<Result<NodeStore>> {
  let engine: RocksDbEngine | undefined;
  try {
    mkdirSync(rootIn(dir), { recursive: true });
    const unmarked = checkMark(dir);
    if (!unmarked.ok) return unmarked;
    const io = new IoAccount(IoBudget.of(backgroundBytesPerSecond));
    const opened = new RocksDbEngine({ dir, io, zstd: await loadZstd(), onDamage: () => undefined });
    engine = opened;
    await opened.open({ ...sizingFor(bufferBytes), ...sizing });
    await loadStartupKeys(opened.loader(), bufferBytes);
    const identity = readIdentity((key) => opened.keys().get(key), dir, drawId);
    if (!identity.ok) return await opened.close().then(() => identity);
    const boot = new Layer();
    boot.add(identity.value.entries, []);
    await opened.flush(boot, undefined);
    await removeConverted(dir);
    return ok(runStore((host) => Object.assign(opened, { host }), identity.value, bufferBytes));
  } catch (error) {
    await engine?.close();
    const marked = checkMark(dir);
    if (!marked.ok) return marked;
    if (isOutOfSpace(error, dir)) return noSpaceToOpen(dir);
    return fail("DATA_DIR", `the store in ${dir} cannot be opened: ${error instanceof Error ? error.message : error}`);
  }
}
