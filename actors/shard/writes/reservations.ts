// A primary's handling of the phases that log nothing: reservations (`fragment/reservations.ts`), and the rows that it
// hands out to `updateFirst`.
// - A reservation begins in the write queue, so that every earlier write is applied before it is granted.
// - It is confirmed under the conditions of a strong read.

import { byteText, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { readRow, rowKey } from "../../../src/data/fragment/layout.js";
import { contains, countLeading, covers } from "../../../src/data/fragment/range.js";
import { extentOf, type ReservationCheck } from "../../../src/data/fragment/reservations.js";
import type { RowLocks } from "../../../src/data/fragment/row-locks.js";
import { executeStep } from "../../../src/data/fragment/step.js";
import { Budget } from "../../../src/data/query/budget.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import { ageOf, encodePhase, type Phase, type TransactionId } from "../../../src/data/query/phase.js";
import type { WriteStep } from "../../../src/data/query/query.js";
import { type FilteredRange, maxHoldMs, maxReservedRanges } from "../../../src/data/query/reservation-phase.js";
import { checkPosition } from "../../../src/data/table/key.js";
import { answer, notPrimary, refuseAll, wrongFragment } from "../core/answer.js";
import { afterLoad } from "../core/loading.js";
import { wake } from "../core/messages.js";
import { rowTime, timeMs } from "../core/time.js";
import { heldLocks } from "../locks/index.js";
import { mayServe } from "../log/index.js";
import type { Slot } from "../services/index.js";
import { shardTuning } from "../tuning.js";
import { $writes, type WithWrites } from "./state.js";

type PhaseOf<Kind> = Extract<Phase, { kind: Kind }>;

/** Every write is compared with every reserved range of its fragment. */
const maxRangesPerFragment = 4 * maxReservedRanges;
const stepsPerLock = 3;
const { pickedForMs } = shardTuning.locks;

const done: OpResult = { op: "write", versions: [] };
const ended = fault("CONFLICT", "the reservation has ended");
const superseded = fault("UNAVAILABLE", "the reservation was requested again");
const tooMany = fault("OVERLOADED", "too many rows of this fragment are reserved; try again", { retryAfterMs: 50 });

/** Undefined if nothing is reserved, which is the usual case. */
export function reservationCheck(
  state: WithWrites,
  writer: TransactionId | undefined,
  budget?: Budget,
): ReservationCheck | undefined {
  const { reservations } = state[$writes];
  if (reservations.size === 0) return undefined;
  return (updates) => reservations.blockedRow(state.config.table, updates, writer, state.stepAtMs, budget);
}

/** `updatedLocks`: the locks that the record being built has changed so far. */
export function reserve(
  state: WithWrites,
  requestId: string,
  { id, ranges, holdMs, isExclusive }: PhaseOf<"reserve">,
  updatedLocks: RowLocks,
  budget: Budget,
): OpResult | "held" {
  const { replica, mode, stepAtMs: nowMs } = state;
  const { reservations } = state[$writes];
  if (mode.kind !== "serving") return { op: "fault", fault: notPrimary(state) };
  budget.charge(ranges.length);
  if (!ranges.every((range) => covers(replica.range, range))) return { op: "fault", fault: wrongFragment(state) };
  let reservation = reservations.get(requestId);
  if (reservation !== undefined && nowMs >= reservation.untilMs) return { op: "fault", fault: ended };
  const request = { id, ranges, isExclusive };
  if (reservation === undefined && reservations.mustWait(request, nowMs, budget)) return "held";
  budget.charge(stepsPerLock * heldLocks(state).size);
  const writers = writersIn(new Map([...heldLocks(state), ...updatedLocks]), ranges);
  if (reservation === undefined) {
    if (reservations.rangeCount + ranges.length > maxRangesPerFragment) return { op: "fault", fault: tooMany };
    const sinceMs = reservations.turnOf(request, nowMs) ?? nowMs;
    reservation = {
      ...request,
      ...{ serial: state.tickets.next(), sinceMs, untilMs: Math.min(nowMs + holdMs, sinceMs + maxHoldMs) },
      ...{ earlier: writers, hasBlocked: false, hasWritten: false, isBroken: false },
    };
    reservations.add(requestId, reservation);
  }
  if ([...reservation.earlier].some((writer) => writers.has(writer))) return "held";
  return { op: "write", versions: [mode.epoch, reservation.serial] };
}

function writersIn(locks: RowLocks, ranges: readonly FilteredRange[]): ReadonlySet<TransactionId> {
  const writers = new Set<TransactionId>();
  if (locks.size === 0) return writers;
  const bounds = extentOf(ranges).all.map(({ from, to }) => ({ from: byteText(from), to: to && byteText(to) }));
  for (const [row, holders] of locks) {
    const around = bounds[countLeading(bounds, ({ from }) => from <= row) - 1];
    if (around === undefined || (around.to !== undefined && row >= around.to)) continue;
    for (const { id, writes } of holders) if (writes) writers.add(id);
  }
  return writers;
}

/** Answers a phase that need not be queued. Returns undefined for all others. */
export function answerPhase(
  state: WithWrites,
  slot: Slot,
  phase: Phase,
  steps: readonly WriteStep[],
  context: Context,
): Effects | undefined {
  switch (phase.kind) {
    case "reserve":
      withdrawDuplicates(state, phase);
      return undefined;
    case "confirm":
      return [answer(state, slot, isConfirmed(state, phase) ? done : { op: "fault", fault: ended })];
    case "release":
      return [...release(state, phase.id), answer(state, slot, done)];
    case "pick": {
      const keys = steps.map(({ position }) => rowKey(state.replica.prefix, position));
      return afterLoad(state, [keys], { lane: "request", slot }, context, (_context, why) => [
        answer(state, slot, why === undefined ? pick(state, phase.id, steps) : { op: "fault", fault: why }),
      ]);
    }
    case "end":
      unpick(state, phase.id);
      return undefined;
    default:
      return undefined;
  }
}

function isConfirmed(state: WithWrites, { id, grant: [epoch, serial], untilMs }: PhaseOf<"confirm">): boolean {
  const { mode, [$writes]: writes, stepAtMs: nowMs } = state;
  if (mode.kind !== "serving" || mode.epoch !== epoch) return false;
  if (untilMs !== undefined && timeMs(state, nowMs) >= untilMs) return false;
  return mayServe(state, nowMs) === "now" && writes.reservations.isIntact(id, serial, nowMs);
}

function release(state: WithWrites, id: TransactionId): Effects {
  state[$writes].reservations.release(id, state.stepAtMs);
  const withdrawn = state[$writes].queue.takeWhere(({ op: { phase } }) => phase?.kind === "reserve" && phase.id === id);
  return refuseAll(state, withdrawn, ended);
}

/** A router repeats a request that waits for longer than its timeout. Without this, the queue would grow ever faster. */
function withdrawDuplicates(state: WithWrites, phase: PhaseOf<"reserve">): void {
  const isSame = (other: Phase | undefined): boolean =>
    other?.kind === "reserve" && other.id === phase.id && sameBytes(pack(encodePhase(other)), pack(encodePhase(phase)));
  const duplicates = state[$writes].queue.takeWhere(({ op }) => isSame(op.phase));
  state.deferred.push(...refuseAll(state, duplicates, superseded));
}

/** The result is only advice, because the prepare checks the row again. */
function pick(state: WithWrites, id: TransactionId, steps: readonly WriteStep[]): OpResult {
  const { [$writes]: writes, mode, stepAtMs: nowMs } = state;
  if (mode.kind !== "serving") return { op: "fault", fault: notPrimary(state) };
  for (const [row, { untilMs }] of writes.picked) {
    if (untilMs > nowMs) break;
    writes.picked.delete(row);
  }
  const pacer = state.wiring.turns.pacers.writes;
  const { name } = state.config.table;
  const budget = new Budget();
  const isPaused = pacer.pauseMs(name, nowMs) > 0;
  const index = steps.findIndex((step) => isFree(state, id, step, isPaused || budget.shouldYield ? undefined : budget));
  pacer.charge(name, budget.steps, nowMs);
  const step = steps[index];
  if (step === undefined) return done;
  writes.picked.set(byteText(step.position), { id, untilMs: nowMs + pickedForMs });
  return { op: "write", versions: [index] };
}

/** Without a budget, the step is assumed to succeed. */
function isFree(state: WithWrites, id: TransactionId, step: WriteStep, budget: Budget | undefined): boolean {
  const { [$writes]: writes, replica, wiring, config } = state;
  const { position } = step;
  const row = byteText(position);
  if (
    (writes.picked.get(row)?.id ?? id) !== id ||
    heldLocks(state)
      .get(row)
      ?.some(({ writes }) => writes)
  )
    return false;
  if (!contains(replica.range, position) || !checkPosition(config.table, position, wiring.hash).ok) return false;
  const value = wiring.store.get(rowKey(replica.prefix, position));
  if (value === undefined || budget === undefined) return value !== undefined;
  return executeStep(step, readRow(value), { ...rowTime(state, state.stepAtMs), budget }).ok;
}

function unpick({ [$writes]: { picked } }: WithWrites, id: TransactionId): void {
  for (const [row, holder] of picked) if (ageOf(holder.id) === ageOf(id)) picked.delete(row);
}

/** Sets the timer for the next reservation that ends or gets its turn. Called after each step. */
export function armReservations({ [$writes]: writes, stepAtMs }: WithWrites): Effects {
  if (writes.reservations.size === 0) return none;
  const dueMs = writes.reservations.nextChangeMs(stepAtMs);
  if (dueMs >= writes.reservationsDueMs) return none;
  writes.reservationsDueMs = dueMs;
  return [wake("reservations", Math.max(1, Math.ceil(dueMs - stepAtMs)))];
}

export function pruneReservations({ [$writes]: writes, stepAtMs }: WithWrites): void {
  writes.reservationsDueMs = Number.POSITIVE_INFINITY;
  writes.reservations.prune(stepAtMs);
}
