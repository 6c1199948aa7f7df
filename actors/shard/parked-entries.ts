// Keeps the index entries of parked rows from slowing queries down. Queries skip them, which is cheap while they are
// mixed with the others. A query that finds almost nothing else, as at the head of a queue, has them discarded.

import { rangeAround } from "../../src/data/fragment/range.js";
import { maxGathered } from "../../src/data/indexes/lookup.js";
import type { Position } from "../../src/data/table/table.js";
import { parkedIn } from "./shared-copies.js";
import type { ShardState } from "./state.js";

const obstructingShare = 15 / 16;

/**
 * Returns a test for the row of each entry that one query reads, or undefined if the table has no parked rows. The query
 * counts as obstructed only after `minEntries`.
 */
export function parkedFilter(
  { wiring, replica: { prefix } }: ShardState,
  minEntries = maxGathered,
): ((position: Position) => boolean) | undefined {
  const ranges = parkedIn(wiring, prefix);
  if (ranges.length === 0) return undefined;
  let [entries, parked] = [0, 0];
  return (position) => {
    entries++;
    if (rangeAround(ranges, position) === undefined) return false;
    if (++parked >= minEntries && parked >= obstructingShare * entries) wiring.shared.obstructed.add(prefix);
    return true;
  };
}
