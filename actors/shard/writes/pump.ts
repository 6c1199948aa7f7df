// A primary's group commit: the writes that arrive during one append form the next record.
// - One record is in flight at a time, and the next one depends only on acknowledged records.
// - A rejection without an append requires the right to serve strong reads, since a deposed primary has stale rows.
// - A write waits for rows that are not cached or not copied yet. Only later writes to the same rows wait behind it.

import { byteText } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { type Batch, createBatch } from "../../../src/data/fragment/batch.js";
import { lockPosition } from "../../../src/data/fragment/lock-entry.js";
import { resolvesTransaction } from "../../../src/data/fragment/participant.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { replyFull, returnedBytes } from "../../../src/data/fragment/returned-documents.js";
import { Budget } from "../../../src/data/query/budget.js";
import { ignoreNullClaims } from "../../../src/data/query/claims.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import { withSharedClaims } from "../../../src/data/query/shared-claims.js";
import type { Position } from "../../../src/data/table/table.js";
import { type SchemaCheck, schemaCheckOf } from "../../../src/data/validation/table-schema.js";
import { submitLoad } from "../bulk/index.js";
import { awaitsComparison, submitComparison } from "../checks/index.js";
import { lacks, wantRows } from "../copies/index.js";
import { deadlinePassed, lockTimeoutMs, noLease, refuseAll, report } from "../core/answer.js";
import { type Done, type WriteJob, wake } from "../core/messages.js";
import { countingTime } from "../core/time.js";
import { exchangeRule, storeForBatch, uniqueRule, withoutClaims } from "../indexes/index.js";
import { heldLocks } from "../locks/index.js";
import {
  appendLimits,
  awaitsLease,
  inFlight,
  isRedirected,
  logIsMoving,
  mayServe,
  needsCheckpoint,
  submitCheckpoint,
  submitMark,
  submitWrites,
  throttleOf,
} from "../log/index.js";
import { submitReshape } from "../reshape/index.js";
import { shardTuning } from "../tuning.js";
import {
  correctCounts,
  countFlight,
  type GrowthGuard,
  growthGuard,
  hasExpiredRows,
  takeExpired,
} from "../upkeep/index.js";
import { earlierRejection, rememberRejection } from "./costly-rejections.js";
import { reservationCheck, reserve } from "./reservations.js";
import { $writes, type WithWrites } from "./state.js";

const { leasePollMs } = shardTuning.writes;

/** Builds and appends the next log record, unless an append is in flight. */
export function pump(state: WithWrites, context: Context): Effects {
  if (state.mode.kind !== "serving" || inFlight(state) !== undefined) return [];
  const { epoch } = state.mode;
  const { queue } = state[$writes];
  if (isRedirected(state)) return refuseAll(state, queue.take(), logIsMoving(state));
  if (awaitsLease(state)) return [wake("throttle", leasePollMs)];
  const loadEnd = submitLoad(state, epoch, context);
  if (loadEnd !== undefined) return loadEnd;
  if (state.assignment.movesLog === true) return submitMark(state, "redirect", epoch, state.replica.seq, context);
  if (awaitsComparison(state)) return submitComparison(state, epoch, context);
  const mark = correctCounts(state, epoch, context) ?? submitReshape(state, epoch, context);
  if (mark !== undefined) return mark;
  if (needsCheckpoint(state, queue.length > 0)) return submitCheckpoint(state, epoch, context);
  if (queue.length === 0 && !hasExpiredRows(state, context.nowMs)) return [];
  const pauseMs = state.wiring.turns.pacers.writes.pauseMs(state.config.table.name, context.nowMs);
  if (pauseMs > 0) return [wake("throttle", pauseMs)];
  const delayMs = throttleOf(state).delayMs(context.nowMs);
  // Commits and aborts are never delayed, because their locks block reads.
  if (delayMs > 0 && !queue.items.some(({ op }) => resolvesTransaction(op)))
    return [wake("throttle", Math.ceil(delayMs))];
  return buildRecord(state, epoch, context);
}

/** Whether `pump` may have another record to append. */
export function hasMoreToLog(state: WithWrites): boolean {
  const { seal, absorb, split, movesLog } = state.assignment;
  return (
    state[$writes].queue.length > 0 ||
    seal === true ||
    absorb !== undefined ||
    split !== undefined ||
    movesLog === true ||
    awaitsComparison(state) ||
    needsCheckpoint(state, false) ||
    hasExpiredRows(state, state.stepAtMs)
  );
}

export function nextBatch(
  state: WithWrites,
  { nowMs }: Context,
  watch: GrowthGuard | undefined,
  budget = new Budget(),
  schema?: SchemaCheck,
): Batch {
  const time = countingTime(state, nowMs, budget, schema?.check);
  return createBatch({
    replica: state.replica,
    store: storeForBatch(state),
    window: state.window,
    time,
    maxBytes: appendLimits(state).recordBytes,
    rule: uniqueRule(state, time.timeMs, budget),
    exchanges: exchangeRule(state),
    watch,
    holds: heldLocks(state),
    isPaused: state.wiring.gates.isPaused(state.config.table, nowMs),
  });
}

function buildRecord(state: WithWrites, epoch: number, context: Context): Effects {
  const growth = growthGuard(state);
  const budget = new Budget();
  const schema = schemaCheckOf(state.config.table, budget);
  schema?.prepare();
  const batch = nextBatch(state, context, growth, budget, schema);
  const answers: Done[] = [];
  const jobs: WriteJob[] = [];
  const waiting = createWaiting(state);
  let taken = 0;
  for (const job of state[$writes].queue.items) {
    if (budget.shouldYield) break;
    budget.beginRequest();
    schema?.beginRequest();
    taken++;
    if (job.deadlineAtMs > context.nowMs && waiting.takes(job)) continue;
    const isLate = job.deadlineAtMs <= context.nowMs;
    const result = isLate ? ({ op: "fault", fault: deadlinePassed() } as const) : addTo(state, batch, job, budget);
    if (result === "held") {
      if (job.op.phase === undefined) job.timeoutAtMs ??= context.nowMs + lockTimeoutMs;
      waiting.keep(job);
      continue;
    }
    if (result === "partial") {
      waiting.jobs.unshift(job);
      break;
    }
    if (result === "full") {
      taken--;
      break;
    }
    answers.push({ slot: job.slot, result });
    jobs.push(job);
  }
  state[$writes].queue.take(taken);
  // Reservations wait for long. If they stayed first, they could use up every turn.
  const isLast = ({ op }: WriteJob): boolean => budget.shouldYield && op.phase?.kind === "reserve";
  state[$writes].queue.prepend(waiting.jobs.filter((job) => !isLast(job)));
  for (const job of waiting.jobs) if (isLast(job)) state[$writes].queue.push(job);
  budget.beginRequest();
  batch.deleteExpired(withoutClaims(state, takeExpired(state, context.nowMs)));
  if (budget.shouldYield) state.wiring.turns.pacers.writes.charge(state.config.table.name, budget.steps, context.nowMs);
  const resume = budget.shouldYield ? [wake("throttle", 1)] : undefined;
  if (answers.length === 0 && batch.isEmpty) return resume ?? [];
  // Nothing needs logging: all requests were retries, rejected or expired, so their replies depend only on earlier
  // records.
  if (batch.isEmpty) return [report(state, unfenced(state, answers, context)), ...(resume ?? pump(state, context))];
  return submitWrites(state, epoch, context, batch, { answers, jobs, onEnd: growth && countFlight(growth) });
}

/**
 * Checks replies that are sent without an append, which would have proved that this replica is still primary. A
 * rejection that reveals a row's state counts as a strong read.
 */
function unfenced(state: WithWrites, answers: Done[], context: Context): Done[] {
  const permission = mayServe(state, context.nowMs);
  if (permission === "now") return answers;
  const why = permission === "wait" ? noLease() : permission;
  return answers.map((one) =>
    one.result.op === "fault" && revealsRow(one.result.fault) ? { ...one, result: { op: "fault", fault: why } } : one,
  );
}

function revealsRow({ code, detail }: Fault): boolean {
  if (code === "BAD_DOCUMENT") return detail?.keyword !== undefined;
  return code === "CONFLICT" || code === "EXISTS" || code === "NOT_FOUND" || code === "NOT_POSSIBLE";
}

function addTo(state: WithWrites, batch: Batch, job: WriteJob, budget: Budget): OpResult | "full" | "held" | "partial" {
  const { op } = job;
  const { phase } = op;
  if (phase === undefined) return batch.isBlocked(op) ? "held" : addWrite(state, batch, job, budget);
  if (phase.kind === "reserve") return reserve(state, op.requestId, phase, batch.updatedLocks, budget);
  const steps = phase.kind === "prepare" ? ignoreNullClaims(state.config.table, op.steps) : op.steps;
  return batch.addPhase(
    phase,
    withSharedClaims(state.config.table, steps, batch),
    reservationCheck(state, phase.id, budget),
  );
}

/** The writes of one message share its reply. One whose documents would not fit is sent back without being applied. */
function addWrite(state: WithWrites, batch: Batch, job: WriteJob, budget: Budget): OpResult | "full" | "held" {
  const { op, slot } = job;
  const { gates } = state.wiring;
  const roomBytes = op.returnDoc && gates.replyRoomOf(slot.job);
  if (roomBytes === 0) return replyFull;
  const earlier = earlierRejection(state, batch, job);
  if (earlier !== undefined) return { op: "fault", fault: earlier };
  const result = batch.add(op, reservationCheck(state, undefined, budget), roomBytes);
  if (typeof result === "string") return result;
  if (result.op === "fault" && budget.shouldYield) rememberRejection(state, batch, job, result.fault);
  if (roomBytes === undefined) return result;
  if (result.op === "write") gates.setReplyRoom(slot.job, roomBytes - returnedBytes(result.documents));
  else if (result === replyFull) gates.setReplyRoom(slot.job, 0);
  return result;
}

interface Waiting {
  readonly jobs: WriteJob[];
  /** Defers the job and returns true if it needs uncached or missing rows, or shares a row with a deferred job. */
  takes(job: WriteJob): boolean;
  /** Defers a job that waits for a lock. */
  keep(job: WriteJob): void;
}

function createWaiting(state: WithWrites): Waiting {
  const jobs: WriteJob[] = [];
  let positions: Set<string> | undefined;
  const sparse = isSparse(state.replica);
  const keep = (job: WriteJob): void => {
    positions ??= new Set();
    for (const { position } of job.op.steps) positions.add(byteText(position));
    jobs.push(job);
  };
  /** Transaction phases skip the queue: they hold locks elsewhere and may wait only as `row-locks.ts` allows. */
  const isBehind = ({ op }: WriteJob): boolean =>
    positions !== undefined &&
    op.phase === undefined &&
    op.steps.some(({ position }) => positions?.has(byteText(position)));
  return {
    jobs,
    keep,
    takes(job) {
      const isLacking = sparse && lacksAny(state, job);
      if (job.isLoading !== true && !isLacking && !isBehind(job)) return false;
      keep(job);
      if (sparse) wantRows(state);
      return true;
    },
  };
}

export function lacksAny(state: WithWrites, { op }: WriteJob): boolean {
  return isSparse(state.replica) && positionsOf(op).some((position) => lacks(state, position));
}

/** The positions that a write reads. */
export function positionsOf({ steps, phase }: WriteJob["op"]): readonly Position[] {
  const rows = steps.map(({ position }) => position);
  return phase === undefined ? rows : [...rows, ...rows.map((row) => lockPosition(row, phase.id))];
}
