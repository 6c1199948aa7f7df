// Makes a table pause one kind of work after a step in which that work took long.
// A request needs several turns of the event loop. Without the pause, each of them would wait for another long step,
// however short the request itself is.

import { limits } from "../../../src/base/config/limits.js";
import { type Rate, RateLimiter } from "../../../src/base/flow/rate-limiter.js";
import type { ReadOutcome } from "../../../src/base/kernel/effect.js";
import { maxSteps } from "../../../src/data/query/budget.js";
import { shardTuning } from "../tuning.js";

/** The pause is about a quarter of the time that the work took. */
const stepsPerPauseMs = 40_000;
const maxPauseMs = 200;
/** A step is assumed to have ended after this many times its pause. */
const maxSlowdown = 20;

interface Account {
  steps: number;
  readonly atMs: number;
  /** The end of a step is known only to the next one, which sets this. */
  untilMs: number | undefined;
}

class Pacer {
  private readonly accounts = new Map<string, Account>();

  /** `nowMs` is the time at which the step began. */
  charge(table: string, steps: number, nowMs: number): void {
    const account = this.accounts.get(table);
    if (account?.atMs === nowMs) account.steps += steps;
    else if (this.pauseMs(table, nowMs) === 0) {
      // Dropped tables are forgotten here.
      if (this.accounts.size > limits.tables) this.accounts.clear();
      this.accounts.set(table, { steps, atMs: nowMs, untilMs: undefined });
    }
  }

  /** How long the table must still pause. */
  pauseMs(table: string, nowMs: number): number {
    const account = this.accounts.get(table);
    if (account === undefined || account.steps < 2 * maxSteps.turn) return 0;
    const pauseMs = Math.min(maxPauseMs, Math.ceil(account.steps / stepsPerPauseMs));
    if (nowMs === account.atMs) return pauseMs;
    account.untilMs ??= Math.min(nowMs + pauseMs, account.atMs + maxSlowdown * pauseMs);
    return Math.max(0, Math.ceil(account.untilMs - nowMs));
  }
}

/** The kinds of work pause separately, so a costly search does not delay the writes to its table. */
export type Pacers = Readonly<Record<"scans" | "writes" | "watches" | "builds", Pacer>>;

export function createPacers(): Pacers {
  return { scans: new Pacer(), writes: new Pacer(), watches: new Pacer(), builds: new Pacer() };
}

const { bytesPerSecond, minReadBytes, busy } = shardTuning.scrubbing;
const scrubRate: Rate = { name: "scrub", perSecond: bytesPerSecond };

/** Paces the log scrubbing of a node and all its shards. */
export class ScrubPacer {
  private readonly limiter = new RateLimiter();

  charge(outcome: ReadOutcome, cpuUse: number, nowMs: number): void {
    const minBytes = cpuUse < busy.cpuUse ? minReadBytes : bytesPerSecond / busy.readsPerSecond;
    const bytes = Math.max(minBytes, outcome.kind === "record" ? outcome.record.bytes.length : 0);
    this.limiter.charge(scrubRate, bytes, nowMs);
  }

  pauseMs(nowMs: number): number {
    return this.limiter.waitMs(scrubRate, 0, nowMs);
  }
}
