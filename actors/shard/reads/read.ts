// Executes gets, and schedules scans and aggregates in batches of rows.
// - The permission is checked in the step that reads, after any wait for the disk.
// - A scan reads `sliceRows` rows per step, or fewer if they are costly, and each row is current as of its step.
// - On a partially copied primary, a read waits for missing rows; see `copies/pull.ts`.

import { limits } from "../../../src/base/config/limits.js";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { readRow, rowKey } from "../../../src/data/fragment/layout.js";
import { isLiveRow } from "../../../src/data/fragment/lock-entry.js";
import { contains, covers } from "../../../src/data/fragment/range.js";
import { isCached } from "../../../src/data/fragment/store.js";
import { isNullClaim, obsoleteNullClaim } from "../../../src/data/legacy/null-claims.js";
import { createGroups } from "../../../src/data/query/aggregate.js";
import { Budget } from "../../../src/data/query/budget.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import { FieldExtract, fieldsOf } from "../../../src/data/query/extract.js";
import { termFields } from "../../../src/data/query/grouping.js";
import type { FieldPath } from "../../../src/data/query/query.js";
import { tenantTest } from "../../../src/data/query/tenant-filter.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { knownPart, lacks, wantRows } from "../copies/index.js";
import {
  answer,
  deadlinePassed,
  lockTimeoutMs,
  noLease,
  refuse,
  refuseAll,
  rowLocked,
  wrongFragment,
} from "../core/answer.js";
import { startLoad } from "../core/loading.js";
import { type ReadJob, wake } from "../core/messages.js";
import { isPrimary } from "../core/shard.js";
import { readTimeMs } from "../core/time.js";
import { lockedFor, unlockedPart } from "../locks/index.js";
import { canConfirm, leaseEnded } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { planRead } from "./indexed-read.js";
import { startOrderedRead } from "./ordered-read.js";
import {
  askFreshness,
  expiryTimeOf,
  isConfirmed,
  mayRead,
  mayRun,
  requestConfirmation,
  staleFor,
} from "./permission.js";
import { isReverse } from "./range-read.js";
import { partPlan, progressReport, readPart } from "./scan-slice.js";
import { $freshness, $reads, type SliceJob, takeReads, type WithReads } from "./state.js";

const { confirmTimeoutMs, freshnessTimeoutMs, freshnessRetryMs, reportAfterMs, reportShare } = shardTuning.reads;

type Get = Extract<ReadJob["op"], { op: "get" }>;

/** Executes, queues or rejects a read. */
export function takeRead(state: WithReads, job: ReadJob, context: Context): Effects {
  const permission = mayRun(state, job, context.nowMs);
  if (permission === "now") return read(state, job, context);
  if (permission === leaseEnded && canConfirm(state, context.nowMs)) {
    job.timeoutAtMs ??= context.nowMs + confirmTimeoutMs;
    return queue(state, job) ?? requestConfirmation(state, job, context);
  }
  if (permission !== "wait") return [refuse(state, job.slot, permission)];
  if (state.mode.kind !== "opening") {
    if (context.nowMs < state[$freshness].rejectsUntilMs) return [refuse(state, job.slot, staleFor(job.op.read))];
    job.timeoutAtMs ??= context.nowMs + freshnessTimeoutMs;
  }
  const refused = queue(state, job);
  return refused ?? askFreshness(state, job.op.read, context);
}

/** Queues a read, or returns its rejection if the queue is full. */
function queue(state: WithReads, job: ReadJob): Effects | undefined {
  if (state[$reads].queue.length >= limits.nodeOps) {
    return [
      refuse(
        state,
        job.slot,
        fault("OVERLOADED", "the fragment's read queue is full; try again later", { retryAfterMs: 100 }),
      ),
    ];
  }
  state[$reads].queue.push(job);
  return undefined;
}

function read(state: WithReads, job: ReadJob, context: Context): Effects {
  return job.op.op === "get" ? get(state, job, job.op, context) : startSlices(state, job, job.op, context);
}

function get(state: WithReads, job: ReadJob, op: Get, { nowMs }: Context): Effects {
  const awaitsDisk = (_state: WithReads, key: Bytes): boolean => job.isLoaded !== true && loadRow(state, job, key);
  const result = rowAt(state, op, expiryTimeOf(state, job, nowMs), awaitsDisk);
  if (result === "uncached") return [];
  if (result !== undefined) return [answer(state, job.slot, result)];
  if (state.mode.kind !== "serving") return [refuse(state, job.slot, staleFor(op.read))];
  if (lockedFor(state, op.position, op.read)) job.timeoutAtMs ??= nowMs + lockTimeoutMs;
  wantRows(state);
  return queue(state, job) ?? [];
}

/** Returns false if the row is cached. */
function loadRow(state: WithReads, job: ReadJob, key: Bytes): boolean {
  const { slot } = job;
  return startLoad(state, [[key]], { lane: "request", slot }, (now, why) => {
    job.isLoaded = true;
    return why === undefined ? retry(state, job, now) : [refuse(state, slot, why)];
  });
}

function retry(state: WithReads, job: ReadJob, context: Context): Effects {
  return job.deadlineAtMs <= context.nowMs
    ? [refuse(state, job.slot, deadlinePassed())]
    : takeRead(state, job, context);
}

/** Executes a get that need not wait. Returns undefined if it must go through `takeRead`. */
export function readAtOnce(state: WithReads, op: Get, nowMs: number, seenMs: number): OpResult | undefined {
  if (mayRead(state, op.read, nowMs) !== "now") return undefined;
  const result = rowAt(state, op, readTimeMs(state, nowMs, seenMs), isUncached);
  return result === "uncached" ? undefined : result;
}

function isUncached({ wiring }: WithReads, key: Bytes): boolean {
  return !isCached(wiring.store, key);
}

/** Returns undefined if the row must be pulled first or has a write lock. */
function rowAt(
  state: WithReads,
  { position, read }: Get,
  time: number,
  awaitsDisk: (state: WithReads, key: Bytes) => boolean,
): OpResult | "uncached" | undefined {
  const { replica, wiring } = state;
  if (!contains(replica.range, position)) return { op: "fault", fault: wrongFragment(state) };
  if (isNullClaim(state.config.table, position)) return { op: "fault", fault: obsoleteNullClaim };
  if (lacks(state, position) || lockedFor(state, position, read)) return undefined;
  const key = rowKey(replica.prefix, position);
  if (awaitsDisk(state, key)) return "uncached";
  const value = wiring.store.get(key);
  const row = value === undefined ? undefined : readRow(value);
  return { op: "get", row: row !== undefined && isLiveRow(row.document, time) ? row : undefined };
}

function startSlices(state: WithReads, job: ReadJob, op: SliceJob["op"], context: Context): Effects {
  if (!covers(state.replica.range, op)) return [refuse(state, job.slot, wrongFragment(state))];
  const slices: SliceJob = {
    slot: job.slot,
    deadlineAtMs: job.deadlineAtMs,
    seenMs: job.seenMs,
    confirmation: job.confirmation,
    op,
    reportAtMs: context.nowMs + Math.min(reportAfterMs, (job.deadlineAtMs - context.nowMs) * reportShare),
    from: op.from,
    to: op.to,
    rows: [],
    bytes: 0,
    groups: op.op === "aggregate" ? createGroups(op.groupBy, op.aggregates) : undefined,
    extract: new FieldExtract(fieldsAsked(op)),
    isOwn: tenantTest(state.config.table, op.filter),
    rowsSeen: 0,
    slices: 0,
    budget: new Budget(),
    isPaused: false,
    rowsToSample: 8,
    runsIntoList: false,
    isLoading: false,
    entriesSeen: 0,
    indexesUsed: new Set(),
    ordered: op.op === "scan" && op.order !== undefined ? startOrderedRead(state, op, op.order) : undefined,
    indexed: planRead(state, op.filter),
  };
  const id = state.tickets.next();
  state[$reads].scans.set(id, slices);
  const { scans } = state.wiring.turns;
  if (!scans.hasFreeTurn) return scans.request(state.config.self, id);
  const effects = runSlice(state, id, context);
  // A finished scan takes a place in the scheduler too, or many short scans would all run in a single step.
  return state[$reads].scans.has(id) ? effects : [...effects, ...scans.request(state.config.self, id)];
}

/** The fields needed for filtering, ordering, grouping and aggregation. */
function fieldsAsked(op: SliceJob["op"]): readonly FieldPath[] {
  const filtered = op.filter === undefined ? [] : fieldsOf(op.filter);
  if (op.op === "scan") return [...filtered, ...(op.order?.fields.map(({ path }) => path) ?? [])];
  return [
    ...filtered,
    ...op.groupBy.flatMap(termFields),
    ...op.aggregates.flatMap(({ field }) => (field === undefined ? [] : [field])),
  ];
}

/** Processes the next batch of rows of a scan or aggregate. */
export function onSlice(state: WithReads, id: number, context: Context): Effects {
  const { scans } = state.wiring.turns;
  scans.release(id);
  return [...runSlice(state, id, context), ...scans.grant()];
}

/** Continues the paused reads, beginning with those that have had the fewest turns. */
export function resumeScans({ [$reads]: reads, wiring, config }: WithReads): Effects {
  const paused = [...reads.scans].filter(([, job]) => job.isPaused).sort(([, a], [, b]) => a.slices - b.slices);
  for (const [, job] of paused) job.isPaused = false;
  return paused.flatMap(([id]) => wiring.turns.scans.request(config.self, id));
}

function runSlice(state: WithReads, id: number, context: Context, isLoaded = false): Effects {
  const job = state[$reads].scans.get(id);
  if (job === undefined) return [];
  const permission = job.deadlineAtMs <= context.nowMs ? deadlinePassed() : mayRun(state, job, context.nowMs);
  if (permission !== "now" && permission !== "wait") return end(state, id, [refuse(state, job.slot, permission)]);
  // Waiting here would mix rows from before and after a change of primary, so the scan must restart.
  if (permission === "wait")
    return end(state, id, [refuse(state, job.slot, state.mode.kind === "opening" ? noLease() : staleFor(job.op.read))]);
  // A split has given away part of the remaining range. An ordered read needs all of it until the end.
  if (!covers(state.replica.range, job.ordered?.op ?? job))
    return end(state, id, [refuse(state, job.slot, wrongFragment(state))]);
  const pacer = state.wiring.turns.pacers.scans;
  const { name } = state.config.table;
  // A read that has proved cheap need not pause.
  const pauseMs = job.slices === 0 || job.budget.shouldYield ? pacer.pauseMs(name, context.nowMs) : 0;
  job.isPaused = pauseMs > 0;
  if (job.isPaused) return [wake("pausedScans", pauseMs)];
  const known = knownPart(state, { from: job.from, to: job.to }, isReverse(job));
  const part = known === undefined ? undefined : unlockedPart(state, known, job.op.read, isReverse(job));
  if (!isLoaded && loadSlice(state, id, job, part)) return [];
  job.budget = new Budget();
  const outcome = readPart(state, job, part);
  if (job.budget.shouldYield) pacer.charge(name, job.budget.steps, context.nowMs);
  if (job.runsIntoList && job.slices === 0) state.wiring.load.work?.ranIntoList?.(job.slot);
  if (outcome !== "blocked") job.slices++;
  const progress = outcome === "more" ? (progressReport(job, context.nowMs) ?? outcome) : outcome;
  if (job.indexed !== undefined) job.indexed.planned = undefined;
  if (progress === "more") return state.wiring.turns.scans.request(state.config.self, id);
  if (progress !== "blocked") return end(state, id, [answer(state, job.slot, progress)]);
  if (known !== undefined && state.mode.kind !== "serving")
    return end(state, id, [refuse(state, job.slot, staleFor(job.op.read))]);
  state[$reads].blocked.add(id);
  wantRows(state);
  return [];
}

/** Returns true if the slice must wait for the disk. A long sequential scan is background work. */
function loadSlice(state: WithReads, id: number, job: SliceJob, part: PositionRange | undefined): boolean {
  const { slot, op, indexed, ordered } = job;
  const usesIndex = indexed?.isSequential === false || ordered?.search !== undefined;
  const isLong = job.slices > 0 || (op.op === "scan" ? op.limit > limits.scanDefaultLimit : readsRest(state, op));
  const lane = usesIndex || !isLong ? "request" : "background";
  job.isLoading = startLoad(state, partPlan(state, job, part), { lane, slot }, (context, why) => {
    job.isLoading = false;
    if (indexed !== undefined) indexed.planned = undefined;
    if (why === undefined) return runSlice(state, id, context, true);
    return state[$reads].scans.delete(id) ? [refuse(state, slot, why)] : [];
  });
  return job.isLoading;
}

/** Whether `part` runs from within the replica to its end, as when a read continues after a progress report. */
function readsRest({ replica: { range } }: WithReads, part: PositionRange): boolean {
  return !covers(part, range) && covers(part, { from: part.from, to: range.to });
}

function end(state: WithReads, id: number, effects: Effects): Effects {
  state[$reads].scans.delete(id);
  return effects;
}

export function onResume(state: WithReads, context: Context): Effects {
  return state[$reads].queue.splice(0).flatMap((job) => retry(state, job, context));
}

export function expireReads(state: WithReads, nowMs: number): Effects {
  const late = takeReads(state[$reads], (job) => job.deadlineAtMs <= nowMs);
  const timedOut = takeReads(state[$reads], (job) => (job.timeoutAtMs ?? nowMs + 1) <= nowMs);
  if (!isPrimary(state) && timedOut.length > 0) state[$freshness].rejectsUntilMs = nowMs + freshnessRetryMs;
  return [
    ...refuseAll(state, late, deadlinePassed()),
    ...timedOut.map((job) =>
      refuse(state, job.slot, isPrimary(state) ? obstacleOf(state, job) : staleFor(job.op.read)),
    ),
  ];
}

/** Why a read timed out on the primary. */
function obstacleOf(state: WithReads, job: ReadJob): Fault {
  return job.confirmation === undefined || isConfirmed(state, job) ? rowLocked() : leaseEnded;
}

/** Makes blocked scans recheck their rows, their deadline and this replica's role. */
export function wakeScans({ [$reads]: reads, config, wiring }: WithReads): Effects {
  const blocked = [...reads.blocked];
  reads.blocked.clear();
  return blocked.flatMap((id) => wiring.turns.scans.request(config.self, id));
}

/** A slow disk must not make a long read lose its progress to the sender's timeout. */
export function reportWaitingScans(state: WithReads, nowMs: number): Effects {
  return [...state[$reads].scans].flatMap(([id, job]) => {
    const result = job.isLoading ? progressReport(job, nowMs) : undefined;
    if (result === undefined) return [];
    state[$reads].scans.delete(id);
    return answer(state, job.slot, result);
  });
}

export function expireScans(state: WithReads, nowMs: number): Effects {
  const overdue = [...state[$reads].scans].filter(([, job]) => job.deadlineAtMs <= nowMs);
  for (const [id] of overdue) state[$reads].scans.delete(id);
  return refuseAll(
    state,
    overdue.map(([, job]) => job),
    deadlinePassed(),
  );
}
