// The forecast that the node count is planned with, as a median and a 90 % interval for each half hour of the next day.
// The interval is that of the last week's errors at the same lead.

import { daySlots } from "../forecast/horizons.js";
import { quantileOfSorted } from "../forecast/quantiles.js";
import type { LoadRegression } from "./regression.js";

/** The mean load of each step. The first step follows the last slot observed. */
export interface TotalForecast {
  readonly low: readonly number[];
  readonly middle: readonly number[];
  readonly high: readonly number[];
}

export const slotsPerStep = 6;
/** The regression needs a day for its seasons, and the interval as long again for its errors. */
export const minForecastSlots = 2 * daySlots;
const rememberedSlots = 7 * daySlots;
/** Not a divisor of an hour, so that the errors come from all of its minutes. */
const originStride = 13;
const minErrors = 8;

/** Undefined while the history is too short. `expected` is load that is known in advance, which can only raise it. */
export function totalForecastOf(
  regression: LoadRegression,
  expected: ArrayLike<number> = [],
  steps = daySlots / slotsPerStep,
): TotalForecast | undefined {
  const last = regression.length - 1;
  if (regression.length < minForecastSlots) return undefined;
  const band = { low: [] as number[], middle: [] as number[], high: [] as number[] };
  let errors: Float64Array = new Float64Array(0);
  for (let step = 0; step < steps; step++) {
    const own = errorsOf(regression, step);
    // A young history has no errors at long leads yet.
    if (own.length >= minErrors) errors = own;
    const root = rootOf(step, (lead) => Math.max(regression.predict(last, lead) ** 2, expected[lead - 1] || 0));
    const [below, above] = [0.05, 0.95].map((level) => quantileOfSorted(errors, errors.length, level));
    band.low.push(Math.max(0, root + Math.min(0, below ?? 0)) ** 2);
    band.middle.push(root ** 2);
    band.high.push((root + Math.max(0, above ?? 0)) ** 2);
  }
  return band;
}

/** Sorted, in square roots of the load. */
function errorsOf(regression: LoadRegression, step: number): Float64Array {
  const errors: number[] = [];
  const latest = regression.length - 1 - (step + 1) * slotsPerStep;
  for (let origin = latest; origin > Math.max(daySlots, latest - rememberedSlots); origin -= originStride) {
    const actual = rootOf(step, (lead) => regression.loads.at(origin + lead));
    if (!Number.isNaN(actual)) errors.push(actual - rootOf(step, (lead) => regression.predict(origin, lead) ** 2));
  }
  return Float64Array.from(errors).sort();
}

function rootOf(step: number, loadAt: (lead: number) => number): number {
  let sum = 0;
  for (let lead = 1; lead <= slotsPerStep; lead++) sum += loadAt(step * slotsPerStep + lead);
  return Math.sqrt(sum / slotsPerStep);
}
