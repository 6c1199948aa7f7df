// Entry point for forecasting one series: takes observations and returns quantiles for the next steps and their
// maximum, plus an accuracy record. Uses no clock or randomness. All state is in one block that can be transferred or
// stored.
// - A forecast uses nothing after the last observed slot.
// - The same slots in the same order give a bit-identical forecast.
// - Residuals and losses are out of sample: a forecast is scored, as it was made, when its slot arrives.
// - A slot is learned once; late and duplicate values never move the series back in time.

import { type Accuracy, carveAccuracy, count, recordOf, type SeriesRecord, scoreRow } from "./accuracy.js";
import type { Band } from "./bands/band.js";
import { isCountingOf } from "./bands/counts.js";
import { bandKinds, bandNames } from "./bands/registry.js";
import { type Blend, beginBlend, carveBlend, learnedBlend, scorePoints } from "./blend.js";
import { type Carver, carveBlock, measureBlock } from "./block.js";
import { boundMedian, boundsOf } from "./bounds.js";
import { beginCalibration, type Calibration, carveCalibration, scoreCalibration } from "./calibrate.js";
import {
  carveHistory,
  clearHistory,
  fillLate,
  type History,
  isSeen,
  lastSlot,
  pushSlot,
  slotsPushed,
  valueAt,
} from "./history.js";
import { beginMixture, carveMixture, learnedMixture, type Mixture, scoreBands } from "./mixture.js";
import { Past, type PointModel } from "./models/model.js";
import { modelKinds, modelNames } from "./models/registry.js";
import { carvePending, type Pending, pendingAt } from "./pending.js";
import { findPeriods, longestPeriods } from "./periods.js";
import type { LearnedState, PooledPrior } from "./pooled-prior.js";
import { quantileCount } from "./quantiles.js";
import { bandWidth, ceilingOf, clueAt, issueForecast, roundRow, rowWidth, weightsOf, writeRow } from "./rows.js";
import type { SeriesState } from "./series-state.js";
import { compileShape, type SeriesShape, type Shape } from "./shape.js";
import { removeSpikeEchoes } from "./spike-echo.js";
import { carveUsualPattern, fitUsualPattern, UsualOutlook, type UsualPattern } from "./usual-pattern.js";

export type { SeriesRecord } from "./accuracy.js";
export type { PooledPrior } from "./pooled-prior.js";
export type { SeriesShape } from "./shape.js";

export interface SeriesForecast {
  /** Slot of the last observed value. */
  readonly origin: number;
  /** Quantiles, laid out as [step × quantile]. They never cross and are never negative. */
  readonly steps: Float64Array;
  /** Quantiles of the maximum over the horizon. */
  readonly max: Float64Array;
  /** Weights of the point models, averaged over the steps. */
  readonly weights: readonly { readonly model: string; readonly weight: number }[];
}

/** Outcome of `observe`. `late` means that the value filled a gap. */
export type Observed = "learnt" | "late" | "duplicate" | "tooOld";

export interface PackedSeries {
  readonly version: number;
  readonly shape: SeriesShape;
  readonly buffers: readonly ArrayBuffer[];
}

/** Full names of all point and distribution models. */
export const partNames: readonly string[] = [...modelNames, ...bandNames];

const packVersion = 4;
/** Per-slot decay of the recent maximum: a half-life of about 5,000 slots. */
const highestKeep = 0.99986;
/** Below this many slots there is nothing to fit. */
export const minFitSlots = 24;
const periodGrowth = 1.1;

/** Creates an empty series. `only` restricts its models by name prefix, and is not preserved by `packSeries`. */
export function createSeries(shape: SeriesShape, prior?: PooledPrior, only?: readonly string[]): SeriesState {
  return createSeriesIn(new ArrayBuffer(seriesBytes(shape)), shape, prior, only);
}

export function seriesBytes(shape: SeriesShape): number {
  const compiled = compileShape(shape);
  return measureBlock((from) => carve(from, compiled));
}

/** Like `createSeries`, but overwrites a block of `seriesBytes`. */
export function createSeriesIn(
  block: ArrayBuffer,
  shape: SeriesShape,
  prior?: PooledPrior,
  only?: readonly string[],
): SeriesState {
  new Uint8Array(block).fill(0);
  const state = bind(compileShape(shape), block, only === undefined ? undefined : silentOf(only));
  beginBlend(state.blend, prior?.models);
  beginMixture(state.mixture, prior?.bands);
  beginCalibration(state.calibration, prior?.shifts);
  if (prior !== undefined) for (const band of state.bands) band.begin?.(prior);
  return state;
}

/** This series' contribution to the prior of new series. */
export function learnedState({ blend, mixture, calibration }: SeriesState): LearnedState {
  return { models: learnedBlend(blend), bands: learnedMixture(mixture), shifts: calibration.shifts };
}

/** Records the value of a slot, or NaN if it is missing. Any skipped slots become gaps. */
export function observe(state: SeriesState, slot: number, value: number): Observed {
  const last = lastSlot(state.history);
  if (last >= 0 && slot <= last) return observeLate(state, slot, value);
  if (last >= 0 && slot - last > state.shape.historySlots) forgetPast(state);
  else for (let gap = last + 1; last >= 0 && gap < slot; gap++) learn(state, gap, Number.NaN, slot - gap);
  learn(state, slot, value >= 0 ? value : Number.NaN, 0);
  return "learnt";
}

/**
 * Bulk-loads history into an empty series without scoring; the models train on the last `learnt` slots. Follow it with
 * a refit and further observations.
 */
export function preload(
  state: SeriesState,
  first: number,
  values: ArrayLike<number>,
  learnt: number = values.length,
): void {
  const { past, history, models } = state;
  for (let at = 0; at < values.length; at++) {
    const value = values[at] ?? Number.NaN;
    const wasSeen = value >= 0;
    pushSlot(history, first + at, wasSeen ? value : Number.NaN, past.period(0));
    state.marks[4] = Math.max(highestKeep * (state.marks[4] ?? 0), past.at(past.last));
    if (at >= values.length - learnt) for (const model of models) model.observe?.(past, wasSeen);
  }
  state.marks[0] = (state.marks[0] ?? 0) + values.length;
}

/** Detects seasons in a history before it is loaded into an empty series, so that all training uses them. */
export function detectSeasons(state: SeriesState, first: number, values: ArrayLike<number>): void {
  for (let at = 0; at < values.length; at++) pushSlot(state.history, first + at, values[at] ?? Number.NaN, 0);
  lookForPeriods(state);
  clearHistory(state.history);
}

/** Whether a refit is due: initially when the history has grown by a quarter, later once per horizon. */
export function isRefitDue({ shape, marks, history }: SeriesState): boolean {
  const known = slotsPushed(history);
  const often = Math.max(shape.horizonSteps, 24);
  return known >= minFitSlots && (marks[0] ?? 0) >= Math.min(often, Math.max(6, known / 4));
}

/** Runs the fitting that is too expensive for every slot. Searches for seasons when due, or if `full` is set. */
export function refit(state: SeriesState, full = false): void {
  if (full) state.marks[2] = 0;
  lookForPeriods(state);
  for (const model of state.models) model.refit?.(state.past);
  fitUsualPattern(state.pattern, state.past);
  state.marks[0] = 0;
  state.marks[1] = (state.marks[1] ?? 0) + 1;
}

/** Seasons rarely change and the search is expensive, so it repeats only after the history has grown by a tenth. */
function lookForPeriods({ history, shape, past, marks }: SeriesState): void {
  const count = slotsPushed(history);
  if (count < periodGrowth * (marks[2] ?? 0)) return;
  marks[2] = count;
  findPeriods(history, shape.intervalMs, past.periods);
}

export function forecast(state: SeriesState): SeriesForecast {
  const { shape } = state;
  const steps = new Float64Array(shape.horizonSteps * quantileCount);
  const max = new Float64Array(quantileCount);
  const isCounting = isCountingOf(state.past);
  const bounds = boundsOf(state.past, ceilingOf(state));
  const outlook = UsualOutlook.of(state.pattern, state.past);
  for (let step = 1; step <= shape.horizonSteps; step++) {
    writeRow(state, step, steps, (step - 1) * quantileCount);
    boundMedian(bounds, steps, (step - 1) * quantileCount);
    outlook?.correct(steps, (step - 1) * quantileCount, step);
  }
  max.set(state.rows.subarray(shape.maxTarget * quantileCount));
  outlook?.correct(max, 0, 0);
  removeSpikeEchoes(state.past, steps, max);
  if (isCounting) for (let from = 0; from < steps.length; from += quantileCount) roundRow(steps, from);
  return { origin: lastSlot(state.history), steps, max, weights: weightsOf(state) };
}

export function record(state: SeriesState): SeriesRecord {
  return recordOf(state.accuracy);
}

/** Serialises the state. The buffers may be transferred, after which the state must not be used again. */
export function packSeries(state: SeriesState): PackedSeries {
  const { intervalMs, horizonSteps, historySlots } = state.shape;
  return { version: packVersion, shape: { intervalMs, horizonSteps, historySlots }, buffers: [state.block] };
}

/** Returns undefined if the version or size differs; the series must then be rebuilt from its samples. */
export function unpackSeries(packed: PackedSeries): SeriesState | undefined {
  const [block] = packed.buffers;
  if (packed.version !== packVersion || block === undefined) return undefined;
  const shape = compileShape(packed.shape);
  if (block.byteLength !== measureBlock((from) => carve(from, shape))) return undefined;
  return bind(shape, block);
}

interface Parts {
  readonly history: History;
  readonly periods: Float64Array;
  readonly marks: Float64Array;
  readonly models: readonly PointModel[];
  readonly blend: Blend;
  readonly bands: readonly Band[];
  readonly mixture: Mixture;
  readonly calibration: Calibration;
  readonly pattern: UsualPattern;
  readonly accuracy: Accuracy;
  readonly points: Float32Array;
  readonly rows: Float64Array;
  readonly centres: Float64Array;
  readonly pendingPoints: Pending;
  readonly pendingBands: Pending;
  readonly pendingRows: Pending;
}

function carve(from: Carver, shape: Shape): Parts {
  return {
    history: carveHistory(from, shape),
    periods: from.f64(longestPeriods),
    marks: from.f64(5),
    models: modelKinds.map((kind) => kind.bind(from, shape)),
    blend: carveBlend(from, shape, modelNames.length),
    bands: bandKinds.map((kind) => kind.bind(from, shape)),
    mixture: carveMixture(from, shape, bandKinds.length),
    calibration: carveCalibration(from, shape),
    pattern: carveUsualPattern(from),
    accuracy: carveAccuracy(from),
    points: from.f32(modelNames.length * (shape.horizonSteps + 1)),
    pendingPoints: carvePending(from, shape, modelNames.length),
    rows: from.f64(shape.targets * quantileCount),
    centres: from.f64(shape.targets),
    pendingBands: carvePending(from, shape, bandWidth),
    pendingRows: carvePending(from, shape, rowWidth),
  };
}

/**
 * The models to disable. If no point model matches, all stay enabled; if no distribution model does, the residual ones
 * stay.
 */
function silentOf(only: readonly string[]): ReadonlySet<string> {
  const may = (name: string): boolean => only.some((part) => name === part || name.startsWith(`${part}.`));
  const silent = (names: readonly string[]): readonly string[] =>
    names.some(may) ? names.filter((name) => !may(name)) : [];
  const bands = bandNames.some(may) ? silent(bandNames) : bandNames.filter((name) => !name.startsWith("residual."));
  return new Set([...silent(modelNames), ...bands]);
}

function bind(shape: Shape, block: ArrayBuffer, silent?: ReadonlySet<string>): SeriesState {
  const { periods, ...parts } = carve(carveBlock(block), shape);
  return { ...parts, version: packVersion, silent, block, shape, past: new Past(shape, parts.history, periods) };
}

/** Clears the history after a gap longer than its capacity. Learned scales and weights are kept. */
function forgetPast(state: SeriesState): void {
  clearHistory(state.history);
  state.marks[2] = 0;
  state.marks[3] = 0;
}

function observeLate(state: SeriesState, slot: number, value: number): Observed {
  if (isSeen(state.history, slot) || Number.isNaN(value)) {
    count(state.accuracy, "duplicate");
    return "duplicate";
  }
  if (!fillLate(state.history, slot, Math.max(value, 0))) return "tooOld";
  count(state.accuracy, "late");
  return "late";
}

/** Scores the forecasts for a slot, learns it, and forecasts again unless a gap extends beyond the horizon. */
function learn(state: SeriesState, slot: number, value: number, gapAheadSlots: number): void {
  const { past, history, accuracy } = state;
  const wasSeen = !Number.isNaN(value);
  if (isSilent(state)) {
    clearHistory(history);
    if (!(value > 0)) return recordIdle(state, slot, value);
  }
  const kept = pushSlot(history, slot, value, past.period(0));
  state.marks[4] = Math.max(highestKeep * (state.marks[4] ?? 0), kept);
  count(accuracy, wasSeen ? "observed" : "missing");
  for (let target = 0; target < state.shape.targets; target++) score(state, target, slot);
  for (const model of state.models) model.observe?.(past, wasSeen);
  if (gapAheadSlots > state.shape.horizonSteps) state.marks[3] = 0;
  else issueForecast(state, slot);
  state.marks[0] = (state.marks[0] ?? 0) + 1;
}

/** Whether the series has never had load. Leading zeros carry no information about the load that follows. */
function isSilent({ marks }: SeriesState): boolean {
  return marks[4] === 0;
}

/** Records another idle slot without scoring or learning. The initial all-zero forecast stays in effect. */
function recordIdle({ history, accuracy }: SeriesState, slot: number, value: number): void {
  pushSlot(history, slot, value, 0);
  count(accuracy, Number.isNaN(value) ? "missing" : "observed");
}

function score(state: SeriesState, target: number, slot: number): void {
  const { shape, pendingPoints, pendingRows, blend, accuracy } = state;
  const origin = slot - (shape.delays[target] ?? 1);
  // No forecast was made at this origin: it precedes the series, lies in a long gap, or was preloaded.
  if ((state.marks[3] ?? 0) === 0 || origin < (state.marks[3] ?? 0) - 1) return;
  const actual = actualOf(state, target, slot);
  if (Number.isNaN(actual)) return;
  scorePoints(blend, target, pendingPoints.values, pendingAt(pendingPoints, target, origin), actual);
  const row = pendingAt(pendingRows, target, origin);
  const point = pendingRows.values[row + quantileCount] ?? Number.NaN;
  if (Number.isNaN(point)) return;
  const naive = pendingRows.values[row + quantileCount + 1] ?? Number.NaN;
  scoreRow(accuracy, shape, target, pendingRows.values, row, actual, naive);
  scoreCalibration(state.calibration, target, pendingRows.values, row, actual);
  const at = pendingAt(state.pendingBands, target, origin);
  scoreBands(state.mixture, target, state.pendingBands.values, at, actual);
  state.bands.forEach((band, index) => {
    band.score?.(state.past, target, point, state.pendingBands.values[at + clueAt + index] ?? 1, actual);
  });
}

/** The value at `slot` or, for a peak forecast, the maximum over the horizon ending there. NaN if not observed. */
function actualOf(state: SeriesState, target: number, slot: number): number {
  const { shape, history } = state;
  const from = target === shape.maxTarget ? slot - shape.horizonSteps + 1 : slot;
  let most = 0;
  for (let at = from; at <= slot; at++) {
    if (!isSeen(history, at)) return Number.NaN;
    most = Math.max(most, valueAt(history, at));
  }
  return most;
}
