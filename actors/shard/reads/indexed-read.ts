// Fetches the rows of a scan or aggregate through indexes. Index scans and sequential scans use the same row order, so
// a read can switch between batches of rows if an index is dropped, becomes incomplete or is not selective enough.

import { limits } from "../../../src/base/config/limits.js";
import { afterBytes } from "../../../src/base/kernel/bytes.js";
import { hasAllEntries, isCovered } from "../../../src/data/fragment/index-coverage.js";
import { rowKey } from "../../../src/data/fragment/layout.js";
import { covers, rangeAround } from "../../../src/data/fragment/range.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import type { ReadPlan, StoreEntry } from "../../../src/data/fragment/store.js";
import { exactSpans, gatherSpans, maxGathered, nextPositions, rangeSpans } from "../../../src/data/indexes/lookup.js";
import { planLookups } from "../../../src/data/indexes/plan.js";
import { findsAllBeforeRebuild } from "../../../src/data/query/former-spellings.js";
import type { Filter } from "../../../src/data/query/query.js";
import type { IndexDef, Position, PositionRange } from "../../../src/data/table/table.js";
import { rowsInSliceBytes } from "../core/rows.js";
import { indexesOf } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import type { IndexedRead, SliceJob, WithReads } from "./state.js";

const { slicesBetweenTries, maxMatchRatio, minPositions } = shardTuning.reads;

export function planRead(state: WithReads, filter: Filter | undefined): IndexedRead | undefined {
  const lookups = planLookups(filter, usableIndexes(state, filter));
  return lookups === undefined
    ? undefined
    : { lookups, gathered: undefined, gatheredIn: undefined, planned: undefined, slices: 0, isSequential: false };
}

/** The indexes that lead to all rows of the replica, or to all that match `filter`. */
export function usableIndexes(state: WithReads, filter?: Filter): readonly IndexDef[] {
  const { indexes: coverage } = state.replica;
  if (coverage.length === 0 || !isCompleteReplica(state.replica)) return [];
  return (indexesOf(state)?.defs ?? []).filter(
    (def) =>
      isCovered(coverage, def.id) ||
      (filter !== undefined && hasAllEntries(coverage, def.id) && findsAllBeforeRebuild(def, filter)),
  );
}

interface IndexedRows {
  readonly rows: Iterable<StoreEntry>;
  /** Start of the next batch of rows (its end in a reverse scan), or undefined after the last batch. */
  readonly next: Position | undefined;
}

/**
 * The next batch of rows, or undefined to scan sequentially. `wanted` is the number of rows that the reply can take.
 */
export function indexedRows(
  state: WithReads,
  job: SliceJob,
  part: PositionRange,
  reverse: boolean,
  wanted: number,
): IndexedRows | undefined {
  const { indexed } = job;
  if (indexed === undefined || indexed.isSequential) return undefined;
  if (!isUsable(state, job, indexed)) return giveUp(job);
  const { planned } = indexed;
  const { wiring, replica } = state;
  if (mustGather(indexed, part)) {
    indexed.gathered = planned
      ? planned.gathered
      : gatherSpans(wiring.store, replica.prefix, indexed.lookups, part, parkedFilter(state));
    indexed.gatheredIn = part;
  }
  if (indexed.gathered === undefined) return giveUp(job);
  const limit = positionsPerSlice(state, wanted);
  const { lookups, gathered } = indexed;
  for (const { index } of lookups) job.indexesUsed.add(index.name);
  const { positions, isAll } =
    planned?.found ?? nextPositions(wiring.store, replica.prefix, lookups, gathered, part, reverse, limit);
  const last = positions.at(-1);
  if (isAll || last === undefined) return { rows: rowsAt(state, positions), next: undefined };
  if (++indexed.slices % slicesBetweenTries === 0) indexed.isSequential = true;
  return { rows: rowsAt(state, positions), next: reverse ? last.slice() : afterBytes(last) };
}

/** The reads of `indexedRows`, or `sequential` if the batch will not use the index. */
export function* indexedPlan(
  state: WithReads,
  job: SliceJob,
  part: PositionRange,
  reverse: boolean,
  wanted: number,
  sequential: ReadPlan,
): ReadPlan {
  const { indexed } = job;
  if (indexed === undefined || indexed.isSequential || !isUsable(state, job, indexed)) return yield* sequential;
  const { store } = state.wiring;
  const { prefix } = state.replica;
  const { lookups } = indexed;
  const limit = positionsPerSlice(state, wanted);
  const gathers = mustGather(indexed, part);
  const isParked = parkedFilter(state);
  const ranges = gathers ? lookups.flatMap((lookup) => rangeSpans(prefix, lookup, part, isParked !== undefined)) : [];
  yield [...ranges, ...exactSpans(prefix, lookups, part, reverse, limit)];
  const gathered = gathers ? gatherSpans(store, prefix, lookups, part, isParked) : indexed.gathered;
  const found = gathered && nextPositions(store, prefix, lookups, gathered, part, reverse, limit);
  indexed.planned = { gathered, found };
  if (found === undefined) yield* sequential;
  else yield found.positions.map((position) => rowKey(prefix, position));
}

function isUsable(state: WithReads, { op }: SliceJob, { lookups }: IndexedRead): boolean {
  const defs = usableIndexes(state, op.filter);
  return lookups.every(({ index }) => defs.some(({ id }) => id === index.id));
}

function mustGather({ gatheredIn }: IndexedRead, part: PositionRange): boolean {
  return gatheredIn === undefined || !covers(gatheredIn, part);
}

function positionsPerSlice(state: WithReads, wanted: number): number {
  return Math.min(limits.sliceRows - 1, rowsInSliceBytes(state), Math.max(minPositions, wanted));
}

function giveUp(job: SliceJob): undefined {
  job.indexed = undefined;
  return undefined;
}

/** After scanning a batch of rows sequentially, decides whether to return to the index. */
export function weighIndex({ indexed }: SliceJob, scanned: number, matched: number): void {
  if (indexed !== undefined) indexed.isSequential = matched > scanned * maxMatchRatio;
}

/** Fetches lazily, because the reply may fill up early. */
function* rowsAt({ replica, wiring }: WithReads, positions: readonly Position[]): Generator<StoreEntry> {
  for (const position of positions) {
    const key = rowKey(replica.prefix, position);
    const value = wiring.store.get(key);
    if (value !== undefined) yield { key, value };
  }
}

// Queries skip the index entries of parked rows, which is cheap while they are mixed with the others. A query that finds
// almost nothing else, as at the head of a queue, has them discarded.
const obstructingShare = 15 / 16;

/**
 * Returns a test for the row of each entry that one query reads, or undefined if the table has no parked rows. The query
 * counts as obstructed only after `minEntries`.
 */
export function parkedFilter(
  { wiring, replica: { prefix } }: WithReads,
  minEntries = maxGathered,
): ((position: Position) => boolean) | undefined {
  const ranges = wiring.parking.rangesOf(prefix);
  if (ranges.length === 0) return undefined;
  let [entries, parked] = [0, 0];
  return (position) => {
    entries++;
    if (rangeAround(ranges, position) === undefined) return false;
    if (++parked >= minEntries && parked >= obstructingShare * entries) wiring.parking.noteObstructed(prefix);
    return true;
  };
}
