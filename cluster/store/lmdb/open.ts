// Opens a node's store on LMDB. Only this folder loads that library.

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import { syncFolder } from "../../platform/durable-file.js";
import { loadHash } from "../../platform/hash.js";
import type { Engine, EngineHost, StoreContext } from "../engine.js";
import { lmdbFileIn } from "../folder.js";
import { freeSpaceOf, noSpaceToOpen } from "../free-space.js";
import { type Identity, readIdentity } from "../identity.js";
import type { NodeStore } from "../node-store.js";
import { loadStartupKeys } from "../prefetcher.js";
import { runStore } from "../running-store.js";
import { StoreDigests } from "./digests.js";
import { Disk } from "./disk.js";
import { lmdbEngine } from "./engine.js";
import { checkLmdbFile } from "./file.js";
import { Writer } from "./writer.js";

export type CreateEngine = (host: EngineHost) => Engine;

export interface LmdbOptions {
  readonly bufferBytes: number;
  /** Returns the engine to run, which may convert the store. */
  wrap(lmdb: CreateEngine, identity: Identity): CreateEngine;
}

const minBytesToCreate = 1024 * 1024;

export async function openLmdbStore(
  context: StoreContext,
  drawId: () => string,
  { bufferBytes, wrap }: LmdbOptions,
): Promise<Result<NodeStore>> {
  const { dir } = context;
  await removeInterruptedCompaction(dir);
  const checked = checkLmdbFile(lmdbFileIn(dir));
  if (!checked.ok) return checked;
  // LMDB maps a new lock file without allocating it, which ends in SIGBUS on a full disk.
  if (!existsSync(join(dir, "lock.mdb")) && freeSpaceOf(dir)() < minBytesToCreate) return noSpaceToOpen(dir);
  const disk = new Disk(context);
  try {
    await loadStartupKeys(disk.loader, bufferBytes);
    const writer = new Writer(disk, new StoreDigests(await loadHash()));
    const identity = readIdentity((key) => disk.db.get(key), dir, drawId);
    if (!identity.ok) return await disk.close().then(() => identity);
    await disk.write(identity.value.entries);
    await writer.recover();
    // LMDB syncs its file, but not the new names.
    if (identity.value.bootCount === 1) for (const folder of [dir, dirname(dir)]) await syncFolder(folder);
    const engine = wrap((host) => lmdbEngine(writer, host), identity.value);
    return ok(runStore(engine, identity.value, bufferBytes));
  } catch (error) {
    await disk.close();
    throw error;
  }
}

/** An earlier release would continue the copy after a rollback, although it has missed the commits since. */
async function removeInterruptedCompaction(dir: string): Promise<void> {
  const copy = join(dir, "compacting");
  if (!existsSync(copy)) return;
  // The copy has replaced the file, and the lock file may still be that of the former one.
  if (!existsSync(lmdbFileIn(copy))) await rm(join(dir, "lock.mdb"), { force: true });
  await rm(copy, { recursive: true, force: true });
  await syncFolder(dir);
}
