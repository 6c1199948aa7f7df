// Fetches the rows of a scan or aggregate through indexes. Index scans and sequential scans use the same row order, so
// a read can switch between batches of rows if an index is dropped, becomes incomplete or is not selective enough.

import { limits } from "../../src/config/limits.js";
import { hasAllEntries, isCovered } from "../../src/fragment/index-coverage.js";
import { rowKey } from "../../src/fragment/layout.js";
import { covers } from "../../src/fragment/range.js";
import { isCompleteReplica } from "../../src/fragment/replica.js";
import type { StoreEntry } from "../../src/fragment/store.js";
import { gatherSpans, nextPositions } from "../../src/indexes/lookup.js";
import { planLookups } from "../../src/indexes/plan.js";
import { afterBytes } from "../../src/kernel/bytes.js";
import { findsAllBeforeRebuild } from "../../src/query/former-spellings.js";
import type { Filter } from "../../src/query/query.js";
import type { IndexDef, Position, PositionRange } from "../../src/table/table.js";
import type { IndexedRead, SliceJob } from "./jobs.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";

const slicesBetweenTries = 8;
/** Above this fraction of matching rows, a sequential scan is cheaper. */
const maxMatchRatio = 0.25;
const minPositions = 16;

export function planRead(state: ShardState, filter: Filter | undefined): IndexedRead | undefined {
  const lookups = planLookups(filter, usableIndexes(state, filter));
  return lookups === undefined
    ? undefined
    : { lookups, gathered: undefined, gatheredIn: undefined, slices: 0, isSequential: false };
}

/** The indexes that lead to all rows of the replica, or to all that match `filter`. */
export function usableIndexes(state: ShardState, filter?: Filter): readonly IndexDef[] {
  const { indexes: coverage } = state.replica;
  if (coverage.length === 0 || !isCompleteReplica(state.replica)) return [];
  return (indexesOf(state)?.defs ?? []).filter(
    (def) =>
      isCovered(coverage, def.id) ||
      (filter !== undefined && hasAllEntries(coverage, def.id) && findsAllBeforeRebuild(def, filter)),
  );
}

export interface IndexedRows {
  readonly rows: Iterable<StoreEntry>;
  /** Start of the next batch of rows (its end in a reverse scan), or undefined after the last batch. */
  readonly next: Position | undefined;
}

/**
 * The next batch of rows, or undefined to scan sequentially. `wanted` is the number of rows that the reply can take.
 */
export function indexedRows(
  state: ShardState,
  job: SliceJob,
  part: PositionRange,
  reverse: boolean,
  wanted: number,
): IndexedRows | undefined {
  const { indexed } = job;
  if (indexed === undefined || indexed.isSequential) return undefined;
  const defs = usableIndexes(state, job.op.filter);
  if (!indexed.lookups.every(({ index }) => defs.some(({ id }) => id === index.id))) return giveUp(job);
  const { wiring, replica } = state;
  if (indexed.gatheredIn === undefined || !covers(indexed.gatheredIn, part)) {
    indexed.gathered = gatherSpans(wiring.store, replica.prefix, indexed.lookups, part);
    indexed.gatheredIn = part;
  }
  if (indexed.gathered === undefined) return giveUp(job);
  const limit = Math.min(limits.sliceRows - 1, Math.max(minPositions, wanted));
  const { lookups, gathered } = indexed;
  for (const { index } of lookups) job.indexesUsed.add(index.name);
  const { positions, isAll } = nextPositions(wiring.store, replica.prefix, lookups, gathered, part, reverse, limit);
  const last = positions.at(-1);
  if (isAll || last === undefined) return { rows: rowsAt(state, positions), next: undefined };
  if (++indexed.slices % slicesBetweenTries === 0) indexed.isSequential = true;
  return { rows: rowsAt(state, positions), next: reverse ? last.slice() : afterBytes(last) };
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
function* rowsAt({ replica, wiring }: ShardState, positions: readonly Position[]): Generator<StoreEntry> {
  for (const position of positions) {
    const key = rowKey(replica.prefix, position);
    const value = wiring.store.get(key);
    if (value !== undefined) yield { key, value };
  }
}
