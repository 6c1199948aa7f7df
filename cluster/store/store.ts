// Opens a node's store with the engine that its folder uses. Keys starting with 0x01 are internal.

import { existsSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { limits } from "../../src/base/config/limits.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { syncFolder } from "../platform/durable-file.js";
import { loadHash } from "../platform/hash.js";
import { canInspectCache } from "../platform/page-cache.js";
import { CompactCopy, findInterruptedCopy } from "./compact-copy.js";
import type { CompactionOptions } from "./compactor.js";
import { checkMark } from "./damage.js";
import { StoreDigests } from "./digests.js";
import { type Disk, openDisk } from "./disk.js";
import type { Engine, EngineHost } from "./engine.js";
import { freeSpaceOf, isOutOfSpace, minFreeBytes, noSpaceToOpen } from "./free-space.js";
import { identityEntries, readIdentity } from "./identity.js";
import { IoAccount, IoBudget } from "./io.js";
import { lmdbEngine } from "./lmdb-engine.js";
import { checkLmdbFile } from "./lmdb-file.js";
import type { NodeStore } from "./node-store.js";
import { loadStartupKeys } from "./prefetcher.js";
import { prefersRocksDb, removeStaging, usesRocksDb } from "./rocksdb/folder.js";
import type { Sizing } from "./rocksdb/tuning.js";
import { runStore } from "./running-store.js";
import { Writer } from "./writer.js";
import { loadZstd } from "./zstd.js";

export type { NodeStore, Snapshot, StoreStats } from "./node-store.js";

export interface IoOptions {
  /** The rate of background work on the disk while no request waits for it. */
  readonly backgroundBytesPerSecond?: number | undefined;
  /** Writes that the store buffers before it applies backpressure. */
  readonly bufferBytes?: number | undefined;
  /** Replaces the limits of a store on RocksDB. */
  readonly sizing?: Partial<Sizing>;
}

const minBytesToCreate = 1024 * 1024;
const blockingReads = "the optional package koffi is missing, so uncached reads delay all requests; install it";

/**
 * Opens the store in `dir`, runs crash recovery and counts the boot. `drawId` generates the id of a new store. Without
 * `compaction`, the file never shrinks and is not converted.
 */
export async function openStore(
  dir: string,
  drawId: () => string,
  compaction?: CompactionOptions,
  { backgroundBytesPerSecond, bufferBytes = limits.storeBufferBytes, sizing }: IoOptions = {},
): Promise<Result<NodeStore>> {
  const rocksDb = usesRocksDb(dir) || prefersRocksDb() ? await loadRocksDb() : undefined;
  if (rocksDb?.ok === false) return rocksDb;
  if (rocksDb !== undefined && usesRocksDb(dir))
    return rocksDb.value.openRocksDbStore(dir, drawId, { backgroundBytesPerSecond, bufferBytes, sizing });
  let disk: Disk | undefined;
  let copy: CompactCopy | "discarded" | undefined;
  try {
    mkdirSync(dir, { recursive: true });
    if (rocksDb === undefined) await removeStaging(dir);
    const wasCompacting = await findInterruptedCopy(dir);
    const checked = checkFolder(dir);
    if (!checked.ok) return checked;
    const io = new IoAccount(IoBudget.of(backgroundBytesPerSecond));
    disk = openDisk({ dir, io, zstd: await loadZstd(), onDamage: () => undefined });
    await loadStartupKeys(disk.loader, bufferBytes);
    const writer = new Writer(disk, new StoreDigests(await loadHash()));
    const identity = readIdentity((key) => writer.disk.db.get(key), dir, drawId);
    if (!identity.ok) return await disk.close().then(() => identity);
    writer.mayCompress = identity.value.hasCompressedRows;
    if (wasCompacting) copy = await recoverCopy(writer, compaction !== undefined && freeSpaceOf(dir)() >= minFreeBytes);
    await writer.commit(identity.value.entries);
    await writer.recover();
    // LMDB syncs its file, but not the new names.
    if (identity.value.bootCount === 1) for (const folder of [dir, dirname(dir)]) await syncFolder(folder);
    if (!canInspectCache) compaction?.log("warn", "blockingReads", { why: blockingReads });
    const startup = { compaction, copy, bufferBytes };
    const lmdb = (host: EngineHost): Engine => lmdbEngine(writer, host, startup);
    const conversion = compaction && { ...compaction, identity: identityEntries(identity.value), bufferBytes, sizing };
    return ok(
      runStore((conversion && rocksDb?.value.converting(lmdb, conversion)) ?? lmdb, identity.value, bufferBytes),
    );
  } catch (error) {
    if (copy instanceof CompactCopy) await copy.close();
    await disk?.close();
    if (isOutOfSpace(error, dir)) return noSpaceToOpen(dir);
    return fail("DATA_DIR", `the store in ${dir} cannot be opened: ${error instanceof Error ? error.message : error}`);
  }
}

async function loadRocksDb(): Promise<Result<typeof import("./rocksdb/open.js")>> {
  try {
    return ok(await import("./rocksdb/open.js"));
  } catch (error) {
    const why = error instanceof Error ? error.message.split("\n")[0] : error;
    return fail("CONFIG", `RocksDB cannot be loaded (${why}); it needs a clone of Foreshard, installed with npm ci`);
  }
}

function checkFolder(dir: string): Result<void> {
  const checked = checkLmdbFile(join(dir, "data.mdb"));
  if (!checked.ok) return checked;
  // LMDB maps a new lock file without allocating it, which ends in SIGBUS on a full disk.
  if (!existsSync(join(dir, "lock.mdb")) && freeSpaceOf(dir)() < minBytesToCreate) return noSpaceToOpen(dir);
  return checkMark(dir);
}

/** Must precede the store's first transaction. */
async function recoverCopy(writer: Writer, mayContinue: boolean): Promise<CompactCopy | "discarded"> {
  const copy = new CompactCopy(writer);
  if (mayContinue && (await copy.reopen().catch(() => false))) return copy;
  await copy.close();
  await copy.removeFolder();
  return "discarded";
}
