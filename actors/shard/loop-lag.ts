// Measures event-loop lag during copies, as the delay of a timer.

import type { Context } from "../../src/kernel/context.js";
import type { Effects } from "../../src/kernel/effect.js";
import type { LoopLag } from "./components.js";
import type { ShardState } from "./state.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { everyMs, keptMs, freshness } = shardTuning.loopLag;

export function loopLagOf({ replication: { loopLag } }: ShardState): number {
  return loopLag.lateMs;
}

/** Under a smaller CPU quota, a worker thread takes its time from the event loop. */
export function hasWholeCore({ wiring }: ShardState): boolean {
  return (wiring.shared.cpuLimit ?? 1) >= 1;
}

export function armLoopLag({ replication: { loopLag }, stepAtMs }: ShardState): Effects {
  loopLag.untilMs = stepAtMs + keptMs;
  if (loopLag.armed) return [];
  loopLag.armed = true;
  loopLag.lateMs = 0;
  return wakeNext(loopLag, stepAtMs);
}

export function onLoopLagTimer({ replication: { loopLag } }: ShardState, { nowMs }: Context): Effects {
  const lateMs = Math.max(0, nowMs - loopLag.dueAtMs);
  loopLag.lateMs += freshness * (lateMs - loopLag.lateMs);
  if (nowMs < loopLag.untilMs) return wakeNext(loopLag, nowMs);
  loopLag.armed = false;
  return [];
}

function wakeNext(loopLag: LoopLag, nowMs: number): Effects {
  loopLag.dueAtMs = nowMs + everyMs;
  return [wake("loopLag", everyMs)];
}
