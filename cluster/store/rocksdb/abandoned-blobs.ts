// Deletes the blob files that a flush or compaction did not finish, as after a crash or on a full disk. RocksDB keeps
// every blob file without a footer for good, because a feature that the store does not use might still write to it.

import { closeSync, fstatSync, openSync, readdirSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { RocksDatabase } from "@harperfast/rocksdb-js";
import { tuning } from "./tuning.js";

const footer = { bytes: 32, magic: 0x248f37 };
const noJob = -1;

/** Waits for the jobs that still write one of the present files. Never rejects: the next start tries again. */
export async function deleteAbandonedBlobs(db: RocksDatabase): Promise<void> {
  try {
    const names = readdirSync(db.path).filter((name) => name.endsWith(".blob"));
    for (let left = deleteAmong(db, names); left.length > 0; left = deleteAmong(db, left))
      await sleep(tuning.maxPauseMs, undefined, { ref: false });
  } catch {
    // The instance has been closed or dropped.
  }
}

/** Returns the files that may still be written. */
function deleteAmong(db: RocksDatabase, names: readonly string[]): readonly string[] {
  if (names.length === 0) return names;
  // Read this first: a job has recorded its files by the time that it gives up their numbers.
  const firstOfRunningJobs = db.getDBIntProperty("rocksdb.min-obsolete-sst-number-to-keep") ?? 0;
  const listing = db.getDBProperty("rocksdb.sstables") ?? "";
  const live = new Set(listing.matchAll(/blob_file_number: (\d+)/g).map(([, number]) => Number(number)));
  return names.filter((name) => {
    const [number, path] = [Number.parseInt(name, 10), join(db.path, name)];
    if (live.has(number)) return false;
    if (firstOfRunningJobs !== noJob && number >= firstOfRunningJobs) return true;
    // A snapshot may still read a complete file, and RocksDB deletes that itself.
    if (lacksFooter(path)) rmSync(path, { force: true });
    return false;
  });
}

function lacksFooter(path: string): boolean {
  let file: number | undefined;
  try {
    file = openSync(path, "r");
    const [start, magic] = [fstatSync(file).size - footer.bytes, Buffer.alloc(4)];
    if (start >= 0) readSync(file, magic, 0, magic.length, start);
    return magic.readUInt32LE() !== footer.magic;
  } catch {
    return false;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}
