// Schedules the leader's periodic work. It runs less often while nothing changes, and always when a node's lease expires.

import type { Effect } from "../../src/base/kernel/effect.js";
import { goneAtMs } from "./members.js";
import type { LeaderState } from "./state.js";
import { leaderTuning } from "./tuning.js";

export const tickTimer = "tick";

export function nextTick(state: LeaderState, nowMs: number): Effect {
  let afterMs = periodOf(state, nowMs);
  for (const { id, state: liveness } of state.tail.view.nodes.values()) {
    const leftMs = goneAtMs(state, id) - nowMs;
    if (liveness === "up" && leftMs > 0) afterMs = Math.min(afterMs, Math.ceil(leftMs));
  }
  return { kind: "wake", name: tickTimer, afterMs };
}

export function isTickDue(state: LeaderState, nowMs: number): boolean {
  const everyMs = Math.min(leaderTuning.idleWorkEveryMs, state.config.sampleIntervalMs ?? 0);
  if (nowMs - state.tickedAtMs >= everyMs || !isClusterIdle(state, nowMs)) return true;
  for (const { id, state: liveness } of state.tail.view.nodes.values())
    if (liveness !== "up" || goneAtMs(state, id) <= nowMs) return true;
  return false;
}

/** Whether nothing is changing, and every node reports that it has nothing to do. */
export function isClusterIdle(state: LeaderState, nowMs: number): boolean {
  for (const [, { isIdle }] of state.sessions.entries()) if (!isIdle) return false;
  return state.leadership.kind === "leading" && isSettled(state, nowMs);
}

function isSettled({ tail, appendedAtMs }: LeaderState, nowMs: number): boolean {
  return nowMs - appendedAtMs >= leaderTuning.settledAfterMs && tail.view.moves.size === 0;
}

function periodOf(state: LeaderState, nowMs: number): number {
  if (!isSettled(state, nowMs)) return leaderTuning.tickMs;
  return isClusterIdle(state, nowMs) ? leaderTuning.idleTickMs : leaderTuning.settledTickMs;
}
