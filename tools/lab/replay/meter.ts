// Judges a replay's latencies, rejections and failures in one-second windows.
// - A window is violated if its p99 exceeds the limit or any query was rejected or failed.
// - A query belongs to the window in which it was due.
// - Windows in which the load generator lagged are counted separately and not scored.

import { type SecondStats, summarize } from "../load/statistics.js";

export interface MeterWindow {
  readonly queries: number;
  readonly refused: number;
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly isLate: boolean;
  readonly isViolated: boolean;
}

export const windowMs = 1000;
export const limitMs = 50;
/** Maximum load generator lag in a scored window. */
const maxLateMs = 25;

export class Meter {
  constructor(private readonly seconds: () => readonly SecondStats[]) {}

  window(at: number): MeterWindow {
    return windowOf(this.seconds().slice(at, at + 1));
  }

  windows(): readonly MeterWindow[] {
    return this.seconds().map((second) => windowOf([second]));
  }

  /** All windows from `first` on, taken as one. */
  since(first: number): MeterWindow {
    return windowOf(this.seconds().slice(first));
  }
}

function windowOf(seconds: readonly SecondStats[]): MeterWindow {
  const { succeeded, failed, errors, lagMs, ...latencies } = summarize(seconds);
  const { p50Ms, p99Ms } = succeeded === 0 ? { p50Ms: 0, p99Ms: 0 } : latencies;
  const [refused, isLate] = [errors.OVERLOADED ?? 0, lagMs > maxLateMs];
  const isViolated = !isLate && (p99Ms > limitMs || failed > 0);
  return { queries: succeeded + failed, refused, failed: failed - refused, p50Ms, p99Ms, isLate, isViolated };
}
