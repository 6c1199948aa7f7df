// Describes a forecast in prose: current load, expected load, time of the peak, and when it will become reliable.

import { defaultPolicy } from "../../../src/base/config/policy.js";
import { formatDuration } from "../../../src/base/text/duration.js";
import { horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import { peakTenantText } from "../../../src/prediction/forecast/peak-tenant.js";
import { everyGroup } from "../../../src/prediction/forecast/profile.js";
import { highIndex, lowIndex, medianIndex } from "../../../src/prediction/forecast/quantiles.js";
import type { ForecasterInfo, ForecastResult } from "../../client/forecasts.js";
import type { PlanInfo } from "../../client/index.js";
import { eventSentences, timeOfDay } from "./plan.js";

/** The median counts as flat if it varies by less than this fraction of its mean. */
const level = 0.2;

/**
 * Time until enough forecasts have been evaluated for the planner; 0 if there are enough already. Each time step of
 * `slotMs` evaluates the forecasts made in up to twelve earlier steps.
 */
export function learningMs(matured: number, slotMs: number): number {
  const slotsFor = (forecasts: number): number => {
    let [slots, due] = [0, 0];
    while (due < forecasts) due += Math.min(++slots, horizonSteps);
    return slots;
  };
  return Math.max(0, slotsFor(defaultPolicy().leastMatured) - slotsFor(matured)) * slotMs;
}

/** Empty once the forecast is reliable. */
export function learningText(matured: number, slotMs: number): string {
  const leftMs = learningMs(matured, slotMs);
  return leftMs === 0 ? "" : `The forecast is still learning: it will be reliable in about ${formatDuration(leftMs)}.`;
}

/** Undefined unless the history of a forecaster is stale. */
export function staleText(forecasters: readonly ForecasterInfo[]): string | undefined {
  const ages = forecasters.flatMap(({ id, staleMs }) => (staleMs ? `${formatDuration(staleMs)} on ${id}` : []));
  return ages.length === 0 ? undefined : `the load history is stale, by ${ages.join(" and ")}`;
}

export function forecastSentences({ table, total, stepMs, series, peakTenant }: ForecastResult): string[] {
  const now = total.recent.findLast((value) => value !== null) ?? 0;
  const column = (at: number): number[] => total.steps.map((row) => row[at] ?? 0);
  const [low, median, high] = [column(lowIndex), column(medianIndex), column(highIndex)];
  const until = timeOfDay(total.atMs + total.steps.length * stepMs);
  const range = `between ${short(Math.min(...low))} and ${short(Math.max(...high))} with 90 % probability`;
  const peak = median.indexOf(Math.max(...median));
  const mean = median.reduce((sum, value) => sum + value, 0) / Math.max(1, median.length);
  const isLevel = Math.max(...median) - Math.min(...median) <= Math.max(1, level * mean);
  const expected = isLevel
    ? `About ${short(mean)} are expected until ${until}, ${range}.`
    : `The peak is expected at ${timeOfDay(total.atMs + peak * stepMs)}: about ${short(median[peak] ?? 0)}; until ${until} it stays ${range}.`;
  // Use the busiest series, because a newly added series starts its warm-up from zero.
  const busiest = series.reduce(
    (best, one) => ((one.max[medianIndex] ?? 0) > (best?.max[medianIndex] ?? -1) ? one : best),
    series[0],
  );
  const leftMs = learningMs(busiest?.record.matured ?? total.record.matured, stepMs);
  return [
    `${table} receives ${short(now)} queries/s now. ${expected}`,
    ...(peakTenant === undefined ? [] : [`In ${table}, ${peakTenantText(peakTenant)}.`]),
    leftMs > 0
      ? `The forecast is still learning: it will be reliable in about ${formatDuration(leftMs)}. Until then the planner uses the current and the announced load.`
      : accuracyText(total.record),
  ];
}

/** The planner's load of a table or fragment in each step of a forecast; undefined where the plan does not say. */
export function plannedColumn(
  { table, total, stepMs }: ForecastResult,
  { loads, atMs = 0, stepEndsMs = [] }: PlanInfo,
  fragment?: number,
): (number | undefined)[] {
  const planned =
    fragment === undefined
      ? loads?.tables.find((one) => one.table === table)
      : loads?.fragments.find((one) => one.fragment === fragment);
  return total.steps.map((_, at) => {
    const fromMs = total.atMs + at * stepMs - atMs;
    let [sum, coveredMs] = [0, 0];
    for (const [step, load] of planned?.mean.entries() ?? []) {
      const ms = Math.min(fromMs + stepMs, stepEndsMs[step] ?? 0) - Math.max(fromMs, stepEndsMs[step - 1] ?? 0);
      if (ms > 0) [sum, coveredMs] = [sum + load * ms, coveredMs + ms];
    }
    return coveredMs === 0 ? undefined : sum / coveredMs;
  });
}

/** Says where the planner departs from a forecast, and why. `column` is from `plannedColumn`. */
export function plannerSentences(
  { table, total, stepMs, series }: ForecastResult,
  { doubted = [], events = [] }: PlanInfo,
  column: readonly (number | undefined)[],
  group?: string,
): string[] {
  const shown = new Set(series.map((one) => `${one.fragment} ${one.group}`));
  const untrusted = doubted.filter((one) => shown.has(`${one.fragment} ${one.group}`) && one.isLearning !== true);
  const [first] = untrusted;
  const own = events.filter(
    (event) => event.tables.includes(table) && (group === undefined || [group, everyGroup].includes(event.group)),
  );
  const known = column.flatMap((load, at) =>
    load === undefined ? [] : { load, at, median: total.steps[at]?.[medianIndex] ?? 0 },
  );
  const [peak] = [...known].sort((a, b) => b.load - a.load);
  const forecastPeak = Math.max(0, ...known.map(({ median }) => median));
  const differs = peak !== undefined && Math.abs(peak.load - forecastPeak) > Math.max(1, level * forecastPeak);
  return [
    ...(first === undefined
      ? []
      : [`The planner uses the current load for ${untrusted.length} of these series. For example, ${first.why}.`]),
    ...(differs
      ? [
          `In this period the planner expects up to ${short(peak.load)}, at ${timeOfDay(total.atMs + peak.at * stepMs)}.`,
        ]
      : []),
    ...eventSentences(own),
  ];
}

function accuracyText({ coverage, pinball, naivePinball }: ForecastResult["total"]["record"]): string {
  const inside = (coverage[highIndex] ?? 0) - (coverage[lowIndex] ?? 0);
  const isBetter = pinball !== null && naivePinball !== null && pinball < naivePinball;
  const compared =
    pinball === null || naivePinball === null
      ? ""
      : isBetter
        ? ", and the forecast beat the seasonal naive baseline"
        : ", but the seasonal naive baseline was as accurate";
  return `Recently ${Math.round(inside * 100)} % of the actual values were within the 90 % interval${compared}.`;
}

function short(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toFixed(1);
}
