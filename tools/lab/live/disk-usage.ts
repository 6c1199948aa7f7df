// Measures and evicts the files of folders that are in use. Files may disappear meanwhile, and may be sparse.

import { execFile } from "node:child_process";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

export interface FileUsage {
  readonly path: string;
  readonly bytes: number;
}

export async function filesUnder(path: string): Promise<readonly FileUsage[]> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return [];
  if (!found.isDirectory()) return [{ path, bytes: 512 * found.blocks }];
  const names = await readdir(path).catch(() => []);
  return (await Promise.all(names.map((name) => filesUnder(join(path, name))))).flat();
}

export async function allocatedBytes(path: string): Promise<number> {
  return (await filesUnder(path)).reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Pages that other processes have cached would not count towards a node's memory limit. */
export async function evictFromPageCache(folder: string): Promise<void> {
  for (const { path, bytes } of await filesUnder(folder))
    if (bytes > 0)
      await promisify(execFile)("dd", [`of=${path}`, "oflag=nocache", "conv=notrunc,fdatasync", "count=0"]);
}

/** Drops a file from the page cache, except for the pages that are mapped or not yet synced. Needs GNU dd. */
export async function evict(path: string): Promise<void> {
  await promisify(execFile)("dd", [`if=${path}`, "iflag=nocache", "count=0"]);
}
