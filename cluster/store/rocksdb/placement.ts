// Decides which rows of a store belong in an instance of their own.

import type { KeyRange } from "../overlay.js";
import { type Extents, overlaps, ownersOf, soleHolderOf, tableOf } from "./extents.js";
import type { Sizing } from "./tuning.js";

/** The bounds are row keys. */
export interface StoredReplica extends KeyRange {
  readonly bytes: number;
}

export interface Occupancy {
  readonly extents: Extents;
  readonly replicas: readonly StoredReplica[];
  /** The disk space that a rewrite may take. */
  readonly roomBytes: number;
  /** The instances that may still be opened. */
  readonly roomInstances: number;
  bytesOf(instance: number): number;
}

/** Ranges of one table, in order, to copy into a new instance each or into the shared one. */
export interface Rearrangement {
  readonly to: "own" | "shared";
  readonly ranges: readonly KeyRange[];
}

const smallShare = 0.25;

export function nextRearrangement(occupancy: Occupancy, { ownInstanceBytes }: Sizing): Rearrangement | undefined {
  const own = misplaced(occupancy, ownInstanceBytes);
  if (own.length > 0) return { to: "own", ranges: own };
  const { extents, replicas, bytesOf } = occupancy;
  const maxBytes = smallShare * ownInstanceBytes;
  const others = replicas.filter(({ bytes }) => bytes >= maxBytes);
  const needed = new Set(others.flatMap((replica) => ownersOf(extents, replica)));
  const small = extents.find(({ instance }) => !needed.has(instance) && bytesOf(instance) < maxBytes);
  return small && { to: "shared", ranges: extents.filter(({ instance }) => instance === small.instance) };
}

/** All at once, so that a split into many pieces reads its parent once. */
function misplaced({ extents, replicas, roomBytes, roomInstances }: Occupancy, minBytes: number): KeyRange[] {
  const large = replicas.filter(({ bytes }) => bytes >= minBytes).sort((a, b) => (a.from < b.from ? -1 : 1));
  const chosen: KeyRange[] = [];
  let bytes = 0;
  for (const replica of large) {
    if (chosen.length >= roomInstances) break;
    if (tableOf(replica.from) !== tableOf(chosen[0]?.from ?? replica.from)) break;
    if (bytes + replica.bytes > roomBytes || soleHolderOf(extents, replica) !== undefined) continue;
    // Replicas overlap while a merge or a copy changes their ranges. Each would take its rows back from the other.
    if (large.some((other) => other !== replica && overlaps(other, replica))) continue;
    chosen.push({ from: replica.from, to: replica.to });
    bytes += replica.bytes;
  }
  return chosen;
}
