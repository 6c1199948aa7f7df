// Combines the forecasts of all series into fragment loads for the planner.
// - A series with poor accuracy, a short history or a stale forecast uses its recent load, so its fragment is planned
//   reactively (I12).
// - Forecasts are in queries per second. With a `Workload`, each series is weighted by its work per query, and the
//   current load comes from heartbeats, which need no forecaster.
// - Means and tails are computed from quantiles. Sample paths are drawn only on demand.

import type { Policy } from "../../../src/config/policy.js";
import { horizonNames, horizonSteps } from "../../../src/forecast/horizons.js";
import { valueAt } from "../../../src/forecast/paths.js";
import { highIndex, quantileCount } from "../../../src/forecast/quantiles.js";
import { pathCount } from "../../../src/forecast/ranks.js";
import type { FragmentId } from "../../../src/names/subjects.js";
import type { Grid, Loads } from "../../../src/plan/loads.js";
import type { RecordNews, SeriesNews } from "../../../src/protocol/forecast.js";
import { type CachedForecast, type ForecastCache, pathsOf } from "../../forecaster/forecast-cache.js";
import { type Correction, corrected, noCorrection } from "./correction.js";
import type { Workload } from "./workload.js";

const short = horizonNames.indexOf("short");
const long = horizonNames.indexOf("long");

/** The steps of a plan, each with its forecast horizon and slot. */
export interface Steps extends Grid {
  readonly slots: readonly { readonly horizon: number; readonly slot: number }[];
}

/** The slots of the short horizon, then those of the long one, from now to the policy's horizon. */
export function stepsAt(wallMs: number, slotMs: readonly number[], { horizonMs }: Policy): Steps {
  const endsMs: number[] = [];
  const slots: { horizon: number; slot: number }[] = [];
  for (const horizon of [short, long]) {
    const lengthMs = slotMs[horizon] ?? 0;
    if (lengthMs <= 0) continue;
    const first = Math.floor(wallMs / lengthMs);
    for (let slot = first; slot < first + horizonSteps; slot++) {
      const endMs = (slot + 1) * lengthMs - wallMs;
      const isFirst = endsMs.length === 0;
      if (endMs <= (endsMs.at(-1) ?? 0) || (!isFirst && endMs - lengthMs > horizonMs)) continue;
      endsMs.push(endMs);
      slots.push({ horizon, slot });
    }
  }
  return { endsMs, slots };
}

/** One series of a fragment, with its trusted forecasts. */
interface Line {
  readonly now: number;
  readonly forecasts: readonly (CachedForecast | undefined)[];
  /** Returns the adjustment of a slot's forecast for the work per query and, in the short horizon, the current load. */
  readonly correct: (horizon: number, slot: number) => Correction;
}

interface Distrust {
  readonly why: string;
  /** Whether the reason is that too few forecasts have been evaluated. */
  readonly isLearning: boolean;
}

interface UntrustedSeries extends Distrust {
  readonly fragment: FragmentId;
  readonly group: string;
}

export interface LoadForecast {
  readonly loads: Loads;
  /** The number of known series. `doubted` lists the first untrusted ones. */
  readonly series: number;
  readonly doubted: readonly UntrustedSeries[];
  /** The current load of all series. */
  readonly nowTotal: number;
}

const maxUntrusted = 20;
/** Error tolerance in queries per second. An idle series is forecast slightly worse than by a constant zero. */
const negligible = 0.1;
/** A series without an update for this many slots is ignored. */
const forgottenSlots = 60;

/**
 * `seenMs`: the end of the observed load, if it falls within a slot. By default, observations end where the forecast
 * begins.
 */
export function buildLoadForecast(
  forecastCache: ForecastCache,
  fragments: readonly FragmentId[],
  slotMs: readonly number[],
  steps: Steps,
  wallMs: number,
  policy: Policy,
  seenMs = 0,
  workload: Workload | undefined = undefined,
): LoadForecast {
  const doubted: UntrustedSeries[] = [];
  let series = 0;
  const lines = fragments.map((fragment) => {
    const longForecasts = new Map(forecastCache.of([fragment], long).map((posted) => [posted.news.group, posted]));
    return forecastCache.of([fragment], short).flatMap((posted): Line[] => {
      const age = slotsSince(posted.news, slotMs[short] ?? 1, wallMs);
      if (age > forgottenSlots) return [];
      series++;
      const now = lastSeen(posted.news.recent);
      const weight = workload?.weight(fragment, posted.news.group) ?? 1;
      const distrust = distrustOf(posted.news, age, policy);
      if (distrust !== undefined) {
        if (doubted.length < maxUntrusted) doubted.push({ fragment, group: posted.news.group, ...distrust });
        return [constantLine(now * weight)];
      }
      const far = longForecasts.get(posted.news.group);
      const isFar =
        far !== undefined &&
        distrustOf(far.news, slotsSince(far.news, slotMs[long] ?? 1, wallMs), policy) === undefined;
      const forecasts: (CachedForecast | undefined)[] = [];
      forecasts[short] = posted;
      forecasts[long] = isFar ? far : undefined;
      const correction = correctionOf(posted.news, now, seenMs / (slotMs[short] ?? 1));
      const correct: Line["correct"] = (horizon, slot) => {
        const { factor, more } = horizon === short ? correction(slot) : noCorrection;
        return { factor: factor * weight, more: more * weight };
      };
      return [{ now: now * weight, forecasts, correct }];
    });
  });
  const current = fragments.map((fragment, at) => withMeasuredLoad(lines[at] ?? [], workload?.load(fragment)));
  return { loads: loadsOf(current, steps), series, doubted, nowTotal: currentLoad(current.flat()) };
}

function constantLine(now: number): Line {
  return { now, forecasts: [], correct: () => noCorrection };
}

function currentLoad(lines: readonly Line[]): number {
  return lines.reduce((sum, { now }) => sum + now, 0);
}

/** Scales the series' current loads, which are up to a slot old, to the measured total. */
function withMeasuredLoad(lines: readonly Line[], measured: number | undefined): readonly Line[] {
  if (measured === undefined) return lines;
  const total = currentLoad(lines);
  if (total === 0) return [...lines, constantLine(measured)];
  return lines.map((line) => ({ ...line, now: (line.now * measured) / total }));
}

/** `seen` is the end of the observed load, in slots. */
function correctionOf(news: SeriesNews, now: number, seen: number): (slot: number) => Correction {
  const slot = Math.ceil(seen) - 1;
  if (slot <= news.origin) return () => noCorrection;
  const after = corrected(news.steps, rowOf(news, slot), seen - slot, now);
  return (of) => after(of - slot);
}

function slotsSince({ origin }: SeriesNews, slotMs: number, wallMs: number): number {
  return wallMs / slotMs - (origin + 1);
}

/** Why a forecast is not trusted, or undefined if it is. */
function distrustOf(news: SeriesNews, age: number, policy: Policy): Distrust | undefined {
  const invalid = validityProblem(news, age, policy);
  if (invalid !== undefined) return { why: invalid, isLearning: false };
  const why = accuracyProblem(news.record, policy);
  return why === undefined ? undefined : { why, isLearning: news.record.matured < policy.leastMatured };
}

function validityProblem({ steps }: SeriesNews, age: number, policy: Policy): string | undefined {
  if (age > policy.staleSlots) return `the last forecast is ${Math.round(age)} slots old`;
  if (age < -horizonSteps) return "the forecast is dated in the future: clocks differ";
  if (!steps.every((value) => value >= 0 && value < 1e15)) return "the forecast has values out of range";
  return undefined;
}

export function accuracyProblem(record: RecordNews, policy: Policy): string | undefined {
  if (record.matured < policy.leastMatured) return `only ${record.matured} forecasts have been evaluated so far`;
  const coverage = record.coverage[highIndex] ?? Number.NaN;
  if (Number.isNaN(coverage)) return "the coverage of the forecast's p95 is unknown";
  if (coverage < policy.leastCoverage95)
    return `the forecast's p95 covered only ${Math.round(coverage * 100)} % of the actual values`;
  if (record.isDrifting) return "the load pattern has changed: too many recent values were outside the 90 % interval";
  if (record.pinball > policy.mostPinballRatio * record.naivePinball + negligible)
    return record.naivePinball === 0
      ? "the forecast is worse than the seasonal naive baseline, which has no error"
      : `the forecast error is ${(record.pinball / record.naivePinball).toFixed(2)} times that of the seasonal naive baseline`;
  return undefined;
}

function lastSeen(recent: Float32Array): number {
  for (let at = recent.length - 1; at >= 0; at--) {
    const value = recent[at] ?? Number.NaN;
    if (value >= 0) return value;
  }
  return 0;
}

function loadsOf(lines: readonly (readonly Line[])[], { slots }: Steps): Loads {
  const steps = slots.length;
  const nowOf = (at: number): number => currentLoad(lines[at] ?? []);
  return {
    steps,
    samples: pathCount,
    now: nowOf,
    isForecast(at) {
      const forecastLoad = (lines[at] ?? []).reduce(
        (sum, { now, forecasts }) => sum + (forecasts[short] === undefined ? 0 : now),
        0,
      );
      return forecastLoad * 2 >= nowOf(at);
    },
    draw(at, into) {
      into.fill(0);
      for (const { now, forecasts, correct } of lines[at] ?? [])
        slots.forEach(({ horizon, slot }, step) => {
          const posted = forecasts[horizon];
          if (posted === undefined)
            for (let p = 0; p < pathCount; p++) into[step * pathCount + p] = (into[step * pathCount + p] ?? 0) + now;
          else addTo(into, step * pathCount, posted, slot, 1, correct(horizon, slot));
        });
    },
    addStep(at, step, share, into) {
      const { horizon, slot } = slots[step] ?? { horizon: short, slot: 0 };
      for (const { now, forecasts, correct } of lines[at] ?? []) {
        const posted = forecasts[horizon];
        if (posted === undefined)
          for (let path = 0; path < pathCount; path++) into[path] = (into[path] ?? 0) + share * now;
        else addTo(into, 0, posted, slot, share, correct(horizon, slot));
      }
    },
    summarise(at, tail, mean, upper) {
      const weights = weightsFor(tail);
      mean.fill(0);
      upper.fill(0);
      for (const { now, forecasts, correct } of lines[at] ?? [])
        slots.forEach(({ horizon, slot }, step) => {
          const posted = forecasts[horizon];
          let [middle, high] = [now, now];
          if (posted !== undefined) {
            const row = rowOf(posted.news, slot) * quantileCount;
            const { factor, more } = correct(horizon, slot);
            middle = factor * dot(posted.news.steps, row, weights.mean) + more;
            high = factor * dot(posted.news.steps, row, weights.upper) + more;
          }
          mean[step] = (mean[step] ?? 0) + middle;
          upper[step] = (upper[step] ?? 0) + high;
        });
    },
  };
}

/** The forecast row for a slot, clamped to the horizon. */
function rowOf({ origin }: SeriesNews, slot: number): number {
  return Math.min(horizonSteps - 1, Math.max(0, slot - origin - 1));
}

function addTo(
  into: Float32Array | Float64Array,
  from: number,
  posted: CachedForecast,
  slot: number,
  share: number,
  { factor, more }: Correction,
): void {
  const { steps, values } = pathsOf(posted);
  const row = rowOf(posted.news, slot);
  for (let path = 0; path < pathCount; path++)
    into[from + path] = (into[from + path] ?? 0) + share * (factor * (values[path * steps + row] ?? 0) + more);
}

interface Weights {
  readonly mean: Float64Array;
  readonly upper: Float64Array;
}
const known = new Map<number, Weights>();

/** Paths interpolate linearly between quantiles, so their mean and tail mean are weighted sums of quantiles. */
function weightsFor(tail: number): Weights {
  const cached = known.get(tail);
  if (cached !== undefined) return cached;
  const weights = {
    mean: levelsFrom(0),
    upper: levelsFrom(pathCount - tail),
  };
  known.set(tail, weights);
  return weights;
}

function levelsFrom(first: number): Float64Array {
  const weights = new Float64Array(quantileCount);
  for (let q = 0; q < quantileCount; q++) {
    const unit = new Float64Array(quantileCount);
    unit[q] = 1;
    for (let path = first; path < pathCount; path++)
      weights[q] = (weights[q] ?? 0) + valueAt(unit, 0, (path + 0.5) / pathCount) / (pathCount - first);
  }
  return weights;
}

function dot(rows: Float32Array, from: number, weights: Float64Array): number {
  let sum = 0;
  for (let q = 0; q < quantileCount; q++) sum += (rows[from + q] ?? 0) * (weights[q] ?? 0);
  return sum;
}
