// Checks that actors announce their uncached reads, which would otherwise block the event loop.

import assert from "node:assert/strict";
import type { CacheCounts } from "../cache.js";

/** The reads that may block, by the functions that make them. None grows with the size of a table. */
const exceptions: readonly RegExp[] = [
  // The lock entries of running transactions, when a replica opens, quota counting restarts or a table is dropped.
  /^(storedEntry < )?loadLocks < (createShard|adopt)|load < loadedRows|dependsOn/,
  // One seek, to learn whether a range is empty, when a copy starts or a replica is removed or parked.
  /^startDelta|^leaveOrphans|removeEntries/,
  // The marks that a running copy-on-write move has written.
  /^lacks|^merge < onPullAnswer/,
  // The values of one chunk, if a replica is copied while a unique index is being validated.
  /findDuplicates < maintainIndexes < (indexChunk|merge)/,
];

/** A plan misses some reads if the replica changes while it is loaded. */
const outdatedShare = 0.01;

/** A plan's misses cluster, so a few seeds of many exceed their share. */
const unluckyShare = 0.25;

/** The share must hold for all runs together, and for most of them alone. Runs without cache misses are left out. */
export function assertReadsPlanned(runs: readonly { readonly seed: number; readonly cache?: CacheCounts }[]): void {
  const counted = runs.flatMap(({ seed, cache }) => {
    if (cache === undefined) return [];
    const sites = [...cache.unplanned].filter(([site]) => !exceptions.some((pattern) => pattern.test(site)));
    const excess = sites.reduce((sum, [, reads]) => sum + reads, 0) - cache.prefetches * outdatedShare;
    return [{ excess, text: `seed ${seed}:\n${sites.join("\n")}` }];
  });
  assert.ok(counted.length > 0, "no seed had cache misses");
  const over = counted.filter(({ excess }) => excess > 0);
  assert.ok(
    counted.reduce((sum, { excess }) => sum + excess, 0) <= 0 && over.length <= counted.length * unluckyShare,
    `uncached reads without a prefetch in ${over.map(({ text }) => text).join("\n")}`,
  );
}
