// Repairs a fragment's row and byte counts. The primary counts in batches and logs the difference in a checkpoint. All
// replicas derive their counts from the same log, so closing one of them would not help.

import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import { type FragmentRecord, noChanges } from "../../src/data/fragment/record.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import type { ReadPlan } from "../../src/data/fragment/store.js";
import { submitMark } from "./control-records.js";
import { adjustCount } from "./row-count.js";
import { sliceFrom, walkSlice } from "./row-slices.js";
import type { ShardState } from "./state.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { rowsPerSlice, sliceEveryMs } = shardTuning.recounts;

export function startRecount(state: ShardState): void {
  state.recount = { cursor: state.replica.range.from, rows: 0, bytes: 0, isArmed: false };
}

/**
 * Call when a primary opens or its range changes. Version 0.2 could miscount both halves of a split in a table with
 * TTL (see `stale-deletions.ts`), and the store does not show whether it did.
 */
export function recountIfSuspect(state: ShardState): undefined {
  const { ttl, assignment, replica, recount } = state;
  const wasReshaped = assignment.reshaped === true || replica.cut !== undefined || replica.joined !== undefined;
  if (recount !== undefined || (ttl.isMarked && wasReshaped)) startRecount(state);
}

/** Starts a recount if the counts are implausible, and schedules its next batch. Called after each step. */
export function armRecount(state: ShardState): Effects {
  if (state.mode.kind !== "serving") return none;
  const { rows, bytes } = state.replica;
  const isPlausible = rows === 0 ? bytes === 0 : rows > 0 && bytes > 0;
  if (!isPlausible && state.recount === undefined) startRecount(state);
  if (state.recount === undefined || state.recount.isArmed || isSparse(state.replica)) return none;
  state.recount.isArmed = true;
  return [wake("recount", sliceEveryMs)];
}

export function recountPlan(state: ShardState): ReadPlan {
  const cursor = state.recount?.cursor;
  return cursor === undefined ? [] : [[sliceFrom(state, cursor, rowsPerSlice)]];
}

export function onRecountTimer(state: ShardState): void {
  const { recount, replica } = state;
  if (recount === undefined) return;
  recount.isArmed = false;
  if (recount.cursor === undefined || isSparse(replica)) return;
  recount.cursor = walkSlice(state, sliceFrom(state, recount.cursor, rowsPerSlice), (position, entry, keyLength) => {
    recount.rows++;
    recount.bytes += position.length + entry.length - keyLength;
  });
}

/** Adjusts a running recount for the record's changes. Call before `record` is applied. */
export function recountChanges(state: ShardState, record: FragmentRecord): void {
  const { recount, replica, wiring } = state;
  if (recount === undefined) return;
  adjustCount(state, recount, { from: replica.range.from, to: recount.cursor ?? replica.range.to }, record.changes);
  // Quota usage may have been derived from the wrong counts.
  if (record.kind === "checkpoint" && (record.rowsDelta !== 0 || record.bytesDelta !== 0))
    wiring.shared.owned.delete(replica.fragment);
}

/** Appends the correction if a finished recount calls for one. The recount ends once the counts agree. */
export function correctCounts(state: ShardState, epoch: number, context: Context): Effects | undefined {
  const { recount, replica } = state;
  if (recount === undefined || recount.cursor !== undefined) return undefined;
  const deltas = { rowsDelta: recount.rows - replica.rows, bytesDelta: recount.bytes - replica.bytes };
  if (deltas.rowsDelta === 0 && deltas.bytesDelta === 0) {
    state.recount = undefined;
    return undefined;
  }
  return [
    { kind: "log", level: "warn", event: "countsWrong", fields: { fragment: replica.fragment, ...deltas } },
    ...submitMark(state, "checkpoint", epoch, replica.seq, context, { ...noChanges, ...deltas }),
  ];
}
