// Maintains a replica's indexes in the same commit as its rows, and builds new indexes in batches.
// - Indexes are local: entries are neither logged nor copied.
// - While an index is incomplete, queries scan the rows and return the same result.
// - Clearing a range (after a move or a restarted copy) leaves orphaned entries, which a later sweep removes.
// - Batches yield to requests, to each other and to the disk.

import { afterBytes, type Bytes, byteText, compareBytes } from "../../../src/base/kernel/bytes.js";
import {
  type Effects,
  none,
  type StoreClear,
  type StoreSpan,
  type StoreWrite,
} from "../../../src/base/kernel/effect.js";
import {
  adjustCoverage,
  advanceCoverage,
  completeCoverage,
  isCovered,
  rewindCoverage,
} from "../../../src/data/fragment/index-coverage.js";
import {
  documentStart,
  hasOrphansKey,
  indexesRange,
  indexRange,
  isRowKey,
  positionOfRowKey,
} from "../../../src/data/fragment/layout.js";
import { isParked } from "../../../src/data/fragment/parked.js";
import type { RowChange } from "../../../src/data/fragment/record.js";
import { isCompleteReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { hasOthers } from "../../../src/data/fragment/reshape.js";
import { isEmptyRange, type ReadPlan, type Store } from "../../../src/data/fragment/store.js";
import { type Indexes, indexingSteps } from "../../../src/data/indexes/entries.js";
import { entriesOf, indexWrites } from "../../../src/data/indexes/maintenance.js";
import { OrphanSlice, orphanKeys, orphanMark } from "../../../src/data/indexes/orphans.js";
import { Budget } from "../../../src/data/query/budget.js";
import { sliceFrom, storedAt, walkSlice } from "../core/rows.js";
import type { BackgroundJob } from "../core/scheduler.js";
import { indexesOf, publishStatus } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import { $indexing, type WithIndexes } from "./state.js";
import { DuplicateSearch, findDuplicates, uniquePlan, unvalidatedDefs } from "./unique.js";

const { rowsPerSlice, sliceEveryMs, slicesAtOnce } = shardTuning.indexBuilds;

/** Index updates to commit together with `writes`. `replaced` gives the old rows, if the caller knows them. */
export function maintainIndexes(
  state: WithIndexes,
  writes: readonly StoreWrite[],
  replaced?: (key: Bytes) => Bytes | undefined,
): StoreWrite[] {
  const indexes = indexesOf(state);
  if (indexes === undefined) return [];
  const { written, read } = state[$indexing];
  const before = (key: Bytes): Bytes | undefined => {
    const name = byteText(key);
    if (written.has(name)) return written.get(name);
    return read.has(name) ? read.get(name) : state.wiring.store.get(key);
  };
  const { prefix, indexes: coverage } = state.replica;
  const skipped: Bytes[] = [];
  const entries = indexWrites(indexes, prefix, writes, replaced ?? before, state.wiring.indexes.work, skipped);
  if (skipped.length > 0) leaveToBuild(state, skipped);
  for (const { key, value } of writes) if (isRowKey(key)) written.set(byteText(key), value);
  if (entries.length > 0) state.events.indexed(writes);
  findDuplicates(state, indexes, writes, before);
  if (state.replica.indexes !== coverage) entries.push(metadataWrite(state.replica));
  read.clear();
  return entries;
}

/** A build adds the entries of these rows, and a sweep removes their old ones. */
function leaveToBuild(state: WithIndexes, keys: readonly Bytes[]): void {
  const { replica, wiring, deferred } = state;
  const from = keys.reduce((least, key) => (compareBytes(key, least) < 0 ? key : least));
  const last = keys.reduce((most, key) => (compareBytes(key, most) > 0 ? key : most));
  replica.indexes = replica.indexes.map((one) => rewindCoverage(one, positionOfRowKey(from)));
  deferred.push({
    kind: "commit",
    writes: wiring.indexes.requestSweep(replica.prefix, [{ from, to: afterBytes(last) }]),
  });
}

/** The work of adding or removing the index entries of a stored row. */
export function rowIndexingSteps(state: WithIndexes, stored: Bytes | undefined): number {
  const indexes = indexesOf(state);
  return indexes === undefined ? 0 : indexingSteps(indexes, stored, documentStart);
}

/** Caches the rows that a write batch reads, because index maintenance needs them again. */
export function storeForBatch(state: WithIndexes): Store {
  const { store } = state.wiring;
  const { read } = state[$indexing];
  if (read.size > 0) read.clear();
  if (indexesOf(state) === undefined) return store;
  const get = (key: Bytes): Bytes | undefined => {
    const value = store.get(key);
    read.set(byteText(key), value);
    return value;
  };
  return { get, range: (from, to, reverse, rows) => store.range(from, to, reverse, rows) };
}

/** Starts building new indexes and removes dropped ones. */
export function adjustIndexes(state: WithIndexes): Effects {
  const { replica, wiring } = state;
  const defs = indexesOf(state)?.defs ?? [];
  const before = replica.indexes;
  if (replica.lsn === 0 && !replica.copying) replica.indexes = completeCoverage(defs);
  else replica.indexes = adjustCoverage(before, defs);
  if (wiring.store.get(hasOrphansKey(replica.prefix)) !== undefined && !wiring.indexes.sweeps.has(replica.prefix))
    wiring.indexes.assignSweep(replica.prefix, 0);
  if (replica.indexes === before || (replica.lsn === 0 && !replica.copying)) return none;
  if (replica.indexes.some(isUnfinished)) state[$indexing].rows = 0;
  publishStatus(state);
  const dropped = before.filter(({ index }) => !defs.some(({ id }) => id === index));
  const clears = dropped.map(({ index }) => indexRange(replica.prefix, index));
  return [{ kind: "commit", writes: [metadataWrite(replica)], clears }];
}

/** Clears the entries of an emptied replica with its rows or, if the table has other rows here, has them swept later. */
export function emptyIndexes(state: WithIndexes, clears: readonly StoreClear[]): readonly StoreClear[] {
  const { replica, wiring } = state;
  if (replica.indexes.length === 0) return [];
  if (!hasOthers(wiring.store, replica) && !isParked(wiring.parking.ranges, replica.prefix))
    return [indexesRange(replica.prefix)];
  leaveOrphans(state, clears);
  return [];
}

/** Call in a step that clears rows without their index entries. */
export function leaveOrphans({ replica, wiring, deferred }: WithIndexes, clears: readonly StoreClear[]): void {
  if (replica.indexes.length === 0) return;
  const rows = clears.filter((keys) => isRowKey(keys.from) && !isEmptyRange(wiring.store, keys));
  if (rows.length > 0) deferred.push({ kind: "commit", writes: wiring.indexes.requestSweep(replica.prefix, rows) });
}

/** Builds indexes and removes orphaned entries. */
export const indexingJob: BackgroundJob<WithIndexes> = {
  name: "indexing",
  update(state) {
    const { [$indexing]: indexing, wiring } = state;
    // `clear()` allocates even if the map is empty.
    if (indexing.written.size > 0) indexing.written.clear();
    if (wiring.indexes.sweeps.size > 0) startOrphanSweep(state);
  },
  delayMs(state) {
    if (state[$indexing].ticket !== 0 || state.replica.indexes.length === 0 || !hasWork(state)) return undefined;
    return Math.max(1, state.wiring.indexes.nextSliceAtMs - state.stepAtMs);
  },
  waitMs: waitForTurn,
  cursor: (state) => (state.replica.indexes.some(isUnfinished) ? firstUnindexed(state) : undefined),
  plan(state) {
    const indexes = indexesOf(state);
    if (indexes === undefined) return [];
    return state.replica.indexes.some(isUnfinished) ? buildPlan(state, indexes) : sweepPlan(state, indexes);
  },
  run: runSlice,
};

function hasWork({ replica, [$indexing]: indexing }: WithIndexes): boolean {
  return isCompleteReplica(replica) && (indexing.sweep !== undefined || replica.indexes.some(isUnfinished));
}

function isUnfinished({ cursor }: { readonly cursor: Bytes | undefined }): boolean {
  return cursor !== undefined;
}

/** Gives up the turn if another shard of the node has just run a batch. */
function waitForTurn(state: WithIndexes): number | undefined {
  const { wiring, stepAtMs } = state;
  if (indexesOf(state) === undefined || !hasWork(state) || wiring.indexes.nextSliceAtMs > stepAtMs) return undefined;
  const pauseMs = wiring.turns.pacers.builds.pauseMs(state.config.table.name, stepAtMs);
  if (pauseMs > 0) return pauseMs;
  wiring.indexes.nextSliceAtMs = stepAtMs + sliceEveryMs;
  return 0;
}

function runSlice(state: WithIndexes): Effects {
  const { [$indexing]: indexing } = state;
  const indexes = indexesOf(state);
  if (indexes === undefined || !hasWork(state)) return none;
  const isBuilding = state.replica.indexes.some(isUnfinished);
  const changes = isBuilding ? { writes: buildSlice(state, indexes) } : sweepSlice(state, indexes);
  if (!hasWork(state) || indexing.slices === 0) publishStatus(state);
  if (++indexing.slices < slicesAtOnce) return [{ kind: "commit", ...changes }];
  indexing.slices = 0;
  indexing.ticket = state.tickets.commits.issue("indexing");
  return [{ kind: "commit", ...changes, ticket: indexing.ticket, soon: true }];
}

/** Called when all index entries written so far are on disk. */
export function onIndexesDurable({ [$indexing]: indexing }: WithIndexes): Effects {
  indexing.ticket = 0;
  return none;
}

/** The next rows to index. */
function unindexedSlice(state: WithIndexes): StoreSpan {
  return sliceFrom(state, firstUnindexed(state), rowsPerSlice);
}

/** The lowest cursor of the unfinished indexes. */
function firstUnindexed({ replica }: WithIndexes): Bytes {
  const cursors = replica.indexes.flatMap(({ cursor }) => (cursor === undefined ? [] : [cursor]));
  const first = cursors.reduce((least, cursor) => (compareBytes(cursor, least) < 0 ? cursor : least));
  return compareBytes(first, replica.range.from) < 0 ? replica.range.from : first;
}

function* buildPlan(state: WithIndexes, indexes: Indexes): ReadPlan {
  const slice = unindexedSlice(state);
  yield [slice];
  yield* uniquePlan(state, unvalidatedDefs(indexes), () => {
    const rows: RowChange[] = [];
    const budget = new Budget();
    walkSlice(
      state,
      slice,
      (position, entry, keyLength) => {
        budget.charge(indexingSteps(indexes, entry, keyLength + documentStart));
        rows.push({ position: position.slice(), document: entry.slice(keyLength + documentStart) });
      },
      budget,
    );
    return rows;
  });
}

interface UnindexedRow {
  readonly position: Bytes;
  readonly entries: readonly StoreWrite[];
}

/** The next rows, with the entries that they need in the unfinished indexes. */
function readSlice(state: WithIndexes, indexes: Indexes): { rows: UnindexedRow[]; next: Bytes | undefined } {
  const { replica } = state;
  const rows: UnindexedRow[] = [];
  const unfinished = { ...indexes, defs: indexes.defs.filter(({ id }) => !isCovered(replica.indexes, id)) };
  const budget = new Budget();
  const next = walkSlice(
    state,
    unindexedSlice(state),
    (_position, entry, keyLength) => {
      const key = entry.slice(0, keyLength);
      const document = indexes.extract.from(entry, keyLength + documentStart);
      rows.push({ position: positionOfRowKey(key), entries: entriesOf(unfinished, replica.prefix, key, document) });
      budget.charge(indexingSteps(unfinished, entry, keyLength + documentStart));
    },
    budget,
  );
  return { rows, next };
}

/** The slice ends early if the search for duplicates takes long. */
function buildSlice(state: WithIndexes, indexes: Indexes): StoreWrite[] {
  const { rows, next } = readSlice(state, indexes);
  const budget = new Budget();
  const search = new DuplicateSearch(state, indexes, (position) => storedAt(state, position), budget);
  let count = 0;
  for (const { position } of rows) {
    if (budget.shouldYield) break;
    budget.beginRequest();
    search.check(position);
    count++;
  }
  advanceCursors(state, rows[count]?.position ?? next);
  search.stopBuilds({ failsIfCostly: true });
  state[$indexing].rows += count;
  state.wiring.turns.pacers.builds.charge(state.config.table.name, budget.steps, state.stepAtMs);
  return [...rows.slice(0, count).flatMap(({ entries }) => entries), metadataWrite(state.replica)];
}

function advanceCursors({ replica }: WithIndexes, next: Bytes | undefined): void {
  replica.indexes = replica.indexes.map((one) =>
    one.cursor === undefined || (next !== undefined && compareBytes(one.cursor, next) > 0)
      ? one
      : advanceCoverage(one, next),
  );
}

/** Starts the scan for orphaned index entries, unless another shard is running it. */
function startOrphanSweep({ [$indexing]: indexing, replica, wiring }: WithIndexes): void {
  const searcher = wiring.indexes.sweeps.get(replica.prefix);
  const isFree = searcher === 0 || (searcher === replica.fragment && indexing.sweep === undefined);
  if (!isFree || replica.indexes.length === 0 || !isCompleteReplica(replica)) return;
  wiring.indexes.assignSweep(replica.prefix, replica.fragment);
  indexing.sweep = { cursor: indexesRange(replica.prefix).from, mark: orphanMark(wiring.store, replica.prefix) };
}

function sweepPlan({ [$indexing]: { sweep }, replica, wiring }: WithIndexes, indexes: Indexes): ReadPlan {
  return sweep === undefined ? [] : OrphanSlice.plan(wiring.store, replica.prefix, indexes, sweep.cursor);
}

/** Deletes the orphans among the next index entries, for all local replicas of the table. */
function sweepSlice(
  { [$indexing]: indexing, replica: { prefix }, wiring: { store, indexes: service } }: WithIndexes,
  indexes: Indexes,
): { readonly writes: StoreWrite[]; readonly clears?: readonly StoreClear[] } {
  const { sweep } = indexing;
  if (sweep === undefined) return { writes: [] };
  const slice = new OrphanSlice(store, prefix, indexes, sweep.cursor);
  const writes = slice.deletions();
  indexing.sweep = slice.next && { ...sweep, cursor: slice.next };
  if (indexing.sweep !== undefined) return { writes };
  const isSame = orphanMark(store, prefix) === sweep.mark;
  if (isSame) service.endSweep(prefix);
  else service.assignSweep(prefix, 0);
  return { writes, clears: isSame ? [orphanKeys(prefix)] : [] };
}
