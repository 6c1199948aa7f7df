// Deletes expired rows in the background; readers already ignore them. When a row may have expired, the primary scans
// in batches and logs a bounded number of ordinary deletions per record. A flag in the store marks tables that have
// rows with a TTL, so that other tables are never scanned.

import { limits } from "../../../src/base/config/limits.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none, type StoreWrite } from "../../../src/base/kernel/effect.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import { documentStart, hasExpiryKey, isRowKey, rowKey } from "../../../src/data/fragment/layout.js";
import { isLockEntry } from "../../../src/data/fragment/lock-entry.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { RowWrite } from "../../../src/data/fragment/row-write.js";
import type { ReadPlan } from "../../../src/data/fragment/store.js";
import type { Position } from "../../../src/data/table/table.js";
import { sliceFrom, walkSlice } from "../core/rows.js";
import type { BackgroundJob } from "../core/scheduler.js";
import { isDiskFull } from "../core/shard.js";
import { timeMs } from "../core/time.js";
import { forgetExpiredClaims } from "../indexes/index.js";
import { lockEntries, noteLocks } from "../locks/index.js";
import { shardTuning } from "../tuning.js";
import { $ttl, type WithUpkeep } from "./state.js";

const { rowsPerSlice, sliceEveryMs, deletionsEveryMs } = shardTuning.expiry;

/** Tracks TTLs and locks in `writes`. The returned writes belong to the same commit. */
export function trackTtlAndLocks(state: WithUpkeep, writes: readonly StoreWrite[]): StoreWrite[] {
  let earliestMs = Number.POSITIVE_INFINITY;
  let locks = lockEntries(state).size > 0;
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

export function trackExpiry({ [$ttl]: ttl, replica }: WithUpkeep, earliestMs: number): StoreWrite[] {
  ttl.dueMs = Math.min(ttl.dueMs, earliestMs);
  ttl.aheadMs = Math.min(ttl.aheadMs, earliestMs);
  if (ttl.isMarked) return [];
  ttl.isMarked = true;
  return [{ key: hasExpiryKey(replica.prefix), value: emptyBytes }];
}

/** Makes a scan due at once if the table has rows with a TTL. */
export function restartTtlScan({ [$ttl]: ttl, replica, wiring }: WithUpkeep): undefined {
  ttl.isMarked ||= wiring.store.get(hasExpiryKey(replica.prefix)) !== undefined;
  ttl.dueMs = ttl.isMarked ? 0 : Number.POSITIVE_INFINITY;
}

/** Finds expired rows. The next record deletes them. */
export const expiryJob: BackgroundJob<WithUpkeep> = {
  name: "ttl",
  delayMs(state) {
    const { [$ttl]: ttl, stepAtMs } = state;
    const isBusy = ttl.cursor !== undefined || ttl.found.length > 0;
    if (state.mode.kind !== "serving" || (!isBusy && ttl.dueMs === Number.POSITIVE_INFINITY)) return undefined;
    if (isBusy) return sliceEveryMs;
    return Math.max(sliceEveryMs, ttl.dueMs - timeMs(state, stepAtMs), ttl.restUntilMs - stepAtMs);
  },
  // A new row may expire before all others.
  mayAdvance: true,
  plan: ttlPlan,
  run: continueScan,
};

/** The reads of `continueScan`, and of the deletions that follow it. */
function* ttlPlan(state: WithUpkeep): ReadPlan {
  const { [$ttl]: ttl, replica, stepAtMs } = state;
  if (state.mode.kind !== "serving" || isSparse(replica)) return;
  const cursor = isScanDue(state, stepAtMs) ? replica.range.from : ttl.cursor;
  if (cursor !== undefined && ttl.found.length < rowsPerSlice) yield [sliceFrom(state, cursor, rowsPerSlice)];
  yield ttl.found.slice(0, limits.expiredRowsPerRecord).map((position) => rowKey(replica.prefix, position));
}

function isScanDue(state: WithUpkeep, nowMs: number): boolean {
  const { cursor, found, dueMs, restUntilMs } = state[$ttl];
  return cursor === undefined && found.length === 0 && dueMs <= timeMs(state, nowMs) && restUntilMs <= nowMs;
}

function continueScan(state: WithUpkeep, { nowMs }: Context): Effects {
  const { [$ttl]: ttl } = state;
  if (state.mode.kind !== "serving" || isSparse(state.replica)) return none;
  if (isScanDue(state, nowMs)) {
    forgetExpiredClaims(state);
    ttl.cursor = state.replica.range.from;
    ttl.aheadMs = Number.POSITIVE_INFINITY;
  }
  if (ttl.cursor !== undefined && ttl.found.length < rowsPerSlice) findExpired(state, ttl.cursor, nowMs);
  return none;
}

function findExpired(state: WithUpkeep, cursor: Position, nowMs: number): void {
  const { [$ttl]: ttl } = state;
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
export function takeExpired(state: WithUpkeep, nowMs: number): readonly Position[] {
  const { [$ttl]: ttl, replica } = state;
  if (!hasExpiredRows(state, nowMs) || isSparse(replica)) return [];
  ttl.deleteAtMs = nowMs + deletionsEveryMs;
  return ttl.found.splice(0, limits.expiredRowsPerRecord);
}

export function hasExpiredRows(state: WithUpkeep, nowMs: number): boolean {
  return state[$ttl].found.length > 0 && state[$ttl].deleteAtMs <= nowMs && !isDiskFull(state);
}
