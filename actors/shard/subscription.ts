// Tells whether the node's subscription to a log stream is working through a backlog. A follower then waits for its
// records: reading them one by one would cost an overloaded node several times as much, and they would still be
// delivered. Clock skew against NATS can only change how a follower catches up, or make it wait as long as the skew.

import type { Context } from "../../src/base/kernel/context.js";
import type { LogRecord } from "../../src/base/kernel/effect.js";
import type { ShardState, SharedState } from "./state.js";
import { shardTuning } from "./tuning.js";

const { minDelayMs, stalledAfterMs } = shardTuning.following;

export function noteDelivery(
  { backlogs }: SharedState,
  stream: string,
  { timeMs }: LogRecord,
  { nowMs, wallMs }: Context,
): void {
  const delayMs = wallMs - timeMs;
  if (delayMs >= minDelayMs) backlogs.set(stream, { deliveredAtMs: nowMs, writtenAtMs: nowMs - delayMs });
  else if (backlogs.size > 0) backlogs.delete(stream);
}

/** Whether records that were written before host time `beforeMs` are still on their way. */
export function isDeliveryDelayed(
  state: ShardState,
  beforeMs: number = state.stepAtMs,
  stream: string = state.log.stream,
): boolean {
  const backlog = state.wiring.shared.backlogs.get(stream);
  return (
    backlog !== undefined && backlog.writtenAtMs < beforeMs && state.stepAtMs - backlog.deliveredAtMs < stalledAfterMs
  );
}

export function isAnyDeliveryDelayed(state: ShardState, beforeMs: number): boolean {
  return [...state.wiring.shared.backlogs.keys()].some((stream) => isDeliveryDelayed(state, beforeMs, stream));
}
