// Estimates the time to fill or drain a node, from recent joins and drains, or else from other moves or the policy's prices.

import type { Policy } from "../../../src/base/config/policy.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { PastMove } from "../../../src/control/ledger/move.js";
import { priceOf } from "../../../src/control/plan/price.js";
import { moveTuning } from "../tuning.js";

export interface FillTime {
  /** Time to fill or drain one node. */
  readonly moveMs: number;
}

export type TimedMove = Pick<PastMove, "cause" | "from" | "to" | "strategy" | "outcome" | "startedMs" | "endedMs">;

const minSamples = 3;
const maxSamples = 31;
/** A longer pause between two moves of a node separates two joins or drains. */
const maxPauseMs = 2000;

/** `copies` and `bytes` are the number and the total size of all replicas. */
export function measuredFillTime(
  past: readonly TimedMove[],
  copies: number,
  bytes: number,
  nodes: number,
  policy: Policy,
): FillTime {
  const copied = past.filter(isCopy);
  const byCount = copied.filter(({ cause }) => cause === "join" || cause === "drain");
  const perReplicaMs =
    elapsedPerMove(byCount.slice(-maxSamples)) ??
    expectedPerMove(copied.slice(-maxSamples)) ??
    priceOf("log-shipping", bytes / Math.max(1, copies), policy).lastsMs / moveTuning.perNode;
  const moveMs = moveTuning.minUptimeMs + perReplicaMs * Math.ceil(copies / Math.max(1, nodes));
  return { moveMs };
}

export function hasMeasuredResize(past: readonly TimedMove[], cause: "join" | "drain"): boolean {
  return past.filter((move) => move.cause === cause && isCopy(move)).length >= moveTuning.perNode;
}

function isCopy({ outcome, strategy }: TimedMove): boolean {
  return outcome === "done" && strategy !== "leader-only";
}

/** The time that nodes spent being filled or drained, per move. It includes pauses and the actual concurrency. */
function elapsedPerMove(moves: readonly TimedMove[]): number | undefined {
  // Fewer moves do not show how many run at once.
  if (moves.length < moveTuning.perNode) return undefined;
  const busyUntilMs = new Map<NodeId, number>();
  let elapsedMs = 0;
  for (const { cause, from, to, startedMs, endedMs } of [...moves].sort((a, b) => a.startedMs - b.startedMs)) {
    const node = cause === "join" ? to : from;
    const untilMs = busyUntilMs.get(node) ?? Number.NEGATIVE_INFINITY;
    elapsedMs += Math.max(0, endedMs - (startedMs - untilMs <= maxPauseMs ? untilMs : startedMs));
    busyUntilMs.set(node, Math.max(untilMs, endedMs));
  }
  return elapsedMs / moves.length;
}

/** The same for separate moves, assuming that as many as allowed would run at once. */
function expectedPerMove(moves: readonly TimedMove[]): number | undefined {
  const durations = moves.map(({ startedMs, endedMs }) => endedMs - startedMs).sort((a, b) => a - b);
  return durations.length < minSamples ? undefined : (durations[durations.length >> 1] ?? 0) / moveTuning.perNode;
}
