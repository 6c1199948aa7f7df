// Summarises latency, failures and gaps between successful writes over a time interval.

import { quantile } from "../../live/figures.js";
import type { Answer } from "../../load/statistics.js";

export interface Gap {
  readonly ms: number;
  /** Start of the gap. */
  readonly atMs: number;
}

export interface IntervalStats {
  readonly operations: number;
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The longest time between two successful writes of one client. */
  readonly gap: Gap;
}

/** Covers the operations that completed in the interval, and the gaps that overlap it. */
export function intervalStatsOf(answers: readonly Answer[], fromMs: number, toMs: number): IntervalStats {
  const inside = answers.filter(({ endedMs }) => endedMs >= fromMs && endedMs < toMs);
  const times = inside.flatMap(({ code, dueMs, endedMs }) => (code === undefined ? [endedMs - dueMs] : []));
  return {
    operations: times.length,
    failed: inside.length - times.length,
    p50Ms: quantile(times, 0.5) ?? Number.NaN,
    p99Ms: quantile(times, 0.99) ?? Number.NaN,
    gap: longestGap(answers, fromMs, toMs),
  };
}

function longestGap(answers: readonly Answer[], fromMs: number, toMs: number): Gap {
  const last = new Map<number, number>();
  let longest: Gap = { ms: 0, atMs: fromMs };
  for (const { client, isWrite, code, endedMs } of answers) {
    if (!isWrite || code !== undefined) continue;
    const since = last.get(client);
    if (since !== undefined && since < toMs && endedMs > fromMs && endedMs - since > longest.ms)
      longest = { ms: endedMs - since, atMs: since };
    last.set(client, endedMs);
  }
  return longest;
}
