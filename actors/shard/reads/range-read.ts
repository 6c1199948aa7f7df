// Reads one slice of a scan's range in key order, through an index if the filter has one, and decides which rows match.

import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, type Bytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import { positionOfRowKey, rowRange } from "../../../src/data/fragment/layout.js";
import { isLiveRow } from "../../../src/data/fragment/lock-entry.js";
import { type ReadPlan, spanOf } from "../../../src/data/fragment/store.js";
import { runsIntoList } from "../../../src/data/indexes/explain.js";
import type { OpResult, ScanResult } from "../../../src/data/query/exec.js";
import { matches } from "../../../src/data/query/filter.js";
import type { Document } from "../../../src/data/query/query.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { examineWork } from "../../../src/prediction/load/work.js";
import { indexedPlan, indexedRows, weighIndex } from "./indexed-read.js";
import type { SliceJob, WithReads } from "./state.js";

/** The outcome of a slice. `blocked`: the read must wait for a lock or for missing rows. */
export type Progress = OpResult | "more" | "blocked";

/** `last`: the row matches, and no further row is needed. */
type Verdict = "skipped" | "matched" | "last";

/** Whether a scan, ordered or not, may return this stored row. */
export function matchRow(job: SliceJob, position: Position, document: Bytes, timeMs: number): boolean {
  if (!isLiveRow(document, timeMs) || job.isOwn?.(position) === false) return false;
  return job.op.filter === undefined || passesFilter(job, job.extract.from(document, 0, job.budget));
}

export function passesFilter(job: SliceJob, document: Document): boolean {
  const { filter } = job.op;
  if (filter === undefined || matches(filter, document, job.budget)) return true;
  if (job.rowsToSample-- > 0) job.runsIntoList ||= runsIntoList(filter, document);
  return false;
}

/** The reads of `readSlice`. */
export function slicePlan(state: WithReads, job: SliceJob, part: PositionRange, wanted: number): ReadPlan {
  const reverse = isReverse(job);
  const rows = spanOf(rowRange(state.replica.prefix, part), rowsPerSlice(job, wanted), limits.sliceBytes, reverse);
  return indexedPlan(state, job, part, reverse, wanted, [[rows]]);
}

/** A short page without a filter usually needs no more rows than it returns. */
function rowsPerSlice({ op, slices }: SliceJob, wanted: number): number {
  return op.filter === undefined && slices === 0 ? Math.min(wanted, limits.sliceRows) : limits.sliceRows;
}

/** Visits the next rows of `part` and advances the job's range. `wanted` is the number of rows that are still needed. */
export function readSlice(
  state: WithReads,
  job: SliceJob,
  part: PositionRange,
  wanted: number,
  visit: (key: Bytes, value: Bytes) => Verdict,
): "stopped" | "more" | "done" {
  const reverse = isReverse(job);
  const { from, to } = rowRange(state.replica.prefix, part);
  const indexed = indexedRows(state, job, part, reverse, wanted);
  const maxRows = rowsPerSlice(job, wanted);
  let examined = 0;
  let examinedBytes = 0;
  let matched = 0;
  const account = (): void => {
    job.rowsSeen += examined;
    const work = examineWork(examined, examinedBytes, indexed !== undefined);
    state.wiring.load.work?.examined(job.slot, work, examined);
  };
  for (const { key, value } of indexed?.rows ?? state.wiring.store.range(from, to, reverse)) {
    const verdict = visit(key, value);
    if (verdict !== "skipped") matched++;
    examined++;
    examinedBytes += value.length;
    const hasRoom = examined < maxRows && examinedBytes < limits.sliceBytes && !job.budget.shouldYield;
    if (verdict !== "last" && hasRoom) continue;
    account();
    // The cursor is computed once per batch, not per row.
    if (reverse) job.to = positionOfRowKey(key).slice();
    else job.from = afterBytes(positionOfRowKey(key));
    if (indexed === undefined) weighIndex(job, examined, matched);
    return verdict === "last" ? "stopped" : "more";
  }
  account();
  if (indexed?.next === undefined) return advancePast(job, part) ? "more" : "done";
  if (reverse) job.to = indexed.next;
  else job.from = indexed.next;
  return "more";
}

export function isReverse({ op }: SliceJob): boolean {
  return op.op === "scan" && op.reverse;
}

/** Advances the cursor past `part`. Returns true if some of the range remains. */
export function advancePast(job: SliceJob, part: PositionRange): boolean {
  const before = isReverse(job) && compareBytes(part.from, job.from) > 0;
  const after = part.to !== undefined && (job.to === undefined || compareBytes(part.to, job.to) < 0);
  if (before) job.to = part.from;
  else if (after && part.to !== undefined) job.from = part.to;
  return before || after;
}

/** The part of a scan's result that answers `explain`. */
export function examinedBy({ op, rowsSeen, entriesSeen, indexesUsed }: SliceJob): Pick<ScanResult, "examined"> {
  if (op.op !== "scan" || op.explain !== true) return {};
  return { examined: { rows: rowsSeen, entries: entriesSeen, indexes: [...indexesUsed] } };
}
