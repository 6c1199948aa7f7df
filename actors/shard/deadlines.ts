// Rejects waiting requests when their deadlines or timeouts pass.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import { answer, deadlinePassed, refuseAll } from "./answer.js";
import { expireWatchers } from "./changes.js";
import { resync } from "./follow.js";
import { wakeSlices } from "./pull.js";
import { expireReads } from "./read.js";
import { progressReport } from "./scan-slice.js";
import type { ShardState } from "./state.js";
import { isDeliveryDelayed } from "./subscription.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";
import { expireWrites } from "./write.js";

const { expiryMs } = shardTuning.reads;

/** Checks deadlines periodically while any request is waiting. */
export function armExpiry(state: ShardState): Effects {
  const waits =
    state.reads.queue.length > 0 ||
    state.feed.watchers.size > 0 ||
    state.freshness.target !== undefined ||
    state.reads.scans.size > 0 ||
    (state.writes.length > 0 && mayWait(state));
  if (!waits || state.expiryArmed) return [];
  state.expiryArmed = true;
  return [wake("expiry", expiryMs)];
}

export function onExpiry(state: ShardState, context: Context): Effects {
  state.expiryArmed = false;
  const target = state.freshness.target;
  const isOver = target !== undefined && context.nowMs - target.askedAtMs > state.config.timing.askTimeoutMs;
  // The subscription missed a record that the primary reported.
  const missed = isOver && state.mode.kind === "following" && target.lsn > state.replica.lsn;
  const resyncEffects = missed && !isDeliveryDelayed(state) ? resync(state) : [];
  if (isOver) state.freshness.target = undefined;
  return [
    ...resyncEffects,
    ...expireReads(state, context.nowMs),
    ...expireWatchers(state, context.nowMs),
    ...(mayWait(state) ? expireWrites(state, context.nowMs) : []),
    ...wakeSlices(state),
    ...reportWaitingScans(state, context.nowMs),
    ...expireScans(state, context.nowMs),
    ...state.wiring.shared.scans.grant(),
  ];
}

/** Whether writes may be waiting for more than one append: for the primary to open, rows, locks or the throttle. */
function mayWait({ mode, replica, locks, appends, loading }: ShardState): boolean {
  const isLocked = locks.rows.size > 0 || locks.reservations.size > 0;
  return (
    mode.kind !== "serving" || isSparse(replica) || isLocked || loading.loads.size > 0 || appends.throttle.isLimiting
  );
}

/** A slow disk must not make a long read lose its progress to the sender's timeout. */
function reportWaitingScans(state: ShardState, nowMs: number): Effects {
  return [...state.reads.scans].flatMap(([id, job]) => {
    const result = job.isLoading ? progressReport(job, nowMs) : undefined;
    if (result === undefined) return [];
    state.reads.scans.delete(id);
    return answer(state, job.slot, result);
  });
}

function expireScans(state: ShardState, nowMs: number): Effects {
  const overdue = [...state.reads.scans].filter(([, job]) => job.deadlineAtMs <= nowMs);
  for (const [id] of overdue) state.reads.scans.delete(id);
  return refuseAll(
    state,
    overdue.map(([, job]) => job),
    deadlinePassed(),
  );
}
