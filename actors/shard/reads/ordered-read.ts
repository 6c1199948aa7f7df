// Finds a fragment's first rows in the order of some fields. Two searches feed one bounded list, and the first to finish
// answers: a walk of an index in that order, and a sweep of the range in key order. The sweep always works. It also
// wins when most entries are of no use, as for a small tenant among large ones, so it gets a share of the slices.
//
// Invariant: each row is judged in a committed state that it had during the read. The walk would miss a row that moves
// behind it, so rows that are written or locked meanwhile are `pending`, and are looked at separately. A lock delays
// the reply only if the row belongs in it before or after the transaction. Rows that are not cached become pending too,
// and are loaded together before the next slice.

import { limits } from "../../../src/base/config/limits.js";
import { type Bytes, byteText, copyBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { documentStart, isRowKey, positionOfRowKey, readRow, rowKey } from "../../../src/data/fragment/layout.js";
import { decodeLockEntry, lockPosition } from "../../../src/data/fragment/lock-entry.js";
import { projectBytes } from "../../../src/data/fragment/project-row.js";
import { contains } from "../../../src/data/fragment/range.js";
import { isCached, type ReadPlan } from "../../../src/data/fragment/store.js";
import { maxGathered } from "../../../src/data/indexes/lookup.js";
import { planOrder } from "../../../src/data/indexes/order-plan.js";
import { OrderWalk } from "../../../src/data/indexes/order-walk.js";
import { sortKeyOf } from "../../../src/data/indexes/sort-key.js";
import type { ScanOp, ScanResult } from "../../../src/data/query/exec.js";
import { comparePlaces, hasValue, startOfRows } from "../../../src/data/query/order.js";
import { createProjection } from "../../../src/data/query/projection.js";
import type { Order, Place } from "../../../src/data/query/query.js";
import { TopRows } from "../../../src/data/query/top-rows.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { examineWork } from "../../../src/prediction/load/work.js";
import { rowsInSliceBytes } from "../core/rows.js";
import { heldLocks, lockEntries, lockedFor } from "../locks/index.js";
import { shardTuning } from "../tuning.js";
import { parkedFilter, usableIndexes } from "./indexed-read.js";
import { expiryTimeOf } from "./permission.js";
import { examinedBy, matchRow, type Progress, readSlice, slicePlan } from "./range-read.js";
import { $reads, type IndexSearch, type OrderedRead, type SliceJob, type WithReads } from "./state.js";

const { entriesPerRow, maxPending } = shardTuning.reads;

interface Slice {
  readonly state: WithReads;
  readonly job: SliceJob;
  readonly read: OrderedRead;
  readonly timeMs: number;
}

export function startOrderedRead(state: WithReads, op: ScanOp, order: Order): OrderedRead {
  const { limit, maxBytes, reverse: descending } = op;
  const hasAllValues = order.after !== undefined && !hasValue(order.after);
  return {
    op,
    order,
    top: new TopRows({ limit, maxBytes, descending, after: order.after }),
    projection: op.fields === undefined ? undefined : createProjection(op.fields),
    search: hasAllValues ? undefined : startSearch(state, op, order),
    walked: undefined,
    isReportDue: false,
    hasAllValues,
  };
}

function startSearch(state: WithReads, op: ScanOp, order: Order): IndexSearch | undefined {
  const plan = planOrder(order, op.filter, usableIndexes(state));
  if (plan === undefined) return undefined;
  const pending = new Map<string, Position>();
  for (const { row } of lockEntries(state).values())
    if (contains(op, row) && lockedFor(state, row, op.read)) pending.set(byteText(row), row);
  const walk = new OrderWalk(state.wiring.store, state.replica.prefix, plan, op.reverse, order.after, op);
  return { walk, pending, sweptRows: 0, end: undefined };
}

/** Called with the writes of each commit that changes index entries. */
export function noteIndexedWrites({ [$reads]: reads }: WithReads, writes: readonly StoreWrite[]): void {
  for (const { ordered } of reads.scans.values()) {
    const search = ordered?.search;
    if (ordered === undefined || search === undefined || search.end !== undefined) continue;
    for (const { key } of writes) {
      const position = positionOfRowKey(key);
      if (isRowKey(key) && contains(ordered.op, position)) search.pending.set(byteText(position), copyBytes(position));
    }
    if (search.pending.size > maxPending) ordered.search = undefined;
  }
}

/** The reads of `orderedSlice`. */
export function* orderedPlan(
  state: WithReads,
  job: SliceJob,
  { search, op }: OrderedRead,
  part: PositionRange | undefined,
): ReadPlan {
  if (search === undefined || (!op.isProbe && part !== undefined && sweepsNext(job, search, op)))
    return yield* part === undefined || op.isProbe ? [] : slicePlan(state, job, part, limits.sliceRows);
  const rows = [...search.pending].flatMap(([name, row]) => [
    row,
    ...(heldLocks(state).get(name) ?? []).map(({ id }) => lockPosition(row, id)),
  ]);
  let keys = rows.map((position) => rowKey(state.replica.prefix, position));
  for (const entries of search.end === undefined ? search.walk.nextSpans(entriesPerRow * limits.sliceRows) : [[]]) {
    yield [...entries, ...keys];
    keys = [];
  }
}

/** `part` is what the sweep may read now. */
export function orderedSlice(
  state: WithReads,
  job: SliceJob,
  read: OrderedRead,
  part: PositionRange | undefined,
): Progress {
  const slice = { state, job, read, timeMs: expiryTimeOf(state, job, state.stepAtMs) };
  if (!usableIndexes(state).some(({ id }) => id === read.search?.walk.plan.index.id)) read.search = undefined;
  const { search, op } = read;
  if (op.isProbe) {
    const progress = search === undefined ? "blocked" : searchIndex(slice, search);
    return progress === "blocked" ? resultOf(slice, startOfRows(op.reverse)) : progress;
  }
  if (search !== undefined && (part === undefined || !sweepsNext(job, search, op))) return searchIndex(slice, search);
  if (search !== undefined) search.sweptRows += limits.sliceRows;
  return part === undefined ? "blocked" : sweep(slice, part);
}

/** A reply with progress needs a slice of the sweep, whose cursor it returns. */
function sweepsNext({ ordered }: SliceJob, search: IndexSearch, op: ScanOp): boolean {
  return (ordered?.isReportDue === true && search.end === undefined) || isSweepDue(search, op);
}

/** The walk has a head start, in which it finishes if most entries are of use. */
function isSweepDue({ walk, sweptRows, end }: IndexSearch, { limit }: ScanOp): boolean {
  return end === undefined && walk.entries > entriesPerRow * (limit + sweptRows);
}

function sweep(slice: Slice, part: PositionRange): Progress {
  const { top, hasAllValues, order } = slice.read;
  const isInOrder = hasAllValues && order.fields.length === 1;
  const outcome = readSlice(slice.state, slice.job, part, limits.sliceRows, (key, value) => {
    const position = positionOfRowKey(key);
    if (!offer(slice, position, value)) return "skipped";
    // Rows without a value for the only field are in the order of the sweep.
    return isInOrder && top.endsBy({ sortKey: emptyBytes, position }) ? "last" : "matched";
  });
  if (outcome !== "more") return resultOf(slice, undefined);
  const { job, read } = slice;
  if (!noteTime(slice)) return "more";
  const next = read.op.reverse ? job.to : job.from;
  return { ...resultOf(slice, undefined), next, ...(read.walked && { walked: read.walked }) };
}

/** Returns whether a report is due. The time is noted during a slice, so that the next one agrees with its plan. */
function noteTime({ state, job, read }: Slice): boolean {
  read.isReportDue = read.op.isResumable === true && state.stepAtMs >= job.reportAtMs;
  return read.isReportDue;
}

function noteWalked(read: OrderedRead, { pending, walk }: IndexSearch): void {
  if (read.op.isResumable !== true || pending.size > 0 || walk.entries === 0) return;
  const { sortKey, position } = walk.frontier;
  read.walked = { sortKey: copyBytes(sortKey), position: copyBytes(position) };
}

function searchIndex(slice: Slice, search: IndexSearch): Progress {
  const { state, read } = slice;
  for (const [name, position] of search.pending) {
    if (lockedFor(state, position, read.op.read)) continue;
    search.pending.delete(name);
    fetchRow(slice, position);
    if (slice.job.budget.shouldYield) return "more";
  }
  noteTime(slice);
  noteWalked(read, search);
  search.end ??= walkEntries(slice, search);
  noteWalked(read, search);
  if (search.end === undefined) return "more";
  for (const position of search.pending.values()) if (!lockedFor(state, position, read.op.read)) return "more";
  const { frontier } = search.end;
  for (const position of search.pending.values()) if (mayEnter(slice, position, frontier)) return "blocked";
  if (frontier === undefined || read.top.endsBy(frontier) || read.op.maxEntries !== undefined || read.op.isProbe)
    return resultOf(slice, frontier);
  read.search = undefined;
  read.hasAllValues = true;
  return "more";
}

/** Returns undefined if the walk goes on in another slice. */
function walkEntries(slice: Slice, { walk, pending }: IndexSearch): IndexSearch["end"] {
  const { state, job, read } = slice;
  const { op, top } = read;
  const { entries: before, seeks: seeksBefore } = walk;
  const isOver = (): boolean =>
    (top.bound !== undefined && top.endsBy(walk.frontier)) || walk.entries >= (op.maxEntries ?? Infinity);
  // The rows that were pending may have completed the page.
  if (before > 0 && isOver()) return { frontier: walk.frontier };
  let rows = 0;
  let bytes = 0;
  let uncached = 0;
  const maxUncached = Math.min(op.limit + before + 1, rowsInSliceBytes(state));
  const countParked = before < maxGathered ? undefined : parkedFilter(state, limits.sliceRows);
  walk.advance(limits.sliceRows, (position) => {
    countParked?.(position);
    if (contains(op, position) && job.isOwn?.(position) !== false) {
      rows++;
      const isOnDisk = !isCached(state.wiring.store, rowKey(state.replica.prefix, position));
      if (isOnDisk) uncached++;
      if (isOnDisk || lockedFor(state, position, op.read)) pending.set(byteText(position), copyBytes(position));
      else bytes += fetchRow(slice, position);
    }
    const hasRoom = rows < limits.sliceRows && bytes < limits.sliceBytes && uncached < maxUncached;
    return hasRoom && !job.budget.shouldYield && walk.entries - before < entriesPerRow * limits.sliceRows && !isOver();
  });
  job.entriesSeen += walk.entries - before;
  job.indexesUsed.add(walk.plan.index.name);
  const work =
    examineWork(rows + walk.seeks - seeksBefore, bytes, true) +
    examineWork(walk.entries - before - rows, 0) / entriesPerRow;
  state.wiring.load.work?.examined(job.slot, work, rows);
  if (walk.isExhausted) return { frontier: walk.mayLackValues() ? walk.frontier : undefined };
  return isOver() || op.isProbe ? { frontier: walk.frontier } : undefined;
}

/** Offers the stored row, and returns its size. */
function fetchRow(slice: Slice, position: Position): number {
  const value = storedAt(slice, position);
  slice.job.rowsSeen++;
  if (value !== undefined) offer(slice, position, value);
  return value?.length ?? 0;
}

/** Adds a matching row to the list if it belongs there. Returns whether it matches. */
function offer(slice: Slice, position: Position, value: Bytes): boolean {
  const { top, projection } = slice.read;
  const { version, document } = readRow(value);
  const place = placeOf(slice, position, document);
  if (place === undefined || !top.admits(place)) return place !== undefined;
  // Rows are copied, so that they do not retain the store's whole read buffer.
  const kept = new Uint8Array(
    projection === undefined ? document : projectBytes(projection, document, slice.job.budget),
  );
  top.add({ sortKey: place.sortKey, position: copyBytes(position), version, document: kept });
  return true;
}

/** Returns undefined unless the row matches. */
function placeOf({ job, read, timeMs }: Slice, position: Position, document: Bytes): Place | undefined {
  if (!matchRow(job, position, document, timeMs)) return undefined;
  return {
    sortKey: sortKeyOf(read.order, read.op.reverse, job.extract.from(document, 0, job.budget), job.budget),
    position,
  };
}

/** Whether a locked row belongs in the reply, either as it is or as a transaction would leave it. */
function mayEnter(slice: Slice, position: Position, frontier: Place | undefined): boolean {
  const { top, op } = slice.read;
  // Waiting for the lock is always correct.
  if (slice.job.budget.shouldYield) return true;
  const enters = (document: Bytes | null | undefined): boolean => {
    const place = document ? placeOf(slice, position, document) : undefined;
    if (place === undefined || !top.admits(place)) return false;
    return frontier === undefined || comparePlaces(place, frontier, op.reverse) <= 0;
  };
  if (enters(storedAt(slice, position)?.subarray(documentStart))) return true;
  return (heldLocks(slice.state).get(byteText(position)) ?? []).some(({ id }) => {
    const stored = storedAt(slice, lockPosition(position, id));
    const entry = stored && decodeLockEntry(stored.subarray(documentStart));
    return entry?.state !== "held" || enters(entry.document);
  });
}

function storedAt({ state }: Slice, position: Position): Bytes | undefined {
  return state.wiring.store.get(rowKey(state.replica.prefix, position));
}

/** `searched`: how far the rows have been searched; undefined for all of them. */
function resultOf({ job, read: { top } }: Slice, searched: Place | undefined): ScanResult {
  const frontier = searched === undefined || top.endsBy(searched) ? top.bound : searched;
  return { op: "scan", rows: top.upTo(frontier), next: undefined, ...(frontier && { frontier }), ...examinedBy(job) };
}
