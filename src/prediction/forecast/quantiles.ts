// Defines the quantile levels of all forecasts, and arithmetic on rows of quantiles.
// - Rows returned from this folder are monotonic and non-negative.

export const quantileLevels = [0.05, 0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.99] as const;
export const quantileCount = quantileLevels.length;
/** Index of the median, and of the two ends of the 90 % interval. */
export const medianIndex = 3;
export const lowIndex = 0;
export const highIndex = 6;

/** Pinball loss of `forecast`, taken as the `level` quantile, against `actual`. */
export function pinball(actual: number, forecast: number, level: number): number {
  const error = actual - forecast;
  return error >= 0 ? level * error : (level - 1) * error;
}

/** Minimum number of values for extrapolating a tail. */
const minTailValues = 8;

/**
 * The `level` quantile of the first `count` values of `sorted`, linearly interpolated; 0 if there are none. Levels
 * beyond the sample (such as 0.99 of 40 values) use an exponential tail fitted to the largest eighth.
 */
export function quantileOfSorted(sorted: ArrayLike<number>, count: number, level: number): number {
  if (count === 0) return 0;
  const max = sorted[count - 1] ?? 0;
  const beyond = Math.log(1 / ((count + 1) * (1 - level)));
  if (beyond > 0 && count >= minTailValues) return max + beyond * meanExcess(sorted, count);
  // Plotting position k / (n + 1). It is slightly wide at the ends, which suits the few values of a new series.
  const place = Math.min(Math.max(level * (count + 1) - 1, 0), count - 1);
  const below = Math.floor(place);
  const low = sorted[below] ?? 0;
  const high = sorted[Math.min(below + 1, count - 1)] ?? low;
  return low + (high - low) * (place - below);
}

/** How far the largest values lie above the next one, on average: the scale of an exponential tail. */
function meanExcess(sorted: ArrayLike<number>, count: number): number {
  const largest = Math.max(2, Math.min(8, count >> 3));
  const base = sorted[count - largest - 1] ?? 0;
  let sum = 0;
  for (let at = count - largest; at < count; at++) sum += (sorted[at] ?? 0) - base;
  return sum / largest;
}

/** Makes a row non-negative and monotonic, in place. */
export function repairRow(row: Float64Array, from: number): void {
  let floor = 0;
  for (let q = 0; q < quantileCount; q++) {
    const value = row[from + q] ?? 0;
    floor = value > floor ? value : floor;
    row[from + q] = floor;
  }
}
