// Supplies the simulated leader with recent load and forecasts, through the same cache that a real leader uses.
// - A forecast is trusted no earlier than one from a forecaster started with the run would be.

import { quietForecaster, type SeriesNews } from "../../src/api/protocol/forecast.js";
import type { Policy } from "../../src/base/config/policy.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import type { DayLoads, Loads } from "../../src/control/plan/loads.js";
import { dayAheadHistorySteps, dayAheadSteps, forecastDayAhead } from "../../src/prediction/forecast/day-ahead.js";
import { quantileCount } from "../../src/prediction/forecast/quantiles.js";
import { createForecastCache } from "../forecaster/forecast-cache.js";
import { buildLoadForecast, type LoadForecast, type Steps } from "../leader/planner/load-forecast.js";
import type { Demand } from "./demand.js";
import { type Mix, rateOf } from "./mix.js";
import { firstStepOf, forecastSteps, type RecordedForecasts } from "./recorded-forecasts.js";

/** Offset of the planner's clock, which keeps slot numbers non-negative. */
export const earlierSlots = 1000;

export interface ForecastInterval {
  readonly low: number;
  readonly middle: number;
  readonly high: number;
}

export interface ForecastSource {
  /** Updates the recent load and, when a slot has ended, publishes the forecasts made from it. */
  publish(nowMs: number, windowMs: number): void;
  /** The load of each time-shifted series, as the leader sees it. */
  loads(steps: Steps, wallMs: number, policy: Policy): Loads;
  /** Forecast of the total load for the slot containing `nowMs`; undefined without forecasts. */
  total(nowMs: number): ForecastInterval | undefined;
}

export function createForecastSource(
  demand: Demand,
  recordedForecasts: readonly RecordedForecasts[] | undefined,
  whole: Mix,
): ForecastSource {
  const forecastCache = createForecastCache(1_000_000);
  const recent = demand.lanes.map(() => new Float32Array(1));
  const ids = demand.lanes.map((_, lane) => lane + 1);
  const noForecast = new Float32Array(forecastSteps * quantileCount);
  const day = recordedForecasts && createDaySource(demand, earlierSlots * demand.intervalMs);
  let publishedSlot = -1;
  let publishedTotal: ForecastInterval | undefined;

  function news(lane: number, slot: number): SeriesNews | undefined {
    const { series, lagSlots } = demand.lanes[lane] ?? { series: -1, lagSlots: 0 };
    const of = recordedForecasts?.[series];
    const origin = slot - 1 + demand.leadSlots - lagSlots;
    const record = of?.record(origin);
    const sinceStart = of?.record(slot - 1);
    return {
      fragment: lane + 1,
      table: series + 1,
      group: "all",
      horizon: 0,
      origin: slot - 1 + earlierSlots,
      steps: of?.rows(origin) ?? noForecast,
      max: new Float32Array(quantileCount),
      recent: recent[lane] ?? new Float32Array(1),
      ranks: of?.ranks(origin) ?? new Uint8Array(forecastSteps),
      weights: [],
      record: { ...(record ?? emptyRecord), matured: Math.min(record?.matured ?? 0, sinceStart?.matured ?? 0) },
      profiles: [],
    };
  }

  /** One-step forecast of the total load in `slot`. */
  function totalOf(slot: number): ForecastInterval | undefined {
    if (recordedForecasts === undefined) return undefined;
    const steps = demand.lanes.map(({ series, lagSlots }) => {
      const of = recordedForecasts[series];
      const origin = Math.max(0, slot - 1 + demand.leadSlots - lagSlots);
      return of === undefined ? { low: 0, middle: 0, high: 0 } : firstStepOf(of, origin);
    });
    const sum = (value: (step: ForecastInterval) => number): number => rateOf(whole, steps.map(value));
    return { low: sum(({ low }) => low), middle: sum(({ middle }) => middle), high: sum(({ high }) => high) };
  }

  function turn(slot: number, nowMs: number): void {
    const series = demand.lanes.flatMap((_, lane) => news(lane, slot) ?? []);
    forecastCache.post({ forecaster, slotMs: [demand.intervalMs], models: [], series }, nowMs);
    publishedTotal = totalOf(slot);
    publishedSlot = slot;
  }

  return {
    publish(nowMs, windowMs) {
      recent.forEach((of, lane) => {
        of[0] = demand.laneAt(lane, nowMs - windowMs / 2);
      });
      const slot = Math.floor(nowMs / demand.intervalMs);
      if (slot !== publishedSlot) turn(slot, nowMs);
    },
    loads(steps, wallMs, policy) {
      const loadForecast: LoadForecast = buildLoadForecast(
        forecastCache,
        ids,
        [demand.intervalMs],
        steps,
        wallMs,
        policy,
        wallMs,
      );
      return { ...loadForecast.loads, day: () => day?.(wallMs) };
    },
    total(nowMs) {
      const slot = Math.floor(nowMs / demand.intervalMs);
      return slot === publishedSlot ? publishedTotal : totalOf(slot);
    },
  };
}

const emptyRecord = {
  matured: 0,
  coverage: [],
  maxCoverage: [],
  pinball: 0,
  naivePinball: 0,
  isDrifting: false,
  observed: 0,
  missing: 0,
  late: 0,
};
const forecaster = quietForecaster("f1");

// Supplies the simulated leader with the next day's load of each time-shifted series, from the completed slots only.
// Special days are not applied.

const stepMs = dayMs / dayAheadSteps;
/** The day is planned and forecast less often than in a cluster, which keeps a run short. */
const planEveryMs = stepMs / 2;
const forecastEverySteps = 12;

/** `startMs` is the planner's time at the start of the run. The returned function takes ascending times. */
function createDaySource(demand: Demand, startMs: number): (wallMs: number) => DayLoads | undefined {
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
