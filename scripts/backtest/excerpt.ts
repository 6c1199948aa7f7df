// Reduces a large trace to what the placement backtest can replay in about half a minute. Its time goes mostly into
// the forecasts, of which there is one for each series and slot.

import { leadOf, type Series } from "../../actors/backtest/demand.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import type { Trial } from "./jobs.js";

const maxForecasts = 8640;
const maxSeries = 6;
const maxFragments = 48;

/** Keeps the first days, and adds up series that peak at similar times of day. Undefined if the trace is small enough. */
export function excerptOf(trial: Trial): Trial | undefined {
  const { recorded, demandShape } = trial;
  if (recorded.reduce((sum, { values }) => sum + values.length, 0) <= maxForecasts) return undefined;
  const count = Math.min(maxSeries, recorded.length);
  const slots = Math.floor(maxForecasts / count) + leadOf(demandShape);
  const sorted = recorded
    .map((one) => ({ ...one, values: one.values.slice(0, slots), phase: phaseOf(one, demandShape.intervalMs) }))
    .sort((one, other) => one.phase - other.phase);
  const merged = Array.from({ length: count }, (_, group) =>
    sorted.filter((_, at) => Math.floor((at * count) / sorted.length) === group).reduce(added),
  );
  const fragmentsPerSeries = count < recorded.length ? maxFragments / count : demandShape.fragmentsPerSeries;
  return { ...trial, recorded: merged, demandShape: { ...demandShape, fragmentsPerSeries } };
}

function added<T extends Series>(one: T, other: T): T {
  return { ...one, values: one.values.map((value, at) => value + (other.values[at] ?? 0)) };
}

/** The phase of the daily cycle, in radians. */
function phaseOf({ values }: Series, intervalMs: number): number {
  const along = (wave: (angle: number) => number): number =>
    values.reduce((sum, value, slot) => sum + value * wave((2 * Math.PI * slot * intervalMs) / dayMs), 0);
  return Math.atan2(along(Math.sin), along(Math.cos));
}
