// Combines the forecasts of all series into fragment loads for the planner.
// - A series with poor accuracy, a short history or a stale forecast uses its recent load, so its fragment is planned
//   reactively (I12).
// - Forecasts are in queries per second. With a `Workload`, each series is weighted by its work per query, and the
//   current load comes from heartbeats, which need no forecaster.
// - Declared load is added exactly once, whether or not its series is trusted. The forecaster's estimate of it is not used.
// - Means and tails are computed from quantiles. Sample paths are drawn only on demand.

import type { RecordNews, SeriesNews } from "../../../src/api/protocol/forecast.js";
import type { Policy } from "../../../src/base/config/policy.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { Grid, Loads } from "../../../src/control/plan/loads.js";
import { beginOf } from "../../../src/control/plan/price.js";
import { horizonNames, horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import { valueAt } from "../../../src/prediction/forecast/paths.js";
import { highIndex, quantileCount } from "../../../src/prediction/forecast/quantiles.js";
import { pathCount } from "../../../src/prediction/forecast/ranks.js";
import { type CachedForecast, type ForecastCache, pathsOf } from "../../forecaster/forecast-cache.js";
import { type Declaration, declaredOn, isDuring } from "./declarations.js";
import type { Workload } from "./workload.js";

const short = horizonNames.indexOf("short");
const long = horizonNames.indexOf("long");

/** The steps of a plan, each with its forecast horizon and slot. */
export interface Steps extends Grid {
  readonly slots: readonly { readonly horizon: number; readonly slot: number }[];
}

const maxEdges = 16;

/**
 * The slots of the short horizon, then those of the long one, from now to the policy's horizon. They are divided at the
 * first of `edgesMs`, which are wall-clock times.
 */
export function stepsAt(
  wallMs: number,
  slotMs: readonly number[],
  { horizonMs }: Policy,
  edgesMs: readonly number[] = [],
): Steps {
  const endsMs: number[] = [];
  const slots: { horizon: number; slot: number }[] = [];
  const ahead = [...new Set(edgesMs)].map((atMs) => atMs - wallMs).filter((afterMs) => afterMs > 0);
  const edges = ahead.sort((a, b) => a - b).slice(0, maxEdges);
  for (const horizon of [short, long]) {
    const lengthMs = slotMs[horizon] ?? 0;
    if (lengthMs <= 0) continue;
    const first = Math.floor(wallMs / lengthMs);
    for (let slot = first; slot < first + horizonSteps; slot++) {
      const [beginMs, endMs] = [endsMs.at(-1) ?? 0, (slot + 1) * lengthMs - wallMs];
      if (endMs <= beginMs || (beginMs > 0 && endMs - lengthMs > horizonMs)) continue;
      for (const atMs of [...edges.filter((edge) => edge > beginMs && edge < endMs), endMs]) {
        endsMs.push(atMs);
        slots.push({ horizon, slot });
      }
    }
  }
  return { endsMs, slots };
}

/** The part of a forecast that stands for a step. */
interface Reading extends Correction {
  readonly posted: CachedForecast;
  readonly row: number;
}

/** One series of a fragment. */
interface Line {
  readonly now: number;
  /** By step. Where it is undefined, the current load is used. Empty if the series is not trusted. */
  readonly readings: readonly (Reading | undefined)[];
}

interface FragmentLines {
  readonly lines: readonly Line[];
  /** The declared load now and in each step. */
  readonly declaredNow: number;
  readonly declared: readonly number[];
}

/** What a leader knows beside the forecasts. */
export interface Knowledge {
  readonly workload?: Workload;
  readonly declarations?: readonly Declaration[];
  /** False for a forecast from before its fragment's last split or merge. */
  readonly describes?: (posted: CachedForecast) => boolean;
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
  { workload, declarations = [], describes = () => true }: Knowledge = {},
): LoadForecast {
  const doubted: UntrustedSeries[] = [];
  let series = 0;
  const spansMs = steps.endsMs.map((endMs, step) => [wallMs + beginOf(steps, step), wallMs + endMs] as const);
  const all = fragments.map((fragment): FragmentLines => {
    const own = declarations.filter(({ parts }) => parts.has(fragment));
    const longForecasts = new Map(forecastCache.of([fragment], long).map((posted) => [posted.news.group, posted]));
    const lines = forecastCache.of([fragment], short).flatMap((posted): Line[] => {
      const { news } = posted;
      const age = slotsSince(news, slotMs[short] ?? 1, wallMs);
      if (age > forgottenSlots) return [];
      series++;
      const [now, weight] = [lastSeen(news.recent), workload?.weight(fragment, news.group) ?? 1];
      const distrust = distrustOf(news, age, policy);
      if (distrust !== undefined && doubted.length < maxUntrusted)
        doubted.push({ fragment, group: news.group, ...distrust });
      if (distrust !== undefined || !describes(posted)) return [{ now: now * weight, readings: [] }];
      const far = longForecasts.get(news.group);
      const isFar =
        far !== undefined &&
        describes(far) &&
        distrustOf(far.news, slotsSince(far.news, slotMs[long] ?? 1, wallMs), policy) === undefined;
      const correction = correctionOf(news, now, seenMs / (slotMs[short] ?? 1));
      let last: Reading | undefined;
      const readings = steps.slots.map(({ horizon, slot }) => {
        const source = horizon === short ? posted : isFar ? far : undefined;
        // A slot with declared load contains the forecaster's estimate of it, so the slot before stands in.
        if (source !== undefined && isDeclaredIn(source.news, declarations, slot, slotMs[horizon] ?? 0)) return last;
        const { factor, more } = horizon === short ? correction(slot) : noCorrection;
        last = source && {
          posted: source,
          row: rowOf(source.news, slot),
          factor: factor * weight,
          more: more * weight,
        };
        return last;
      });
      return [{ now: now * weight, readings }];
    });
    return {
      lines: withMeasuredLoad(lines, workload?.load(fragment)),
      declaredNow: declaredOn(own, fragment, wallMs, wallMs + 1),
      declared: own.length === 0 ? [] : spansMs.map(([fromMs, toMs]) => declaredOn(own, fragment, fromMs, toMs)),
    };
  });
  const nowTotal = all.reduce((sum, { lines }) => sum + currentLoad(lines), 0);
  return { loads: loadsOf(all, steps.slots.length), series, doubted, nowTotal };
}

function isDeclaredIn({ profiles }: SeriesNews, declarations: readonly Declaration[], slot: number, slotMs: number) {
  return profiles.some(({ name }) => {
    const declaration = declarations.find(({ profile }) => profile.name === name);
    // The forecast may still contain a profile that has been removed, or whose window has just ended.
    return declaration === undefined || isDuring(declaration, slot * slotMs, (slot + 1) * slotMs);
  });
}

function currentLoad(lines: readonly Line[]): number {
  return lines.reduce((sum, { now }) => sum + now, 0);
}

/** Scales the series' current loads, which are up to a slot old, to the measured total. */
function withMeasuredLoad(lines: readonly Line[], measured: number | undefined): readonly Line[] {
  if (measured === undefined) return lines;
  const total = currentLoad(lines);
  if (total === 0) return [...lines, { now: measured, readings: [] }];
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

function loadsOf(all: readonly FragmentLines[], steps: number): Loads {
  const linesOf = (at: number): readonly Line[] => all[at]?.lines ?? [];
  /** The part of a step's load that is certain. Declared load that has arrived is already in the current load. */
  const certainOf = (at: number, step: number): number => {
    const { declaredNow = 0, declared = [] } = all[at] ?? {};
    const constant = linesOf(at).reduce((sum, { now, readings }) => sum + (readings[step] ? 0 : now), 0);
    return Math.max(0, constant - declaredNow) + (declared[step] ?? 0);
  };
  return {
    steps,
    samples: pathCount,
    now: (at) => currentLoad(linesOf(at)),
    isForecast: (at) =>
      2 * currentLoad(linesOf(at).filter(({ readings }) => readings.length > 0)) >= currentLoad(linesOf(at)),
    addSteps(held, step, into) {
      let certain = 0;
      for (const { fragment, share } of held) {
        certain += share * certainOf(fragment, step);
        for (const { readings } of linesOf(fragment)) addTo(into, readings[step], share);
      }
      for (let path = 0; path < pathCount; path++) into[path] = (into[path] ?? 0) + certain;
    },
    summarise(at, tail, mean, upper) {
      const weights = weightsFor(tail);
      for (let step = 0; step < steps; step++) {
        let middle = certainOf(at, step);
        let high = middle;
        for (const { readings } of linesOf(at)) {
          const reading = readings[step];
          if (reading === undefined) continue;
          const { posted, row, factor, more } = reading;
          middle += factor * dot(posted.news.steps, row * quantileCount, weights.mean) + more;
          high += factor * dot(posted.news.steps, row * quantileCount, weights.upper) + more;
        }
        [mean[step], upper[step]] = [middle, high];
      }
    },
  };
}

/** The forecast row for a slot, clamped to the horizon. */
function rowOf({ origin }: SeriesNews, slot: number): number {
  return Math.min(horizonSteps - 1, Math.max(0, slot - origin - 1));
}

function addTo(into: Float64Array, reading: Reading | undefined, share: number): void {
  if (reading === undefined) return;
  const { posted, row, factor, more } = reading;
  const { steps, values } = pathsOf(posted);
  for (let path = 0; path < pathCount; path++)
    into[path] = (into[path] ?? 0) + share * (factor * (values[path * steps + row] ?? 0) + more);
}

interface Weights {
  readonly mean: Float64Array;
  readonly upper: Float64Array;
}
const known = new Map<number, Weights>();
const baseline = 100;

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
    // Values are never negative, so a negative weight shows only above a baseline.
    const unit = new Float64Array(quantileCount).fill(baseline);
    unit[q] = baseline + 1;
    for (let path = first; path < pathCount; path++)
      weights[q] = (weights[q] ?? 0) + (valueAt(unit, 0, (path + 0.5) / pathCount) - baseline) / (pathCount - first);
  }
  return weights;
}

function dot(rows: Float32Array, from: number, weights: Float64Array): number {
  let sum = 0;
  for (let q = 0; q < quantileCount; q++) sum += (rows[from + q] ?? 0) * (weights[q] ?? 0);
  return sum;
}

// Corrects a forecast with the load observed so far in the current slot.
// - Upward corrections are additive and downward ones multiplicative, so no path becomes negative and sums of quantiles
//   remain sums of paths.
// - A forecast without any spread is not corrected.
// - The correction decays with distance.

/** The corrected value is `factor * forecast + more`. */
interface Correction {
  readonly factor: number;
  readonly more: number;
}

const noCorrection: Correction = { factor: 1, more: 0 };

/** The share of a forecast error that persists one slot later. Sample paths assume the same value by default. */
const persistence = 0.7;

/**
 * Returns the correction for the slot `slots` ahead. `rows` is a forecast (steps × quantiles) in which `row` is the
 * current slot, `elapsed` is the elapsed fraction of that slot, and `now` is the recent load. Load is interpolated
 * linearly between slot midpoints.
 */
export function corrected(
  rows: Float32Array,
  row: number,
  elapsed: number,
  now: number,
): (slots: number) => Correction {
  const from = row * quantileCount;
  if (elapsed <= 0 || rows[from] === rows[from + quantileCount - 1]) return () => noCorrection;
  const here = valueAt(rows, from, 0.5);
  const next = from + quantileCount < rows.length ? valueAt(rows, from + quantileCount, 0.5) : here;
  const predicted = here + Math.max(0, elapsed - 0.5) * (next - here);
  const strength = Math.min(1, 2 * elapsed);
  return (slots) => {
    const left = strength * persistence ** Math.max(0, slots);
    return now >= predicted
      ? { factor: 1, more: left * (now - predicted) }
      : { factor: 1 - left * (1 - now / predicted), more: 0 };
  };
}
