// Handles the outcome of a primary's outstanding append.
// - Replies are sent once their record is stored (I1), whatever the shard's mode is by then.
// - A record fenced out by a newer primary was not stored. Its requests fail with NOT_PRIMARY and can be retried
//   elsewhere with the same request id.

import { limits } from "../../src/base/config/limits.js";
import type { AppendResult } from "../../src/base/kernel/appender.js";
import { sameBytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, LogRecord, ReadOutcome } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { streamSeqOf } from "../../src/base/names/log-segments.js";
import { decodeRecord, type FragmentRecord, lsnBefore } from "../../src/data/fragment/record.js";
import { classify } from "../../src/data/fragment/replica.js";
import type { SharedAppended } from "../../src/replication/log/shared-writer.js";
import { notPrimary, refuseAll, report } from "./answer.js";
import { apply, readRecord } from "./apply.js";
import { lsnAfter } from "./control-records.js";
import { resync } from "./follow.js";
import type { Flight } from "./jobs.js";
import { transition } from "./lifecycle.js";
import { settleFlight } from "./owned-rows.js";
import { onMarkerOvertaken, promote } from "./promote.js";
import { noteStored } from "./read-confirmation.js";
import { isReady, prepare } from "./reshape.js";
import { hasNoSuccessor, submitAlone, takeAnchor } from "./sharing.js";
import type { ShardState } from "./state.js";
import { incident, publishStatus } from "./status.js";
import { cancel } from "./timers.js";
import { startComparison } from "./verify.js";
import { hasMoreToLog, onLogFull, pump, takePartial } from "./write.js";

/** Handles the outcome of an append that was batched with other fragments' records (`sharing.ts`). */
export function onSharedAppended(state: ShardState, { bytes, outcome }: SharedAppended, context: Context): Effects {
  const { flight } = state.appends;
  if (flight?.bytes !== bytes || flight.behind === undefined) return [];
  const { seq, lsn } = flight.behind;
  switch (outcome) {
    case "stored":
      if (hasNoSuccessor(state)) return onFlightDone(state, { kind: "stored", seq }, context);
      // A new primary might have skipped this record if the log lost the pointer to the shared subject or a fencing
      // message, so check the end of the fragment's own subject.
      flight.confirmTicket = state.tickets.reads.issue("confirmAppend");
      return [{ kind: "readLog", log: state.log, at: "last", seq: 0, ticket: flight.confirmTicket }];
    case "returned":
      return submitAlone(state, flight, seq);
    case "regressed":
      // If this is the fragment's first record since it switched to the shared subject, that subject may simply have
      // been trimmed.
      if (flight.record.lsn === lsn + 1) return submitAlone(state, flight, seq);
      return onFlightDone(state, { kind: "regressed", lastSeq: seq }, context);
    case "unknown":
      return onFlightDone(state, { kind: "unknown" }, context);
    case "full":
      return onLogFull(state);
  }
}

/**
 * Handles the outcome of an append to the fragment's own subject. A truncated log reuses sequences, so the fence may
 * have matched a successor's record. A primary that may have one reads that record before it acknowledges any write.
 */
export function onAppended(state: ShardState, result: AppendResult, context: Context): Effects {
  const { flight } = state.appends;
  if (result.kind !== "stored" || flight?.expectedSeq === undefined || hasNoSuccessor(state))
    return onFlightDone(state, result, context);
  flight.storedSeq = result.seq;
  flight.confirmTicket = state.tickets.reads.issue("confirmAppend");
  const seq = streamSeqOf(flight.expectedSeq);
  return [{ kind: "readLog", log: state.log, at: "exact", seq, ticket: flight.confirmTicket }];
}

export function onConfirmRead(state: ShardState, outcome: ReadOutcome, context: Context): Effects {
  const { flight } = state.appends;
  const seq =
    flight !== undefined && outcome.kind === "record" ? confirmedSeq(state, flight, outcome.record) : undefined;
  return onFlightDone(state, seq === undefined ? { kind: "unknown" } : { kind: "stored", seq }, context);
}

/**
 * A batched append stands if the fragment's own subject still ends with the record that points to the shared subject: no
 * new primary has opened, and any later one will find it. Any other append stands unless a successor's record precedes it.
 */
function confirmedSeq(state: ShardState, { record, behind, storedSeq }: Flight, found: LogRecord): number | undefined {
  if (storedSeq === undefined) return found.seq === behind?.seq ? found.seq : undefined;
  const previous = decodeRecord(found.bytes, state.wiring.hash);
  return previous.ok && previous.value.epoch <= record.epoch ? storedSeq : undefined;
}

function onFlightDone(
  state: ShardState,
  result: AppendResult | { readonly kind: "unknown" },
  context: Context,
): Effects {
  const { flight } = state.appends;
  if (flight === undefined) return [];
  state.appends.flight = undefined;
  state.appends.logFull = false;
  if (flight.growth !== undefined) settleFlight(flight.growth, result.kind === "stored");
  // The node is waiting for this comparison, so it must be either retried or aborted.
  if (flight.record.kind === "verify" && result.kind !== "stored" && state.mode.kind === "serving")
    state.checks.wantVerify = true;
  switch (result.kind) {
    case "stored":
      return onStored(state, flight, result.seq);
    case "overtaken":
      return onOvertaken(state, flight, result, context);
    case "tooLarge":
      return result.isCertain ? onTooLarge(state, flight, result.why, context) : onUnknown(state, flight);
    case "regressed":
    case "gone":
      return reopen(state, flight);
    case "unknown":
      return onUnknown(state, flight);
  }
}

/**
 * Fails the writes with UNKNOWN_OUTCOME. The next primary determines from their request ids whether they were applied.
 */
function onUnknown(state: ShardState, flight: Flight): Effects {
  const note = `the primary of fragment ${state.config.fragment} may have changed; retry with the same request id`;
  const refused = refuseAll(state, flight.jobs, fault("UNKNOWN_OUTCOME", note));
  return state.mode.kind === "serving" || state.mode.kind === "opening" ? [...refused, ...promote(state)] : refused;
}

/**
 * The servers' payload limit was lowered at run time. A batch is split into smaller records; a single request is
 * rejected.
 */
function onTooLarge(state: ShardState, flight: Flight, why: string, context: Context): Effects {
  if (state.mode.kind !== "serving") return reopen(state, flight);
  if (flight.jobs.length > 1) {
    state.appends.recordBytes = Math.ceil(flight.bytes.length / 2);
    return requeue(state, flight, context);
  }
  const size = flight.bytes.length;
  const note = `NATS rejected a log record of ${size} bytes (${why}); raise max_payload to 1048576 on all servers`;
  return [
    ...refuseAll(state, flight.jobs.length > 0 ? flight.jobs : takePartial(state), fault("TOO_LARGE", note)),
    ...pump(state, context),
  ];
}

function onStored(state: ShardState, flight: Flight, seq: number): Effects {
  const { record } = flight;
  state.appends.recordBytes = Math.min(limits.recordBytes, state.appends.recordBytes * 2);
  const effects: Effect[] = [];
  // The subscription may have delivered the record before the acknowledgement.
  if (classify(state.replica, record) === "apply") {
    // The neighbour to merge is no longer here. Reopen and handle the record during catch-up.
    if (isReady(state, record) !== "yes") return reopen(state, flight);
    effects.push(...apply(state, record, seq));
  }
  effects.push(...takeAnchor(state, flight, seq));
  if (flight.answers.length > 0) effects.push(report(state, flight.answers));
  const { mode } = state;
  if (mode.kind === "opening" && record.epoch === mode.epoch) effects.push(...startServing(state, record));
  if (mode.kind === "serving" && record.kind === "verify") effects.push(...startComparison(state, record));
  // The next record must see this commit, which becomes visible in the next step.
  if (record.kind !== "data" || hasMoreToLog(state))
    effects.push({ kind: "tell", to: state.config.self, message: { kind: "pump" } });
  // Reads resume after the queued writes, whose record saves them one of their own.
  effects.push(...noteStored(state, flight));
  return effects;
}

function startServing(state: ShardState, marker: FragmentRecord): Effects {
  // A skip is left out, so that a replica with records that were given up is beyond this LSN (`isSuperseded`).
  state.mode = { kind: "serving", epoch: marker.epoch, markerLsn: lsnAfter(state, lsnBefore(marker)) };
  const effects = transition(state, "opened");
  publishStatus(state);
  return [cancel("open"), ...effects, ...prepare(state)];
}

function onOvertaken(
  state: ShardState,
  flight: Flight,
  result: Extract<AppendResult, { kind: "overtaken" }>,
  context: Context,
): Effects {
  const other = readRecord(state, result.by);
  // The record in flight may be from an earlier epoch. Only an epoch above the current one deposes this primary.
  const { mode } = state;
  const epoch = mode.kind === "serving" || mode.kind === "opening" ? mode.epoch : flight.record.epoch;
  if (other !== undefined && other.epoch > epoch) return stepDown(state, flight, other);
  if (mode.kind === "opening") {
    const behindIt = onMarkerOvertaken(state, mode, result.by, context);
    if (behindIt !== undefined) return behindIt;
  }
  // Skip a record that no replica will apply: a delayed append after the log was repaired, or one from an older epoch.
  if (other !== undefined && state.mode.kind === "serving" && isForeign(state, other)) {
    state.replica.seq = result.by.seq;
    return requeue(state, flight, context);
  }
  return reopen(state, flight);
}

function isForeign(state: ShardState, other: FragmentRecord): boolean {
  const verdict = classify(state.replica, other);
  return verdict === "staleEpoch" || (verdict === "old" && !sameBytes(other.hash, state.replica.hash));
}

/** Another node is primary. If its record has a later LSN, it may have applied this one before the log lost it. */
function stepDown(state: ShardState, flight: Flight, other: FragmentRecord): Effects {
  if (other.lsn > flight.record.lsn) markInDoubt(flight);
  const refused = refuseAll(state, flight.jobs, notPrimary(state));
  return state.mode.kind === "serving" || state.mode.kind === "opening" ? [...refused, ...demote(state)] : refused;
}

function markInDoubt({ jobs }: Flight): void {
  for (const job of jobs) job.inDoubt = true;
}

/** Stops serving. The outcome of an outstanding append is still reported. */
export function demote(state: ShardState): Effects {
  return [...transition(state, "demoted"), cancel("open"), ...resync(state)];
}

/** The log is not in the expected state. Reopens, then retries the requests. */
function reopen(state: ShardState, flight: Flight): Effects {
  markInDoubt(flight);
  state.writes.prepend(flight.jobs);
  if (state.mode.kind !== "serving" && state.mode.kind !== "opening")
    return refuseAll(state, state.writes.take(), notPrimary(state));
  if (state.mode.kind === "serving")
    incident(
      state,
      "logRegressed",
      "noticed",
      `${state.log.stream} lost records while ${state.config.node} was primary; recovering them from the replicas`,
    );
  return promote(state);
}

function requeue(state: ShardState, flight: Flight, context: Context): Effects {
  state.writes.prepend(flight.jobs);
  return pump(state, context);
}
