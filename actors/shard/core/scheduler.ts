// Runs a shard's background jobs: expiry, counts, index builds and backfills.
// - A job works in slices, one in a step, so that requests run in between.
// - A slice starts once its rows are cached, and a job has at most one timer.

import { type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import type { ReadPlan } from "../../../src/data/fragment/store.js";
import { afterLoad, inBackground } from "./loading.js";
import { type JobName, wake } from "./messages.js";
import type { Shard } from "./shard.js";

export interface BackgroundJob<State> {
  readonly name: JobName;
  /** Starts or abandons work, after each step. */
  update?(state: State): void;
  /** The time until the next slice, or undefined if there is nothing to do. Asked after each step without a timer. */
  delayMs(state: State): number | undefined;
  /** `delayMs` is asked after every step, and an earlier time replaces the timer. */
  readonly mayAdvance?: true;
  /** Asked when the timer fires: how much longer the slice must wait, or undefined to give up the turn. */
  waitMs?(state: State): number | undefined;
  /** Where the next slice begins, if other work can change that. */
  cursor?(state: State): Bytes | undefined;
  /** The reads of the next slice. */
  plan(state: State): ReadPlan;
  run(state: State, context: Context): Effects;
}

/** Timers hold 2^31 ms at most, and a row may live longer. */
const longestTimerMs = 86_400_000;
const never = Number.POSITIVE_INFINITY;

export function nothingScheduled(): Shard["scheduled"] {
  return { ttl: never, indexing: never, ownedRows: never, claims: never, recount: never };
}

/** Has the job's next slice scheduled anew at the end of this step. */
export function reschedule({ scheduled }: Shard, name: JobName): void {
  scheduled[name] = never;
}

/** Call after each step. */
export function scheduleJobs<State extends Shard>(state: State, jobs: readonly BackgroundJob<State>[]): Effects {
  const { scheduled, stepAtMs } = state;
  let effects = none;
  for (const job of jobs) {
    job.update?.(state);
    const dueAtMs = scheduled[job.name];
    const delayMs = dueAtMs === never || job.mayAdvance ? job.delayMs(state) : undefined;
    if (delayMs === undefined || stepAtMs + delayMs >= dueAtMs) continue;
    scheduled[job.name] = stepAtMs + delayMs;
    effects = [...effects, wake(job.name, Math.min(delayMs, longestTimerMs))];
  }
  return effects;
}

/** Call when the job's timer fires. */
export function runJob<State extends Shard>(state: State, job: BackgroundJob<State>, context: Context): Effects {
  const waitMs = job.waitMs === undefined ? 0 : job.waitMs(state);
  if (waitMs === undefined) {
    reschedule(state, job.name);
    return none;
  }
  if (waitMs > 0) return [wake(job.name, waitMs)];
  const [{ range }, cursor] = [state.replica, cursorOf(state, job)];
  return afterLoad(state, job.plan(state), inBackground, context, (now) => {
    // After a merge or with another cursor, the whole slice may be uncached.
    if (state.replica.range !== range || cursorOf(state, job) !== cursor) return runJob(state, job, now);
    reschedule(state, job.name);
    return job.run(state, now);
  });
}

function cursorOf<State>(state: State, job: BackgroundJob<State>): string | undefined {
  const cursor = job.cursor?.(state);
  return cursor && byteText(cursor);
}
