// Forecasts around holidays, spikes and outages in an otherwise regular weekly load.

import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { highIndex, medianIndex, quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { rebuildSeries } from "../../../../src/prediction/forecast/rebuild.js";
import { forecast, isRefitDue, observe, refit } from "../../../../src/prediction/forecast/series.js";

const ordinaryDays = 35;
const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

/** Day 0 is a Monday. */
function officeLoad(day: number, hour: number, isHoliday = false): number {
  return 50 + (isHoliday || day % 7 >= 5 ? 100 : 950) * Math.exp(-(((hour - 12.5) / 4.5) ** 4));
}

/** Returns a function that forecasts at ascending times, and averages the hours `from` to `to` of that day. */
function hourly(loadAt: (day: number, hour: number) => number, seed: number, noise: number, days = ordinaryDays) {
  const random = seededRandom(seed);
  const valueAt = (slot: number): number =>
    loadAt(Math.floor(slot / 24), slot % 24) * (1 + noise * (2 * random.next() - 1));
  let next = 24 * days;
  const history = Array.from({ length: next }, (_, slot) => valueAt(slot));
  const series = rebuildSeries({ intervalMs: 3_600_000, horizonSteps: 12 }, 0, history);
  return (day: number, hour: number, from: number, to: number) => {
    for (; next <= 24 * day + hour; next++) {
      observe(series, next, valueAt(next));
      if (isRefitDue(series)) refit(series);
    }
    const { steps } = forecast(series);
    const hours = Array.from({ length: to - from + 1 }, (_, at) => from + at);
    const quantile = (index: number): number =>
      mean(hours.map((at) => steps[(at - hour - 1) * quantileCount + index] ?? 0));
    return { load: mean(hours.map((at) => loadAt(day, at))), median: quantile(medianIndex), high: quantile(highIndex) };
  };
}

describe("forecasts around unusual days", () => {
  for (const [holidays, seed, noise] of [
    [2, 1, 0.05],
    [1, 2, 0.05],
    [2, 3, 0.2],
  ] as const)
    it(`follow ${holidays} holiday(s) once the morning is quiet, and do not repeat them, with noise of ${noise}`, () => {
      const isHoliday = (day: number): boolean => day >= ordinaryDays && day < ordinaryDays + holidays;
      const at = hourly((day, hour) => officeLoad(day, hour, isHoliday(day)), seed, noise);
      const holiday = at(ordinaryDays, 11, 12, 14);
      assert.ok(holiday.median < 2 * holiday.load, JSON.stringify(holiday));
      for (const day of [ordinaryDays + holidays, ordinaryDays + 7]) {
        const working = at(day, 6, 9, 16);
        assert.ok(Math.abs(working.median / working.load - 1) <= 0.3, `day ${day}: ${JSON.stringify(working)}`);
        assert.ok(working.high >= 0.9 * working.load, `day ${day}: ${JSON.stringify(working)}`);
      }
    });

  it("do not repeat a tenfold spike on the next day or a week later", () => {
    const isSpike = (day: number, hour: number): boolean => day === ordinaryDays + 1 && hour >= 10 && hour <= 11;
    const at = hourly((day, hour) => officeLoad(day, hour) * (isSpike(day, hour) ? 10 : 1), 4, 0.05);
    for (const day of [ordinaryDays + 2, ordinaryDays + 8]) {
      const after = at(day, 6, 10, 11);
      assert.ok(after.median < 2 * after.load && after.median > after.load / 2, `day ${day}: ${JSON.stringify(after)}`);
    }
  });

  it("do not repeat a spike in the first weeks, before the weekly pattern is established", () => {
    for (const spikeDay of [3, 9, 16, 21]) {
      const load = (day: number, hour: number): number =>
        officeLoad(day, hour) * (day === spikeDay && hour === 10 ? 10 : 1);
      const at = hourly(load, spikeDay, 0.1, spikeDay);
      for (const day of [spikeDay + 1, spikeDay + 7])
        for (const hour of [4, 9]) {
          const after = at(day, hour, 10, 10);
          assert.ok(after.median < 1.5 * after.load, `day ${day}, hour ${hour}: ${JSON.stringify(after)}`);
        }
    }
  });

  it("keep the usual load within the interval during an outage", () => {
    const isOutage = (day: number, hour: number): boolean => day === ordinaryDays && hour >= 8;
    const during = hourly((day, hour) => (isOutage(day, hour) ? 0 : officeLoad(day, hour)), 5, 0.05)(
      ordinaryDays,
      11,
      12,
      14,
    );
    assert.ok(during.high >= 0.9 * officeLoad(0, 13), JSON.stringify(during));
  });

  it("expect a new nightly peak after it has occurred on most nights of a week", () => {
    const isJob = (day: number, hour: number): boolean => day >= ordinaryDays && hour === 3;
    const at = hourly((day, hour) => officeLoad(day, hour) + (isJob(day, hour) ? 600 : 0), 6, 0.05);
    const night = at(ordinaryDays + 8, 0, 3, 3);
    assert.ok(night.high >= 0.8 * night.load, JSON.stringify(night));
  });
});
