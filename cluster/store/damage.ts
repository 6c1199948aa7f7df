// Handles a corrupt store file: the node stops and refuses to start on that file again.
// - A store known to be damaged serves nothing, even after a restart. The other replicas serve and rebuild it.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { lmdbFileIn, rootIn, usesRocksDb } from "./folder.js";

const markName = "damaged";

/** The disk has failed a read. The files may be intact. */
export class ReadError extends Error {}

/** For an error of the store's files other than damage or a full disk. */
export function remedyFor(error: unknown): string {
  const lacksDescriptors = /too many open files/i.test(String(error));
  return lacksDescriptors ? "raise its limit of open files (ulimit -n) to 65536, and restart it" : "check its disk";
}

export function corruptionMessage(path: string, why: string): string {
  return `${path} is damaged: ${why}. Move the node's folder away and start again: the node is rebuilt from the other replicas`;
}

/** The file or folder that holds the keys of the store in `dir`. */
export function storedIn(dir: string): string {
  return usesRocksDb(dir) ? rootIn(dir) : lmdbFileIn(dir);
}

/** Writes a marker file that later starts will find. */
export function markDamage(dir: string, why: string): Fault {
  try {
    writeFileSync(join(dir, markName), `${why}\n`);
  } catch {
    // If the marker cannot be written, the next run detects the damage when it reads the value.
  }
  return fault("DATA_DIR", corruptionMessage(storedIn(dir), why));
}

/** Refuses a store that was found damaged before. */
export function checkMark(dir: string): Result<void> {
  let why: string;
  try {
    why = readFileSync(join(dir, markName), "utf8").trim();
  } catch {
    return ok(undefined);
  }
  return fail("DATA_DIR", corruptionMessage(storedIn(dir), why));
}
