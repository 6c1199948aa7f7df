// Counts, on the primary, the rows and bytes of each client group that has a quota.
// - Counts are neither stored nor copied. A new primary derives them from the rows, so they are correct after a split,
//   merge, move, restart or a primary of an older version.
// - A record counts from when it is sent, and counting restarts if it is not stored.
// - Transaction entries are not counted. A prepared transaction reserves what its commit will add.

import { type Bytes, compareBytes } from "../../src/base/kernel/bytes.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import { type Amount, minus, nothing, plus } from "../../src/control/quota/amount.js";
import { Reservations } from "../../src/control/quota/reservations.js";
import { documentStart, rowKey } from "../../src/data/fragment/layout.js";
import { decodeLockEntry, isLockEntry } from "../../src/data/fragment/lock-entry.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import { growthOf } from "../../src/data/fragment/row-growth.js";
import type { ReadPlan } from "../../src/data/fragment/store.js";
import type { Position } from "../../src/data/table/table.js";
import type { GrowthGuard, OwnedRows } from "./growth.js";
import { sliceFrom, walkSlice } from "./row-slices.js";
import type { ShardState } from "./state.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { rowsPerSlice, sliceEveryMs, retryWaitersMs } = shardTuning.quotaCounts;

/** Returns the usage counts, resetting them if they are outdated. Call only while no append is outstanding. */
function ownedRows(state: ShardState): OwnedRows | undefined {
  const { wiring, config, replica, mode } = state;
  const { quotas, owned } = wiring.shared;
  const known = owned.get(config.fragment);
  const ownership = quotas.isActive ? quotas.ownershipOf(config.table) : undefined;
  if (ownership === undefined || mode.kind !== "serving") {
    // Until the leader receives the next report, these rows count both here and at their next primary.
    if (owned.delete(config.fragment)) quotas.isUrgent = true;
    return undefined;
  }
  const isCurrent =
    known?.ownership === ownership &&
    known.range === replica.range &&
    known.markerLsn === mode.markerLsn &&
    known.isSparse === isSparse(replica) &&
    known.status !== "stale";
  const rows: OwnedRows = isCurrent
    ? known
    : {
        ownership,
        range: replica.range,
        markerLsn: mode.markerLsn,
        isSparse: isSparse(replica),
        groups: new Map(),
        reservations: new Reservations(),
        status: "new",
        hasWaiters: known?.hasWaiters ?? false,
        cursor: replica.range.from,
        isArmed: false,
      };
  owned.set(config.fragment, rows);
  // Without locks this reads nothing from the store. Repeating it picks up corrections of the replica's totals.
  if (state.locks.entries.size === 0) load(state, rows);
  return rows;
}

/** Returns the usage counts for the next write batch. All earlier records must be stored and applied. */
export function loadedRows(state: ShardState): OwnedRows | undefined {
  const rows = ownedRows(state);
  if (rows?.status === "new") load(state, rows);
  return rows;
}

/** Restores the reservations of prepared transactions. A table with a single owner needs no further counting. */
function load({ locks, replica, wiring }: ShardState, rows: OwnedRows): void {
  const stored = (position: Position): Bytes | undefined =>
    wiring.store.get(rowKey(replica.prefix, position))?.subarray(documentStart);
  let total: Amount = { rows: replica.rows, bytes: replica.bytes };
  for (const { at, row, id } of locks.entries.values()) {
    const document = stored(at);
    total = minus(total, growthOf({ before: undefined, change: { position: at, document } }));
    const entry = document === undefined ? undefined : decodeLockEntry(document);
    const group = rows.ownership.of(row);
    if (group === undefined || entry?.state !== "held" || entry.document === undefined) continue;
    const change = { position: row, document: entry.document ?? undefined };
    rows.reservations.add(id, row, { group, ...growthOf({ before: stored(row), change }) });
  }
  rows.status = "loaded";
  if (rows.ownership.whole === undefined) return;
  rows.groups.set(rows.ownership.whole, total);
  rows.cursor = undefined;
}

/** Adds a record's rows and bytes to the usage counts. Call when the record is sent. */
export function countFlight({ rows, added }: GrowthGuard): void {
  for (const one of added) add(rows, one.group, one);
}

/** Call when the append has ended. Rows that the cursor has not reached are left for the scan to count. */
export function settleFlight({ rows, added }: GrowthGuard, isStored: boolean): void {
  if (!isStored) rows.status = "stale";
  for (const one of added) {
    const isCounted = rows.cursor === undefined || compareBytes(one.position, rows.cursor) < 0;
    if (!isStored || !isCounted) add(rows, one.group, minus(nothing, one));
  }
}

function add({ groups }: OwnedRows, group: string, more: Amount): void {
  groups.set(group, plus(groups.get(group) ?? nothing, more));
}

/** Sets the timer while rows remain to be counted or a prepare is waiting for quota. Called after each step. */
export function armOwnedRows(state: ShardState): Effects {
  const { quotas, owned } = state.wiring.shared;
  if (!quotas.isActive && owned.size === 0) return none;
  const rows = state.appends.flight === undefined ? ownedRows(state) : owned.get(state.config.fragment);
  if (rows === undefined || rows.isArmed) return none;
  const isCounting = rows.status === "new" || (rows.cursor !== undefined && !rows.isSparse);
  if (!isCounting && !rows.hasWaiters) return none;
  rows.isArmed = true;
  return [wake("ownedRows", isCounting ? sliceEveryMs : retryWaitersMs)];
}

export function* ownedRowsPlan(state: ShardState): ReadPlan {
  const { wiring, replica, locks } = state;
  const rows = wiring.shared.owned.get(replica.fragment);
  if (rows?.status === "new")
    yield [...locks.entries.values()].flatMap(({ at, row }) => [
      rowKey(replica.prefix, at),
      rowKey(replica.prefix, row),
    ]);
  if (rows?.cursor !== undefined && !rows.isSparse) yield [sliceFrom(state, rows.cursor, rowsPerSlice)];
}

export function onOwnedRowsTimer(state: ShardState): Effects {
  const { wiring, config } = state;
  const rows = wiring.shared.owned.get(config.fragment);
  if (rows === undefined) return none;
  rows.isArmed = false;
  if (rows.status === "new") load(state, rows);
  if (rows.cursor !== undefined && !rows.isSparse) countSlice(state, rows, rows.cursor);
  if (!rows.hasWaiters) return none;
  rows.hasWaiters = false;
  return [{ kind: "tell", to: config.self, message: { kind: "pump" } }];
}

function countSlice(state: ShardState, rows: OwnedRows, cursor: Position): void {
  rows.cursor = walkSlice(state, sliceFrom(state, cursor, rowsPerSlice), (position, entry, keyLength) => {
    const group = isLockEntry(entry, keyLength + documentStart) ? undefined : rows.ownership.of(position.slice());
    if (group !== undefined) add(rows, group, { rows: 1, bytes: position.length + entry.length - keyLength });
  });
}
