// Tells which engine a store's folder uses, without loading RocksDB.

import { existsSync } from "node:fs";
import { join } from "node:path";

export function rootIn(dir: string): string {
  return join(dir, "rocksdb");
}

/** A new store uses RocksDB only with FORESHARD_STORE=rocksdb, because no cluster version has its format yet. */
export function usesRocksDb(dir: string): boolean {
  return existsSync(rootIn(dir)) || (process.env.FORESHARD_STORE === "rocksdb" && !existsSync(join(dir, "data.mdb")));
}

export function transfersIn(dir: string): string {
  return join(rootIn(dir), "transfers");
}
