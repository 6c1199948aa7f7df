// The destination's side of a copy over rows that are already in its store: parked ones, or those of an outdated replica.
// Where the change history has reached a baseline, only the changed positions are compared; elsewhere all rows are.
// Invariant: a compared row remains only if the source has matched its fingerprint, so no deleted row survives. Rows
// beyond the cursor belong to an incomplete replica and are never served.

import type { CopyChunk, HeldRows, PeerRequest } from "../../../src/api/protocol/peer.js";
import { afterBytes, type Bytes, compareBytes, emptyBytes, joinBytes } from "../../../src/base/kernel/bytes.js";
import type { Effect, StoreClear, StoreWrite } from "../../../src/base/kernel/effect.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { type Baseline, baselinesWithin } from "../../../src/data/fragment/baseline.js";
import { rangeAfter } from "../../../src/data/fragment/chunk.js";
import { entriesWithin } from "../../../src/data/fragment/copy-rate.js";
import { comparedPerCopied, fingerprintsOf, isMatched, maxFingerprints } from "../../../src/data/fragment/delta.js";
import { positionOfRowKey, rowKey, rowRange } from "../../../src/data/fragment/layout.js";
import { coalesce, contains, intersect, withoutRange } from "../../../src/data/fragment/range.js";
import { isCompleteReplica, type Replica, uncopiedRange } from "../../../src/data/fragment/replica.js";
import { isEmptyRange, type StoreEntry, salvage, spanOf } from "../../../src/data/fragment/store.js";
import { maxSteps } from "../../../src/data/query/budget.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { HistoryWalk } from "../../../src/replication/tracking/history-walk.js";
import type { LogPoint } from "../../../src/replication/tracking/summary.js";
import { trackingTuning } from "../../../src/replication/tracking/tuning.js";
import { isDamaged } from "../checks/index.js";
import { inBackground, startLoad } from "../core/loading.js";
import { wake } from "../core/messages.js";
import { leaveOrphans, rowIndexingSteps } from "../indexes/index.js";
import type { Changes, CopyRun, Delta, HistoryFetch, Stretch, WithCopies } from "./state.js";
import { spendOnRows } from "./strain.js";

const { minRows, maxRows, timeoutShare } = trackingTuning.requests;

/** What a chunk does to the local rows in its range. */
export interface Replacement {
  readonly kept: readonly StoreEntry[];
  readonly outdated: readonly StoreEntry[];
  readonly clears: readonly StoreClear[];
}

const nothingReplaced: Replacement = { kept: [], outdated: [], clears: [] };
/** Requests a chunk without rows, which leaves the cursor at the start. */
export const noRows: HeldRows = { fingerprints: emptyBytes, until: emptyBytes, positions: [] };

/** Undefined if the copy has no local rows to compare. A replica that lost a vote is copied in full. */
export function startDelta(state: WithCopies): Delta | undefined {
  const { replica, wiring } = state;
  if (replica.place === undefined && isDamaged(state)) return undefined;
  const isEmpty = isEmptyRange(wiring.store, keysAfter(state, replica.place?.cursor ?? emptyBytes));
  return isEmpty
    ? undefined
    : {
        offered: [],
        isDamaged: false,
        localBytes: isCompleteReplica(replica) && replica.lsn > 0 ? replica.bytes : undefined,
      };
}

/** The baselines whose rows have entries in all indexes, except for those that will be built from the start. */
export function indexedBaselines({ baselines, indexes }: Replica): readonly Baseline[] {
  return baselines.filter((one) =>
    indexes.every(({ index, cursor }) => cursor?.length === 0 || one.indexes.includes(index)),
  );
}

/** Whether the rows for `offerRows` are still being loaded. The copy's timer fires when they are cached. */
export function awaitsLocalRows(state: WithCopies, copy: CopyRun, maxBytes: number): boolean {
  const { delta, cursor } = copy;
  if (delta === undefined || state.replica.place === undefined) return false;
  if (delta.load?.cursor === cursor) return !delta.load.isDone;
  const stretch = nextStretch(state, delta, cursor, maxBytes);
  const count = stretch.positions === undefined ? rowsPerOffer(stretch, maxBytes) + 1 : 1;
  const reads = keysOf(state, cursor, stretch).map((keys) => spanOf(keys, count, maxBytes * (comparedPerCopied + 1)));
  const load = { cursor, stretch, isDone: false };
  delta.load = load;
  load.isDone = !startLoad(state, [reads], inBackground, () => {
    load.isDone = true;
    return [wake("copy", 0)];
  });
  return !load.isDone;
}

function nextStretch({ replica }: WithCopies, { changes }: Delta, cursor: Bytes, maxBytes: number): Stretch {
  const rest = rangeAfter(replica.range, cursor);
  const tracked = rest && changes?.ranges.find((range) => intersect(range, rest) !== undefined);
  if (changes === undefined || rest === undefined || tracked === undefined) return { until: null };
  const { rows = 0, bytes = 0 } = replica.place ?? {};
  const { sample } = trackingTuning;
  if (cursor.length <= 1)
    return { until: null, maxRows: Math.min(sample.maxRows, 1 + Math.floor(rows * sample.share)) };
  if (!contains(tracked, rest.from)) return { until: tracked.from };
  const count = Math.max(1, Math.min(changes.rowsPerRequest, Math.ceil((maxBytes * rows) / Math.max(1, bytes))));
  const positions = nextChanged(changes, rest, count).filter((position) => contains(tracked, position));
  if (positions.length === count) return { positions, until: positions.at(-1) ?? null };
  // A cursor includes its position, so the first position after the range is compared as well.
  const { to } = tracked;
  return to !== undefined && contains(rest, to)
    ? { positions: [...positions, to], until: to }
    : { positions, until: null };
}

function nextChanged(changes: Changes, rest: PositionRange, count: number): readonly Position[] {
  for (;;) {
    changes.next = changes.next.filter((position) => contains(rest, position));
    if (changes.next.length >= count || changes.positions.peek() === undefined) return changes.next.slice(0, count);
    changes.next.push(...changes.positions.take(count));
  }
}

/** Adapts the number of changed rows in a request to the time that the last one took. */
export function noteLatency({ config }: WithCopies, { delta }: CopyRun, tookMs: number): void {
  if (delta?.changes === undefined) return;
  const factor = tookMs < config.timing.askTimeoutMs * timeoutShare ? 2 : 1 / 2;
  delta.changes.rowsPerRequest = Math.min(maxRows, Math.max(minRows, delta.changes.rowsPerRequest * factor));
}

function keysOf(state: WithCopies, cursor: Bytes, { positions, until }: Stretch): readonly StoreClear[] {
  const { prefix } = state.replica;
  if (positions !== undefined) return positions.map((from) => rowRange(prefix, { from, to: afterBytes(from) }));
  const { from, to } = keysAfter(state, cursor);
  return [{ from, to: until === null ? to : rowKey(prefix, afterBytes(until)) }];
}

function rowsPerOffer(stretch: Stretch, maxBytes: number): number {
  return Math.min(stretch.maxRows ?? maxFingerprints, entriesWithin(maxBytes));
}

/** Describes the next local rows. Once there are none, the copy continues as an ordinary one. */
export function offerRows(state: WithCopies, copy: CopyRun, maxBytes: number): HeldRows | undefined {
  const { delta } = copy;
  if (delta?.load === undefined) return undefined;
  const { stretch } = delta.load;
  const { positions } = stretch;
  const rows: StoreEntry[] = [];
  let { until } = stretch;
  let bytes = 0;
  let steps = 0;
  for (const row of storedRows(state, keysOf(state, copy.cursor, stretch))) {
    if (
      rows.length >= rowsPerOffer(stretch, maxBytes) ||
      bytes >= maxBytes * comparedPerCopied ||
      steps >= maxSteps.chunk
    ) {
      until = positionOfRowKey((rows.at(-1) ?? row).key);
      break;
    }
    if (row.value.length === 0) onDamagedRow(state, delta);
    else steps += rowIndexingSteps(state, row.value);
    rows.push(row);
    bytes += row.value.length;
  }
  state.wiring.load.rowsRead += positions?.length ?? rows.length;
  delta.offered = rows;
  if (rows.length === 0 && positions === undefined && until === null) {
    copy.delta = undefined;
    return undefined;
  }
  const contents = rows.map(({ key, value }) => joinBytes(positionOfRowKey(key), value));
  return { fingerprints: fingerprintsOf(contents, state.wiring.hash), until, ...(positions && { positions }) };
}

function* storedRows({ wiring }: WithCopies, ranges: readonly StoreClear[]): Generator<StoreEntry> {
  for (const keys of ranges) yield* salvage(wiring.store, keys);
}

/** `matches` is the source's bitmap. It is absent if no rows were offered. */
export function replaceRows(
  state: WithCopies,
  { delta }: CopyRun,
  { cursor, nextCursor, done }: CopyChunk,
  matches: Bytes | undefined,
): Replacement {
  if (delta === undefined) return nothingReplaced;
  const { from, to: last } = keysAfter(state, cursor);
  const to = done ? last : keysAfter(state, nextCursor).from;
  if (matches === undefined) {
    const clears = compareBytes(from, to) < 0 ? [{ from, to }] : [];
    leaveOrphans(state, clears);
    return { ...nothingReplaced, clears };
  }
  const compared = delta.offered.filter(({ key }) => compareBytes(key, to) < 0);
  const outdated = compared.filter((_row, at) => !isMatched(matches, at));
  // The index entries of a damaged row cannot be derived from it.
  if (outdated.some(({ value }) => value.length === 0)) leaveOrphans(state, [{ from, to }]);
  return { kept: compared.filter((_row, at) => isMatched(matches, at)), outdated, clears: [] };
}

/** The keys of the replica's rows after a cursor. The range is empty once the cursor has left the rows. */
function keysAfter({ replica: { prefix, range } }: WithCopies, cursor: Bytes): StoreClear {
  const rest = rangeAfter(range, cursor);
  const { to } = rowRange(prefix, range);
  return rest === undefined ? { from: to, to } : rowRange(prefix, rest);
}

/** Other rows may be damaged too, so all remaining ones are compared. */
function onDamagedRow({ wiring, config: { node, fragment } }: WithCopies, delta: Delta): void {
  if (delta.isDamaged) return;
  delta.isDamaged = true;
  delta.changes = undefined;
  const note = `rows that ${node} had kept of fragment ${fragment} are damaged; they are copied from another replica`;
  const kind = { what: "storeCorrupt", subtype: "parkedDamaged", outcome: "noticed" } as const;
  wiring.reports.addIncident({ ...kind, node, fragments: [fragment], note });
}

// Fetches the change history after the first chunk of a copy. The history tells which local rows are out of date, and
// is stored, so that this replica can be the source of a later catch-up.

/** Call once the copy's starting LSN is known. */
export function startHistory(state: WithCopies, copy: CopyRun): void {
  const { replica, wiring } = state;
  const range = uncopiedRange(replica);
  if (replica.place === undefined || range === undefined) return;
  // Damage in a row that is skipped would later stop the node, and with it any replica that exists only here.
  const maySkipRows = copy.delta !== undefined && !wiring.parking.hasSoleReplicas;
  const walk = new HistoryWalk({
    ...replica.place,
    fragment: replica.fragment,
    range: copy.delta === undefined ? replica.range : range,
    baselines: maySkipRows ? baselinesWithin(indexedBaselines(replica), range) : [],
    horizonMs: wiring.parking.history.horizonMs,
  });
  copy.history = { walk, ticket: 0, peer: copy.source, lacking: [] };
  finishIfWalked(state, copy, walk);
}

export function askHistory(state: WithCopies, fetch: HistoryFetch, { fragment, lsn, hash }: LogPoint): Effect {
  const { config } = state;
  fetch.ticket = state.tickets.asks.issue("chunk");
  const body: PeerRequest = { kind: "history", fragment: config.fragment, upTo: { fragment, lsn, hash } };
  const timeoutMs = config.timing.askTimeoutMs * 2;
  return { kind: "ask", subject: subjects.peer(fetch.peer), body, timeoutMs, ticket: fetch.ticket };
}

/** `bytes` is empty if the peer lacks the page. The others are then asked, provided that it could shorten the copy. */
export function takeHistory(state: WithCopies, copy: CopyRun, fetch: HistoryFetch, bytes: Bytes): StoreWrite[] {
  const { walk } = fetch;
  spendOnRows(state, copy.pace, bytes.length);
  const page = walk.take(bytes);
  fetch.lacking = page === undefined ? [...fetch.lacking, fetch.peer] : [];
  if (page === undefined) {
    const other = state.assignment.livePeers.find((peer) => walk.isSearching && !fetch.lacking.includes(peer));
    fetch.peer = other ?? copy.source;
    if (other !== undefined) return [];
    fetch.lacking = [];
    walk.skip();
  }
  finishIfWalked(state, copy, walk);
  return page === undefined ? [] : [state.wiring.parking.history.append(state.replica.prefix, page)];
}

function finishIfWalked({ replica }: WithCopies, copy: CopyRun, { next, reached, changed }: HistoryWalk): void {
  if (next !== undefined) return;
  copy.history = undefined;
  if (copy.delta === undefined || reached.length === 0) return;
  const rest = reached.reduce<readonly PositionRange[]>(withoutRange, [uncopiedRange(replica) ?? replica.range]);
  copy.delta.changes = {
    ranges: coalesce(reached),
    positions: changed,
    next: [],
    rowsPerRequest: trackingTuning.requests.minRows,
    totalRows: rest.length === 0 ? replica.rows + changed.count : undefined,
  };
}
