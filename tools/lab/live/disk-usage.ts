// Measures the disk space of folders that are in use. Files may disappear meanwhile, and may be sparse.

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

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
