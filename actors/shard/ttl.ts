// Deletes expired rows in the background; readers already ignore them. When a row may have expired, the primary scans
// in batches and logs a bounded number of ordinary deletions per record. A flag in the store marks tables that have
// rows with a TTL, so that other tables are never scanned.

import { limits } from "../../src/base/config/limits.js";
import { emptyBytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none, type StoreWrite } from "../../src/base/kernel/effect.js";
import { expiryOf } from "../../src/data/fragment/expiry.js";
import { documentStart, hasExpiryKey, isRowKey, rowKey } from "../../src/data/fragment/layout.js";
import { isLockEntry } from "../../src/data/fragment/lock-entry.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import { RowWrite } from "../../src/data/fragment/row-write.js";
import type { ReadPlan } from "../../src/data/fragment/store.js";
import type { Position } from "../../src/data/table/table.js";
import { isDiskFull } from "./disk-space.js";
import { noteLocks } from "./locks.js";
import { sliceFrom, walkSlice } from "./row-slices.js";
import type { ShardState } from "./state.js";
import { timeMs } from "./time.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { rowsPerSlice, sliceEveryMs, deletionsEveryMs } = shardTuning.expiry;
/** Timers hold 2^31 ms at most, and a row may live longer. */
const longestTimerMs = 86_400_000;

/** Tracks TTLs and locks in `writes`. The returned writes belong to the same commit. */
export function trackTtlAndLocks(state: ShardState, writes: readonly StoreWrite[]): StoreWrite[] {
  let earliestMs = Number.POSITIVE_INFINITY;
  let locks = state.locks.entries.size > 0;
  for (const write of writes) {
    const bytes = write instanceof RowWrite ? write.document : write.value;
    if (bytes === undefined || !isRowKey(write.key)) continue;
    const start = write instanceof RowWrite ? 0 : documentStart;
    const expiresMs = expiryOf(bytes, start);
    if (isLockEntry(bytes, start)) locks = true;
    else if (expiresMs < earliestMs) earliestMs = expiresMs;
  }
  const noted = earliestMs === Number.POSITIVE_INFINITY ? [] : trackExpiry(state, earliestMs);
  return locks ? [...noted, ...noteLocks(state, writes)] : noted;
}

function trackExpiry({ ttl, replica }: ShardState, earliestMs: number): StoreWrite[] {
  ttl.dueMs = Math.min(ttl.dueMs, earliestMs);
  ttl.aheadMs = Math.min(ttl.aheadMs, earliestMs);
  if (ttl.isMarked) return [];
  ttl.isMarked = true;
  return [{ key: hasExpiryKey(replica.prefix), value: emptyBytes }];
}

/** Makes a scan due at once if the table has rows with a TTL. */
export function restartTtlScan({ ttl, replica, wiring }: ShardState): undefined {
  ttl.isMarked ||= wiring.store.get(hasExpiryKey(replica.prefix)) !== undefined;
  ttl.dueMs = ttl.isMarked ? 0 : Number.POSITIVE_INFINITY;
}

/** Sets the timer for the next expiry scan or deletion. */
export function armTtlScan(state: ShardState): Effects {
  const { ttl, stepAtMs } = state;
  const isIdle = ttl.dueMs === Number.POSITIVE_INFINITY && ttl.cursor === undefined && ttl.found.length === 0;
  if (isIdle || state.mode.kind !== "serving") return none;
  const dueInMs = ttl.dueMs - timeMs(state, stepAtMs);
  const isBusy = ttl.cursor !== undefined || ttl.found.length > 0;
  const afterMs = isBusy ? sliceEveryMs : Math.max(sliceEveryMs, dueInMs, ttl.restUntilMs - stepAtMs);
  if (stepAtMs + afterMs >= ttl.wakeAtMs) return none;
  ttl.wakeAtMs = stepAtMs + afterMs;
  return [wake("ttl", Math.min(afterMs, longestTimerMs))];
}

/** The reads of `onTtlTimer`, and of the deletions that follow it. */
export function* ttlPlan(state: ShardState): ReadPlan {
  const { ttl, replica, stepAtMs } = state;
  if (state.mode.kind !== "serving" || isSparse(replica)) return;
  const cursor = isScanDue(state, stepAtMs) ? replica.range.from : ttl.cursor;
  if (cursor !== undefined && ttl.found.length < rowsPerSlice) yield [sliceFrom(state, cursor, rowsPerSlice)];
  yield ttl.found.slice(0, limits.expiredRowsPerRecord).map((position) => rowKey(replica.prefix, position));
}

function isScanDue(state: ShardState, nowMs: number): boolean {
  const { cursor, found, dueMs, restUntilMs } = state.ttl;
  return cursor === undefined && found.length === 0 && dueMs <= timeMs(state, nowMs) && restUntilMs <= nowMs;
}

/** Continues the scan. The caller then builds the next record. */
export function onTtlTimer(state: ShardState, { nowMs }: Context): void {
  const { ttl } = state;
  ttl.wakeAtMs = Number.POSITIVE_INFINITY;
  if (state.mode.kind !== "serving" || isSparse(state.replica)) return;
  if (isScanDue(state, nowMs)) {
    state.claims.expired = [];
    ttl.cursor = state.replica.range.from;
    ttl.aheadMs = Number.POSITIVE_INFINITY;
  }
  if (ttl.cursor !== undefined && ttl.found.length < rowsPerSlice) findExpired(state, ttl.cursor, nowMs);
}

function findExpired(state: ShardState, cursor: Position, nowMs: number): void {
  const { ttl } = state;
  const now = timeMs(state, nowMs);
  ttl.cursor = walkSlice(state, sliceFrom(state, cursor, rowsPerSlice), (position, entry, keyLength) => {
    const start = keyLength + documentStart;
    const expiresMs = isLockEntry(entry, start) ? Number.POSITIVE_INFINITY : expiryOf(entry, start);
    if (expiresMs <= now) ttl.found.push(position.slice());
    // Expired rows count too: a lock, a full record or a failed append may prevent their deletion.
    ttl.aheadMs = Math.min(ttl.aheadMs, expiresMs);
  });
  if (ttl.cursor !== undefined) return;
  ttl.dueMs = ttl.aheadMs;
  ttl.restUntilMs = nowMs + limits.expiryScanIntervalMs;
}

/** Candidates for deletion in the next record. The batch rechecks their expiry. */
export function takeExpired(state: ShardState, nowMs: number): readonly Position[] {
  const { ttl, replica } = state;
  if (!hasExpiredRows(state, nowMs) || isSparse(replica)) return [];
  ttl.deleteAtMs = nowMs + deletionsEveryMs;
  return ttl.found.splice(0, limits.expiredRowsPerRecord);
}

export function hasExpiredRows(state: ShardState, nowMs: number): boolean {
  return state.ttl.found.length > 0 && state.ttl.deleteAtMs <= nowMs && !isDiskFull(state);
}
