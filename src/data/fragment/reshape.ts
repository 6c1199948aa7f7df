// Applies a split or merge in one commit: bounds, the other fragment's metadata and request ids.
// - The result depends only on the record and the store, so replicas stay equal. No row is read or moved.
// - Replicas under one prefix never overlap: the commit that takes over a range also removes its previous owner.
// - Both halves of a split keep all request ids, and a merge keeps those of both sides (I5). Ages are carried over,
// because the fragments' clocks differ.

import { type Bytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../base/kernel/effect.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { PositionRange } from "../table/table.js";
import { mergedIdleRuns } from "./idle-runs.js";
import { coverageWithin, joinCoverage } from "./index-coverage.js";
import {
  fragmentOfKey,
  lockIndexRange,
  lsnOfWindowKey,
  markRange,
  metadataKey,
  metadataRange,
  rowRange,
  windowKey,
  windowRange,
} from "./layout.js";
import type { AbsorbMark, SplitMark } from "./mark.js";
import { intersect, within, withoutRange } from "./range.js";
import type { FragmentRecord } from "./record.js";
import { decodeReplicaMetadata, emptyReplica, isCompleteReplica, metadataWrite, type Replica } from "./replica.js";
import { concatSets, duplicateFilter, noRequests, type RequestSet, slotsOf, withOriginalLsn } from "./request-set.js";
import { type Store, walk } from "./store.js";
import { decodeWindowEntry, isExpired, keepsAll, type RequestWindow } from "./window.js";
import { isResultsNumber, resultsNumber } from "./window-results.js";

type Split = FragmentRecord & { readonly mark: SplitMark };
type Absorb = FragmentRecord & { readonly mark: AbsorbMark };

/** Splits `replica` and returns the writes for the child's metadata and window. Rows stay in place. */
export function splitReplica(replica: Replica, record: Split, store: Store): StoreWrite[] {
  const { child, at } = record.mark;
  const created: Replica = {
    ...emptyReplica(child, replica.prefix, { from: at, to: replica.range.to }),
    lsn: record.lsn,
    hash: record.hash,
    stampMs: record.stampMs,
    wholeLsn: replica.wholeLsn,
    changedLsn: record.lsn,
    rows: -record.rowsDelta,
    bytes: -record.bytesDelta,
    missing: within(replica.missing, { from: at, to: replica.range.to }),
    baseLsn: replica.baseLsn,
    indexes: coverageWithin(replica.indexes, { from: at, to: replica.range.to }),
  };
  replica.range = { from: replica.range.from, to: at };
  replica.missing = within(replica.missing, replica.range);
  replica.indexes = coverageWithin(replica.indexes, replica.range);
  replica.cut = { child, at, lsn: record.lsn, hash: record.hash };
  const writes: StoreWrite[] = [metadataWrite(created)];
  const { from, to } = windowRange(replica.fragment);
  for (const { key, value } of store.range(from, to, false))
    writes.push({ key: windowKey(child, lsnOfWindowKey(key)), value: value.slice() });
  return writes;
}

/** The local replica of the right neighbour, if it is complete and sealed at the LSN that the merge names. */
export function rightOf(
  replica: Replica,
  { right, rightLsn, rightHash }: AbsorbMark,
  store: Store,
): Replica | undefined {
  const found = readReplica(store, right);
  if (found === undefined || found.prefix !== replica.prefix || found.lsn !== rightLsn || !isCompleteReplica(found))
    return undefined;
  return found.sealed && sameBytes(found.hash, rightHash) ? found : undefined;
}

export function readReplica(store: Store, fragment: FragmentId): Replica | undefined {
  const stored = store.get(metadataKey(fragment));
  return stored === undefined ? undefined : decodeReplicaMetadata(fragment, stored);
}

export interface Absorbed {
  readonly writes: readonly StoreWrite[];
  readonly clears: readonly StoreClear[];
}

/** Merges `right` (from `rightOf`) into `replica`. `window` must be empty and receives the requests of both. */
export function absorbReplica(
  replica: Replica,
  right: Replica,
  record: Absorb,
  store: Store,
  window: RequestWindow,
): Absorbed {
  replica.indexes = joinCoverage(replica.indexes, right.indexes, right.range.from);
  replica.range = { from: replica.range.from, to: right.range.to };
  replica.changedLsn = record.lsn;
  replica.idleRuns = mergedIdleRuns(replica, right, record.lsn);
  replica.cut = undefined;
  replica.joined = {
    right: right.fragment,
    lsn: record.lsn,
    rightLsn: right.lsn,
    changedLsn: right.changedLsn,
  };
  const { lsn, stampMs, requests } = record;
  const sides = [
    entriesOf(store, replica.fragment, 0),
    entriesOf(store, right.fragment, stampMs - right.stampMs),
  ] as const;
  const added =
    requests.horizon === undefined
      ? mergeEntries(...sides, lsn, stampMs).flatMap((entry) => window.add(entry))
      : mergeWindows(...sides, record, window);
  const latest = new Map(added.map((write) => [lsnOfWindowKey(write.key), write]));
  const kept = [...latest.values()].filter(({ value }) => value !== undefined);
  const writes = [{ key: metadataKey(right.fragment), value: undefined }, ...kept];
  return { writes, clears: [windowRange(replica.fragment), windowRange(right.fragment)] };
}

/** Fills `window` from cluster version 4. Each replica derives the horizon, because the entries get new LSNs. */
function mergeWindows(
  left: readonly WindowEntry[],
  right: readonly WindowEntry[],
  { fragment, lsn, stampMs }: Absorb,
  window: RequestWindow,
): StoreWrite[] {
  const isLive = (entry: WindowEntry): boolean => !isExpired(entry.stampMs, stampMs);
  const writes: StoreWrite[] = [];
  for (const entry of mergeEntries(left.filter(isLive), right.filter(isLive), lsn, stampMs)) {
    writes.push(...window.add({ ...entry, requests: { ...entry.requests, horizon: keepsAll } }));
    if (entry.results === undefined) continue;
    window.restore(resultsNumber(entry.lsn), entry.results);
    writes.push({ key: windowKey(fragment, resultsNumber(entry.lsn)), value: entry.results });
  }
  return writes.concat(
    window.add({ lsn, stampMs, requests: { ...noRequests, horizon: window.horizonAt(lsn, stampMs) } }),
  );
}

/** The LSN of a merge record. It leaves an LSN for each window entry of both sides, so that none are combined. */
export function mergeLsn(left: Replica, right: Replica, store: Store): number {
  let entries = 0;
  for (const { fragment, lsn } of [left, right])
    walk(store, windowKey(fragment, 0), windowKey(fragment, lsn + 1), () => {
      entries++;
      return true;
    });
  return Math.max(left.lsn, right.lsn, entries) + 1;
}

export interface WindowEntry {
  readonly lsn: number;
  readonly stampMs: number;
  readonly requests: RequestSet;
  /** The stored results entry. */
  readonly results?: Bytes | undefined;
}

function entriesOf(store: Store, fragment: FragmentId, agedMs: number): WindowEntry[] {
  const { from, to } = windowRange(fragment);
  const entries: WindowEntry[] = [];
  const results = new Map<number, Bytes>();
  for (const { key, value } of store.range(from, to, false)) {
    const lsn = lsnOfWindowKey(key);
    if (isResultsNumber(lsn)) results.set(resultsNumber(lsn), value.slice());
    const entry = isResultsNumber(lsn) ? undefined : decodeWindowEntry(value);
    if (entry !== undefined)
      entries.push({
        lsn,
        stampMs: entry.stampMs + agedMs,
        requests: withOriginalLsn(entry.requests, lsn),
      });
  }
  return entries.map((entry) => ({ ...entry, results: results.get(entry.lsn) }));
}

/**
 * Merges two windows by age without duplicates, renumbered just below `lsn`. A merge that an earlier release logged
 * may leave too few LSNs, in which case the oldest entries share one.
 */
export function mergeEntries(
  left: readonly WindowEntry[],
  right: readonly WindowEntry[],
  lsn: number,
  newestMs: number,
): WindowEntry[] {
  const withoutDuplicates = duplicateFilter(left.map(({ requests }) => requests));
  const others = right.flatMap((entry) => {
    const requests = withoutDuplicates(entry.requests);
    return slotsOf(requests) === 0 ? [] : [{ ...entry, requests }];
  });
  const all = [...left.map((entry) => ({ entry, side: 0 })), ...others.map((entry) => ({ entry, side: 1 }))].sort(
    (a, b) => a.entry.stampMs - b.entry.stampMs || a.entry.lsn - b.entry.lsn || a.side - b.side,
  );
  const surplus = Math.max(0, all.length - Math.max(1, lsn - 1));
  const oldest = concatSets(all.slice(0, surplus + 1).map(({ entry }) => entry.requests));
  return all.slice(surplus).map(({ entry }, index, merged) => ({
    lsn: lsn - merged.length + index,
    stampMs: Math.min(newestMs, entry.stampMs),
    requests: index === 0 ? oldest : entry.requests,
    results: index === 0 && surplus > 0 ? undefined : entry.results,
  }));
}

/** Other local replicas with the same prefix that overlap `range`. */
export function overlapping(store: Store, fragment: FragmentId, prefix: number, range: PositionRange): Replica[] {
  return samePrefix(store, fragment, prefix).filter((other) => intersect(other.range, range) !== undefined);
}

function samePrefix(store: Store, fragment: FragmentId, prefix: number): Replica[] {
  return replicasWithPrefix(store, prefix).filter((other) => other.fragment !== fragment);
}

export function replicasWithPrefix(store: Store, prefix: number): Replica[] {
  const replicas: Replica[] = [];
  for (const { key, value } of store.range(metadataRange.from, metadataRange.to, false)) {
    const replica = decodeReplicaMetadata(fragmentOfKey(key), value);
    if (replica !== undefined && replica.prefix === prefix) replicas.push(replica);
  }
  return replicas;
}

/** Whether other replicas use the same prefix. */
export function hasOthers(store: Store, { fragment, prefix }: Replica): boolean {
  return samePrefix(store, fragment, prefix).length > 0;
}

/** The key ranges to delete with a replica: its request ids and the rows that no other replica owns. */
export function clearsOf(store: Store, replica: Replica, range: PositionRange): StoreClear[] {
  return clearsAmong(replicasWithPrefix(store, replica.prefix), replica, range);
}

/** Like `clearsOf`, given all stored replicas of the table. */
export function clearsAmong(
  stored: readonly Replica[],
  { fragment, prefix }: Replica,
  range: PositionRange,
): StoreClear[] {
  const others = stored
    .filter((other) => other.fragment !== fragment && intersect(other.range, range) !== undefined)
    .map((other) => other.range);
  const own = others.reduce<readonly PositionRange[]>(withoutRange, [range]);
  return [...own.flatMap((part) => rowClears(prefix, part)), windowRange(fragment)];
}

/** The rows of a range, with their marks and lock keys. */
export function rowClears(prefix: number, range: PositionRange): StoreClear[] {
  return [rowRange(prefix, range), markRange(prefix, range), lockIndexRange(prefix, range)];
}
