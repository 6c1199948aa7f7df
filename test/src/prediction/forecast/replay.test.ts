// Tests that replayed forecasts use no data from after their origin.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { intervalOf, type ReplayShape, replay, type Samples } from "../../../../src/prediction/forecast/replay.js";
import type { SeriesForecast } from "../../../../src/prediction/forecast/series.js";
import { samplesOf } from "./samples.js";

const shape: ReplayShape = { horizonSteps: 6, intervalMs: 60_000 };

const startMs = 1_700_000_000_000;

function everyMinute(values: readonly number[]): Samples {
  return samplesOf(values.map((value, at) => [startMs + at * shape.intervalMs, value]));
}

function forecasts(samples: Samples, origins: readonly number[]): SeriesForecast[] {
  const said: SeriesForecast[] = [];
  replay(
    samples,
    origins.map((at) => samples.timesMs[at] ?? 0),
    shape,
    (_origin, forecast) => said.push(forecast),
  );
  return said;
}

const loads = fc.array(fc.oneof(fc.nat(200), fc.constant(Number.NaN), fc.double({ min: 0, max: 1e9, noNaN: true })), {
  minLength: 40,
  maxLength: 120,
});

describe("forecasts of recorded load", () => {
  it("don't change when what comes after their origin does", async () => {
    await fc.assert(
      fc.property(loads, loads, fc.nat(19), (before, after, late) => {
        const origin = 20 + late;
        const known = before.slice(0, origin + 1);
        const one = everyMinute([...known, ...before.slice(origin + 1)]);
        const other = everyMinute([...known, ...after]);
        assert.deepEqual(forecasts(one, [10, origin]), forecasts(other, [10, origin]));
        assert.deepEqual(forecasts(one, [10, origin]), forecasts(everyMinute(known), [10, origin]));
      }),
      { numRuns: 30 },
    );
  });

  it("take the interval from what lies before the origin only", () => {
    const at = (...minutes: readonly number[]): Samples => samplesOf(minutes.map((minute) => [minute * 60_000, 1]));
    const denser = Array.from({ length: 50 }, (_, second) => 3 + (second + 1) / 60);
    assert.equal(intervalOf(at(0, 1, 2, 3, ...denser), 180_000), 60_000);
    assert.equal(intervalOf(at(0), Number.POSITIVE_INFINITY), undefined);
    assert.equal(intervalOf(at(0, 2, 3, 4, 5), Number.POSITIVE_INFINITY), 60_000);
  });

  it("handle constants, zeros, gaps, one sample and huge values", () => {
    const cases: readonly (readonly [string, readonly number[]])[] = [
      ["a constant", new Array<number>(100).fill(7)],
      ["zeros", new Array<number>(100).fill(0)],
      ["half gaps", Array.from({ length: 100 }, (_, at) => (at % 2 === 0 ? 10 + (at % 7) : Number.NaN))],
      ["one sample", [5]],
      ["nothing but gaps", new Array<number>(30).fill(Number.NaN)],
      ["10^12", Array.from({ length: 100 }, (_, at) => 1e12 * (1 + 0.1 * Math.sin(at)))],
    ];
    for (const [name, values] of cases) {
      const said = forecasts(everyMinute(values), [values.length - 1]);
      assert.equal(said.length, 1);
      const rows = [...(said[0]?.steps ?? []), ...(said[0]?.max ?? [])];
      assert.equal(rows.length, 7 * quantileCount);
      const most = Math.max(...values.filter((value) => !Number.isNaN(value)), 0);
      for (const value of rows) assert.ok(value >= 0 && value <= 4 * most, `${name}: ${value}`);
    }
    const constant = forecasts(everyMinute(new Array<number>(100).fill(7)), [99])[0];
    for (const value of constant?.steps ?? []) assert.ok(Math.abs(value - 7) < 0.35, `a constant of 7 became ${value}`);
  });
});
