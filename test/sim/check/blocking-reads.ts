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

export function assertReadsPlanned({ unplanned, prefetches }: CacheCounts): void {
  const others = [...unplanned].filter(([site]) => !exceptions.some((pattern) => pattern.test(site)));
  const count = others.reduce((sum, [, reads]) => sum + reads, 0);
  assert.ok(count <= prefetches * outdatedShare, `uncached reads without a prefetch:\n${others.join("\n")}`);
}
