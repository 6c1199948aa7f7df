// Admits writes to a primary's queue, loads the rows that they need, and rejects those that cannot wait longer.

import { limits } from "../../../src/base/config/limits.js";
import { byteText } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { readRow, rowKey } from "../../../src/data/fragment/layout.js";
import { resolvesTransaction } from "../../../src/data/fragment/participant.js";
import { contains } from "../../../src/data/fragment/range.js";
import type { RowChange } from "../../../src/data/fragment/record.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { receiptKey } from "../../../src/data/fragment/request-set.js";
import { executeStep, type Stored } from "../../../src/data/fragment/step.js";
import type { ReadPlan } from "../../../src/data/fragment/store.js";
import { Budget } from "../../../src/data/query/budget.js";
import type { Op } from "../../../src/data/query/exec.js";
import { checkPosition } from "../../../src/data/table/key.js";
import { deadlinePassed, notPrimary, refuse, refuseAll, report, rowLocked, wrongFragment } from "../core/answer.js";
import { afterLoad, startLoad } from "../core/loading.js";
import type { WriteJob } from "../core/messages.js";
import { indexesOf, isDiskFull, isPrimary } from "../core/shard.js";
import { countingTime } from "../core/time.js";
import { isLocalUnique, uniquePlan } from "../indexes/index.js";
import { heldLocks, lockEntries } from "../locks/index.js";
import { appendLimits, inFlight, isRedirected, logIsMoving, mayServe, throttleOf } from "../log/index.js";
import type { Slot } from "../services/index.js";
import { shardTuning } from "../tuning.js";
import { nextBatch, positionsOf, pump } from "./pump.js";
import { answerPhase } from "./reservations.js";
import { $writes, type WithWrites } from "./state.js";

const { queuedBytesLimit } = shardTuning.writes;

/** Answers, queues or rejects a write. The caller then calls `pump`. */
export function takeWrite(
  state: WithWrites,
  slot: Slot,
  op: WriteJob["op"],
  deadlineAtMs: number,
  context: Context,
): Effects {
  const answered = op.phase && answerPhase(state, slot, op.phase, op.steps, context);
  if (answered !== undefined) return answered;
  const full = diskFullFault(state, op);
  if (full !== undefined) return [refuse(state, slot, full)];
  const job: WriteJob = { slot, op, deadlineAtMs, bytes: writeBytes(op) };
  if (!isPrimary(state)) return [refuse(state, job.slot, notPrimary(state))];
  if (state.mode.kind === "serving" && isRedirected(state)) return [refuse(state, job.slot, logIsMoving(state))];
  if (appendLimits(state).isFull) return [refuse(state, job.slot, logIsFull(state))];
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
  if (!throttleOf(state).admits(state[$writes].queue.bytes, context.nowMs) && !resolvesTransaction(job.op))
    return [refuse(state, job.slot, followerLags(state))];
  state[$writes].queue.push(job);
  loadRows(state, job);
  return [];
}

function writeBytes(op: Extract<Op, { op: "write" }>): number {
  return op.steps.reduce((sum, step) => sum + step.document.length + step.position.length + 32, 64);
}

function loadRows(state: WithWrites, job: WriteJob): void {
  const lane = resolvesTransaction(job.op) ? "replication" : "request";
  job.isLoading = startLoad(state, writePlan(state, job.op), { lane, slot: job.slot }, (context, why) => {
    job.isLoading = false;
    if (why === undefined) return pump(state, context);
    const rejected = state[$writes].queue.takeWhere((queued) => queued === job);
    return [...refuseAll(state, rejected, why), ...pump(state, context)];
  });
}

/** Commits and aborts have a reserve: the queue may be full of writes that wait for their locks. */
function isQueueFull({ [$writes]: { queue } }: WithWrites, { op, bytes }: WriteJob): boolean {
  const factor = resolvesTransaction(op) ? 2 : 1;
  return queue.length >= limits.nodeOps * factor || queue.bytes + bytes > queuedBytesLimit * factor;
}

/** Rejects a write outside the range, unless it retries a request that was executed before the split. */
function onMisplaced(state: WithWrites, job: WriteJob, context: Context): Effects {
  // A merge may have returned the rows while the request ids were being loaded.
  if (job.op.steps.every(({ position }) => contains(state.replica.range, position)))
    return [refuse(state, job.slot, wrongFragment(state))];
  if (mayServe(state, context.nowMs) === "now") {
    const again = nextBatch(state, context, undefined).findReply(job.op);
    if (again !== undefined) return [report(state, [{ slot: job.slot, result: again }])];
    return [refuse(state, job.slot, wrongFragment(state, true))];
  }
  return [refuse(state, job.slot, wrongFragment(state))];
}

/** Rejects new writes. Transactions may still end, since their locks block reads, and a retry gets its first result. */
function diskFullFault(state: WithWrites, op: WriteJob["op"]): Fault | undefined {
  if (!isDiskFull(state) || state.assignment.primary !== state.config.node || !isNew(state, op)) return undefined;
  const note = `the disk of node ${state.config.node} is full; free space there, then try again`;
  // Until it has opened, a primary cannot tell a retry from a new write.
  return fault(state.mode.kind === "serving" ? "LOG_FULL" : "UNAVAILABLE", note, { retryAfterMs: 1000 });
}

function isNew(state: WithWrites, { phase, requestId }: WriteJob["op"]): boolean {
  const pending = [...(inFlight(state)?.jobs ?? []), ...state[$writes].queue.items];
  if (phase === undefined)
    return state.window.find(requestId) === undefined && !pending.some(({ op }) => op.requestId === requestId);
  if (phase.kind !== "prepare" || pending.some(({ op }) => op.phase?.id === phase.id)) return false;
  return ![...lockEntries(state).values()].some(({ id }) => id === phase.id);
}

/** Rejects queued writes. The outcome of the record in flight stays open until the log stores or rejects it. */
export function onLogFull(state: WithWrites): Effects {
  return refuseAll(state, state[$writes].queue.take(), logIsFull(state));
}

function indexTableIsReadOnly(table: string): Fault {
  return fault(
    "NOT_POSSIBLE",
    `this table stores a unique index and cannot be written directly; write to ${table} instead`,
  );
}

function followerLags({ config }: WithWrites): Fault {
  const note = `writes to fragment ${config.fragment} are throttled because a replica cannot keep up; retry later`;
  return fault("OVERLOADED", note, { retryAfterMs: 500 });
}

function logIsFull(state: WithWrites): Fault {
  const note = `${state.log.stream} has reached its size limit or its disk is full; free space on the NATS servers, then try again`;
  return fault("LOG_FULL", note, { retryAfterMs: 1000 });
}

/** Whether writes may be waiting for more than one append: for the primary to open, rows, locks or the throttle. */
export function writesMayWait(state: WithWrites): boolean {
  const { mode, replica, loads } = state;
  const isLocked = heldLocks(state).size > 0 || state[$writes].reservations.size > 0;
  const lacksRows = isSparse(replica) || replica.isLoading;
  return mode.kind !== "serving" || lacksRows || isLocked || loads.size > 0 || throttleOf(state).isLimiting;
}

/** Rejects writes that timed out waiting for the primary to open or for a lock. */
export function expireWrites(state: WithWrites, nowMs: number): Effects {
  const late = state[$writes].queue.takeWhere((job) => job.deadlineAtMs <= nowMs);
  const timedOut = state[$writes].queue.takeWhere((job) => (job.timeoutAtMs ?? nowMs + 1) <= nowMs);
  return [...refuseAll(state, late, deadlinePassed()), ...refuseAll(state, timedOut, rowLocked())];
}

// The reads behind a write: its rows and their lock entries, the replies to earlier attempts, and unique checks.

type Write = WriteJob["op"];

function* writePlan(state: WithWrites, op: Write): ReadPlan {
  const keys = positionsOf(op).map((position) => rowKey(state.replica.prefix, position));
  for (const id of rememberedIds(op)) keys.push(...state.window.keysOf(id));
  yield keys;
  const defs = indexesOf(state)?.defs;
  if (defs?.some(isLocalUnique)) yield* uniquePlan(state, defs.filter(isLocalUnique), () => likelyChanges(state, op));
}

/** What the write looks up in the request window. */
function rememberedIds({ requestId, phase }: Write): readonly string[] {
  if (phase === undefined) return [requestId];
  if (phase.kind === "result") return phase.receipts.rows.map((row) => receiptKey({ tag: phase.receipts.tag, row }));
  return "once" in phase && phase.once !== undefined ? [phase.id, phase.once.requestId] : [phase.id];
}

/** The rows that the write would produce if no other came first. Costly ones are left out, and read when needed. */
function likelyChanges(state: WithWrites, { steps }: Write): readonly RowChange[] {
  const pacer = state.wiring.turns.pacers.writes;
  const { name } = state.config.table;
  if (pacer.pauseMs(name, state.stepAtMs) > 0) return [];
  const budget = new Budget();
  const time = countingTime(state, state.stepAtMs, budget);
  const rows = new Map<string, Stored & RowChange>();
  for (const step of steps) {
    if (budget.shouldYield) break;
    const { position } = step;
    const value = state.wiring.store.get(rowKey(state.replica.prefix, position));
    const before = rows.get(byteText(position)) ?? (value ? readRow(value) : { version: 0, document: undefined });
    const after = executeStep(step, before, time);
    if (after.ok && step.act !== "check")
      rows.set(byteText(position), { position, version: before.version, document: after.value });
  }
  pacer.charge(name, budget.steps, state.stepAtMs);
  return [...rows.values()];
}
