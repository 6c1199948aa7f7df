// Tests which forecasts the planner trusts, and its fallback to the current load.

import assert from "node:assert/strict";
import { createForecastCache } from "../../../actors/forecaster/forecast-cache.js";
import { buildLoadForecast, type LoadForecast, stepsAt } from "../../../actors/leader/planner/load-forecast.js";
import { quietForecaster, type SeriesNews } from "../../../src/api/protocol/forecast.js";
import { decodePolicy, defaultPolicy } from "../../../src/base/config/policy.js";
import { horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import type { Profile } from "../../../src/prediction/forecast/profile.js";
import { quantileCount, quantileLevels } from "../../../src/prediction/forecast/quantiles.js";
import { goodRecord } from "../../src/prediction/forecast/records.js";

const slotMs = 10_000;
const wallMs = 1_000 * slotMs;
const now = 10;
const foreseen = 80;

function newsOf(more: Partial<SeriesNews> = {}): SeriesNews {
  return {
    fragment: 1,
    table: 1,
    group: "people",
    horizon: 0,
    origin: 999,
    steps: new Float32Array(horizonSteps * quantileCount).fill(foreseen),
    max: new Float32Array(quantileCount).fill(foreseen),
    recent: Float32Array.of(now),
    ranks: new Uint8Array(0),
    weights: [],
    record: goodRecord,
    profiles: [],
    ...more,
  };
}

const forecaster = quietForecaster("f1", "a");

function told(...series: SeriesNews[]): LoadForecast {
  const forecastCache = createForecastCache(100);
  for (const one of series) forecastCache.post({ forecaster, slotMs: [slotMs], models: [], series: [one] }, 0);
  const steps = stepsAt(wallMs, [slotMs], defaultPolicy());
  assert.ok(steps.endsMs.length >= 6, "there are steps to judge");
  return buildLoadForecast(forecastCache, [1], [slotMs], steps, wallMs, defaultPolicy());
}

function upperOf({ loads }: LoadForecast): number {
  const [mean, upper] = [new Float32Array(loads.steps), new Float32Array(loads.steps)];
  loads.summarise(0, 5, mean, upper);
  return Math.max(...upper);
}

function close(value: number, to: number): void {
  assert.ok(Math.abs(value - to) < to * 1e-3 + 1e-6, `${value}, not ${to}`);
}

describe("the planner's load forecast", () => {
  it("trusts an accurate forecast", () => {
    const loadForecast = told(newsOf());
    assert.deepEqual(loadForecast.doubted, []);
    assert.equal(loadForecast.loads.isForecast(0), true);
    close(upperOf(loadForecast), foreseen);
  });

  const young = { ...goodRecord, matured: defaultPolicy().leastMatured - 1 };
  const narrow = { ...goodRecord, coverage: quantileLevels.map(() => 0.5) };
  const unknown = { ...goodRecord, coverage: quantileLevels.map(() => Number.NaN) };
  const spoiled = (value: number): Float32Array => {
    const { steps } = newsOf();
    steps[7] = value;
    return steps;
  };
  const doubts: readonly (readonly [string, Partial<SeriesNews>, RegExp])[] = [
    ["is hours old", { origin: 600 }, /^$/],
    ["is some slots old", { origin: 990 }, /9 slots old/],
    ["is dated in the future", { origin: 1100 }, /clocks differ/],
    ["contains an invalid number", { steps: spoiled(Number.NaN) }, /out of range/],
    ["is endless", { steps: spoiled(Number.POSITIVE_INFINITY) }, /out of range/],
    ["is out of range", { steps: spoiled(1e20) }, /out of range/],
    ["is below zero", { steps: spoiled(-1) }, /out of range/],
    ["has too short a record", { record: young }, /47 forecasts/],
    ["has too narrow bands", { record: narrow }, /50 %/],
    ["has no accuracy statistics", { record: unknown }, /is unknown/],
    ["drifts", { record: { ...goodRecord, isDrifting: true } }, /pattern has changed/],
    ["is worse than the seasonal naive", { record: { ...goodRecord, pinball: 9 } }, /4.50 times that of/],
  ];
  for (const [what, more, why] of doubts)
    it(`uses the recent load if a forecast ${what}`, () => {
      const loadForecast = told(newsOf(more));
      assert.match(loadForecast.doubted[0]?.why ?? "", why);
      assert.equal(loadForecast.doubted[0]?.isLearning ?? false, more.record === young);
      assert.equal(loadForecast.loads.isForecast(0), loadForecast.series === 0);
      // After a long time without updates, the recent load is unknown too.
      const expected = loadForecast.series === 0 ? 0 : now;
      close(loadForecast.nowTotal, expected);
      close(upperOf(loadForecast), expected);
    });

  it("adds declared load once, whether or not the forecast is trusted, and at its exact times", () => {
    const forecastCache = createForecastCache(100);
    const [fromMs, toMs] = [wallMs + 2.5 * slotMs, wallMs + 4 * slotMs];
    const part = { qps: 500, load: 500, ranges: undefined, positions: [], weight: 1 };
    const profile = { name: "sale" } as Profile;
    const declarations = [{ profile, windows: [{ fromMs, toMs }], parts: new Map([[1, part]]), writeShare: 0 }];
    // The forecaster has added its own estimate to the third and fourth slot.
    const steps = newsOf().steps.fill(foreseen + 400, 2 * quantileCount, 4 * quantileCount);
    const grid = stepsAt(wallMs, [slotMs], defaultPolicy(), [fromMs, toMs]);
    for (const [record, usual] of [
      [goodRecord, foreseen],
      [young, now],
    ] as const) {
      const series = [newsOf({ steps, record, profiles: [{ name: "sale", trust: 0.8 }] })];
      forecastCache.post({ forecaster, slotMs: [slotMs], models: [], series }, 0);
      const { loads } = buildLoadForecast(forecastCache, [1], [slotMs], grid, wallMs, defaultPolicy(), 0, {
        declarations,
      });
      const mean = new Float32Array(loads.steps);
      loads.summarise(0, 5, mean, new Float32Array(loads.steps));
      assert.deepEqual(
        [...mean.subarray(0, 6)].map((load) => Math.round(load - usual)),
        [0, 0, 0, 500, 500, 0],
      );
    }
  });

  it("treats missing recent load as zero", () => {
    assert.equal(told(newsOf({ recent: Float32Array.of(Number.NaN) })).nowTotal, 0);
    assert.equal(told(newsOf({ recent: new Float32Array(0) })).nowTotal, 0);
  });

  it("uses forecasts only for the trusted groups of a fragment", () => {
    const loadForecast = told(newsOf(), newsOf({ group: "robots", record: young }));
    close(upperOf(loadForecast), foreseen + now);
    assert.deepEqual(
      loadForecast.doubted.map(({ group }) => group),
      ["robots"],
    );
  });

  it("takes accuracy thresholds from the policy", () => {
    const strict = decodePolicy({ leastMatured: 10_000 });
    assert.ok(strict.ok);
    const forecastCache = createForecastCache(100);
    forecastCache.post({ forecaster, slotMs: [slotMs], models: [], series: [newsOf()] }, 0);
    const steps = stepsAt(wallMs, [slotMs], strict.value);
    assert.equal(buildLoadForecast(forecastCache, [1], [slotMs], steps, wallMs, strict.value).doubted.length, 1);
  });
});
