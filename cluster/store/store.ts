// Opens a node's store with the engine that its folder uses. Keys starting with 0x01 are internal.
// - A new store is on RocksDB, unless the node can be rolled back to a release that would take it for an empty one.
// - A store on LMDB is converted once the actors allow that.

import { existsSync, mkdirSync } from "node:fs";
import { limits } from "../../src/base/config/limits.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { Log } from "../platform/log.js";
import { checkMark, remedyFor } from "./damage.js";
import type { StoreContext } from "./engine.js";
import { lmdbFileIn, usesRocksDb } from "./folder.js";
import { isOutOfSpace, noSpaceToOpen } from "./free-space.js";
import { identityEntries } from "./identity.js";
import { IoAccount, IoBudget } from "./io.js";
import type { LmdbOptions } from "./lmdb/open.js";
import type { NodeStore } from "./node-store.js";
import { type Sizing, sizingFor } from "./rocksdb/tuning.js";

export type { NodeStore, Snapshot, StoreStats } from "./node-store.js";

export interface StoreOptions {
  readonly log?: Log;
  /** The cluster version still allows release 0.4. */
  readonly mayRollBack?: boolean | undefined;
  /** The rate of background work on the disk while no request waits for it. */
  readonly backgroundBytesPerSecond?: number | undefined;
  /** Writes that the store buffers before it applies backpressure. */
  readonly bufferBytes?: number | undefined;
  /** The memory for RocksDB's block cache and write buffers. */
  readonly storeBytes?: number | undefined;
  /** Replaces the limits of a store on RocksDB. */
  readonly sizing?: Partial<Sizing>;
  /** The interval at which a store on LMDB checks whether it can be converted. */
  readonly checkEveryMs?: number;
}

/** Opens the store in `dir`, runs crash recovery and counts the boot. `drawId` generates the id of a new store. */
export async function openStore(
  dir: string,
  drawId: () => string,
  options: StoreOptions = {},
): Promise<Result<NodeStore>> {
  try {
    mkdirSync(dir, { recursive: true });
    const unmarked = checkMark(dir);
    if (!unmarked.ok) return unmarked;
    const io = new IoAccount(IoBudget.of(options.backgroundBytesPerSecond));
    return await openEngine({ dir, io, onDamage: () => undefined }, drawId, options);
  } catch (error) {
    const unmarked = checkMark(dir);
    if (!unmarked.ok) return unmarked;
    if (isOutOfSpace(error, dir)) return noSpaceToOpen(dir);
    const why = error instanceof Error ? error.message : error;
    return fail("DATA_DIR", `the store in ${dir} cannot be opened: ${why}; ${remedyFor(error)}`);
  }
}

async function openEngine(
  context: StoreContext,
  drawId: () => string,
  { log = () => undefined, mayRollBack, bufferBytes = limits.storeBufferBytes, checkEveryMs, ...more }: StoreOptions,
): Promise<Result<NodeStore>> {
  const { dir } = context;
  const sizing = { ...sizingFor(more.storeBytes ?? 4 * bufferBytes), ...more.sizing };
  const rocksDb = await loadRocksDb();
  const staysOnLmdb = existsSync(lmdbFileIn(dir)) || mayRollBack === true || !rocksDb.ok;
  if (usesRocksDb(dir) || !staysOnLmdb)
    return rocksDb.ok ? rocksDb.value.openRocksDbStore(context, drawId, sizing, bufferBytes) : rocksDb;
  if (!rocksDb.ok) log("warn", "rocksDbUnavailable", { why: rocksDb.fault.message });
  const conversion = rocksDb.ok ? await import("./lmdb/converting-engine.js") : undefined;
  const wrap: LmdbOptions["wrap"] = (lmdb, identity) => {
    const options = { log, checkEveryMs, identity: identityEntries(identity), bufferBytes, sizing };
    return conversion === undefined ? lmdb : (host) => new conversion.ConvertingEngine(lmdb, host, options);
  };
  return (await import("./lmdb/open.js")).openLmdbStore(context, drawId, { bufferBytes, wrap });
}

async function loadRocksDb(): Promise<Result<typeof import("./rocksdb/open.js")>> {
  try {
    return ok(await import("./rocksdb/open.js"));
  } catch (error) {
    const why = error instanceof Error ? error.message.split("\n")[0] : error;
    const remedy = "use Linux with glibc 2.34 or newer, and install again without --omit=optional";
    return fail("CONFIG", `RocksDB cannot be loaded (${why}); ${remedy}`);
  }
}
