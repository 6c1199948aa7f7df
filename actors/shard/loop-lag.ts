// Measures the strain on a node during copies: its request latency, and its event-loop lag as the delay of a timer.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { strainedLateMs } from "../../src/data/fragment/copy-rate.js";
import type { LoopLag } from "./components.js";
import type { ShardState } from "./state.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { everyMs, keptMs, freshness } = shardTuning.loopLag;

/** Where request latency is measured, event-loop lag only has to leave room for heartbeats. */
const pacedLagWeight = 1 / 4;
const busyUtilization = 0.7;

/** Call for each chunk. Slow requests count as the lag that reduces the copy rate. */
export function loopLagOf(state: ShardState): number {
  const { pacer } = state.wiring.shared;
  const weight = pacer !== undefined && hasWholeCore(state) ? pacedLagWeight : 1;
  return Math.max(weight * state.replication.loopLag.lateMs, pacer?.onChunk() === true ? strainedLateMs : 0);
}

/** Whether the node would serve its requests without strain if there were no copies. */
export function hasHeadroom({ wiring }: ShardState): boolean {
  return (wiring.shared.utilization ?? 1) < busyUtilization;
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
