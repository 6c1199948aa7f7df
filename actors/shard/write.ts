// A primary's group commit: the writes that arrive during one append form the next record.
// - One record is in flight at a time, and the next one depends only on acknowledged records.
// - A rejection without an append requires the right to serve strong reads, since a deposed primary has stale rows.
// - A write waits for rows that are not cached or not copied yet. Only later writes to the same rows wait behind it.

import { limits } from "../../src/base/config/limits.js";
import { supports } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { type Batch, createBatch } from "../../src/data/fragment/batch.js";
import { resolvesTransaction } from "../../src/data/fragment/participant.js";
import { contains } from "../../src/data/fragment/range.js";
import type { FragmentRecord } from "../../src/data/fragment/record.js";
import { Budget } from "../../src/data/query/budget.js";
import { checkPosition } from "../../src/data/table/key.js";
import { type SchemaCheck, schemaCheckOf } from "../../src/data/validation/table-schema.js";
import {
  deadlinePassed,
  lockTimeoutMs,
  noLease,
  notPrimary,
  refuse,
  refuseAll,
  report,
  rowLocked,
  wrongFragment,
} from "./answer.js";
import { exchangeRule, withoutClaims } from "./claims.js";
import { nextStampMs, nextTimeMs, submitMark } from "./control-records.js";
import { isQuickComparison } from "./digest.js";
import type { GrowthGuard } from "./growth.js";
import { growthGuard } from "./growth-guard.js";
import { storeForBatch } from "./indexes.js";
import type { Done, Flight, WriteJob } from "./jobs.js";
import { afterLoad, startLoad } from "./loading.js";
import { isRedirected, logIsMoving } from "./log-move.js";
import { countFlight } from "./owned-rows.js";
import { mayRead } from "./read.js";
import { logsHorizon, withHorizon } from "./request-window.js";
import { nextMark } from "./reshape.js";
import { hasNoSuccessor, mustEndAnchor, submitWrites } from "./sharing.js";
import type { ShardState } from "./state.js";
import { isPaused } from "./table-pause.js";
import { countingTime } from "./time.js";
import { wake } from "./timers.js";
import { hasExpiredRows, takeExpired } from "./ttl.js";
import { shardTuning } from "./tuning.js";
import { uniqueRule } from "./unique.js";
import { addTo, createWaiting } from "./waiting-writes.js";
import { writePlan } from "./write-plan.js";

const { queuedBytesLimit, leasePollMs } = shardTuning.writes;

/** Queues or rejects a write. */
export function takeWrite(state: ShardState, job: WriteJob, context: Context): Effects {
  if (state.mode.kind !== "serving" && state.mode.kind !== "opening")
    return [refuse(state, job.slot, notPrimary(state))];
  if (state.mode.kind === "serving" && isRedirected(state)) return [refuse(state, job.slot, logIsMoving(state))];
  if (state.appends.logFull) return [refuse(state, job.slot, logIsFull(state))];
  if (state.config.table.valuesOf !== undefined && job.op.phase === undefined)
    return [refuse(state, job.slot, indexTableIsReadOnly(state.config.table.valuesOf))];
  const misplaced = job.op.steps.find((step) => !contains(state.replica.range, step.position));
  if (misplaced !== undefined)
    return afterLoad(
      state,
      [state.window.keysOf(job.op.requestId)],
      { lane: "request", slot: job.slot },
      context,
      (now, why) => (why === undefined ? onMisplaced(state, job, now) : [refuse(state, job.slot, why)]),
    );
  for (const step of job.op.steps) {
    const key = checkPosition(state.config.table, step.position, state.wiring.hash);
    if (!key.ok) return [refuse(state, job.slot, key.fault)];
  }
  if (isQueueFull(state, job)) {
    return [
      refuse(
        state,
        job.slot,
        fault("OVERLOADED", "the fragment's write queue is full; try again later", { retryAfterMs: 100 }),
      ),
    ];
  }
  if (!state.appends.throttle.admits(state.writes.bytes, context.nowMs) && !resolvesTransaction(job.op))
    return [refuse(state, job.slot, followerLags(state))];
  state.writes.push(job);
  loadRows(state, job);
  return [];
}

function loadRows(state: ShardState, job: WriteJob): void {
  const lane = resolvesTransaction(job.op) ? "replication" : "request";
  job.isLoading = startLoad(state, writePlan(state, job.op), { lane, slot: job.slot }, (context, why) => {
    job.isLoading = false;
    if (why === undefined) return pump(state, context);
    const rejected = state.writes.takeWhere((queued) => queued === job);
    return [...refuseAll(state, rejected, why), ...pump(state, context)];
  });
}

/** Commits and aborts have a reserve: the queue may be full of writes that wait for their locks. */
function isQueueFull({ writes }: ShardState, { op, bytes }: WriteJob): boolean {
  const factor = resolvesTransaction(op) ? 2 : 1;
  return writes.length >= limits.nodeOps * factor || writes.bytes + bytes > queuedBytesLimit * factor;
}

/** Rejects a write outside the range, unless it retries a request that was executed before the split. */
function onMisplaced(state: ShardState, job: WriteJob, context: Context): Effects {
  // A merge may have returned the rows while the request ids were being loaded.
  if (job.op.steps.every(({ position }) => contains(state.replica.range, position)))
    return [refuse(state, job.slot, wrongFragment(state))];
  if (state.mode.kind === "serving" && mayRead(state, { level: "strong" }, context.nowMs) === "now") {
    const again = nextBatch(state, context, undefined).findReply(job.op);
    if (again !== undefined) return [report(state, [{ slot: job.slot, result: again }])];
    return [refuse(state, job.slot, wrongFragment(state, true))];
  }
  return [refuse(state, job.slot, wrongFragment(state))];
}

/** Builds and appends the next log record, unless an append is in flight. */
export function pump(state: ShardState, context: Context): Effects {
  if (state.mode.kind !== "serving" || state.appends.flight !== undefined) return [];
  if (isRedirected(state)) return refuseAll(state, state.writes.take(), logIsMoving(state));
  if (state.appends.awaitsLease && !hasNoSuccessor(state)) return [wake("throttle", leasePollMs)];
  state.appends.awaitsLease = false;
  if (state.assignment.movesLog === true)
    return submitMark(state, "redirect", state.mode.epoch, state.replica.seq, context);
  if (state.checks.wantVerify) return verify(state, state.mode.epoch, context);
  const mark = nextMark(state, state.mode.epoch, context);
  if (mark !== undefined) return mark;
  // Queued writes make a checkpoint unnecessary, unless they go to the shared subject instead of the fragment's own.
  const wantsCheckpoint =
    state.appends.wantCheckpoint && (state.writes.length === 0 || state.appends.anchor !== undefined);
  if (wantsCheckpoint || mustEndAnchor(state)) return checkpoint(state, state.mode.epoch, context);
  if (state.writes.length === 0 && !hasExpiredRows(state, context.nowMs)) return [];
  const pauseMs = state.wiring.shared.pacers.writes.pauseMs(state.config.table.name, context.nowMs);
  if (pauseMs > 0) return [wake("throttle", pauseMs)];
  const delayMs = state.appends.throttle.delayMs(context.nowMs);
  // Commits and aborts are never delayed, because their locks block reads.
  if (delayMs > 0 && !state.writes.items.some(({ op }) => resolvesTransaction(op)))
    return [wake("throttle", Math.ceil(delayMs))];
  return buildRecord(state, state.mode.epoch, context);
}

function checkpoint(state: ShardState, epoch: number, context: Context): Effects {
  state.appends.wantCheckpoint = false;
  return submitMark(state, "checkpoint", epoch, state.replica.seq, context);
}

/** Logs a replica comparison ahead of queued writes, because constant load would otherwise starve it. */
function verify(state: ShardState, epoch: number, context: Context): Effects {
  state.checks.wantVerify = false;
  return submitMark(
    state,
    "verify",
    epoch,
    state.replica.seq,
    context,
    isQuickComparison(state) ? { isQuick: true } : {},
  );
}

function nextBatch(
  state: ShardState,
  { nowMs }: Context,
  watch: GrowthGuard | undefined,
  budget = new Budget(),
  schema?: SchemaCheck,
): Batch {
  const time = countingTime(state, nowMs, budget, schema?.check);
  return createBatch({
    format: supports(state.assignment, "recordSections") ? "tagged" : "legacy",
    refersToChanges: logsHorizon(state),
    replica: state.replica,
    store: storeForBatch(state),
    window: state.window,
    time,
    maxBytes: state.appends.recordBytes,
    rule: uniqueRule(state, time.timeMs, budget),
    exchanges: exchangeRule(state),
    watch,
    holds: state.locks.rows,
    isPaused: isPaused(state, nowMs),
  });
}

function buildRecord(state: ShardState, epoch: number, context: Context): Effects {
  const growth = growthGuard(state);
  const budget = new Budget();
  const schema = schemaCheckOf(state.config.table, budget);
  schema?.prepare();
  const batch = nextBatch(state, context, growth, budget, schema);
  const answers: Done[] = [];
  const jobs: WriteJob[] = [];
  const waiting = createWaiting(state);
  let taken = 0;
  for (const job of state.writes.items) {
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
  state.writes.take(taken);
  // Reservations wait for long. If they stayed first, they could use up every turn.
  const isLast = ({ op }: WriteJob): boolean => budget.shouldYield && op.phase?.kind === "reserve";
  state.writes.prepend(waiting.jobs.filter((job) => !isLast(job)));
  for (const job of waiting.jobs) if (isLast(job)) state.writes.push(job);
  budget.beginRequest();
  batch.deleteExpired(withoutClaims(state, takeExpired(state, context.nowMs)));
  if (budget.shouldYield)
    state.wiring.shared.pacers.writes.charge(state.config.table.name, budget.steps, context.nowMs);
  const resume = budget.shouldYield ? [wake("throttle", 1)] : undefined;
  if (answers.length === 0 && batch.isEmpty) return resume ?? [];
  // Nothing needs logging: all requests were retries, rejected or expired, so their replies depend only on earlier
  // records.
  if (batch.isEmpty) return [report(state, unfenced(state, answers, context)), ...(resume ?? pump(state, context))];
  return send(state, epoch, context, batch, { answers, jobs, growth });
}

/**
 * Checks replies that are sent without an append, which would have proved that this replica is still primary. A
 * rejection that reveals a row's state counts as a strong read.
 */
function unfenced(state: ShardState, answers: Done[], context: Context): Done[] {
  const permission = mayRead(state, { level: "strong" }, context.nowMs);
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

function send(
  state: ShardState,
  epoch: number,
  context: Context,
  batch: Pick<FragmentRecord, "requests" | "changes" | "rowsDelta" | "bytesDelta">,
  asked: Pick<Flight, "answers" | "jobs" | "growth">,
): Effects {
  const stampMs = nextStampMs(state, context);
  const body = {
    kind: "data" as const,
    fragment: state.config.fragment,
    epoch,
    lsn: state.replica.lsn + 1,
    stampMs,
    timeMs: nextTimeMs(state, context),
    writer: state.config.writer,
    previousHash: state.replica.hash,
    rowsDelta: batch.rowsDelta,
    bytesDelta: batch.bytesDelta,
    requests: withHorizon(state, batch.requests, stampMs),
    changes: batch.changes,
  };
  if (asked.growth !== undefined) countFlight(asked.growth);
  return submitWrites(state, body, asked);
}

/** Dequeues the transaction phase that spans several records. It stays first in the queue until its last one. */
export function takePartial(state: ShardState): readonly WriteJob[] {
  return state.writes.items[0]?.op.phase === undefined ? [] : state.writes.take(1);
}

/** Rejects queued writes. The outcome of the record in flight stays open until the log stores or rejects it. */
export function onLogFull(state: ShardState): Effects {
  state.appends.logFull = true;
  return refuseAll(state, state.writes.take(), logIsFull(state));
}

function indexTableIsReadOnly(table: string): Fault {
  return fault(
    "NOT_POSSIBLE",
    `this table stores a unique index and cannot be written directly; write to ${table} instead`,
  );
}

function followerLags({ config }: ShardState): Fault {
  const note = `writes to fragment ${config.fragment} are throttled because a replica cannot keep up; retry later`;
  return fault("OVERLOADED", note, { retryAfterMs: 500 });
}

function logIsFull(state: ShardState): Fault {
  const note = `${state.log.stream} has reached its size limit or its disk is full; free space on the NATS servers, then try again`;
  return fault("LOG_FULL", note, { retryAfterMs: 1000 });
}

/** Rejects writes that timed out waiting for the primary to open or for a lock. */
export function expireWrites(state: ShardState, nowMs: number): Effects {
  const late = state.writes.takeWhere((job) => job.deadlineAtMs <= nowMs);
  const timedOut = state.writes.takeWhere((job) => (job.timeoutAtMs ?? nowMs + 1) <= nowMs);
  return [...refuseAll(state, late, deadlinePassed()), ...refuseAll(state, timedOut, rowLocked())];
}

/** Whether there may be another record to append. */
export function hasMoreToLog(state: ShardState): boolean {
  const { writes, checks, appends, assignment } = state;
  const isReshaping = assignment.seal === true || assignment.absorb !== undefined || assignment.split !== undefined;
  return (
    writes.length > 0 ||
    checks.wantVerify ||
    appends.wantCheckpoint ||
    isReshaping ||
    assignment.movesLog === true ||
    mustEndAnchor(state) ||
    hasExpiredRows(state, state.stepAtMs)
  );
}
