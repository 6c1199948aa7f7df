// Combines the distribution models into one row of quantiles, weighted per forecast step and quantile by recent pinball
// loss. Quantiles are averaged, not probabilities: two narrow distributions that disagree yield a narrow one between
// them.

import type { Carver } from "./block.js";
import type { PooledPrior } from "./pooled-prior.js";
import { pinball, quantileCount, quantileLevels } from "./quantiles.js";
import type { Shape } from "./shape.js";

export interface Mixture {
  readonly bands: number;
  /** For each scored step and distribution model: the discounted loss per quantile, then the sum of the discounts. */
  readonly losses: Float32Array;
  /** Weights of the distribution models, laid out as [scored step × model × quantile]. */
  readonly weights: Float32Array;
  /** Recent mean loss of all distribution models, for each scored step and for the peak. */
  readonly usual: Float64Array;
}

const width = quantileCount + 1;
const halfLifeSlots = 600;
const sharpness = 8;
/** Scored forecasts at which losses reach half their effect; early results are mostly noise. */
const warmUpScores = 6;
/** Weight of a model's loss at one quantile, relative to its loss over all quantiles. */
const ownShare = 0.3;
/** Weight of a model's losses at other forecast steps, relative to its loss at this step. */
const otherSteps = 0.4;
/** Cap on a model's excess loss relative to the best, so that it keeps some weight. */
const maxExcessLoss = 3;
/** Weight of the pooled prior, in scored forecasts. */
const priorMass = 12;

export function carveMixture(from: Carver, shape: Shape, bands: number): Mixture {
  const cells = shape.targets * bands;
  return {
    bands,
    losses: from.f32(cells * width),
    weights: from.f32(cells * quantileCount),
    usual: from.f64(shape.targets),
  };
}

export function beginMixture(mixture: Mixture, learned?: PooledPrior["bands"]): void {
  const { bands, losses, weights } = mixture;
  weights.fill(1 / bands);
  if (learned?.length !== weights.length) return;
  for (let cell = 0; cell < weights.length / quantileCount; cell++) {
    if (Number.isNaN(learned[cell * quantileCount] ?? Number.NaN)) continue;
    for (let q = 0; q < quantileCount; q++)
      losses[cell * width + q] = priorMass * (learned[cell * quantileCount + q] ?? 0);
    losses[cell * width + quantileCount] = priorMass;
  }
  for (let target = 0; target < weights.length / quantileCount / bands; target++) weigh(mixture, target);
}

/** This series' contribution to a `PooledPrior`. */
export function learnedMixture({ losses, weights }: Mixture): Float64Array {
  return Float64Array.from(weights, (_, at) => {
    const cell = Math.floor(at / quantileCount) * width;
    const mass = losses[cell + quantileCount] ?? 0;
    return mass < priorMass ? Number.NaN : (losses[cell + (at % quantileCount)] ?? 0) / mass;
  });
}

/** Scores the distribution models. Their quantiles are in `rows`, starting at index `from`. */
export function scoreBands(
  mixture: Mixture,
  target: number,
  rows: ArrayLike<number>,
  from: number,
  actual: number,
): void {
  const { bands, losses, usual } = mixture;
  const keep = 0.5 ** (1 / halfLifeSlots);
  let sum = 0;
  let available = 0;
  for (let band = 0; band < bands; band++) {
    const at = from + band * quantileCount;
    if (Number.isNaN(rows[at] ?? Number.NaN)) continue;
    for (let q = 0; q < quantileCount; q++) sum += pinball(actual, rows[at + q] ?? 0, quantileLevels[q] ?? 0.5);
    available++;
  }
  // Scoring a model that had no competitor would rank it above all models that start forecasting later.
  if (available < 2) return;
  const mean = sum / available / quantileCount;
  const before = usual[target] ?? 0;
  usual[target] = before === 0 ? mean : before + 0.01 * (mean - before);
  const unit = 0.5 * mean + 0.5 * (usual[target] ?? 0);
  if (!(unit > 0)) return;
  for (let band = 0; band < bands; band++) {
    const at = from + band * quantileCount;
    if (Number.isNaN(rows[at] ?? Number.NaN)) continue;
    const cell = (target * bands + band) * width;
    for (let q = 0; q < quantileCount; q++) {
      const loss = pinball(actual, rows[at + q] ?? 0, quantileLevels[q] ?? 0.5) / unit;
      losses[cell + q] = (losses[cell + q] ?? 0) * keep + loss;
    }
    losses[cell + quantileCount] = (losses[cell + quantileCount] ?? 0) * keep + 1;
  }
  weigh(mixture, target);
  propagateWeights(mixture, target);
}

/** As in `blend.ts`, unscored steps copy the weights of the farthest scored step. */
function propagateWeights({ bands, losses, weights }: Mixture, target: number): void {
  const size = bands * quantileCount;
  for (let next = target + 1; next * size < weights.length; next++) {
    for (let band = 0; band < bands; band++)
      if ((losses[(next * bands + band) * width + quantileCount] ?? 0) > 0) return;
    weights.copyWithin(next * size, target * size, (target + 1) * size);
  }
}

function weigh(mixture: Mixture, target: number): void {
  const { bands, weights } = mixture;
  const whole = behindAtAll(mixture, target);
  const own = new Float64Array(bands);
  const scored = scoredAt(mixture, target);
  const sharp = (sharpness * scored) / (scored + warmUpScores);
  for (let q = 0; q < quantileCount; q++) {
    for (let band = 0; band < bands; band++) own[band] = meanLoss(mixture, target, band, q);
    const best = minOf(own);
    let sum = 0;
    for (let band = 0; band < bands; band++) {
      const behind = (1 - ownShare) * (whole[band] ?? 0) + ownShare * over(own[band] ?? 0, best);
      const weight = Math.exp(-sharp * (Number.isNaN(behind) ? 1 : Math.min(behind, maxExcessLoss)));
      weights[(target * bands + band) * quantileCount + q] = weight;
      sum += weight;
    }
    for (let band = 0; band < bands; band++) {
      const cell = (target * bands + band) * quantileCount + q;
      weights[cell] = (weights[cell] ?? 0) / sum;
    }
  }
}

/** Effective number of scored forecasts at a step, including the discounted contribution of other steps. */
function scoredAt({ bands, losses, usual }: Mixture, target: number): number {
  const massOf = (step: number): number => {
    let max = 0;
    for (let band = 0; band < bands; band++)
      max = Math.max(max, losses[(step * bands + band) * width + quantileCount] ?? 0);
    return max;
  };
  return target === usual.length - 1 ? massOf(target) : massOf(target) + otherSteps * massOf(0);
}

/**
 * Each model's excess loss over the best across all quantiles, combining `target` with the mean of the other steps. The
 * best model at one step is rarely bad at another.
 */
function behindAtAll(mixture: Mixture, target: number): Float64Array {
  const whole = behindOf(mixture, target);
  const steps = mixture.usual.length - 1;
  if (target === steps) return whole;
  const sums = new Float64Array(mixture.bands);
  const counts = new Float64Array(mixture.bands);
  for (let step = 0; step < steps; step++) {
    if (step === target) continue;
    for (const [band, behind] of behindOf(mixture, step).entries()) {
      if (Number.isNaN(behind)) continue;
      sums[band] = (sums[band] ?? 0) + Math.min(behind, maxExcessLoss);
      counts[band] = (counts[band] ?? 0) + 1;
    }
  }
  const drawn = whole.map((behind, band) => {
    const others = (sums[band] ?? 0) / (counts[band] ?? 0);
    return Number.isNaN(others) ? behind : (1 - otherSteps) * Math.min(behind, maxExcessLoss) + otherSteps * others;
  });
  // Measure from the best model scored at this step, so that an unscored model cannot overtake it.
  const best = minOf(drawn);
  return drawn.map((behind) => behind - best);
}

function behindOf(mixture: Mixture, target: number): Float64Array {
  const totals = new Float64Array(mixture.bands);
  for (let band = 0; band < mixture.bands; band++)
    for (let q = 0; q < quantileCount; q++) totals[band] = (totals[band] ?? 0) + meanLoss(mixture, target, band, q);
  const best = minOf(totals);
  return totals.map((total) => over(total, best));
}

function meanLoss({ bands, losses }: Mixture, target: number, band: number, q: number): number {
  const cell = (target * bands + band) * width;
  const mass = losses[cell + quantileCount] ?? 0;
  return mass > 0 ? (losses[cell + q] ?? 0) / mass : Number.NaN;
}

/** Writes the weighted mean of the models that have a forecast to `out`. Returns false if none has. */
export function mixRow(
  mixture: Mixture,
  target: number,
  rows: ArrayLike<number>,
  from: number,
  out: Float64Array,
  to: number,
): boolean {
  const { bands, weights } = mixture;
  let available = false;
  for (let q = 0; q < quantileCount; q++) {
    let sum = 0;
    let mass = 0;
    for (let band = 0; band < bands; band++) {
      const value = rows[from + band * quantileCount + q] ?? Number.NaN;
      if (Number.isNaN(value)) continue;
      const weight = weights[(target * bands + band) * quantileCount + q] ?? 0;
      sum += weight * value;
      mass += weight;
    }
    if (mass > 0) available = true;
    out[to + q] = mass > 0 ? sum / mass : 0;
  }
  return available;
}

function minOf(values: Float64Array): number {
  let low = Number.POSITIVE_INFINITY;
  for (const value of values) if (value < low) low = value;
  return low;
}

/** Excess of a loss over the best, as a fraction of the best. */
function over(loss: number, best: number): number {
  if (best > 0) return loss / best - 1;
  return loss > 0 ? 1 : loss;
}
