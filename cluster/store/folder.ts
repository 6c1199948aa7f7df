// The names in a store's folder, which tell its engine without loading one.

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

const lmdbNames = ["data.mdb", "lock.mdb", "compacting"] as const;

export function rootIn(dir: string): string {
  return join(dir, "rocksdb");
}

export function lmdbFileIn(dir: string): string {
  return join(dir, lmdbNames[0]);
}

export function usesRocksDb(dir: string): boolean {
  return existsSync(rootIn(dir));
}

export function transfersIn(dir: string): string {
  return join(rootIn(dir), "transfers");
}

/** The folder in which a conversion builds the new store. It stays until the LMDB files are deleted. */
export function stagingIn(dir: string): string {
  return join(dir, "converting");
}

export function removeStaging(dir: string): Promise<void> {
  return rm(stagingIn(dir), { recursive: true, force: true });
}

/** Deletes what a conversion has replaced. Call once the converted store has been opened. */
export async function removeConverted(dir: string): Promise<void> {
  if (!existsSync(stagingIn(dir))) return;
  for (const name of lmdbNames) await rm(join(dir, name), { recursive: true, force: true });
  await removeStaging(dir);
}
