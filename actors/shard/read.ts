// Decides which reads a replica may serve, and executes them in batches of rows.
// - Strong reads need a serving primary with a lease that has not been fenced by a successor (I7). The check and the
//   read happen in one step, after any wait for the disk. Without a lease, see `read-confirmation.ts`.
// - For a bounded read, a follower requests the primary's LSN and catches up to it. Staleness counts from the request.
// - A scan reads `limits.sliceRows` rows per step, or fewer if they are costly, and each row is current as of its step.
// - On a partially copied primary, a read waits for missing rows; see `pull.ts`.

import type { PeerAnswer } from "../../src/api/protocol/peer.js";
import { limits } from "../../src/base/config/limits.js";
import { supports } from "../../src/base/config/versions.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { readRow, rowKey } from "../../src/data/fragment/layout.js";
import { isLiveRow } from "../../src/data/fragment/lock-entry.js";
import { contains, covers } from "../../src/data/fragment/range.js";
import { isCompleteReplica } from "../../src/data/fragment/replica.js";
import { isCached } from "../../src/data/fragment/store.js";
import { isNullClaim, obsoleteNullClaim } from "../../src/data/legacy/null-claims.js";
import { createGroups } from "../../src/data/query/aggregate.js";
import { Budget } from "../../src/data/query/budget.js";
import type { OpResult } from "../../src/data/query/exec.js";
import { FieldExtract, fieldsOf } from "../../src/data/query/extract.js";
import { termFields } from "../../src/data/query/grouping.js";
import type { FieldPath, ReadLevel } from "../../src/data/query/query.js";
import { tenantTest } from "../../src/data/query/tenant-filter.js";
import type { PositionRange } from "../../src/data/table/table.js";
import {
  answer,
  deadlinePassed,
  lockTimeoutMs,
  noLease,
  notPrimary,
  refuse,
  refuseAll,
  replicaClosed,
  replicaIncomplete,
  rowLocked,
  tooStale,
  wrongFragment,
} from "./answer.js";
import { takeReads } from "./components.js";
import { askFreshness } from "./freshness.js";
import { planRead } from "./indexed-read.js";
import type { ReadJob, SliceJob } from "./jobs.js";
import { noteAccess } from "./key-sample.js";
import { startLoad } from "./loading.js";
import { lockedFor, unlockedPart } from "./locks.js";
import { startOrderedRead } from "./ordered-read.js";
import { knownPart, lacks } from "./pull.js";
import { isReverse } from "./range-read.js";
import { canConfirm, expiryTimeOf, isConfirmed, requestConfirmation } from "./read-confirmation.js";
import { isSealing } from "./reshape.js";
import { partPlan, progressReport, readPart } from "./scan-slice.js";
import type { Reader, ShardState } from "./state.js";
import { isBlocked } from "./status.js";
import { readTimeMs } from "./time.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { confirmTimeoutMs, freshnessTimeoutMs, freshnessRetryMs, reportAfterMs, reportShare } = shardTuning.reads;
const leaseEnded = noLease();

type Permission = "now" | "wait" | Fault;
type Get = Extract<ReadJob["op"], { op: "get" }>;

/** Executes, queues or rejects a read. */
export function takeRead(state: ShardState, job: ReadJob, context: Context): Effects {
  const permission = mayRun(state, job, context.nowMs);
  if (permission === "now") return read(state, job, context);
  if (permission === leaseEnded && canConfirm(state, leaseOf(state), context.nowMs)) {
    job.timeoutAtMs ??= context.nowMs + confirmTimeoutMs;
    return queue(state, job) ?? requestConfirmation(state, job, context);
  }
  if (permission !== "wait") return [refuse(state, job.slot, permission)];
  if (state.mode.kind !== "opening") {
    if (context.nowMs < state.freshness.rejectsUntilMs) return [refuse(state, job.slot, staleFor(job.op.read))];
    job.timeoutAtMs ??= context.nowMs + freshnessTimeoutMs;
  }
  const refused = queue(state, job);
  return refused ?? askFreshness(state, job.op.read, context);
}

function mayRun(state: ShardState, job: ReadJob, nowMs: number): Permission {
  const permission = mayRead(state, job.op.read, nowMs);
  return permission === leaseEnded && isConfirmed(state, job) ? "now" : permission;
}

/** Queues a read, or returns its rejection if the queue is full. */
function queue(state: ShardState, job: ReadJob): Effects | undefined {
  if (state.reads.queue.length >= limits.nodeOps) {
    return [
      refuse(
        state,
        job.slot,
        fault("OVERLOADED", "the fragment's read queue is full; try again later", { retryAfterMs: 100 }),
      ),
    ];
  }
  state.reads.queue.push(job);
  return undefined;
}

/** Whether this replica may serve a read at `level` now. */
export function mayRead(state: ShardState, level: ReadLevel, nowMs: number): Permission {
  const { mode } = state;
  if (isBlocked(state)) return replicaClosed(state.config.fragment, state.config.node);
  if (level.level === "any" && mode.kind !== "serving")
    return isCompleteReplica(state.replica) ? "now" : replicaIncomplete(state);
  if (level.level === "any") return "now";
  const leaseUntilMs = leaseOf(state);
  if (isSealing(state) && (mode.kind === "serving" || level.level === "strong")) return wrongFragment(state);
  if (mode.kind === "serving") {
    if (state.promisedEpoch > mode.epoch) return notPrimary(state);
    if (nowMs < leaseUntilMs) return "now";
    return level.level === "bounded" && nowMs - leaseUntilMs <= level.maxStaleMs ? "now" : leaseEnded;
  }
  if (mode.kind === "opening") return "wait";
  if (level.level === "strong") return notPrimary(state);
  if (!isCompleteReplica(state.replica)) return replicaIncomplete(state);
  return nowMs - state.freshness.atMs <= level.maxStaleMs ? "now" : "wait";
}

/** The node's lease is valid for the node's view, so it does not cover a shard that missed a new epoch or a merge. */
function leaseOf({ wiring: { shared }, config: { fragment }, assignment }: ShardState): number {
  if ((shared.assignedEpochs.get(fragment) ?? 0) > assignment.epoch || shared.retired.has(fragment))
    return Number.NEGATIVE_INFINITY;
  return shared.leaseUntilMs[partitionOfFragment(fragment)] ?? Number.NEGATIVE_INFINITY;
}

function read(state: ShardState, job: ReadJob, context: Context): Effects {
  return job.op.op === "get" ? get(state, job, job.op, context) : startSlices(state, job, job.op, context);
}

function get(state: ShardState, job: ReadJob, op: Get, { nowMs }: Context): Effects {
  const awaitsDisk = (key: Bytes): boolean => job.isLoaded !== true && loadRow(state, job, key);
  const result = rowAt(state, op, expiryTimeOf(state, job, nowMs), awaitsDisk);
  if (result === "uncached") return [];
  if (result !== undefined) return [answer(state, job.slot, result)];
  if (state.mode.kind !== "serving") return [refuse(state, job.slot, staleFor(op.read))];
  if (lockedFor(state, op.position, op.read)) job.timeoutAtMs ??= nowMs + lockTimeoutMs;
  state.pulls.wanted = true;
  return queue(state, job) ?? [];
}

/** Returns false if the row is cached. */
function loadRow(state: ShardState, job: ReadJob, key: Bytes): boolean {
  const { slot } = job;
  return startLoad(state, [[key]], { lane: "request", slot }, (now, why) => {
    job.isLoaded = true;
    return why === undefined ? retry(state, job, now) : [refuse(state, slot, why)];
  });
}

function retry(state: ShardState, job: ReadJob, context: Context): Effects {
  return job.deadlineAtMs <= context.nowMs
    ? [refuse(state, job.slot, deadlinePassed())]
    : takeRead(state, job, context);
}

/**
 * Fast path for gets that need not wait: the check and the read run in the node's own step. It is disabled for a shard
 * that threw during a step or was merged away.
 */
export function readerOf(state: ShardState): Reader {
  const awaitsDisk = (key: Bytes): boolean => !isCached(state.wiring.store, key);
  return (op, nowMs, seenMs) => {
    const { fragment, node } = state.config;
    if (state.stepping || state.wiring.shared.gone.has(fragment)) return undefined;
    if (mayRead(state, op.read, nowMs) !== "now") return undefined;
    const result = rowAt(state, op, readTimeMs(state, nowMs, seenMs), awaitsDisk);
    if (result === "uncached") return undefined;
    if (result !== undefined && state.assignment.primary === node) noteAccess(state, op, nowMs);
    return result;
  };
}

/** Returns undefined if the row must be pulled first or has a write lock. */
function rowAt(
  state: ShardState,
  { position, read }: Get,
  time: number,
  awaitsDisk: (key: Bytes) => boolean,
): OpResult | "uncached" | undefined {
  const { replica, wiring } = state;
  if (!contains(replica.range, position)) return { op: "fault", fault: wrongFragment(state) };
  if (isNullClaim(state.config.table, position) && supports(state.assignment, "nullsNotUnique"))
    return { op: "fault", fault: obsoleteNullClaim };
  if (lacks(state, position) || lockedFor(state, position, read)) return undefined;
  const key = rowKey(replica.prefix, position);
  if (awaitsDisk(key)) return "uncached";
  const value = wiring.store.get(key);
  const row = value === undefined ? undefined : readRow(value);
  return { op: "get", row: row !== undefined && isLiveRow(row.document, time) ? row : undefined };
}

function startSlices(state: ShardState, job: ReadJob, op: SliceJob["op"], context: Context): Effects {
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
  state.reads.scans.set(id, slices);
  const { scans } = state.wiring.shared;
  if (!scans.hasFreeTurn) return scans.request(state.config.self, id);
  const effects = runSlice(state, id, context);
  // A finished scan takes a place in the scheduler too, or many short scans would all run in a single step.
  return state.reads.scans.has(id) ? effects : [...effects, ...scans.request(state.config.self, id)];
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
export function onSlice(state: ShardState, id: number, context: Context): Effects {
  const { scans } = state.wiring.shared;
  scans.release(id);
  return [...runSlice(state, id, context), ...scans.grant()];
}

/** Continues the paused reads, beginning with those that have had the fewest turns. */
export function resumeScans({ reads, wiring, config }: ShardState): Effects {
  const paused = [...reads.scans].filter(([, job]) => job.isPaused).sort(([, a], [, b]) => a.slices - b.slices);
  for (const [, job] of paused) job.isPaused = false;
  return paused.flatMap(([id]) => wiring.shared.scans.request(config.self, id));
}

function runSlice(state: ShardState, id: number, context: Context, isLoaded = false): Effects {
  const job = state.reads.scans.get(id);
  if (job === undefined) return [];
  const permission = job.deadlineAtMs <= context.nowMs ? deadlinePassed() : mayRun(state, job, context.nowMs);
  if (permission !== "now" && permission !== "wait") return end(state, id, [refuse(state, job.slot, permission)]);
  // Waiting here would mix rows from before and after a change of primary, so the scan must restart.
  if (permission === "wait")
    return end(state, id, [refuse(state, job.slot, state.mode.kind === "opening" ? noLease() : staleFor(job.op.read))]);
  // A split has given away part of the remaining range. An ordered read needs all of it until the end.
  if (!covers(state.replica.range, job.ordered?.op ?? job))
    return end(state, id, [refuse(state, job.slot, wrongFragment(state))]);
  const pacer = state.wiring.shared.pacers.scans;
  const { name } = state.config.table;
  // A read that has proved cheap need not pause.
  const pauseMs = job.slices === 0 || job.budget.shouldYield ? pacer.pauseMs(name, context.nowMs) : 0;
  job.isPaused = pauseMs > 0;
  if (job.isPaused) return [wake("pausedScans", pauseMs)];
  const known = knownPart(state, job);
  const part = known === undefined ? undefined : unlockedPart(state, known, job.op.read, isReverse(job));
  if (!isLoaded && loadSlice(state, id, job, part)) return [];
  job.budget = new Budget();
  const outcome = readPart(state, job, part);
  if (job.budget.shouldYield) pacer.charge(name, job.budget.steps, context.nowMs);
  if (job.runsIntoList && job.slices === 0) state.wiring.shared.work?.ranIntoList?.(job.slot);
  if (outcome !== "blocked") job.slices++;
  const progress = outcome === "more" ? (progressReport(job, context.nowMs) ?? outcome) : outcome;
  if (job.indexed !== undefined) job.indexed.planned = undefined;
  if (progress === "more") return state.wiring.shared.scans.request(state.config.self, id);
  if (progress !== "blocked") return end(state, id, [answer(state, job.slot, progress)]);
  if (known !== undefined && state.mode.kind !== "serving")
    return end(state, id, [refuse(state, job.slot, staleFor(job.op.read))]);
  state.pulls.slices.add(id);
  state.pulls.wanted = true;
  return [];
}

/** Returns true if the slice must wait for the disk. A long sequential scan is background work. */
function loadSlice(state: ShardState, id: number, job: SliceJob, part: PositionRange | undefined): boolean {
  const { slot, op, indexed, ordered } = job;
  const usesIndex = indexed?.isSequential === false || ordered?.search !== undefined;
  const isLong = job.slices > 0 || (op.op === "scan" ? op.limit > limits.scanDefaultLimit : readsRest(state, op));
  const lane = usesIndex || !isLong ? "request" : "background";
  job.isLoading = startLoad(state, partPlan(state, job, part), { lane, slot }, (context, why) => {
    job.isLoading = false;
    if (indexed !== undefined) indexed.planned = undefined;
    if (why === undefined) return runSlice(state, id, context, true);
    return state.reads.scans.delete(id) ? [refuse(state, slot, why)] : [];
  });
  return job.isLoading;
}

/** Whether `part` runs from within the replica to its end, as when a read continues after a progress report. */
function readsRest({ replica: { range } }: ShardState, part: PositionRange): boolean {
  return !covers(part, range) && covers(part, { from: part.from, to: range.to });
}

/** The error that redirects a read to the primary, which alone can tell whether a lock's transaction has committed. */
function staleFor(read: ReadLevel): Fault {
  return tooStale(read.level === "bounded" ? read.maxStaleMs : 0);
}

function end(state: ShardState, id: number, effects: Effects): Effects {
  state.reads.scans.delete(id);
  return effects;
}

export function onResume(state: ShardState, context: Context): Effects {
  return state.reads.queue.splice(0).flatMap((job) => retry(state, job, context));
}

/** Reports the LSN that a follower must reach for a bounded read. */
export function onFreshRequest(state: ShardState, from: ReplyTo, context: Context): Effects {
  const strong =
    state.mode.kind === "serving" &&
    state.promisedEpoch <= state.mode.epoch &&
    context.nowMs < leaseOf(state) &&
    !isSealing(state);
  const body: PeerAnswer = strong ? { freshLsn: state.replica.lsn } : { fault: noLease() };
  return [{ kind: "reply", to: from, body }];
}

export function expireReads(state: ShardState, nowMs: number): Effects {
  const late = takeReads(state.reads, (job) => job.deadlineAtMs <= nowMs);
  const timedOut = takeReads(state.reads, (job) => (job.timeoutAtMs ?? nowMs + 1) <= nowMs);
  const isPrimary = state.mode.kind === "serving" || state.mode.kind === "opening";
  if (!isPrimary && timedOut.length > 0) state.freshness.rejectsUntilMs = nowMs + freshnessRetryMs;
  return [
    ...refuseAll(state, late, deadlinePassed()),
    ...timedOut.map((job) => refuse(state, job.slot, isPrimary ? obstacleOf(state, job) : staleFor(job.op.read))),
  ];
}

/** Why a read timed out on the primary. */
function obstacleOf(state: ShardState, job: ReadJob): Fault {
  return job.confirmation === undefined || isConfirmed(state, job) ? rowLocked() : leaseEnded;
}
