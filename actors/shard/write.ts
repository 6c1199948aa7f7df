// Writing. Owns the group commit of a primary: everything that arrived while the last record was on its way becomes the next one.
// - One record in flight; the next is decided only on what the log has acknowledged.
// - Answers leave when their record is stored (I1), whatever mode the shard is in by then.
// - A record that another overtook was not stored, and its requests are answered NOT_PRIMARY (they may be tried again elsewhere with the same request id).
// - A refusal without a record in the same batch leaves only where a strong read may: a deposed primary would refuse on old rows.
// - A write of a sparse replica waits for the rows that it touches, and so does a later one of the same rows: writes of one row keep their order.

import { limits } from "../../src/config/limits.js";
import { createBatch } from "../../src/fragment/batch.js";
import { contains } from "../../src/fragment/range.js";
import type { FragmentRecord } from "../../src/fragment/record.js";
import { classify } from "../../src/fragment/replica.js";
import type { AppendResult } from "../../src/kernel/appender.js";
import type { Context } from "../../src/kernel/context.js";
import type { Effect, Effects, ReadOutcome } from "../../src/kernel/effect.js";
import { type Fault, type FaultCode, fault } from "../../src/kernel/fault.js";
import type { SharedAppended } from "../../src/log/shared-writer.js";
import { checkPosition } from "../../src/table/key.js";
import {
  deadlinePassed,
  heldByTransaction,
  heldPatienceMs,
  noLease,
  notPrimary,
  refuse,
  refuseAll,
  report,
  wrongFragment,
} from "./answer.js";
import { apply, readRecord } from "./apply.js";
import { exchangeRule, withoutClaims } from "./claims.js";
import { nextStampMs, submitMark } from "./control-records.js";
import { hasEnded, lookForEnds, takeEnded } from "./ended-rows.js";
import { resync } from "./follow.js";
import { storeForBatch } from "./indexes.js";
import type { Done, Flight, WriteJob } from "./jobs.js";
import { countFlight, growthGuard, settleFlight } from "./owned-rows.js";
import { onMarkerOvertaken, openTimer, promote } from "./promote.js";
import { mayRead, resumeReads } from "./read.js";
import { isReady, nextMark, prepare } from "./reshape.js";
import { isUnrivalled, mustEndAnchor, releaseAnchor, submitAlone, submitWrites, takeAnchor } from "./sharing.js";
import type { ShardState } from "./state.js";
import { incident, publishStatus } from "./status.js";
import { rowTime } from "./time.js";
import { uniqueRule } from "./unique.js";
import { endComparison, startComparison } from "./verify.js";
import { addTo, createWaiting } from "./waiting-writes.js";

const queuedBytesLimit = 32 * 1024 * 1024;
const queuedJobsLimit = limits.nodeOps;

/** Takes a write in, or refuses it at once. */
export function takeWrite(state: ShardState, job: WriteJob, context: Context): Effects {
  if (state.mode.kind !== "serving" && state.mode.kind !== "opening")
    return [refuse(state, job.slot, notPrimary(state))];
  if (state.logFull) return [refuse(state, job.slot, logIsFull(state))];
  if (state.config.table.valuesOf !== undefined && job.op.phase === undefined)
    return [refuse(state, job.slot, keptFor(state.config.table.valuesOf))];
  const misplaced = job.op.steps.find((step) => !contains(state.replica.range, step.position));
  if (misplaced !== undefined) return onMisplaced(state, job, context);
  for (const step of job.op.steps) {
    const key = checkPosition(state.config.table, step.position, state.wiring.hash);
    if (!key.ok) return [refuse(state, job.slot, key.fault)];
  }
  if (state.writes.length >= queuedJobsLimit || state.writeBytes + job.bytes > queuedBytesLimit) {
    return [
      refuse(
        state,
        job.slot,
        fault("OVERLOADED", "the fragment's queue of writes is full; try again later", { retryAfterMs: 100 }),
      ),
    ];
  }
  state.writes.push(job);
  state.writeBytes += job.bytes;
  return [];
}

/** Keys that are another fragment's now. An earlier try may have been carried out before the split: then its answer is remembered here too. */
function onMisplaced(state: ShardState, job: WriteJob, context: Context): Effects {
  if (state.mode.kind === "serving" && mayRead(state, { level: "strong" }, context.nowMs) === "now") {
    const again = createBatch(state.replica, state.wiring.store, state.window, rowTime(state, context.nowMs)).recall(
      job.op,
    );
    if (again !== undefined) return [report(state, [{ slot: job.slot, result: again }])];
    return [refuse(state, job.slot, wrongFragment(state, true))];
  }
  return [refuse(state, job.slot, wrongFragment(state))];
}

/** Starts the next record when nothing is in flight. */
export function pump(state: ShardState, context: Context): Effects {
  if (state.mode.kind !== "serving" || state.flight !== undefined) return [];
  if (state.wantVerify) return verify(state, state.mode.epoch, context);
  const mark = nextMark(state, state.mode.epoch, context);
  if (mark !== undefined) return mark;
  // Writes make a checkpoint needless, unless they leave the anchor where it is.
  const wantsCheckpoint = state.wantCheckpoint && (state.writes.length === 0 || state.anchor !== undefined);
  if (wantsCheckpoint || mustEndAnchor(state)) return checkpoint(state, state.mode.epoch, context);
  if (state.writes.length === 0 && !hasEnded(state, context.nowMs)) return [];
  return gather(state, state.mode.epoch, context);
}

function checkpoint(state: ShardState, epoch: number, context: Context): Effects {
  state.wantCheckpoint = false;
  return submitMark(state, "checkpoint", epoch, state.replica.seq, context);
}

/** Goes before the writes that wait: under constant load there would never be a better time. */
function verify(state: ShardState, epoch: number, context: Context): Effects {
  state.wantVerify = false;
  return submitMark(state, "verify", epoch, state.replica.seq, context);
}

function gather(state: ShardState, epoch: number, context: Context): Effects {
  const time = rowTime(state, context.nowMs);
  const rule = uniqueRule(state, time.timeMs);
  const growth = growthGuard(state);
  const batch = createBatch(
    state.replica,
    storeForBatch(state),
    state.window,
    time,
    state.recordBytes,
    rule,
    growth,
    state.locks.rows,
    context.nowMs < state.wiring.shared.pausedUntilMs,
    exchangeRule(state),
  );
  const answers: Done[] = [];
  const jobs: WriteJob[] = [];
  const waiting = createWaiting(state);
  let taken = 0;
  for (const job of state.writes) {
    taken++;
    if (job.deadlineAtMs > context.nowMs && waiting.takes(job)) continue;
    const isLate = job.deadlineAtMs <= context.nowMs;
    const result = isLate ? ({ op: "fault", fault: deadlinePassed() } as const) : addTo(batch, job.op);
    if (result === "held") {
      if (job.op.phase === undefined) job.givesUpAtMs ??= context.nowMs + heldPatienceMs;
      waiting.keep(job);
      continue;
    }
    if (result === "full") {
      taken--;
      break;
    }
    answers.push({ slot: job.slot, result });
    jobs.push(job);
    state.writeBytes -= job.bytes;
  }
  state.writes = taken === state.writes.length ? waiting.jobs : [...waiting.jobs, ...state.writes.slice(taken)];
  batch.deleteEnded(withoutClaims(state, takeEnded(state, context.nowMs)));
  if (answers.length === 0 && batch.isEmpty) return [];
  // Nothing to log: only repeated, refused or late requests. What they rest on is in the log already.
  if (batch.isEmpty) return [report(state, unfenced(state, answers, context)), ...pump(state, context)];
  return send(state, epoch, context, batch, { answers, jobs, growth });
}

/** No append stands behind these answers: a refusal tells what a row is, so it needs what a strong read needs. */
function unfenced(state: ShardState, answers: Done[], context: Context): Done[] {
  const permission = mayRead(state, { level: "strong" }, context.nowMs);
  if (permission === "now") return answers;
  const why = permission === "wait" ? noLease() : permission;
  return answers.map((one) =>
    one.result.op === "fault" && tellsOfRow(one.result.fault.code)
      ? { ...one, result: { op: "fault", fault: why } }
      : one,
  );
}

function tellsOfRow(code: FaultCode): boolean {
  return code === "CONFLICT" || code === "EXISTS" || code === "NOT_FOUND" || code === "NOT_POSSIBLE";
}

function send(
  state: ShardState,
  epoch: number,
  context: Context,
  batch: Pick<FragmentRecord, "requests" | "changes" | "rowsDelta" | "bytesDelta">,
  asked: Pick<Flight, "answers" | "jobs" | "growth">,
): Effects {
  const body = {
    kind: "data" as const,
    fragment: state.config.fragment,
    epoch,
    lsn: state.replica.lsn + 1,
    stampMs: nextStampMs(state, context),
    writer: state.config.writer,
    previousHash: state.replica.hash,
    rowsDelta: batch.rowsDelta,
    bytesDelta: batch.bytesDelta,
    requests: batch.requests,
    changes: batch.changes,
  };
  if (asked.growth !== undefined) countFlight(asked.growth);
  return submitWrites(state, body, asked);
}

/** What the shared subject made of the record in flight. */
export function onSharedAppended(state: ShardState, { bytes, outcome }: SharedAppended, context: Context): Effects {
  const { flight } = state;
  if (flight?.bytes !== bytes || flight.behind === undefined) return [];
  const { seq, lsn } = flight.behind;
  switch (outcome) {
    case "stored":
      if (isUnrivalled(state)) return onFlightDone(state, { kind: "stored", seq }, context);
      // Had the log lost the anchor or a barrier, a successor might have passed this record over.
      flight.confirmTicket = state.tickets.next();
      return [{ kind: "readLog", log: state.log, at: "last", seq: 0, ticket: flight.confirmTicket }];
    case "returned":
      return submitAlone(state, flight, seq);
    case "regressed":
      // A subject that had nothing of this anchor may simply have been trimmed.
      if (flight.record.lsn === lsn + 1) return submitAlone(state, flight, seq);
      return onFlightDone(state, { kind: "regressed", lastSeq: seq }, context);
    case "unknown":
      return onFlightDone(state, { kind: "unknown" }, context);
    case "full":
      return onLogFull(state);
  }
}

/** While the anchor is the last record of the own subject, no successor has opened, and each will find what is behind it. */
export function onConfirmRead(state: ShardState, outcome: ReadOutcome, context: Context): Effects {
  const stands = outcome.kind === "record" && outcome.record.seq === state.flight?.behind?.seq;
  return onFlightDone(state, stands ? { kind: "stored", seq: outcome.record.seq } : { kind: "unknown" }, context);
}

/** What became of the record in flight. */
export function onFlightDone(
  state: ShardState,
  result: AppendResult | { readonly kind: "unknown" },
  context: Context,
): Effects {
  const { flight } = state;
  if (flight === undefined) return [];
  state.flight = undefined;
  state.logFull = false;
  if (flight.growth !== undefined) settleFlight(flight.growth, result.kind === "stored");
  switch (result.kind) {
    case "stored":
      return onStored(state, flight, result.seq);
    case "overtaken":
      return onOvertaken(state, flight, result, context);
    case "tooLarge":
      return onTooLarge(state, flight, result, context);
    case "regressed":
    case "gone":
      return reopen(state, flight);
    case "unknown":
      return onUnknown(state, flight);
  }
}

/** Whoever is primary next knows by the request ids whether the record counts. */
function onUnknown(state: ShardState, flight: Flight): Effects {
  const note = `the primary of fragment ${state.config.fragment} may have changed; retry with the same request id`;
  const refused = refuseAll(state, flight.jobs, fault("UNKNOWN_OUTCOME", note));
  return state.mode.kind === "serving" || state.mode.kind === "opening" ? [...refused, ...promote(state)] : refused;
}

/**
 * The servers' limit was lowered while they ran. Many requests are cut into smaller records; one alone can only be refused. Was an earlier try stored after
 * all, then the
 * next record finds it in the way, and the requests their answers in it.
 */
function onTooLarge(
  state: ShardState,
  flight: Flight,
  { why, isCertain }: Extract<AppendResult, { kind: "tooLarge" }>,
  context: Context,
): Effects {
  if (state.mode.kind !== "serving") return reopen(state, flight);
  if (flight.jobs.length > 1) {
    state.recordBytes = Math.ceil(flight.bytes.length / 2);
    return requeue(state, flight, context);
  }
  const size = flight.bytes.length;
  const note = `the NATS servers refuse a log record of ${size} bytes (${why}): raise their max_payload to 1048576`;
  return [
    ...refuseAll(state, flight.jobs, fault(isCertain ? "TOO_LARGE" : "UNKNOWN_OUTCOME", note)),
    ...pump(state, context),
  ];
}

function onStored(state: ShardState, flight: Flight, seq: number): Effects {
  const { record } = flight;
  state.recordBytes = Math.min(limits.recordBytes, state.recordBytes * 2);
  const effects: Effect[] = [];
  // It may have come back through the tail before the acknowledgement.
  if (classify(state.replica, record) === "apply") {
    // What it was to take over here is not there any more: it is found out like any other record of the log.
    if (isReady(state, record) !== "yes") return reopen(state, flight);
    effects.push(...apply(state, record, seq));
  }
  effects.push(...takeAnchor(state, flight, seq));
  if (flight.answers.length > 0) effects.push(report(state, flight.answers));
  const { mode } = state;
  if (mode.kind === "opening" && record.epoch === mode.epoch) effects.push(...startServing(state, record));
  if (mode.kind === "serving" && record.kind === "verify") effects.push(...startComparison(state));
  // The next record is decided on the rows as this one left them, and a commit shows from the next step on.
  if (record.kind !== "data" || hasMoreToLog(state))
    effects.push({ kind: "tell", to: state.config.self, message: { kind: "pump" } });
  return effects;
}

/** Whether `pump` may find anything to do. */
function hasMoreToLog(state: ShardState): boolean {
  const { writes, wantVerify, wantCheckpoint, assignment } = state;
  const isReshaping = assignment.seal === true || assignment.absorb !== undefined || assignment.split !== undefined;
  return (
    writes.length > 0 ||
    wantVerify ||
    wantCheckpoint ||
    isReshaping ||
    mustEndAnchor(state) ||
    hasEnded(state, state.stepAtMs)
  );
}

function startServing(state: ShardState, marker: FragmentRecord): Effects {
  state.mode = { kind: "serving", epoch: marker.epoch, markerLsn: marker.lsn };
  state.survey = undefined;
  lookForEnds(state);
  publishStatus(state);
  return [{ kind: "unwake", name: openTimer }, ...resumeReads(state), ...prepare(state)];
}

function onOvertaken(
  state: ShardState,
  flight: Flight,
  result: Extract<AppendResult, { kind: "overtaken" }>,
  context: Context,
): Effects {
  const other = readRecord(state, result.by);
  // The record may stem from an earlier time as primary: only one above the present time as primary ends it.
  const { mode } = state;
  const epoch = mode.kind === "serving" || mode.kind === "opening" ? mode.epoch : flight.record.epoch;
  if (other !== undefined && other.epoch > epoch) return stepDown(state, flight);
  if (mode.kind === "opening") {
    const behindIt = onMarkerOvertaken(state, mode, result.by, context);
    if (behindIt !== undefined) return behindIt;
  }
  // A record that no replica will ever apply (an old append that landed late, behind a rebase; one of an older epoch): the chain goes on after it.
  if (other !== undefined && state.mode.kind === "serving" && isForeign(state, other)) {
    state.replica.seq = result.by.seq;
    return requeue(state, flight, context);
  }
  return reopen(state, flight);
}

function isForeign(state: ShardState, other: FragmentRecord): boolean {
  const verdict = classify(state.replica, other);
  return verdict === "staleEpoch" || (verdict === "old" && other.lsn < state.replica.lsn);
}

/** Somebody else is primary: the requests of this record were not carried out here. */
function stepDown(state: ShardState, flight: Flight): Effects {
  const refused = refuseAll(state, flight.jobs, notPrimary(state));
  return state.mode.kind === "serving" || state.mode.kind === "opening" ? [...refused, ...demote(state)] : refused;
}

/** Stops serving; a record in flight is waited for. */
export function demote(state: ShardState): Effects {
  const jobs = [...state.writes, ...state.reads];
  state.writes = [];
  state.writeBytes = 0;
  state.reads = [];
  const ended = endComparison(state);
  return [
    ...ended,
    ...releaseAnchor(state),
    { kind: "unwake", name: openTimer },
    ...refuseAll(state, jobs, notPrimary(state)),
    ...resync(state),
  ];
}

/** The log is not what this primary knew: find out, and carry the requests out afterwards. */
function reopen(state: ShardState, flight: Flight): Effects {
  takeBack(state, flight);
  if (state.mode.kind !== "serving" && state.mode.kind !== "opening") {
    const jobs = state.writes;
    state.writes = [];
    state.writeBytes = 0;
    return refuseAll(state, jobs, notPrimary(state));
  }
  if (state.mode.kind === "serving")
    incident(
      state,
      "logRegressed",
      "noticed",
      `${state.log.stream} lost records under its primary ${state.config.node}; looking at the replicas`,
    );
  return promote(state);
}

function requeue(state: ShardState, flight: Flight, context: Context): Effects {
  takeBack(state, flight);
  return pump(state, context);
}

function takeBack(state: ShardState, flight: Flight): void {
  state.writes = [...flight.jobs, ...state.writes];
  for (const job of flight.jobs) state.writeBytes += job.bytes;
}

/** The record in flight waits for room (its outcome is open until the log has it or refuses it); what is queued behind it is refused. */
export function onLogFull(state: ShardState): Effects {
  state.logFull = true;
  const queued = state.writes;
  state.writes = [];
  state.writeBytes = 0;
  return refuseAll(state, queued, logIsFull(state));
}

function keptFor(table: string): Fault {
  return fault("NOT_POSSIBLE", `this table holds values of a unique index, which change only with rows of ${table}`);
}

function logIsFull(state: ShardState): Fault {
  const note = `${state.log.stream} is at its limit or the disk of its server is full; make room on the NATS servers, then try again`;
  return fault("LOG_FULL", note, { retryAfterMs: 1000 });
}

/** Writes that waited too long: for the fragment to open, or for a transaction. */
export function expireWrites(state: ShardState, nowMs: number): Effects {
  const late = state.writes.filter((job) => job.deadlineAtMs <= nowMs);
  const tired = state.writes.filter((job) => !late.includes(job) && (job.givesUpAtMs ?? nowMs + 1) <= nowMs);
  if (late.length + tired.length === 0) return [];
  const gone = new Set([...late, ...tired]);
  state.writes = state.writes.filter((job) => !gone.has(job));
  for (const job of gone) state.writeBytes -= job.bytes;
  return [...refuseAll(state, late, deadlinePassed()), ...refuseAll(state, tired, heldByTransaction())];
}
