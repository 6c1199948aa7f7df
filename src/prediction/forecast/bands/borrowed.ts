// Error distribution for new series, learned as ratios from the first slots of other series. This model stays in the
// mixture and loses weight as those trained on the series itself improve.

import type { Carver } from "../block.js";
import type { Past } from "../models/model.js";
import type { PooledPrior } from "../pooled-prior.js";
import { quantileCount } from "../quantiles.js";
import type { Shape } from "../shape.js";
import type { Band, BandInput, BandKind } from "./band.js";

const levelKeep = 0.95;

export function borrowedBand(): BandKind {
  return { name: "borrowed", bind: (from, shape) => new BorrowedBand(from, shape) };
}

/** Offset added before taking a ratio, to keep ratios of small values stable. */
export function ratioUnit(level: number): number {
  return 0.1 * level + 1e-9;
}

class BorrowedBand implements Band {
  /** Two values: the moving average of the series, and 1 if a prior was supplied. */
  private readonly levels: Float64Array;
  /** Logarithms of the ratio of actual to forecast value, laid out as [scored step × quantile]. */
  private readonly ratios: Float64Array;

  constructor(from: Carver, shape: Shape) {
    this.levels = from.f64(2);
    this.ratios = from.f64(shape.targets * quantileCount);
  }

  begin({ ratios }: PooledPrior): void {
    if (ratios.length !== this.ratios.length) return;
    this.ratios.set(ratios);
    this.levels[1] = 1;
  }

  look(past: Past, { points }: BandInput, rows: Float64Array): void {
    const { levels, ratios } = this;
    const value = past.at(past.last);
    levels[0] = (levels[0] ?? 0) === 0 ? value : levelKeep * (levels[0] ?? 0) + (1 - levelKeep) * value;
    if (levels[1] !== 1) return;
    const unit = ratioUnit(levels[0] ?? 0);
    for (let at = 0; at < ratios.length; at++) {
      const point = Math.max(points[Math.floor(at / quantileCount)] ?? 0, 0);
      rows[at] = Math.max((point + unit) * Math.exp(ratios[at] ?? 0) - unit, 0);
    }
  }
}
