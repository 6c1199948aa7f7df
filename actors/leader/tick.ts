// Schedules the leader's periodic work. It runs less often while nothing changes, and always when a node's lease expires.

import type { Effect } from "../../src/kernel/effect.js";
import { goneAtMs } from "./members.js";
import type { LeaderState } from "./state.js";

export const tickTimer = "tick";
export const tickMs = 200;
const settledTickMs = 400;
const idleTickMs = 800;
/** How long after the last ledger record a cluster counts as settled, and one without load as idle. */
const settledAfterMs = 2000;
const idleAfterMs = 10_000;

export function nextTick(state: LeaderState, nowMs: number): Effect {
  const periodMs = periodOf(state, nowMs);
  let afterMs = periodMs;
  for (const { id, state: liveness } of state.tail.view.nodes.values()) {
    const leftMs = goneAtMs(state, id) - nowMs;
    if (liveness === "up" && leftMs > 0) afterMs = Math.min(afterMs, Math.ceil(leftMs));
  }
  return { kind: "wake", name: tickTimer, afterMs, periodic: afterMs === periodMs };
}

function periodOf({ tail, sessions, appendedAtMs }: LeaderState, nowMs: number): number {
  if (nowMs - appendedAtMs < settledAfterMs || tail.view.moves.size > 0) return tickMs;
  if (nowMs - appendedAtMs < idleAfterMs) return settledTickMs;
  for (const [, { power }] of sessions.entries()) if (power?.qps !== 0) return settledTickMs;
  return idleTickMs;
}
