// Combines the point models into one weighted forecast.
// Weights are a softmax of each model's negated, exponentially averaged absolute error, divided by the best model's
// error to remove the unit. A gradient term also favours models that would have reduced the blend's own error, such as
// one whose errors offset the others' (gradient trick of online aggregation: Cesa-Bianchi & Lugosi 2006, ch. 2.5; rates
// from the sum of squares as in Wintenberger 2017, BOA). That term is a t-statistic: about 1 under pure noise,
// regardless of unit and sample size.
// - At each step, the weights sum to 1 over the models that have a forecast; returning NaN carries no penalty.

import type { Carver } from "./block.js";
import type { PooledPrior } from "./pooled-prior.js";
import { anchorBefore, type Shape } from "./shape.js";

export interface Blend {
  readonly models: number;
  /**
   * Discounted sums of absolute errors, laid out as [scored step × model]. `masses` holds the sums of the discounts.
   */
  readonly errors: Float32Array;
  readonly masses: Float32Array;
  /** Discounted sums of the ensemble's loss gradient per scored step and model. `squares` sums its square. */
  readonly slopes: Float32Array;
  readonly squares: Float32Array;
  /** Each model's weight in the ensemble, laid out as [scored step × model]. */
  readonly weights: Float32Array;
  /** Recent mean error of all models, for each scored step and for the peak. */
  readonly usual: Float64Array;
}

/** Number of scored forecasts after which an error has half of its original weight. */
const halfLifeSlots = 300;
const sharpness = 8;
/** Contribution of one standard error of the gradient to a weight's exponent, capped at `maxPull` in total. */
const pull = 3.5;
const maxPull = 40;
/** Cap on one forecast's gradient, in typical errors, so that a single outage cannot dominate. */
const maxStep = 0.5;
/** Slots whose mean error exceeds the usual by this factor are skipped as outliers, until such errors become usual. */
const outlierFactor = 4;
/** Cap on a model's excess error relative to the best, so that it keeps enough weight to recover. */
const maxExcessError = 5;
/**
 * Number of scored forecasts at which errors have half their full effect on weights. Early results are mostly noise.
 */
const warmUpScores = 6;
/** Weight of the pooled prior, in scored forecasts. */
const priorMass = 12;
/** Values per model in the prior: error, gradient and squared gradient. */
const learnedCells = 3;

export function carveBlend(from: Carver, shape: Shape, models: number): Blend {
  const cells = models * shape.targets;
  return {
    models,
    errors: from.f32(cells),
    masses: from.f32(cells),
    slopes: from.f32(cells),
    squares: from.f32(cells),
    weights: from.f32(cells),
    usual: from.f64(shape.targets),
  };
}

export function beginBlend(blend: Blend, learned?: PooledPrior["models"]): void {
  const { models, errors, masses, slopes, squares, weights } = blend;
  weights.fill(1 / models);
  if (learned?.length !== errors.length * learnedCells) return;
  for (let cell = 0; cell < errors.length; cell++) {
    const [error = Number.NaN, slope = 0, square = 0] = learned.subarray(
      cell * learnedCells,
      (cell + 1) * learnedCells,
    );
    if (Number.isNaN(error)) continue;
    errors[cell] = priorMass * error;
    slopes[cell] = priorMass * slope;
    squares[cell] = priorMass * square;
    masses[cell] = priorMass;
  }
  for (let target = 0; target < errors.length / models; target++) weigh(blend, target);
}

/** This series' contribution to a `PooledPrior`. */
export function learnedBlend({ errors, masses, slopes, squares }: Blend): Float64Array {
  const learned = new Float64Array(errors.length * learnedCells).fill(Number.NaN);
  for (let cell = 0; cell < errors.length; cell++) {
    const mass = masses[cell] ?? 0;
    if (mass < priorMass) continue;
    learned.set(
      [errors, slopes, squares].map((sums) => (sums[cell] ?? 0) / mass),
      cell * learnedCells,
    );
  }
  return learned;
}

/** Scores the models' forecasts for `target` against the actual value. */
export function scorePoints(
  blend: Blend,
  target: number,
  points: ArrayLike<number>,
  from: number,
  actual: number,
): void {
  const keep = 0.5 ** (1 / halfLifeSlots);
  const { models, errors, masses, slopes, squares, weights, usual } = blend;
  let sum = 0;
  let count = 0;
  let weighted = 0;
  let weight = 0;
  for (let model = 0; model < models; model++) {
    const point = points[from + model] ?? Number.NaN;
    if (Number.isNaN(point)) continue;
    sum += Math.abs(actual - point);
    count++;
    const own = weights[target * models + model] ?? 0;
    weighted += own * point;
    weight += own;
  }
  if (count === 0) return;
  const mean = sum / count;
  const before = usual[target] ?? 0;
  usual[target] = before === 0 ? mean : before + 0.01 * (mean - before);
  const unit = 0.5 * mean + 0.5 * (usual[target] ?? 0);
  if (!(unit > 0) || (before > 0 && mean > outlierFactor * before)) return;
  const blended = weight > 0 ? weighted / weight : actual;
  const side = Math.sign(blended - actual);
  for (let model = 0; model < models; model++) {
    const point = points[from + model] ?? Number.NaN;
    if (Number.isNaN(point)) continue;
    const cell = target * models + model;
    const step = clamp((side * (point - blended)) / unit, maxStep);
    slopes[cell] = (slopes[cell] ?? 0) * keep + step;
    squares[cell] = (squares[cell] ?? 0) * keep + step * step;
    errors[cell] = (errors[cell] ?? 0) * keep + Math.abs(actual - point) / unit;
    masses[cell] = (masses[cell] ?? 0) * keep + 1;
  }
  weigh(blend, target);
  propagateWeights(blend, target);
}

/** Unscored steps copy the weights of the farthest scored step: the best model at one step is rarely bad at another. */
function propagateWeights({ models, masses, weights }: Blend, target: number): void {
  for (let next = target + 1; next * models < weights.length; next++) {
    const from = next * models;
    if (masses.subarray(from, from + models).some((mass) => mass > 0)) return;
    weights.copyWithin(from, target * models, (target + 1) * models);
  }
}

export function weigh(blend: Blend, target: number): void {
  const { models, errors, masses, slopes, squares, weights } = blend;
  const from = target * models;
  let best = Number.POSITIVE_INFINITY;
  let scored = 0;
  for (let model = 0; model < models; model++) {
    const mass = masses[from + model] ?? 0;
    scored = Math.max(scored, mass);
    if (mass > 0) best = Math.min(best, (errors[from + model] ?? 0) / mass);
  }
  if (!(best < Number.POSITIVE_INFINITY)) return;
  let sum = 0;
  for (let model = 0; model < models; model++) {
    const mass = masses[from + model] ?? 0;
    const error = mass > 0 ? (errors[from + model] ?? 0) / mass : 2 * best;
    // If the best model has no error, as on a constant series, every model with an error gets a weight of zero.
    const square = squares[from + model] ?? 0;
    const turned = square > 0 ? clamp((pull * (slopes[from + model] ?? 0)) / Math.sqrt(square), maxPull) : 0;
    const behind = sharpness * Math.min(error / best - 1, maxExcessError);
    const weight = best > 0 ? Math.exp((-(behind + turned) * scored) / (scored + warmUpScores)) : error > 0 ? 0 : 1;
    weights[from + model] = weight;
    sum += weight;
  }
  for (let model = 0; model < models; model++) weights[from + model] = (weights[from + model] ?? 0) / sum;
}

/** Weighted mean of the models' forecasts for a step, or NaN if there are none. `points` is models × (horizon + 1). */
export function blendPoint(blend: Blend, shape: Shape, points: ArrayLike<number>, step: number): number {
  const { anchor, share } = anchorBefore(shape, step);
  return mean(blend, points, step - 1, shape.horizonSteps + 1, anchor, share === 0 ? anchor : anchor + 1, share);
}

export function blendMax(blend: Blend, shape: Shape, points: ArrayLike<number>): number {
  const target = shape.maxTarget;
  return mean(blend, points, shape.horizonSteps, shape.horizonSteps + 1, target, target, 0);
}

/** Weighted mean distance of the models' forecasts from the ensemble forecast. */
export function disagreement(blend: Blend, shape: Shape, points: ArrayLike<number>, target: number): number {
  const columns = shape.horizonSteps + 1;
  const column = target === shape.maxTarget ? shape.horizonSteps : (shape.delays[target] ?? 1) - 1;
  const point = mean(blend, points, column, columns, target, target, 0);
  let sum = 0;
  for (let model = 0; model < blend.models; model++) {
    const own = points[model * columns + column] ?? Number.NaN;
    if (!Number.isNaN(own)) sum += (blend.weights[target * blend.models + model] ?? 0) * Math.abs(own - point);
  }
  return sum;
}

function mean(
  blend: Blend,
  points: ArrayLike<number>,
  column: number,
  columns: number,
  target: number,
  next: number,
  share: number,
): number {
  const { models, weights } = blend;
  let sum = 0;
  let mass = 0;
  for (let model = 0; model < models; model++) {
    const point = points[model * columns + column] ?? Number.NaN;
    if (Number.isNaN(point)) continue;
    const weight =
      (1 - share) * (weights[target * models + model] ?? 0) + share * (weights[next * models + model] ?? 0);
    sum += weight * point;
    mass += weight;
  }
  return mass > 0 ? sum / mass : Number.NaN;
}

function clamp(value: number, limit: number): number {
  return Math.max(-limit, Math.min(limit, value));
}
