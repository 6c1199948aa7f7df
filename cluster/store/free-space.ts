// Reads the free space of a folder's disk, at most ten times a second.

import { constants } from "node:os";
import { performance } from "node:perf_hooks";
import { fail, type Result } from "../../src/base/kernel/fault.js";
import { spaceAtSync } from "../platform/file-system-space.js";

const everyMs = 100;
/** With less free space than this, a node rejects writes. The reserve is for commits that it has already accepted. */
export const minFreeBytes = 16 * 1024 * 1024;

/** Returns a function that gives the free bytes under `dir`, or the last known value on an error. */
export function freeSpaceOf(dir: string): () => number {
  let freeBytes = Number.MAX_SAFE_INTEGER;
  let readAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = performance.now();
    if (nowMs - readAtMs < everyMs) return freeBytes;
    readAtMs = nowMs;
    try {
      freeBytes = spaceAtSync(dir).freeBytes;
    } catch {
      // The folder is being removed; keep the last value.
    }
    return freeBytes;
  };
}

/** Whether a write below `dir` failed for lack of space. LMDB reports a partial write as EIO. */
export function isOutOfSpace(error: unknown, dir: string): boolean {
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  const { ENOSPC, EDQUOT } = constants.errno;
  return [ENOSPC, EDQUOT, "ENOSPC", "EDQUOT"].some((known) => known === code) || freeSpaceOf(dir)() < minFreeBytes;
}

export function noSpaceToOpen(dir: string): Result<never> {
  return fail("DATA_DIR", `the store in ${dir} cannot be opened: its disk is full; free space`, { diskFull: true });
}
