// Notices what hinders a copy: slow requests, event-loop lag as the delay of a timer, a full disk, and failures.

import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { strainedLateMs } from "../../../src/data/fragment/copy-rate.js";
import { wake } from "../core/messages.js";
import { publishStatus } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import { $copies, type LoopLag, type WithCopies } from "./state.js";

const { everyMs, keptMs, freshness } = shardTuning.loopLag;

/** Where request latency is measured, event-loop lag only has to leave room for heartbeats. */
const pacedLagWeight = 1 / 4;

/** Call for each chunk. Slow requests count as the lag that reduces the copy rate. */
export function loopLagOf(state: WithCopies): number {
  const { pacer } = state.wiring.load;
  const weight = pacer !== undefined && state.wiring.load.hasWholeCore ? pacedLagWeight : 1;
  return Math.max(weight * state[$copies].loopLag.lateMs, pacer?.onChunk() === true ? strainedLateMs : 0);
}

export function armLoopLag({ [$copies]: { loopLag }, stepAtMs }: WithCopies): Effects {
  loopLag.untilMs = stepAtMs + keptMs;
  if (loopLag.armed) return [];
  loopLag.armed = true;
  loopLag.lateMs = 0;
  return wakeNext(loopLag, stepAtMs);
}

export function onLoopLagTimer({ [$copies]: { loopLag } }: WithCopies, { nowMs }: Context): Effects {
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

/** Whether the copy must be abandoned before the node runs out of disk space. */
export function isDiskSpaceLow({ wiring }: WithCopies): boolean {
  return (wiring.store.freeBytes?.() ?? Number.POSITIVE_INFINITY) < limits.copyFloorBytes;
}

const { warnEveryMs } = shardTuning.copies;
const maxProblemLength = 1024;

/**
 * Reports why a copy to this replica failed; the leader quotes the reason if the copy stalls. Logs a warning only
 * if failures continue, because single ones are normal during failovers and splits.
 */
export function copyFailed(state: WithCopies, why: string): Effects {
  const { [$copies]: copies, stepAtMs, config } = state;
  const warnAtMs = copies.copyFailure?.warnAtMs ?? stepAtMs + warnEveryMs;
  const isDue = stepAtMs >= warnAtMs;
  copies.copyFailure = {
    why: why.slice(0, maxProblemLength),
    warnAtMs: isDue ? stepAtMs + warnEveryMs : warnAtMs,
  };
  publishStatus(state);
  const fields = { table: config.table.name, fragment: config.fragment, why };
  return isDue ? [{ kind: "log", level: "warn", event: "copyFailing", fields }] : none;
}
