// Computes an action's cost (bytes, duration, capacity used on both nodes), deadline and best start time.
// - An action started on time finishes before the first step at risk.
// - An action that cannot is marked late, and its gain counts only from its completion.
// - Actions start only in planning rounds, so a deferral lasts at least one round.

import { type Policy, predictiveCooldownMs } from "../config/policy.js";
import type { Strategy } from "../ledger/move.js";
import type { LoadModel } from "./load-model.js";
import type { Grid } from "./loads.js";

export interface Price {
  readonly bytes: number;
  readonly lastsMs: number;
  /** Fraction of the source's and the destination's capacity used during the action. */
  readonly capacityShare: number;
}

export function priceOf(strategy: Strategy, bytes: number, { prices }: Policy): Price {
  if (strategy === "leader-only") return { bytes: 0, lastsMs: prices.handOverMs, capacityShare: 0 };
  const lastsMs = Math.max(prices.copyAtLeastMs, (bytes / prices.copyBytesPerSecond) * 1000);
  return { bytes, lastsMs, capacityShare: prices.copyShare };
}

/** Time until a step begins. */
export function beginOf({ endsMs }: Grid, step: number): number {
  return step === 0 ? 0 : (endsMs[step - 1] ?? 0);
}

/** The first step whose midpoint is at or after `afterMs`. */
export function firstStepAfter(grid: Grid, afterMs: number): number {
  const step = grid.endsMs.findIndex((endMs, at) => (beginOf(grid, at) + endMs) / 2 >= afterMs);
  return step < 0 ? grid.endsMs.length : step;
}

/** Fraction of each step that lies within the interval. Steps after the interval are omitted. */
export function overlaps(grid: Grid, fromMs: number, endMs: number): readonly number[] {
  const shares: number[] = [];
  for (let step = 0; step < grid.endsMs.length && beginOf(grid, step) < endMs; step++) {
    const [begin, end] = [beginOf(grid, step), grid.endsMs[step] ?? 0];
    shares.push(Math.max(0, Math.min(end, endMs) - Math.max(begin, fromMs)) / Math.max(1, end - begin));
  }
  return shares;
}

export interface Timetable {
  /** Start time, relative to now. */
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly isLate: boolean;
}

/** A load trough is worth waiting for only if it is below this fraction of the load at the earliest start time. */
const troughShare = 0.9;

/**
 * Schedules an action in the load trough before the first step at risk: early enough to finish in time, but at most
 * `predictiveCooldownMs` earlier than that.
 */
export function timetable(
  model: LoadModel,
  ends: readonly number[],
  firstAtRisk: number,
  lastsMs: number,
  policy: Policy,
): Timetable {
  const { grid } = model.input;
  const { prices, roundMs } = policy;
  const deadlineMs = beginOf(grid, firstAtRisk);
  const latestMs = deadlineMs - lastsMs * prices.haste;
  if (latestMs < 0) return { startMs: 0, deadlineMs, isLate: deadlineMs < lastsMs };
  // An earlier start would rely on a long-range forecast, and could not be corrected if that changes.
  const earliestMs = Math.max(0, latestMs - predictiveCooldownMs(policy));
  const loadAt = (step: number): number =>
    ends.reduce((sum, node) => sum + (model.mean[node * model.steps + step] ?? 0), 0);
  const present = ends.reduce((sum, node) => sum + (model.now[node] ?? 0), 0);
  let startMs = earliestMs;
  let minLoad =
    (earliestMs === 0 ? Math.min(present, loadAt(0)) : loadAt(firstStepAfter(grid, earliestMs))) * troughShare;
  for (let step = 1; step < model.steps && beginOf(grid, step) <= latestMs; step++) {
    if (beginOf(grid, step) < earliestMs || loadAt(step) >= minLoad) continue;
    minLoad = loadAt(step);
    startMs = beginOf(grid, step);
  }
  // An action due before the next round starts now; the next round would only defer it again.
  return { startMs: startMs < roundMs ? 0 : startMs, deadlineMs, isLate: false };
}
