// The leader's clock, from which all hosts take the cluster time (`cluster-clock.ts`). It follows the wall clock.
// - A new leader starts from the nodes' time, so an election does not make the time jump.
// - A jump of the wall clock is followed only once it has lasted, because rows that it expires are deleted for good.

import { ClusterClock, clockJumpMs } from "./cluster-clock.js";
import type { Context } from "./context.js";

export const jumpDelayMs = 30_000;
/** Nodes' times count only early in a term. Later they echo this clock, and would keep it from slowing down. */
const takeoverMs = 2000;
/** The longest deadline of a request. */
const requestLifetimeMs = 60_000;

type Times = Pick<Context, "nowMs" | "wallMs">;

/** What a clock showed at `nowMs` of the monotonic clock. */
interface Reading {
  readonly timeMs: number;
  readonly nowMs: number;
}

export class ReferenceClock {
  private readonly clock = new ClusterClock();
  private takeover: { readonly term: number; readonly untilMs: number } | undefined;
  /** The wall clock directly after a jump that has not been followed yet. */
  private ignored: (Reading & { readonly clusterMs: number }) | undefined;
  /** This clock directly before the last jump that it followed. */
  private beforeJump: (Reading & { readonly wasCorrection: boolean }) | undefined;

  at(nowMs: number, wallMs: number): number {
    return this.clock.at(nowMs, wallMs);
  }

  /** Returns the time for the reply to a heartbeat that carried the node's time `nodeMs`. */
  advance(term: number, nodeMs: number | undefined, times: Times): number {
    if (nodeMs !== undefined) this.takeOver(term, nodeMs, times);
    this.followWallClock(times);
    return this.at(times.nowMs, times.wallMs);
  }

  /** How far the time will jump forward if the wall clock stays as it is; undefined if no such jump is pending. */
  get pendingJumpMs(): number | undefined {
    const { ignored } = this;
    const jumpMs = ignored === undefined ? 0 : ignored.timeMs - ignored.clusterMs;
    return jumpMs > 0 ? jumpMs : undefined;
  }

  /** Whether a deadline may have been set before the clock was last set back, so that it cannot be compared. */
  predatesJump(deadlineMs: number, nowMs: number): boolean {
    const before = this.beforeJump;
    if (before === undefined || nowMs > before.nowMs + requestLifetimeMs) return false;
    return before.timeMs - requestLifetimeMs < deadlineMs && deadlineMs <= before.timeMs + clockJumpMs;
  }

  private takeOver(term: number, nodeMs: number, times: Times): void {
    const { nowMs, wallMs } = times;
    const isFirst = this.takeover?.term !== term;
    if (isFirst) this.takeover = { term, untilMs: nowMs + takeoverMs };
    const isEarly = nowMs <= (this.takeover?.untilMs ?? nowMs);
    // The first heartbeat may have been delayed or outdated, which makes a correct wall clock look like a jump.
    const confirmsWallClock = this.ignored !== undefined && continues({ timeMs: nodeMs, nowMs }, times);
    const ownMs = this.at(nowMs, wallMs);
    // A node that was cut off may still have a time that the cluster has corrected since.
    const isSlightlyAhead = ownMs < nodeMs && nodeMs <= Math.max(ownMs, wallMs) + clockJumpMs;
    if (isFirst || confirmsWallClock || (isEarly && isSlightlyAhead)) this.clock.synchronize(nodeMs, nowMs);
  }

  private followWallClock(times: Times): void {
    const { nowMs, wallMs } = times;
    const current = { timeMs: this.at(nowMs, wallMs), nowMs };
    if (!continues(current, times)) {
      if (this.ignored === undefined || !continues(this.ignored, times))
        this.ignored = { timeMs: wallMs, nowMs, clusterMs: current.timeMs };
      const wasCorrection = this.beforeJump?.wasCorrection === false && continues(this.beforeJump, times);
      if (!wasCorrection && nowMs < this.ignored.nowMs + jumpDelayMs) return;
      this.beforeJump = { ...current, wasCorrection };
    }
    this.ignored = undefined;
    this.clock.synchronize(wallMs, nowMs);
  }
}

function continues(reading: Reading, { nowMs, wallMs }: Times): boolean {
  return Math.abs(reading.timeMs + nowMs - reading.nowMs - wallMs) <= clockJumpMs;
}
