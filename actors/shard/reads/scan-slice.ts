// Executes one slice of a scan or aggregate. `read.ts` decides whether and when it runs.

import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { documentStart, positionOfRowKey, readRow, rowRange } from "../../../src/data/fragment/layout.js";
import { isLiveRow } from "../../../src/data/fragment/lock-entry.js";
import { projectBytes } from "../../../src/data/fragment/project-row.js";
import { type ReadPlan, walk } from "../../../src/data/fragment/store.js";
import { addRow, encodeGroups, type Groups } from "../../../src/data/query/aggregate.js";
import { type OpResult, type ScanOp, scanRowBytes } from "../../../src/data/query/exec.js";
import { usesKey } from "../../../src/data/query/grouping.js";
import { createProjection } from "../../../src/data/query/projection.js";
import { keyOfPosition } from "../../../src/data/table/key.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { examineWork } from "../../../src/prediction/load/work.js";
import { indexedRows, weighIndex } from "./indexed-read.js";
import { orderedPlan, orderedSlice } from "./ordered-read.js";
import { expiryTimeOf } from "./permission.js";
import { advancePast, examinedBy, matchRow, type Progress, passesFilter, readSlice, slicePlan } from "./range-read.js";
import type { SliceJob, WithReads } from "./state.js";

/** The reads of `readPart`. */
export function partPlan(state: WithReads, job: SliceJob, part: PositionRange | undefined): ReadPlan {
  if (job.ordered !== undefined) return orderedPlan(state, job, job.ordered, part);
  if (part === undefined) return [];
  return slicePlan(state, job, part, job.op.op === "scan" ? job.op.limit - job.rows.length : limits.sliceRows);
}

/** `part` is the beginning of the remaining range that is neither locked nor missing, if there is one. */
export function readPart(state: WithReads, job: SliceJob, part: PositionRange | undefined): Progress {
  if (job.ordered !== undefined) return orderedSlice(state, job, job.ordered, part);
  if (part === undefined) return "blocked";
  return job.op.op === "scan" ? scanSlice(state, job, job.op, part) : aggregateSlice(state, job, part);
}

/** The reply of an unfinished read in key order, if it has advanced and its report is due. */
export function progressReport(job: SliceJob, nowMs: number): OpResult | undefined {
  const { op, groups } = job;
  if (nowMs < job.reportAtMs || job.slices === 0 || job.ordered !== undefined) return undefined;
  if (op.op === "scan") return page(job, op.reverse ? job.to : job.from);
  return op.isResumable === true && groups !== undefined ? { ...aggregated(job, groups), next: job.from } : undefined;
}

function page(job: SliceJob, next: Position | undefined): OpResult {
  return { op: "scan", rows: job.rows, next, ...examinedBy(job) };
}

function scanSlice(state: WithReads, job: SliceJob, op: ScanOp, part: PositionRange): Progress {
  const projection = op.fields === undefined ? undefined : createProjection(op.fields);
  // Filtered or projected rows are copied, so that they do not retain the store's whole read buffer.
  const keepsAll = projection === undefined && op.filter === undefined;
  const time = expiryTimeOf(state, job, state.stepAtMs);
  const outcome = readSlice(state, job, part, op.limit - job.rows.length, (key, value) => {
    const { version, document } = readRow(value);
    const position = positionOfRowKey(key);
    if (!matchRow(job, position, document, time)) return "skipped";
    const kept = projection === undefined ? document : projectBytes(projection, document, job.budget);
    const row = keepsAll
      ? { position, version, document }
      : { position: new Uint8Array(position), version, document: new Uint8Array(kept) };
    job.rows.push(row);
    job.bytes += scanRowBytes(row);
    return job.rows.length >= op.limit || job.bytes >= op.maxBytes ? "last" : "matched";
  });
  if (outcome === "more") return outcome;
  return page(job, outcome === "done" ? undefined : op.reverse ? job.to : job.from);
}

function aggregateSlice(state: WithReads, job: SliceJob, part: PositionRange): Progress {
  const { groups, op, budget } = job;
  if (groups === undefined || op.op !== "aggregate")
    return { op: "fault", fault: fault("INTERNAL", "the aggregate has no grouping state") };
  const { from, to } = rowRange(state.replica.prefix, part);
  const slice: { looked: number; fitting: number; fault: Fault | undefined } = {
    ...{ looked: 0, fitting: 0, fault: undefined },
  };
  const time = expiryTimeOf(state, job, state.stepAtMs);
  let work = 0;
  const seenBefore = job.rowsSeen;
  const needsKey = op.groupBy.some(usesKey);
  /** `key` is omitted if it is at the beginning of `bytes`. */
  const look = (bytes: Bytes, start: number, key?: Bytes): void => {
    work += examineWork(1, bytes.length, indexed !== undefined);
    if (!isLiveRow(bytes, time, start)) return;
    const needsPosition = needsKey || job.isOwn !== undefined;
    const position = needsPosition ? positionOfRowKey(key ?? bytes.subarray(0, start - documentStart)) : emptyBytes;
    if (job.isOwn?.(position) === false) return;
    job.rowsSeen++;
    const document = job.extract.from(bytes, start, budget);
    if (!passesFilter(job, document)) return;
    slice.fitting++;
    const decoded = needsKey ? keyOfPosition(state.config.table, position) : undefined;
    const added = decoded?.ok === false ? decoded : addRow(groups, document, decoded?.value, budget);
    if (!added.ok) slice.fault = added.fault;
  };
  const indexed = indexedRows(state, job, part, false, limits.sliceRows);
  if (indexed !== undefined) {
    let { next } = indexed;
    for (const { key, value } of indexed.rows) {
      look(value, documentStart, key);
      if (slice.fault === undefined && !budget.shouldYield) continue;
      next = afterBytes(positionOfRowKey(key));
      break;
    }
    state.wiring.load.work?.examined(job.slot, work, job.rowsSeen - seenBefore);
    if (slice.fault !== undefined) return { op: "fault", fault: slice.fault };
    if (next === undefined) return advancePast(job, part) ? "more" : aggregated(job, groups);
    job.from = next;
    return "more";
  }
  let sliceBytes = 0;
  const isFull = (): boolean =>
    slice.looked >= limits.sliceRows || sliceBytes >= limits.sliceBytes || budget.shouldYield;
  walk(state.wiring.store, from, to, (entry, keyLength) => {
    look(entry, keyLength + documentStart);
    sliceBytes += entry.length;
    slice.looked++;
    if (!isFull()) return slice.fault === undefined;
    // The cursor is computed once per batch, not per row.
    job.from = afterBytes(positionOfRowKey(entry.subarray(0, keyLength)));
    return false;
  });
  state.wiring.load.work?.examined(job.slot, work, job.rowsSeen - seenBefore);
  if (slice.fault !== undefined) return { op: "fault", fault: slice.fault };
  weighIndex(job, slice.looked, slice.fitting);
  if (isFull()) return "more";
  if (advancePast(job, part)) return "more";
  return aggregated(job, groups);
}

function aggregated(job: SliceJob, groups: Groups): Extract<OpResult, { op: "aggregate" }> {
  return { op: "aggregate", groups: encodeGroups(groups), rowsSeen: job.rowsSeen };
}
