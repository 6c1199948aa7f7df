// Detects the seasons of a series from its history.
// A season is a peak in the autocorrelation of the clipped square roots that stands out above the preceding trough.
// Each range of lags is high-pass filtered first, so that a trend or a yearly cycle does not hide a weekly one. The
// main season is the shortest one comparable in strength to the strongest. A longer season is a multiple of it that
// stands out among its neighbours, as a week does among days. Daily and weekly periods are common, so they need less
// evidence, and nearby peaks snap to them.
// - A season is detected only if the history covers it at least twice.

import { autocorrelation } from "./fourier.js";
import { type History, historyCount, lastSlot, valueAt } from "./history.js";

/** Maximum number of seasons. */
export const longestPeriods = 3;
const minSlots = 24;
/** Maximum history examined: four weeks of 5-minute slots. */
const maxSlots = 8192;
const minPeriod = 4;
const dayMs = 86_400_000;
/** Upper bounds of the lag ranges that are searched separately. Cycles longer than twice the bound are filtered out. */
const bands = [16, 128, 1024, 8192] as const;
/** Lag ranges overlap by this factor: filtering shifts peaks by a few lags, so one at a boundary could be missed. */
const overlap = 1.05;
const multiples = [2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 14, 24, 52] as const;
/** Minimum autocorrelation, and height above the trough, of a season. Calendar periods need less. */
const minPeak = 0.25;
const minCalendarPeak = 0.05;
/** How far the autocorrelation at a multiple of the main period, other than seven, must exceed adjacent multiples. */
const minMultipleGain = 0.1;
/** A shorter season is preferred if it has at least this fraction of the greatest strength. */
const nearlyAsStrong = 0.2;
/** Relative distance within which a period snaps to a calendar period. */
const nearness = 0.03;

interface Season {
  readonly period: number;
  /** Share of the variance explained. */
  readonly strength: number;
}

/** Writes the detected season lengths in slots to `out`, the main season first. Unused entries are 0. */
export function findPeriods(history: History, intervalMs: number, out: Float64Array): void {
  out.fill(0);
  const count = Math.min(historyCount(history), maxSlots);
  if (count < minSlots) return;
  const values = clippedRoots(history, count);
  const lags = Math.floor(count / 2);
  const acf = new Float64Array(lags + 1);
  const seasons: Season[] = [];
  const all = variance(values);
  let below = 1;
  for (const bound of bands) {
    if (below > lags) break;
    const until = Math.min(bound, lags + 1);
    const part = until > lags ? values : withoutSlow(values, 2 * bound);
    const correlations = autocorrelation(part, Math.min(lags, Math.ceil(until * 1.1)));
    acf.set(correlations.subarray(below, until), below);
    seasons.push(...seasonsOf(correlations, below, Math.ceil(until * overlap), count, variance(part) / all));
    below = until;
  }
  const main = mainPeriod(seasons, acf, count, calendarOf(intervalMs));
  out[0] = main;
  out[1] = main === 0 ? 0 : multipleOf(main, acf);
}

function variance(values: Float64Array): number {
  let sum = 0;
  let squares = 0;
  for (const value of values) {
    sum += value;
    squares += value * value;
  }
  return Math.max(squares / values.length - (sum / values.length) ** 2, 1e-300);
}

function calendarOf(intervalMs: number): number[] {
  return [dayMs / intervalMs, (7 * dayMs) / intervalMs].filter(
    (period) => Number.isInteger(period) && period >= minPeriod,
  );
}

/** Square roots of the recent values, clipped at three times their mean. */
function clippedRoots(history: History, count: number): Float64Array {
  const first = lastSlot(history) - count + 1;
  const values = new Float64Array(count);
  let sum = 0;
  for (let at = 0; at < count; at++) {
    values[at] = Math.sqrt(Math.max(valueAt(history, first + at), 0));
    sum += values[at] ?? 0;
  }
  const ceiling = (3 * sum) / count;
  for (let at = 0; at < count; at++) values[at] = Math.min(values[at] ?? 0, ceiling);
  return values;
}

/** Subtracts a centred moving average of `window` slots. */
function withoutSlow(values: Float64Array, window: number): Float64Array {
  const count = values.length;
  const sums = new Float64Array(count + 1);
  for (let at = 0; at < count; at++) sums[at + 1] = (sums[at] ?? 0) + (values[at] ?? 0);
  const half = window >> 1;
  return values.map((value, at) => {
    const from = Math.max(0, at - half);
    const to = Math.min(count, at + half);
    return value - ((sums[to] ?? 0) - (sums[from] ?? 0)) / (to - from);
  });
}

function mainPeriod(seasons: readonly Season[], acf: Float64Array, count: number, calendar: readonly number[]): number {
  const strongest = seasons.reduce((max, { strength }) => Math.max(max, strength), 0);
  const found = seasons.find(({ strength }) => strength >= nearlyAsStrong * strongest)?.period ?? 0;
  for (const period of calendar) {
    if (found > 0 && Math.abs(found - period) <= Math.max(1, period * nearness)) return period;
    if (found > 0 && found < period) return found;
    if (period * 2 < count && heightAt(acf, period) > Math.max(minCalendarPeak, 3 / Math.sqrt(count))) return period;
  }
  return found;
}

/** The significant peaks in a range of lags, shortest first. Strength is the fraction of total variance explained. */
function seasonsOf(acf: Float64Array, from: number, until: number, count: number, share: number): Season[] {
  const noise = 4 / Math.sqrt(count);
  const seasons: Season[] = [];
  let trough = Number.POSITIVE_INFINITY;
  for (let lag = 1; lag < Math.min(until, acf.length - 1); lag++) {
    const value = acf[lag] ?? 0;
    trough = Math.min(trough, value);
    if (lag < Math.max(from, minPeriod) || Math.min(value, value - trough) < Math.max(minPeak, noise)) continue;
    if (isPeak(acf, lag)) seasons.push({ period: lag, strength: value * share });
  }
  return seasons;
}

/** Height of a lag above the lowest autocorrelation in the preceding three quarters of its period. */
function heightAt(acf: Float64Array, lag: number): number {
  let low = Number.POSITIVE_INFINITY;
  for (let at = Math.ceil(lag / 4); at < lag; at++) low = Math.min(low, acf[at] ?? 0);
  return Math.min(acf[lag] ?? 0, (acf[lag] ?? 0) - low);
}

function isPeak(acf: Float64Array, lag: number): boolean {
  const reach = Math.max(1, Math.floor(lag / 20));
  for (let away = 1; away <= reach; away++)
    if ((acf[lag - away] ?? -1) > (acf[lag] ?? 0) || (acf[lag + away] ?? -1) > (acf[lag] ?? 0)) return false;
  return true;
}

function multipleOf(main: number, acf: Float64Array): number {
  const at = (times: number): number => acf[times * main] ?? 0;
  // Weekly cycles are the most common, so seven periods need only beat the mean of two to five.
  const middle = (at(2) + at(3) + at(4) + at(5)) / 4;
  if (8 * main < acf.length && at(7) > Math.max(middle + 0.01, minCalendarPeak)) return 7 * main;
  let best = 0;
  let bestGain = minMultipleGain;
  for (const times of multiples) {
    if ((times + 1) * main >= acf.length) break;
    const gain = at(times) - Math.max(at(times - 1), at(times + 1));
    if (gain <= bestGain || at(times) < minPeak) continue;
    best = times * main;
    bestGain = 1.2 * gain;
  }
  return best;
}
