// Counts, on the primary, the rows and bytes of each client group that has a quota.
// - Counts are neither stored nor copied. A new primary derives them from the rows, so they are correct after a split,
//   merge, move, restart or a primary of an older version.
// - A record counts from when it is sent, and counting restarts if it is not stored.
// - Transaction entries are not counted. A prepared transaction reserves what its commit will add.

import { type Bytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Amount, minus, nothing, plus } from "../../../src/control/quota/amount.js";
import type { Growth } from "../../../src/control/quota/meter.js";
import type { Ownership } from "../../../src/control/quota/ownership.js";
import { Reservations as QuotaReservations } from "../../../src/control/quota/reservations.js";
import { withoutExpiry } from "../../../src/data/fragment/expiry.js";
import { documentStart, rowKey } from "../../../src/data/fragment/layout.js";
import { decodeLockEntry, isLockEntry } from "../../../src/data/fragment/lock-entry.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { growthOf, type QuotaCheck, type Replacement } from "../../../src/data/fragment/row-growth.js";
import type { ReadPlan } from "../../../src/data/fragment/store.js";
import type { Position } from "../../../src/data/table/table.js";
import { sliceFrom, walkSlice } from "../core/rows.js";
import { type BackgroundJob, reschedule } from "../core/scheduler.js";
import { lockEntries } from "../locks/index.js";
import { inFlight } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { $counts, type OwnedRows, type WithUpkeep } from "./state.js";

const { rowsPerSlice, sliceEveryMs, retryWaitersMs } = shardTuning.quotaCounts;

/** Returns the usage counts, resetting them if they are outdated. Call only while no append is outstanding. */
function ownedRows(state: WithUpkeep): OwnedRows | undefined {
  const { wiring, config, replica, mode } = state;
  const { quotas } = wiring;
  const known = state[$counts].usage;
  const ownership = quotas.isActive ? quotas.ownershipOf(config.table) : undefined;
  if (ownership === undefined || mode.kind !== "serving") {
    // Until the leader receives the next report, these rows count both here and at their next primary.
    if (known !== undefined) quotas.isUrgent = true;
    resetUsage(state);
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
        reservations: new QuotaReservations(),
        status: "new",
        hasWaiters: known?.hasWaiters ?? false,
        cursor: replica.range.from,
      };
  if (rows !== known) {
    state[$counts].usage = rows;
    wiring.reports.setQuotaUsage(config.fragment, rows);
    reschedule(state, "ownedRows");
  }
  // Without locks this reads nothing from the store. Repeating it picks up corrections of the replica's totals.
  if (lockEntries(state).size === 0) load(state, rows);
  return rows;
}

/** Returns the usage counts for the next write batch. All earlier records must be stored and applied. */
function loadedRows(state: WithUpkeep): OwnedRows | undefined {
  const rows = ownedRows(state);
  if (rows?.status === "new") load(state, rows);
  return rows;
}

/** Restores the reservations of prepared transactions. A table with a single owner needs no further counting. */
function load(state: WithUpkeep, rows: OwnedRows): void {
  const { replica, wiring } = state;
  const stored = (position: Position): Bytes | undefined =>
    wiring.store.get(rowKey(replica.prefix, position))?.subarray(documentStart);
  let total: Amount = { rows: replica.rows, bytes: replica.bytes };
  for (const { at, row, id } of lockEntries(state).values()) {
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

/** Counts a record that is being sent, and returns the function to call when its append has ended. */
export function countFlight({ rows, added }: GrowthGuard): (isStored: boolean) => void {
  for (const one of added) add(rows, one.group, one);
  return (isStored) => {
    if (!isStored) rows.status = "stale";
    for (const one of added) {
      // Rows that the cursor has not reached are left for the scan to count.
      const isCounted = rows.cursor === undefined || compareBytes(one.position, rows.cursor) < 0;
      if (!isStored || !isCounted) add(rows, one.group, minus(nothing, one));
    }
  };
}

function add({ groups }: OwnedRows, group: string, more: Amount): void {
  groups.set(group, plus(groups.get(group) ?? nothing, more));
}

/** Makes the counting start again. */
export function resetUsage(state: WithUpkeep): undefined {
  state[$counts].usage = undefined;
  state.wiring.reports.setQuotaUsage(state.config.fragment, undefined);
}

/** Counts the rows, and retries prepares that wait for quota. */
export const usageJob: BackgroundJob<WithUpkeep> = {
  name: "ownedRows",
  update(state) {
    const isNeeded = state.wiring.quotas.isActive || state[$counts].usage !== undefined;
    if (isNeeded && inFlight(state) === undefined) ownedRows(state);
  },
  delayMs({ [$counts]: { usage } }) {
    if (usage === undefined) return undefined;
    if (usage.status === "new" || (usage.cursor !== undefined && !usage.isSparse)) return sliceEveryMs;
    return usage.hasWaiters ? retryWaitersMs : undefined;
  },
  plan: ownedRowsPlan,
  run: countMore,
};

function* ownedRowsPlan(state: WithUpkeep): ReadPlan {
  const { replica } = state;
  const rows = state[$counts].usage;
  if (rows?.status === "new")
    yield [...lockEntries(state).values()].flatMap(({ at, row }) => [
      rowKey(replica.prefix, at),
      rowKey(replica.prefix, row),
    ]);
  if (rows?.cursor !== undefined && !rows.isSparse) yield [sliceFrom(state, rows.cursor, rowsPerSlice)];
}

function countMore(state: WithUpkeep): Effects {
  const rows = state[$counts].usage;
  if (rows === undefined) return none;
  if (rows.status === "new") load(state, rows);
  if (rows.cursor !== undefined && !rows.isSparse) countSlice(state, rows, rows.cursor);
  if (!rows.hasWaiters) return none;
  rows.hasWaiters = false;
  return [{ kind: "tell", to: state.config.self, message: { kind: "pump" } }];
}

function countSlice(state: WithUpkeep, rows: OwnedRows, cursor: Position): void {
  rows.cursor = walkSlice(state, sliceFrom(state, cursor, rowsPerSlice), (position, entry, keyLength) => {
    const group = isLockEntry(entry, keyLength + documentStart) ? undefined : rows.ownership.of(position.slice());
    if (group !== undefined) add(rows, group, { rows: 1, bytes: position.length + entry.length - keyLength });
  });
}

interface OwnedGrowth extends Growth {
  readonly position: Position;
}

/** Checks the rows and bytes that the next record adds against the storage quotas. */
export interface GrowthGuard extends QuotaCheck {
  readonly rows: OwnedRows;
  readonly added: OwnedGrowth[];
}

/** Charges each row of a write batch to the group that owns it. Returns undefined if no quota covers this table. */
export function growthGuard(state: WithUpkeep): GrowthGuard | undefined {
  const { quotas } = state.wiring;
  const rows = quotas.isActive ? loadedRows(state) : undefined;
  if (rows === undefined) return undefined;
  const { ownership, reservations } = rows;
  const added: OwnedGrowth[] = [];
  return {
    rows,
    added,
    admit(requestId, written) {
      const owned = ownedGrowth(ownership, written);
      const refused = quotas.admit(requestId, owned, state.stepAtMs);
      if (refused === undefined) added.push(...owned);
      return refused;
    },
    reserve(id, intents) {
      // A prepare that spans records has reserved everything with its first one.
      const owned = ownedGrowth(ownership, intents).filter(({ position }) => !reservations.has(id, position));
      const verdict = quotas.reserve(id, state.config.fragment, owned, state.stepAtMs);
      if (verdict === "wait") rows.hasWaiters = true;
      if (verdict === undefined) for (const one of owned) reservations.add(id, one.position, one);
      return verdict;
    },
    release(id, released) {
      quotas.settle(reservations.release(id, released));
    },
    count(written) {
      const owned = ownedGrowth(ownership, written);
      added.push(...owned);
      quotas.settle(owned);
    },
  };
}

function ownedGrowth(ownership: Ownership, written: readonly Replacement[]): readonly OwnedGrowth[] {
  return written.flatMap((one) => {
    const { position } = one.change;
    const group = ownership.of(position);
    return group === undefined ? [] : { position, group, ...growthOf(one), exemptBytes: expiryBytesAdded(one) };
  });
}

/** Giving an existing row a TTL frees space later, so it is allowed even when the quota is exhausted. */
function expiryBytesAdded({ before, change: { document } }: Replacement): number {
  if (before === undefined || document === undefined || document.length <= before.length) return 0;
  return withoutExpiry(document).length <= withoutExpiry(before).length ? document.length - before.length : 0;
}
