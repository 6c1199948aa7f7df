// Supplies the simulated leader with the next day's load of each time-shifted series, from the completed slots only.
// Special days are not applied.

import { dayMs } from "../../src/base/text/time-zone.js";
import type { DayLoads } from "../../src/control/plan/loads.js";
import { dayAheadHistorySteps, dayAheadSteps, forecastDayAhead } from "../../src/prediction/forecast/day-ahead.js";
import type { Demand } from "./demand.js";

const stepMs = dayMs / dayAheadSteps;
/** The day is planned and forecast less often than in a cluster, which keeps a run short. */
const planEveryMs = stepMs / 2;
const forecastEverySteps = 12;

/** `startMs` is the planner's time at the start of the run. The returned function takes ascending times. */
export function createDaySource(demand: Demand, startMs: number): (wallMs: number) => DayLoads | undefined {
  const { intervalMs, lanes, series, leadSlots } = demand;
  const pasts = lanes.map((): number[] => []);
  let days: (Float32Array | undefined)[] = [];
  let first = Math.ceil(startMs / stepMs);
  let plannedMs = Number.NEGATIVE_INFINITY;

  function meanOf(lane: number, step: number): number {
    const { series: at = 0, lagSlots = 0 } = lanes[lane] ?? {};
    const slotOf = (of: number): number => (of * stepMs - startMs) / intervalMs + leadSlots - lagSlots;
    const values = series[at]?.values.subarray(Math.floor(slotOf(step)), Math.ceil(slotOf(step + 1)));
    return values?.length ? values.reduce((sum, value) => sum + value, 0) / values.length : 0;
  }

  return (wallMs) => {
    if (wallMs - plannedMs < planEveryMs) return undefined;
    plannedMs = wallMs;
    const observed = Math.floor((wallMs - ((wallMs - startMs) % intervalMs)) / stepMs);
    if (observed - first >= forecastEverySteps) {
      for (; first < observed; first++) for (const [lane, past] of pasts.entries()) past.push(meanOf(lane, first));
      days = pasts.map((past) => forecastDayAhead(past.slice(-dayAheadHistorySteps)));
    }
    if (days[0] === undefined) return undefined;
    const age = Math.floor(wallMs / stepMs) - first;
    const loads = new Float32Array(lanes.length * dayAheadSteps).map(
      (_, at) => days[Math.floor(at / dayAheadSteps)]?.[(at + age) % dayAheadSteps] ?? 0,
    );
    return { stepMs, steps: dayAheadSteps, loads };
  };
}
