// Repairs a fragment's row and byte counts. The primary counts in batches and logs the difference in a checkpoint. All
// replicas derive their counts from the same log, so closing one of them would not help.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type FragmentRecord, noChanges } from "../../../src/data/fragment/record.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { adjustCount, sliceFrom, walkSlice } from "../core/rows.js";
import { type BackgroundJob, reschedule } from "../core/scheduler.js";
import { submitMark } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { resetUsage } from "./quota-usage.js";
import { $counts, $ttl, type WithUpkeep } from "./state.js";

const { rowsPerSlice, sliceEveryMs } = shardTuning.recounts;

export function startRecount(state: WithUpkeep): void {
  state[$counts].recount = { cursor: state.replica.range.from, rows: 0, bytes: 0 };
  reschedule(state, "recount");
}

/**
 * Call when a primary opens or its range changes. Version 0.2 could miscount both halves of a split in a table with
 * TTL (see `log/stale-deletions.ts`), and the store does not show whether it did.
 */
export function recountIfSuspect(state: WithUpkeep): undefined {
  const { [$ttl]: ttl, assignment, replica } = state;
  const wasReshaped = assignment.reshaped === true || replica.cut !== undefined || replica.joined !== undefined;
  if (state[$counts].recount !== undefined || (ttl.isMarked && wasReshaped)) startRecount(state);
}

/** Counts the rows again if their counts are suspect or implausible. */
export const recountJob: BackgroundJob<WithUpkeep> = {
  name: "recount",
  update(state) {
    const { rows, bytes } = state.replica;
    const isPlausible = rows === 0 ? bytes === 0 : rows > 0 && bytes > 0;
    if (!isPlausible && state.mode.kind === "serving" && state[$counts].recount === undefined) startRecount(state);
  },
  delayMs: (state) =>
    state.mode.kind === "serving" && state[$counts].recount !== undefined && !isSparse(state.replica)
      ? sliceEveryMs
      : undefined,
  plan(state) {
    const cursor = state[$counts].recount?.cursor;
    return cursor === undefined ? [] : [[sliceFrom(state, cursor, rowsPerSlice)]];
  },
  run(state) {
    const { recount } = state[$counts];
    if (recount?.cursor === undefined || isSparse(state.replica)) return none;
    recount.cursor = walkSlice(state, sliceFrom(state, recount.cursor, rowsPerSlice), (position, entry, keyLength) => {
      recount.rows++;
      recount.bytes += position.length + entry.length - keyLength;
    });
    return none;
  },
};

/** Adjusts a running recount for the record's changes. Call before `record` is applied. */
export function recountChanges(state: WithUpkeep, record: FragmentRecord): void {
  const { replica } = state;
  const { recount } = state[$counts];
  if (recount === undefined) return;
  adjustCount(state, recount, { from: replica.range.from, to: recount.cursor ?? replica.range.to }, record.changes);
  // Quota usage may have been derived from the wrong counts.
  if (record.kind === "checkpoint" && (record.rowsDelta !== 0 || record.bytesDelta !== 0)) resetUsage(state);
}

/** Appends the correction if a finished recount calls for one. The recount ends once the counts agree. */
export function correctCounts(state: WithUpkeep, epoch: number, context: Context): Effects | undefined {
  const { replica } = state;
  const { recount } = state[$counts];
  if (recount === undefined || recount.cursor !== undefined) return undefined;
  const deltas = { rowsDelta: recount.rows - replica.rows, bytesDelta: recount.bytes - replica.bytes };
  if (deltas.rowsDelta === 0 && deltas.bytesDelta === 0) {
    state[$counts].recount = undefined;
    return undefined;
  }
  return [
    { kind: "log", level: "warn", event: "countsWrong", fields: { fragment: replica.fragment, ...deltas } },
    ...submitMark(state, "checkpoint", epoch, replica.seq, context, { ...noChanges, ...deltas }),
  ];
}
