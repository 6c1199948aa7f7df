// Lets a primary whose lease has expired serve a read, as while JetStream elects a leader for the lease stream (I7).
// - The read waits until the log has stored a record that was built after the read arrived. A successor appends its
//   marker before it serves, so none had opened by then (I3). This is the proof on which a write is acknowledged.
// - Waiting reads share one record, and a write's record serves too.
// - The rows may be outdated after that append, so their expiry is judged as of the read's arrival.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { submitMark } from "./control-records.js";
import { resumeReads } from "./freshness.js";
import type { Flight, ReadJob } from "./jobs.js";
import { isRedirected } from "./log-move.js";
import type { ShardState } from "./state.js";
import { readTimeMs } from "./time.js";
import { shardTuning } from "./tuning.js";

const { confirmForMs, confirmTimeoutMs } = shardTuning.reads;

/**
 * Without a leader nothing trims the log, so reads append to it only for a limited time after the lease has ended. No
 * read waits for an append that is overdue, because it would hold up the other reads in its message.
 */
export function canConfirm(state: ShardState, leaseUntilMs: number, nowMs: number): boolean {
  const { flight, builtAtMs, logFull, awaitsLease } = state.appends;
  if (flight !== undefined && nowMs - builtAtMs >= confirmTimeoutMs) return false;
  return nowMs - leaseUntilMs < confirmForMs && !logFull && !awaitsLease && !isRedirected(state);
}

export function isConfirmed({ appends }: ShardState, { confirmation }: ReadJob): boolean {
  return confirmation !== undefined && appends.confirmedLsn >= confirmation.lsn;
}

/** Appends a record for the queued read, unless one is in flight. The read is retried when that one is stored. */
export function requestConfirmation(state: ShardState, job: ReadJob, context: Context): Effects {
  const { appends, replica, mode } = state;
  job.confirmation ??= { lsn: (appends.flight?.record.lsn ?? replica.lsn) + 1, arrivedAtMs: context.nowMs };
  appends.isConfirmationAwaited = true;
  if (appends.flight !== undefined || mode.kind !== "serving") return [];
  const effects = submitMark(state, "checkpoint", mode.epoch, replica.seq, context);
  Object.assign(appends.flight ?? {}, { expectedSeq: replica.seq } satisfies Partial<Flight>);
  return effects;
}

/** Only a record with `expectedSeq` has been checked against a truncated log (`flight.ts`). */
export function noteStored(state: ShardState, { record, expectedSeq }: Flight): Effects {
  const { appends } = state;
  if (expectedSeq !== undefined && state.mode.kind === "serving") appends.confirmedLsn = record.lsn;
  if (!appends.isConfirmationAwaited) return [];
  appends.isConfirmationAwaited = false;
  return resumeReads(state);
}

/** The time against which a read checks the expiry of rows. */
export function expiryTimeOf(state: ShardState, { confirmation, seenMs }: ReadJob, nowMs: number): number {
  return readTimeMs(state, confirmation?.arrivedAtMs ?? nowMs, seenMs);
}
