// Measures a store's file and its file system for storage planning, at most once a second.

import { readFileSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { performance } from "node:perf_hooks";
import type { StoreSpace } from "../../src/data/fragment/store-space.js";
import { spaceAtSync } from "../platform/file-system-space.js";
import { memoryLimitMiB } from "../platform/memory.js";

const everyMs = 1000;
/** What `planMemory` leaves to the page cache. */
const cacheShare = 0.6;

export interface MeasuredFiles {
  fileBytes(): number;
  usage(): Pick<StoreSpace, "usedBytes" | "isSettled">;
}

/** The returned function gives the last known figures on an error. */
export function diskSpaceOf(dir: string, files: MeasuredFiles): () => StoreSpace | undefined {
  const volume = `${kernelId()}/${statSync(dir).dev}`;
  const cacheBytes = Math.round(cacheShare * memoryLimitMiB() * 2 ** 20);
  let space: Omit<StoreSpace, "usedBytes" | "isSettled"> | undefined;
  let readAtMs = Number.NEGATIVE_INFINITY;
  function measure(): void {
    readAtMs = performance.now();
    try {
      const { freeBytes, totalBytes } = spaceAtSync(dir);
      if (totalBytes > 0 && Number.isSafeInteger(totalBytes))
        space = {
          volume,
          cacheBytes,
          totalBytes,
          freeBytes,
          fileBytes: files.fileBytes(),
        };
    } catch {
      // The folder is being removed, or the file replaced.
    }
  }
  return () => {
    if (performance.now() - readAtMs >= everyMs) measure();
    return space && { ...space, ...files.usage() };
  };
}

/** Device numbers are unique within a kernel, even across its containers. */
function kernelId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return hostname();
  }
}
