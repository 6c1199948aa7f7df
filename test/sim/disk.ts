// A simulated disk of limited size. As in production, it is measured at intervals, and freed pages stay in the file.

import type { Store } from "../../src/data/fragment/store.js";
import type { StoreSpace } from "../../src/data/fragment/store-space.js";
import type { SimStore } from "./store.js";

export interface DiskConditions {
  readonly totalBytes: number;
  /** Whether a full disk rejects writes and copies. Otherwise its size only affects planning and parking. */
  readonly isEnforced: boolean;
}

const everyMs = 200;

export function storedBytes(store: SimStore): number {
  let bytes = 0;
  for (const [key, value] of store.copy().entries) bytes += key.length + value.length;
  return bytes;
}

/** Makes `store` report the disk's space. */
export function mountDisk(store: SimStore, { totalBytes, isEnforced }: DiskConditions, nowMs: () => number): void {
  let [usedBytes, fileBytes, measuredMs] = [0, 0, Number.NEGATIVE_INFINITY];
  const diskSpace = (): StoreSpace => {
    if (nowMs() - measuredMs >= everyMs) [usedBytes, measuredMs] = [storedBytes(store), nowMs()];
    fileBytes = Math.max(fileBytes, usedBytes);
    const freeBytes = Math.max(0, totalBytes - fileBytes);
    return {
      volume: store.storeId,
      totalBytes,
      freeBytes,
      fileBytes,
      usedBytes,
      isSettled: true,
      cacheBytes: totalBytes,
    };
  };
  const limited: Partial<Store> = {
    freeBytes: () => diskSpace().freeBytes,
    space: () => (diskSpace().usedBytes < totalBytes ? "ok" : "full"),
  };
  Object.assign(store, { diskSpace }, isEnforced && limited);
}
