// The interface of a band: a model of the forecast distribution, expressed as quantiles.
// To add a band, implement `BandKind` in a new file and list it in registry.ts.

import type { Carver } from "../block.js";
import type { Past } from "../models/model.js";
import type { PooledPrior } from "../pooled-prior.js";
import type { Shape } from "../shape.js";

/** Inputs besides the history: the blended point forecasts and the disagreement between the models. */
export interface BandInput {
  /** One point forecast for each scored step, and one for the peak. */
  readonly points: Float64Array;
  readonly disagreements: Float64Array;
}

export interface Band {
  /** Initialises a new series from the pooled prior. */
  begin?(prior: PooledPrior): void;
  /** Scores a past forecast, given its `point` and the `clue` that `look` produced for it. */
  score?(past: Past, target: number, point: number, clue: number, actual: number): void;
  /**
   * Learns from the latest value, then writes eight quantiles to `rows` for each scored step and for the peak (NaN if
   * there is no forecast). It also writes one auxiliary value for each to `clues`, which is later passed to `score`.
   */
  look(past: Past, input: BandInput, rows: Float64Array, clues: Float64Array): void;
}

export interface BandKind {
  readonly name: string;
  bind(from: Carver, shape: Shape): Band;
}
