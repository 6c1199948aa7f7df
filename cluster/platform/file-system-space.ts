// Measures the space of a file system. The functions throw if the path cannot be examined.

import { type StatsFs, statfsSync } from "node:fs";
import { statfs } from "node:fs/promises";

export interface FileSystemSpace {
  readonly freeBytes: number;
  /** Like `df`, this leaves out the blocks that are reserved for the superuser. */
  readonly totalBytes: number;
}

type Counts = Pick<StatsFs, "blocks" | "bfree" | "bavail" | "bsize" | "frsize">;

/** Blocks are counted in `frsize`. `bsize` is the preferred size of a transfer, which may be far larger. */
export function spaceIn({ blocks, bfree, bavail, bsize, frsize }: Counts): FileSystemSpace {
  const blockBytes = frsize || bsize;
  return { freeBytes: bavail * blockBytes, totalBytes: (blocks - bfree + bavail) * blockBytes };
}

export async function spaceAt(path: string): Promise<FileSystemSpace> {
  return spaceIn(await statfs(path));
}

export function spaceAtSync(path: string): FileSystemSpace {
  return spaceIn(statfsSync(path));
}
