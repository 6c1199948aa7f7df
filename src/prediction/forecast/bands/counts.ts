// Distribution model for small counts, mostly zeros: a negative binomial with the recent mean and the observed
// dispersion.

import type { Carver } from "../block.js";
import type { Past } from "../models/model.js";
import { quantileCount, quantileLevels } from "../quantiles.js";
import type { Shape } from "../shape.js";
import type { Band, BandInput, BandKind } from "./band.js";

const countedSlots = 60;
const maxMean = 20;
const maxCount = 4000;
const meanKeep = 0.9;
const scatterKeep = 0.99;

export function countBand(): BandKind {
  return { name: "counts", bind: (from, shape) => new CountBand(from, shape) };
}

/** Whether the most recent values were integers. */
export function isCountingOf(past: Past): boolean {
  for (let back = 0; back < Math.min(countedSlots, past.count); back++)
    if (!Number.isInteger(past.at(past.last - back))) return false;
  return true;
}

class CountBand implements Band {
  /** The recent mean, followed by the recent variance-to-mean ratio of each scored step and of the peak. */
  private readonly levels: Float64Array;

  constructor(
    from: Carver,
    private readonly shape: Shape,
  ) {
    this.levels = from.f64(1 + shape.targets);
  }

  score(past: Past, target: number, _point: number, mean: number, actual: number): void {
    const { levels } = this;
    const scatter = Math.min((actual - mean) ** 2 / Math.max(mean, 0.05), 1e4);
    const before = levels[1 + target] ?? 0;
    // Start as a plain mean that includes the Poisson dispersion as one value, so that one outlier cannot dominate.
    const gain = Math.max(1 - scatterKeep, 1 / (past.pushed + 1));
    const known = before === 0 ? 1 : before;
    levels[1 + target] = known + gain * (scatter - known);
  }

  look(past: Past, { points }: BandInput, rows: Float64Array, means: Float64Array): void {
    const { levels, shape } = this;
    const value = past.at(past.last);
    levels[0] = past.pushed === 1 ? value : meanKeep * (levels[0] ?? 0) + (1 - meanKeep) * value;
    const isCounting = isCountingOf(past);
    for (let target = 0; target < shape.targets; target++) {
      const isMax = target === shape.maxTarget;
      const point = points[target] ?? 0;
      const mean = Math.max(isMax ? point : 0.5 * (point + (levels[0] ?? 0)), 0.01);
      means[target] = mean;
      if (!isCounting || mean > maxMean) continue;
      writeCounts(mean, Math.max(levels[1 + target] ?? 1, 1.001), rows, target * quantileCount);
    }
  }
}

/** Quantiles of a negative binomial with the given mean and variance `scatter` × `mean`. */
function writeCounts(mean: number, scatter: number, rows: Float64Array, at: number): void {
  const size = mean / (scatter - 1);
  const share = 1 / scatter;
  let chance = Math.exp(size * Math.log(share));
  let below = chance;
  let count = 0;
  for (let q = 0; q < quantileCount; q++) {
    const level = quantileLevels[q] ?? 0.5;
    while (below < level && count < maxCount) {
      chance *= ((count + size) / (count + 1)) * (1 - share);
      below += chance;
      count++;
    }
    rows[at + q] = count;
  }
}
