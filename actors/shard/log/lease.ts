// Decides whether a primary may act without an append: serve a strong read, or reject a write by its rows (I7).

import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { segmentOf, streamSeqOf } from "../../../src/base/names/log-segments.js";
import { noLease, notPrimary, replicaClosed, wrongFragment } from "../core/answer.js";
import { shardTuning } from "../tuning.js";
import { isBlocked } from "./applied.js";
import { $log, type WithLog } from "./state.js";

const { confirmForMs, confirmTimeoutMs } = shardTuning.reads;

export type Permission = "now" | "wait" | Fault;
export const leaseEnded = noLease();

/** Whether this replica is the only one that may serve its fragment now. */
export function mayServe(state: WithLog, nowMs: number): Permission {
  const { mode, config } = state;
  if (isBlocked(state)) return replicaClosed(config.fragment, config.node);
  if (isSealing(state)) return wrongFragment(state);
  if (mode.kind === "opening") return "wait";
  if (mode.kind !== "serving" || state[$log].promisedEpoch > mode.epoch) return notPrimary(state);
  return nowMs < leaseOf(state) ? "now" : leaseEnded;
}

/** Whether it is certain that no newer primary is serving. */
export function hasNoSuccessor(state: WithLog): boolean {
  return mayServe(state, state.stepAtMs) === "now";
}

/** The end of the lease. It does not cover a fragment that the node's view shows as merged. */
export function leaseOf({ wiring, config: { fragment }, assignment }: WithLog): number {
  if (wiring.merges.isRetired(fragment)) return Number.NEGATIVE_INFINITY;
  return wiring.leases.shardUntilMs(fragment, assignment.epoch);
}

/** Once its seal is in flight, the left neighbour may already have taken over the fragment's range. */
function isSealing({ replica, [$log]: log }: WithLog): boolean {
  return replica.sealed || log.flight?.record.kind === "seal";
}

/** Promises the primary of `epoch` not to serve an older one. */
export function promise({ [$log]: log }: WithLog, epoch: number): void {
  log.promisedEpoch = Math.max(log.promisedEpoch, epoch);
}

/**
 * Without a leader nothing trims the log, so reads append to it only for a limited time after the lease has ended. No
 * read waits for an append that is overdue, because it would hold up the other reads in its message.
 */
export function canConfirm(state: WithLog, nowMs: number): boolean {
  const { flight, builtAtMs, isFull, awaitsLease } = state[$log];
  if (flight !== undefined && nowMs - builtAtMs >= confirmTimeoutMs) return false;
  return nowMs - leaseOf(state) < confirmForMs && !isFull && !awaitsLease && !isRedirected(state);
}

/**
 * Whether the replica has applied the `redirect` record that ends this shard's segment. Nothing is appended after it.
 * Once the ledger records the move to another stream, the node restarts the shard on the new segment.
 */
export function isRedirected({ replica, config }: WithLog): boolean {
  return segmentOf(replica.seq) > config.log.segment;
}

export function logIsMoving({ config }: WithLog): Fault {
  return fault("NOT_PRIMARY", `the log of fragment ${config.fragment} is moving to another stream; try again`);
}

/**
 * Call with the expected sequence of an epoch's first record. Trimming eventually empties the subject of an old
 * segment, which would then accept an append from a deposed primary. A primary that finds its subject empty therefore
 * writes no data until its lease confirms its role.
 */
export function noteOpeningFence(state: WithLog, expectedSeq: number): void {
  if (streamSeqOf(expectedSeq) === 0) state[$log].awaitsLease = true;
}

/** Whether the primary must still wait. Once the lease has confirmed its role, the wait is over for good. */
export function awaitsLease(state: WithLog): boolean {
  state[$log].awaitsLease &&= !hasNoSuccessor(state);
  return state[$log].awaitsLease;
}
