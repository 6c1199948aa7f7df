// Tracks a replica's row locks and starts recovery of overdue transactions.
// - The stored entries are authoritative (`fragment/lock-entry.ts`). A secondary key lists each one, so that they can
//   be found after a restart or merge.
// - A strong read waits for a write lock, because the transaction may already be committed and visible elsewhere.
// - If no outcome arrives, the coordinator has failed or is partitioned. Routers are then asked repeatedly to resolve
//   the transaction.

import { afterBytes, type Bytes, byteText, compareBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import { type Effect, type Effects, none, type StoreWrite } from "../../../src/base/kernel/effect.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { subjects } from "../../../src/base/names/subjects.js";
import {
  documentStart,
  isRowKey,
  lockIndexKey,
  lockIndexRange,
  positionOfRowKey,
  rowKey,
} from "../../../src/data/fragment/layout.js";
import { decodeLockEntry, isLockEntry, lockModeOf, parseLockPosition } from "../../../src/data/fragment/lock-entry.js";
import { contains } from "../../../src/data/fragment/range.js";
import { isSparse, uncopiedRange } from "../../../src/data/fragment/replica.js";
import type { RowLock, RowLocks } from "../../../src/data/fragment/row-locks.js";
import { type ReadPlan, salvage } from "../../../src/data/fragment/store.js";
import { encodeRowRef, type RowRef, type TransactionId } from "../../../src/data/query/phase.js";
import type { ReadLevel } from "../../../src/data/query/query.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { afterLoad, forReplication } from "../core/loading.js";
import { wake } from "../core/messages.js";
import { applyRules, type Owner, type Rules, untilEmptied } from "../core/owner.js";
import { inFlight, mayServe, type WithLog } from "../log/index.js";
import type { TableRef } from "../services/index.js";
import { shardTuning } from "../tuning.js";

const $locks = Symbol("locks");

export interface WithLocks extends WithLog {
  readonly [$locks]: Locks;
}

interface Locks {
  /** Lock entries by their own position. */
  readonly entries: Map<string, LockedRow>;
  /** Held locks by the position of the row; see `fragment/row-locks.ts`. */
  readonly rows: Map<string, readonly RowLock[]>;
  /** Locks were released in this step, so waiters must be retried. */
  released: boolean;
  isArmed: boolean;
}

interface LockedRow {
  /** Position of the lock entry. */
  readonly at: Position;
  readonly row: Position;
  readonly id: TransactionId;
  /** False for a committed primary lock, which is kept until all participants know the outcome. */
  readonly isHeld: boolean;
  readonly writes: boolean;
  /** When this replica learned of the lock, on the host's monotonic clock. */
  readonly sinceMs: number;
}

function createLocks(): Locks {
  return { entries: new Map(), rows: new Map(), released: false, isArmed: false };
}

/** Followers track locks too. A merge loads those of the neighbour together with its range. */
const rules: Rules<WithLocks, Locks> = {
  entries: { ...untilEmptied, split: dropLocksOutside },
  rows: untilEmptied,
  released: untilEmptied,
  isArmed: untilEmptied,
};

export const locksOwner = {
  create: () => ({ [$locks]: createLocks() }),
  transition: (state, event) => applyRules(state, event, rules, state[$locks], createLocks()),
  timers: {
    recovery: (state, context) =>
      afterLoad(state, recoveryPlan(state), forReplication, context, () => onRecoveryTimer(state)),
  },
} satisfies Owner<WithLocks>;

/** All lock entries, by their own position. */
export function lockEntries(state: WithLocks): ReadonlyMap<string, LockedRow> {
  return state[$locks].entries;
}

/** The held locks, by the position of the row. */
export function heldLocks(state: WithLocks): RowLocks {
  return state[$locks].rows;
}

const { recoverAfterMs, checkIntervalMs, maxRecoveries } = shardTuning.locks;

/** Tracks the lock entries in `writes`. The returned writes belong to the same commit. */
export function noteLocks(state: WithLocks, writes: readonly StoreWrite[]): StoreWrite[] {
  const { [$locks]: locks, replica } = state;
  const noted: StoreWrite[] = [];
  for (const { key, value } of writes) {
    if (!isRowKey(key)) continue;
    const position = positionOfRowKey(key);
    if (value !== undefined && isLockEntry(value, documentStart)) {
      add(state, position, lockModeOf(value, documentStart));
      noted.push({ key: lockIndexKey(replica.prefix, position), value: emptyBytes });
    } else if (value === undefined && locks.entries.has(byteText(position))) {
      remove(state, position);
      noted.push({ key: lockIndexKey(replica.prefix, position), value: undefined });
    }
  }
  return noted;
}

/** Like `noteLocks`, for the lock entries among rows that arrive as files. */
export function adoptLocks(
  state: WithLocks,
  entries: readonly Pick<LockedRow, "at" | "isHeld" | "writes">[],
): StoreWrite[] {
  for (const entry of entries) add(state, entry.at, entry);
  return entries.map(({ at }) => ({ key: lockIndexKey(state.replica.prefix, at), value: emptyBytes }));
}

function add(state: WithLocks, at: Position, { isHeld, writes }: ReturnType<typeof lockModeOf>): void {
  remove(state, at);
  const { [$locks]: locks } = state;
  const position = at.slice();
  const { row, id } = parseLockPosition(position);
  locks.entries.set(byteText(position), { at: position, row, id, isHeld, writes, sinceMs: state.stepAtMs });
  if (!isHeld) return;
  const name = byteText(row);
  locks.rows.set(name, [...(locks.rows.get(name) ?? []), { id, writes }]);
}

function remove({ [$locks]: locks }: WithLocks, position: Position): void {
  const name = byteText(position);
  const known = locks.entries.get(name);
  if (known === undefined) return;
  locks.entries.delete(name);
  if (!known.isHeld) return;
  locks.released = true;
  const row = byteText(known.row);
  const holds = locks.rows.get(row) ?? [];
  const left = holds.filter(({ id }) => id !== known.id);
  invariant(left.length === holds.length - 1, "each prepared entry has exactly one lock");
  if (left.length === 0) locks.rows.delete(row);
  else locks.rows.set(row, left);
}

/** Loads the stored locks in `range` when the replica opens or grows. */
export function loadLocks(state: WithLocks, range: PositionRange): void {
  const { replica, wiring } = state;
  const { from, to } = lockIndexRange(replica.prefix, range);
  for (const { key } of wiring.store.range(from, to, false)) {
    const position = positionOfRowKey(key).slice();
    const value = storedEntry(state, position);
    // The secondary key may have outlived its entry.
    if (value === undefined || !isLockEntry(value, documentStart)) continue;
    add(state, position, lockModeOf(value, documentStart));
  }
}

/** Damage among rows that a copy has yet to compare does not stop the node. It makes the copy compare all of them. */
function storedEntry({ replica, wiring: { store } }: WithLocks, position: Position): Bytes | undefined {
  const key = rowKey(replica.prefix, position);
  const uncopied = replica.copying ? uncopiedRange(replica) : undefined;
  if (uncopied === undefined || !contains(uncopied, position)) return store.get(key);
  const [entry] = salvage(store, { from: key, to: afterBytes(key) });
  if (entry?.value.length !== 0) return entry?.value;
  replica.baselines = [];
  return undefined;
}

/** Drops the locks that a split has given to the neighbour. */
function dropLocksOutside(state: WithLocks): undefined {
  const { range } = state.replica;
  for (const { at, row } of [...state[$locks].entries.values()]) if (!contains(range, row)) remove(state, at);
}

/** Whether a read of this row has to wait here, or to ask the primary. */
export function lockedFor(state: WithLocks, position: Position, read: ReadLevel): boolean {
  const { rows } = state[$locks];
  if (rows.size === 0 || read.level === "any") return false;
  return rows.get(byteText(position))?.some(({ writes }) => writes) === true;
}

/** The portion of `part` before the first write lock, or undefined if that portion is empty. */
export function unlockedPart(
  { [$locks]: locks }: WithLocks,
  part: PositionRange,
  read: ReadLevel,
  reverse: boolean,
): PositionRange | undefined {
  if (locks.rows.size === 0 || read.level === "any") return part;
  let nearest: Position | undefined;
  for (const { row, writes } of locks.entries.values()) {
    if (!writes || !contains(part, row)) continue;
    if (nearest === undefined || compareBytes(row, nearest) < 0 !== reverse) nearest = row;
  }
  if (nearest === undefined) return part;
  if (!reverse) return compareBytes(nearest, part.from) <= 0 ? undefined : { from: part.from, to: nearest };
  const after = afterBytes(nearest);
  return part.to !== undefined && compareBytes(after, part.to) >= 0 ? undefined : { from: after, to: part.to };
}

/** Wakes waiters and schedules the check for overdue transactions. Called after each step. */
export function armLocks(state: WithLocks): Effects {
  const { [$locks]: locks, mode, config } = state;
  // A commit becomes visible in the next step.
  const effects: Effects = locks.released ? [{ kind: "tell", to: config.self, message: { kind: "pulled" } }] : none;
  locks.released = false;
  if (locks.isArmed || locks.entries.size === 0 || mode.kind !== "serving") return effects;
  locks.isArmed = true;
  return [...effects, wake("recovery", checkIntervalMs)];
}

function homeIn({ replica, wiring }: WithLocks, entry: Position): RowRef | undefined {
  const value = wiring.store.get(rowKey(replica.prefix, entry));
  return value === undefined ? undefined : decodeLockEntry(value.subarray(documentStart))?.home;
}

function recoveryPlan({ [$locks]: locks, replica, stepAtMs }: WithLocks): ReadPlan {
  const overdue = [...locks.entries.values()].filter(({ sinceMs }) => stepAtMs - sinceMs >= recoverAfterMs);
  return [overdue.map(({ at }) => rowKey(replica.prefix, at))];
}

function onRecoveryTimer(state: WithLocks): Effects {
  const { [$locks]: locks, mode, tickets, stepAtMs, config } = state;
  locks.isArmed = false;
  if (mode.kind !== "serving") return none;
  const { name: table, id: tableId } = config.table;
  const overdue = new Map<TransactionId, { readonly home: RowRef; readonly rows: RowRef[] }>();
  for (const { at, id, row, sinceMs } of locks.entries.values()) {
    if (stepAtMs - sinceMs < recoverAfterMs) continue;
    const home = overdue.get(id)?.home ?? homeIn(state, at);
    if (home === undefined) continue;
    const one = overdue.get(id) ?? { home, rows: [] };
    one.rows.push({ table, tableId, position: row });
    overdue.set(id, one);
    if (overdue.size >= maxRecoveries) break;
  }
  return [...overdue].map(([id, { home, rows }]): Effect => {
    const body = { id, home: encodeRowRef(home), rows: rows.map(encodeRowRef) };
    return { kind: "ask", subject: subjects.settle, body, timeoutMs: 1000, ticket: tickets.next() };
  });
}

/** Whether the replica is primary and has no locks; with `table`, none that involve that table. */
export function isQuiet(state: WithLocks, nowMs: number, table?: TableRef): boolean {
  if (mayServe(state, nowMs) !== "now") return false;
  if (table !== undefined) return !dependsOn(state, table);
  return !isPreparing(state) && [...state[$locks].entries.values()].every(({ isHeld }) => !isHeld);
}

/** Whether the record in flight takes locks. */
function isPreparing(state: WithLocks): boolean {
  return inFlight(state)?.answers.some(({ result }) => result.op === "write" && result.vote?.state === "held") === true;
}

/** Whether a transaction with a lock entry here may still need `table` to find its outcome. */
function dependsOn(state: WithLocks, table: TableRef): boolean {
  const { [$locks]: locks, replica, wiring, config } = state;
  // A partially copied replica has not seen all of its locks yet.
  if (isSparse(replica)) return true;
  // This includes commit records, which stay until all other rows know the outcome.
  if (config.table.name === table.name) return isPreparing(state) || locks.entries.size > 0;
  const isInTable = (place: RowRef): boolean => place.table === table.name && place.tableId === table.id;
  return [...locks.entries.values()].some(({ at, isHeld }) => {
    if (!isHeld) return false;
    const stored = wiring.store.get(rowKey(replica.prefix, at));
    const entry = stored === undefined ? undefined : decodeLockEntry(stored.subarray(documentStart));
    return entry === undefined || isInTable(entry.home) || entry.others?.some(isInTable) === true;
  });
}
