// Acts on the outcome of a primary's append: applies the record and replies, or gives up the role.
// - Replies are sent once their record is stored (I1), whatever the shard's mode is by then.
// - A record fenced out by a newer primary was not stored. Its requests fail with NOT_PRIMARY and can be retried
//   elsewhere with the same request id.

import type { AppendResult } from "../../../src/base/kernel/appender.js";
import { sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { type FragmentRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import { classify } from "../../../src/data/fragment/replica.js";
import { retryComparison, startComparison } from "../checks/index.js";
import { notPrimary, refuseAll, report } from "../core/answer.js";
import { cancel } from "../core/messages.js";
import { incident, isPrimary, publishStatus } from "../core/shard.js";
import { type AppendStep, type Flight, lsnAfter, readRecord, shrinkRecords, takeAnchor } from "../log/index.js";
import { confirmReads } from "../reads/index.js";
import { isReady, prepareSplit } from "../reshape/index.js";
import { hasMoreToLog, onLogFull, pump, rejectWrites, requeueWrites, takePartial } from "../writes/index.js";
import { apply } from "./apply.js";
import { resync } from "./follow.js";
import { onMarkerOvertaken, promote } from "./promote.js";
import { setMode, type WithReplication } from "./state.js";

export function afterAppendStep(
  state: WithReplication,
  { effects, ended, isFull }: AppendStep,
  context: Context,
): Effects {
  if (isFull) return [...effects, ...onLogFull(state)];
  return ended === undefined ? effects : [...effects, ...onEnded(state, ended, context)];
}

function onEnded(
  state: WithReplication,
  { flight, result }: NonNullable<AppendStep["ended"]>,
  context: Context,
): Effects {
  if (flight.record.kind === "verify" && result.kind !== "stored") retryComparison(state);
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
function onUnknown(state: WithReplication, flight: Flight): Effects {
  const note = `the primary of fragment ${state.config.fragment} may have changed; retry with the same request id`;
  const refused = refuseAll(state, flight.jobs, fault("UNKNOWN_OUTCOME", note));
  return isPrimary(state) ? [...refused, ...promote(state)] : refused;
}

/**
 * The servers' payload limit was lowered at run time. A batch is split into smaller records; a single request is
 * rejected.
 */
function onTooLarge(state: WithReplication, flight: Flight, why: string, context: Context): Effects {
  if (state.mode.kind !== "serving") return reopen(state, flight);
  if (flight.jobs.length > 1) {
    shrinkRecords(state, flight.bytes.length);
    return requeue(state, flight, context);
  }
  const size = flight.bytes.length;
  const note = `NATS rejected a log record of ${size} bytes (${why}); raise max_payload to 1048576 on all servers`;
  return [
    ...refuseAll(state, flight.jobs.length > 0 ? flight.jobs : takePartial(state), fault("TOO_LARGE", note)),
    ...pump(state, context),
  ];
}

function onStored(state: WithReplication, flight: Flight, seq: number): Effects {
  const { record } = flight;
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
  effects.push(...confirmReads(state, flight));
  return effects;
}

function startServing(state: WithReplication, marker: FragmentRecord): Effects {
  // A skip is left out, so that a replica with records that were given up is beyond this LSN (`isSuperseded`).
  setMode(state, { kind: "serving", epoch: marker.epoch, markerLsn: lsnAfter(state, lsnBefore(marker)) });
  const effects = state.events.transition("opened");
  publishStatus(state);
  return [cancel("open"), ...effects, ...prepareSplit(state)];
}

function onOvertaken(
  state: WithReplication,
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

function isForeign(state: WithReplication, other: FragmentRecord): boolean {
  const verdict = classify(state.replica, other);
  return verdict === "staleEpoch" || (verdict === "old" && !sameBytes(other.hash, state.replica.hash));
}

/** Another node is primary. If its record has a later LSN, it may have applied this one before the log lost it. */
function stepDown(state: WithReplication, flight: Flight, other: FragmentRecord): Effects {
  if (other.lsn > flight.record.lsn) markInDoubt(flight);
  const refused = refuseAll(state, flight.jobs, notPrimary(state));
  return isPrimary(state) ? [...refused, ...demote(state)] : refused;
}

function markInDoubt({ jobs }: Flight): void {
  for (const job of jobs) job.inDoubt = true;
}

/** Stops serving. The outcome of an outstanding append is still reported. */
export function demote(state: WithReplication): Effects {
  return [...state.events.transition("demoted"), cancel("open"), ...resync(state)];
}

/** The log is not in the expected state. Reopens, then retries the requests. */
function reopen(state: WithReplication, flight: Flight): Effects {
  markInDoubt(flight);
  requeueWrites(state, flight.jobs);
  if (!isPrimary(state)) return rejectWrites(state, notPrimary(state));
  if (state.mode.kind === "serving")
    incident(
      state,
      "logRegressed",
      "noticed",
      `${state.log.stream} lost records while ${state.config.node} was primary; recovering them from the replicas`,
    );
  return promote(state);
}

function requeue(state: WithReplication, flight: Flight, context: Context): Effects {
  requeueWrites(state, flight.jobs);
  return pump(state, context);
}
