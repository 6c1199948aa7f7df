// Combines the series' forecasts for the next day into fragment loads for the planner.
// - A series without such a forecast keeps its recent load. If those have most of the load, the day is not planned (I12).

import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { DayLoads, Loads } from "../../../src/control/plan/loads.js";
import { dayAheadAt, dayAheadSteps } from "../../../src/prediction/forecast/day-ahead.js";
import { horizonNames } from "../../../src/prediction/forecast/horizons.js";
import type { ForecastCache } from "../../forecaster/forecast-cache.js";
import type { Workload } from "./workload.js";

const long = horizonNames.indexOf("long");
/** Forecasts are renewed in every second step. */
const staleSteps = 6;

/** `current` is indexed like `fragments`. */
export function buildDayLoads(
  forecastCache: ForecastCache,
  fragments: readonly FragmentId[],
  current: Pick<Loads, "now">,
  wallMs: number,
  workload: Workload | undefined,
): DayLoads | undefined {
  const loads = new Float32Array(fragments.length * dayAheadSteps);
  let [stepMs, forecastLoad] = [0, 0];
  for (const [at, fragment] of fragments.entries()) {
    const row = loads.subarray(at * dayAheadSteps, (at + 1) * dayAheadSteps);
    let [constant, isForecast] = [0, false];
    for (const { news, dayAhead } of forecastCache.of([fragment], long)) {
      const weight = workload?.weight(fragment, news.group) ?? 1;
      if (dayAhead === undefined || Math.abs(wallMs / dayAhead.stepMs - dayAhead.first) > staleSteps) {
        constant += weight * (news.recent.at(-1) || 0);
        continue;
      }
      [stepMs, isForecast] = [dayAhead.stepMs, true];
      for (let step = 0; step < dayAheadSteps; step++) {
        const load = weight * dayAheadAt(dayAhead, wallMs + step * stepMs);
        row[step] = (row[step] ?? 0) + load;
        forecastLoad += load;
      }
    }
    const rest = isForecast ? constant : current.now(at);
    for (let step = 0; step < dayAheadSteps; step++) row[step] = (row[step] ?? 0) + rest;
  }
  const isKnown = forecastLoad > 0 && 2 * forecastLoad >= loads.reduce((sum, load) => sum + load, 0);
  return isKnown ? { stepMs, steps: dayAheadSteps, loads } : undefined;
}
