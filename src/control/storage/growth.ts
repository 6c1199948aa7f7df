// Forecasts a table's growth from its size history.
// - A rate is the median over equal periods, so that a single import or deletion is not extrapolated.
// - From three days of history on, the periods are whole days, so that daily patterns cancel out.
// - A burst ends as soon as the table has stopped growing, although no sample shows that.
// - A table is never expected to shrink.

import { type SizeSample, sizeHistoryMs } from "../ledger/sizes.js";
import { dayMs, storageTuning } from "./tuning.js";

/** Rates are in bytes per millisecond. */
export interface Growth {
  readonly trend: number;
  /** The recent rate, and how much longer it is expected to last. */
  readonly burst: number;
  readonly burstMs: number;
  /** Zero if the history is too short for a forecast. */
  readonly historyMs: number;
}

const minPeriods = 3;

/** A burst has ended if the rate has been below this share of it, for this share of its length. */
const endShare = 0.1;

/** `lately` is a size of a short while ago, which need not be in the history. */
export function growthOf(history: readonly SizeSample[], now: SizeSample, lately: SizeSample = now): Growth {
  const past = history.filter(([atMs]) => atMs < now[0]);
  const ageOf = (sample: SizeSample | undefined): number => Math.min(sizeHistoryMs, now[0] - (sample ?? now)[0]);
  const historyMs = ageOf(past[0]);
  if (past.length < minPeriods && historyMs < storageTuning.minSampleMs)
    return { trend: 0, burst: 0, burstMs: 0, historyMs: 0 };
  const samples = [...past, now];
  const medianRate = (periods: number, periodMs: number): number => {
    const before = (count: number): number => sizeAt(samples, now[0] - count * periodMs);
    const rates = Array.from({ length: periods }, (_, index) => (before(index) - before(index + 1)) / periodMs);
    return Math.max(0, medianOf(rates));
  };
  const recentMs = ageOf(past.slice(-storageTuning.burstSamples)[0]);
  const recentRate = medianRate(minPeriods, recentMs / minPeriods);
  const hasEnded = ageOf(lately) > endShare * recentMs && now[1] - lately[1] < endShare * recentRate * ageOf(lately);
  const burst = hasEnded ? 0 : recentRate;
  const days = Math.floor(historyMs / dayMs);
  const trend = days >= minPeriods ? medianRate(days, dayMs) : medianRate(minPeriods, historyMs / minPeriods);
  // On a table's first day, growth that has stopped was probably its initial load.
  return {
    trend: days === 0 ? Math.min(trend, burst) : trend,
    burst,
    burstMs: storageTuning.burstReach * recentMs,
    historyMs,
  };
}

/** The bytes that are expected to be added within `aheadMs`. */
export function grownBy({ trend, burst, burstMs }: Growth, aheadMs: number): number {
  return Math.max(trend * aheadMs, burst * Math.min(aheadMs, burstMs));
}

/** When a size that never decreases exceeds `limit`, to the second. Null if it does not in the foreseeable future. */
export function timeUntil(sizeIn: (aheadMs: number) => number, limit: number): number | null {
  let [lowMs, highMs] = [0, storageTuning.maxAheadMs];
  if (sizeIn(highMs) <= limit) return null;
  while (highMs - lowMs > 1000) {
    const middleMs = (lowMs + highMs) / 2;
    if (sizeIn(middleMs) > limit) highMs = middleMs;
    else lowMs = middleMs;
  }
  return Math.round(lowMs);
}

/** The lower median, or 0 without values. */
export function medianOf(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}

function sizeAt(samples: readonly SizeSample[], atMs: number): number {
  const next = samples.findIndex(([sampledMs]) => sampledMs >= atMs);
  const [toMs, to] = samples[next] ?? [atMs, 0];
  const [fromMs, from] = samples[next - 1] ?? [toMs - 1, to];
  return from + ((to - from) * (atMs - fromMs)) / (toMs - fromMs);
}
