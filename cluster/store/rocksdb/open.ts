// Opens a node's store on RocksDB.

import { mkdirSync } from "node:fs";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import type { StoreContext } from "../engine.js";
import { removeConverted, rootIn } from "../folder.js";
import { readIdentity } from "../identity.js";
import type { NodeStore } from "../node-store.js";
import { Layer } from "../overlay.js";
import { loadStartupKeys } from "../prefetcher.js";
import { runStore } from "../running-store.js";
import { RocksDbEngine } from "./engine.js";
import type { Sizing } from "./tuning.js";

export async function openRocksDbStore(
  context: StoreContext,
  drawId: () => string,
  sizing: Sizing,
  bufferBytes: number,
): Promise<Result<NodeStore>> {
  const { dir } = context;
  mkdirSync(rootIn(dir), { recursive: true });
  const engine = new RocksDbEngine(context);
  try {
    await engine.open(sizing);
    await loadStartupKeys(engine.loader(), bufferBytes);
    const identity = readIdentity((key) => engine.keys().get(key), dir, drawId);
    if (!identity.ok) return await engine.close().then(() => identity);
    const boot = new Layer();
    boot.add(identity.value.entries, []);
    await engine.flush(boot, undefined);
    await removeConverted(dir);
    return ok(runStore((host) => Object.assign(engine, { host }), identity.value, bufferBytes));
  } catch (error) {
    await engine.close();
    throw error;
  }
}
