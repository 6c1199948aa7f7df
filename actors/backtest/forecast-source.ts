// Supplies the simulated leader with recent load and forecasts, through the same cache that a real leader uses.
// - A forecast is trusted no earlier than one from a forecaster started with the run would be.

import { quietForecaster, type SeriesNews } from "../../src/api/protocol/forecast.js";
import type { Policy } from "../../src/base/config/policy.js";
import type { Loads } from "../../src/control/plan/loads.js";
import { quantileCount } from "../../src/prediction/forecast/quantiles.js";
import { createForecastCache } from "../forecaster/forecast-cache.js";
import { buildLoadForecast, type LoadForecast, type Steps } from "../leader/planner/load-forecast.js";
import { createDaySource } from "./day-source.js";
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
