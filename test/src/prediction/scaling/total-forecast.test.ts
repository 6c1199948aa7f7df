import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { daySlots } from "../../../../src/prediction/forecast/horizons.js";
import { LoadRegression } from "../../../../src/prediction/scaling/regression.js";
import { slotsPerStep, totalForecastOf } from "../../../../src/prediction/scaling/total-forecast.js";

function noisyDays(seed: number, days: number): number[] {
  const random = seededRandom(seed);
  return Array.from(
    { length: days * daySlots },
    (_, slot) => (500 + 300 * Math.sin((2 * Math.PI * slot) / daySlots)) * (0.8 + 0.4 * random.next()),
  );
}

function learned(loads: readonly number[]): LoadRegression {
  const regression = new LoadRegression();
  for (const load of loads) regression.observe(load, load);
  return regression;
}

describe("the forecast of the total load", () => {
  it("has an interval that covers about nine tenths of the next day", () => {
    let [covered, all] = [0, 0];
    for (let seed = 1; seed <= 10; seed++) {
      const loads = noisyDays(seed, 11);
      const { low, high } = totalForecastOf(learned(loads.slice(0, -daySlots))) ?? assert.fail();
      for (const [step, min] of low.entries()) {
        const first = 10 * daySlots + step * slotsPerStep;
        const mean = loads.slice(first, first + slotsPerStep).reduce((sum, load) => sum + load) / slotsPerStep;
        covered += Number(min <= mean && mean <= (high[step] ?? 0));
        all++;
      }
    }
    assert.ok(covered > 0.82 * all && covered < 0.97 * all, `${covered} of ${all}`);
  });

  it("begins after two days, and is raised by announced load", () => {
    const loads = noisyDays(1, 2);
    assert.equal(totalForecastOf(learned(loads.slice(1))), undefined);
    const expected = new Float32Array(daySlots).fill(Number.NaN).fill(5000, slotsPerStep, 2 * slotsPerStep);
    const { middle } = totalForecastOf(learned(loads), expected) ?? assert.fail();
    assert.deepEqual(
      middle.flatMap((load, step) => (load > 2000 ? [[step, Math.round(load)]] : [])),
      [[1, 5000]],
    );
  });
});
