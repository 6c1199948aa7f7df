// Turns a recorded series into the load of an experiment: some days of history, a warm-up, and the measured days.

import { createDemand, type Demand, type Recorded } from "../replay/demand.js";
import { fragments } from "./conditions.js";

export interface Periods {
  /** How many times faster than recorded. */
  readonly speed: number;
  readonly pastDays: number;
  readonly warmHours: number;
  readonly hours: number;
}

export interface Workload {
  readonly name: string;
  readonly series: Recorded;
  readonly demand: Demand;
  /** The time in the trace at which the requests begin. */
  readonly fromMs: number;
  /** One step for each second, including the warm-up. */
  readonly steps: readonly { readonly rate: number; readonly seconds: number }[];
  readonly warmSeconds: number;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/** Throws if the series does not cover the periods at any time of day. */
export function checkLength(
  { name, intervalMs, values }: Recorded,
  { pastDays, warmHours, hours }: Omit<Periods, "speed">,
): void {
  const [days, needed] = [(values.length * intervalMs) / dayMs, pastDays + 1 + (warmHours + hours) / 24];
  if (days < needed)
    throw new Error(
      `${name} covers ${days.toFixed(1)} days, but ${needed.toFixed(1)} are needed; reduce --hours or --past-days`,
    );
}

/**
 * The load starts at the peak of the day after the history, when every policy needs about the fixed cluster. `peakQps`
 * is the peak of the measured hours, so the fixed cluster pays for no peak of another day.
 */
export function workloadOf(series: Recorded, periods: Periods, peakQps: number): Workload {
  checkLength(series, periods);
  const { speed, pastDays, warmHours, hours } = periods;
  const { name, intervalMs, values } = series;
  const firstSlot = Math.ceil((pastDays * dayMs) / intervalMs);
  const firstDay = values.subarray(firstSlot, firstSlot + Math.floor(dayMs / intervalMs));
  const fromMs = (firstSlot + Math.max(0, firstDay.indexOf(Math.max(...firstDay)))) * intervalMs;
  const range = { fromMs: fromMs + warmHours * hourMs, toMs: fromMs + (warmHours + hours) * hourMs };
  const demand = createDemand([series], { ...range, fragmentsPerSeries: fragments, regions: 1, lagMs: 0, peakQps });
  const secondsOf = (traceHours: number): number => Math.ceil((traceHours * 3600) / speed);
  const steps = Array.from({ length: secondsOf(warmHours) + secondsOf(hours) }, (_, second) => {
    const atMs = fromMs + (second + 0.5) * 1000 * speed;
    return { rate: Math.round(demand.streams.reduce((sum, one) => sum + demand.rate(one, atMs), 0)), seconds: 1 };
  });
  return { name, series, demand, fromMs, steps, warmSeconds: secondsOf(warmHours) };
}
