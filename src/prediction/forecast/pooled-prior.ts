// The prior of a new series: the weights of point and distribution models, and calibration shifts, averaged over mature
// series.
// - All values are unitless (relative errors and losses, standard normal shifts), so they transfer between series.
// - The prior counts as a few scored forecasts, so a series' own data soon outweighs it.

/** What one series has learned about its models' accuracy. Unknown values are NaN. */
export interface LearnedState {
  /** Mean error, gradient and squared gradient of the point models, laid out as [scored step × model × 3]. */
  readonly models: Float64Array;
  /** Mean loss of the distribution models, laid out as [scored step × model × quantile]. */
  readonly bands: Float64Array;
  /** Calibration shifts, laid out as [scored step × quantile]. */
  readonly shifts: Float64Array;
}

/** The learned state averaged over all series that contributed to the prior. */
export interface PooledPrior extends LearnedState {
  /** Log ratios of actual value to point forecast, laid out as [scored step × quantile]; see `borrowed.ts`. */
  readonly ratios: Float64Array;
  /** Number of history segments behind the prior. */
  readonly series: number;
}

/** Copies a prior for a worker thread, since transferring detaches the buffers. */
export function copyPrior({ models, bands, shifts, ratios, series }: PooledPrior): PooledPrior {
  return { models: models.slice(), bands: bands.slice(), shifts: shifts.slice(), ratios: ratios.slice(), series };
}

/** The mean of each cell, ignoring NaN. */
export function meanOf(learned: readonly Float64Array[]): Float64Array {
  return Float64Array.from({ length: learned[0]?.length ?? 0 }, (_, cell) => {
    let sum = 0;
    let count = 0;
    for (const cells of learned) {
      const value = cells[cell] ?? Number.NaN;
      if (Number.isNaN(value)) continue;
      sum += value;
      count++;
    }
    return count > 0 ? sum / count : Number.NaN;
  });
}
