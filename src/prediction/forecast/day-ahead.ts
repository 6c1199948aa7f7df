// Forecasts the mean load of a series for each half hour of the next day, for placement. It takes medians of past days
// and weeks, so it is cheap enough for every series and ignores whatever happened only once.
// - A series whose days do not resemble each other is forecast as constant, except for recurring peaks.

export const dayAheadSteps = 48;
const minDays = 2;
const weekDays = 7;
/** The history that is read, in steps. */
export const dayAheadHistorySteps = 2 * weekDays * dayAheadSteps;
/** The typical day is used if its error on past days is at most this share of that of a constant. */
const maxErrorRatio = 0.8;
/** A step that exceeds the constant by this factor on most days is kept in any case. */
const peakRatio = 2;

export interface DayAhead {
  readonly stepMs: number;
  /** The first step, counted from time 0. */
  readonly first: number;
  /** The mean load of `dayAheadSteps` steps. */
  readonly loads: Float32Array;
}

/** The loads of the steps that follow `past`, which holds one mean per step. Undefined if the history is too short. */
export function forecastDayAhead(past: ArrayLike<number>): Float32Array | undefined {
  const days = Math.min(weekDays, Math.floor(past.length / dayAheadSteps));
  if (days < minDays) return undefined;
  const before = (step: number, daysAgo: number): number | undefined =>
    past[past.length + step - daysAgo * dayAheadSteps];
  const recent = Array.from({ length: dayAheadSteps }, (_, step) =>
    Array.from({ length: days }, (_, day) => before(step, day + 1) ?? 0).sort(ascending),
  );
  const level = lowerMedian(recent.flat().sort(ascending));
  let [typicalError, constantError] = [0, 0];
  for (const values of recent)
    for (const [at, value] of values.entries()) {
      // Each day is predicted by the others. Square roots keep one spike from deciding the comparison.
      typicalError += Math.sqrt(Math.abs(value - lowerMedian(values.toSpliced(at, 1))));
      constantError += Math.sqrt(Math.abs(value - level));
    }
  const isDaily = typicalError <= Math.sqrt(maxErrorRatio) * constantError;
  return Float32Array.from(recent, (values, step) => {
    const typical = isDaily || lowerMedian(values) > peakRatio * level ? lowerMedian(values) : level;
    const weeks = [weekDays, 2 * weekDays].map((daysAgo) => before(step, daysAgo) ?? typical);
    return lowerMedian([typical, ...weeks].sort(ascending));
  });
}

/** The load in the step that contains `atMs`. Beyond its end, the day repeats. */
export function dayAheadAt({ stepMs, first, loads }: DayAhead, atMs: number): number {
  return loads[Math.max(0, Math.floor(atMs / stepMs) - first) % loads.length] ?? 0;
}

function ascending(one: number, other: number): number {
  return one - other;
}

function lowerMedian(sorted: readonly number[]): number {
  return sorted[(sorted.length - 1) >> 1] ?? 0;
}
