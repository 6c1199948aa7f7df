// Tests the parts of a replay that need no cluster: resampling, demand, arrivals and violation counting.

import { strict as assert } from "node:assert";
import * as fc from "fast-check";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { arrivalsOf, createDemand, poisson } from "../../../../tools/lab/replay/demand.js";
import { Meter } from "../../../../tools/lab/replay/meter.js";
import { onGrid, shuffled } from "../../../../tools/lab/replay/recorded.js";
import { samplesOf } from "../../../src/prediction/forecast/samples.js";
import { type Outcome, secondsOf } from "../load/answers.js";

const hourMs = 3_600_000;

describe("replay: traces", () => {
  it("fills gaps with the previous value, or removes them from a sparse trace", () => {
    const at = (hour: number, value: number) => [hour * hourMs, value] as const;
    const grid = onGrid("x", samplesOf([at(0, 1), at(1, 2), at(3, 4), at(4, 5)]));
    assert.deepEqual([[...grid.values], grid.isByRow, grid.intervalMs], [[1, 2, 2, 4, 5], false, hourMs]);
    const closed = onGrid("x", samplesOf([at(0, 1), at(1, 2), at(2, 3), at(24, 4), at(25, 5), at(26, 6)]));
    assert.deepEqual([[...closed.values], closed.isByRow], [[1, 2, 3, 4, 5, 6], true]);
  });

  it("shuffled hours are the same values in another order, the same for the same seed", () => {
    const grid = {
      name: "x",
      intervalMs: hourMs / 2,
      values: Float64Array.from({ length: 100 }, (_, at) => at),
      isByRow: false,
    };
    const mixed = shuffled(grid, 1).values;
    assert.deepEqual(mixed, shuffled(grid, 1).values);
    assert.notDeepEqual(mixed, grid.values);
    assert.deepEqual(
      [...mixed].sort((a, b) => a - b),
      [...grid.values],
    );
    for (let at = 0; at < 100; at += 2) assert.equal((mixed[at + 1] ?? 0) - (mixed[at] ?? 0), 1);
  });
});

describe("replay: demand", () => {
  it("peaks at the requested rate and shifts each region by the lag", () => {
    const values = Float64Array.from({ length: 24 * 6 }, (_, at) => 10 + (at % 24));
    const series = [{ name: "x", intervalMs: hourMs, values }];
    const options = {
      fragmentsPerSeries: 4,
      regions: 2,
      lagMs: 6 * hourMs,
      peakQps: 300,
      fromMs: 24 * hourMs,
      toMs: 120 * hourMs,
    };
    const { streams, rate } = createDemand(series, options);
    assert.deepEqual(
      streams.map(({ region, fragment }) => [region, fragment]),
      [
        [0, 0],
        [1, 1],
        [0, 2],
        [1, 3],
      ],
    );
    const [here, later] = streams;
    assert.ok(here !== undefined && later !== undefined);
    const noonMs = 60 * hourMs;
    assert.ok(Math.abs(rate(here, noonMs) - rate(later, noonMs + 6 * hourMs)) < 1e-9);
    let peak = 0;
    for (let atMs = options.fromMs; atMs < options.toMs; atMs += hourMs)
      peak = Math.max(
        peak,
        streams.reduce((sum, stream) => sum + rate(stream, atMs), 0),
      );
    assert.ok(Math.abs(peak - 300) < 1, `the peak is ${peak}`);
  });
});

describe("replay: arrivals", () => {
  it("depend only on the seed, ascend, and match the rate", async () => {
    await fc.assert(
      fc.property(fc.integer(), (seed) => {
        const draw = (): number[] => [...arrivalsOf(() => 50, 20_000, seededRandom(seed))];
        const whole = draw();
        assert.deepEqual(
          draw().sort((a, b) => a - b),
          whole,
        );
        assert.ok(Math.abs(whole.length - 1000) < 200);
      }),
      { numRuns: 20 },
    );
  });

  it("large counts scatter around their mean", () => {
    const random = seededRandom(7);
    const drawn = Array.from({ length: 300 }, () => poisson(900, random));
    const mean = drawn.reduce((sum, one) => sum + one, 0) / drawn.length;
    const spread = Math.sqrt(drawn.reduce((sum, one) => sum + (one - mean) ** 2, 0) / drawn.length);
    assert.ok(Math.abs(mean - 900) < 8 && spread > 24 && spread < 36, `${mean} ± ${spread}`);
  });
});

describe("replay: meter", () => {
  it("a rejection, a failure or a high p99 violates a window, unless the generator was late", () => {
    const served = Array.from({ length: 400 }, (_, query): Outcome => [query * 12.5, query * 12.5 + 5]);
    const seconds = secondsOf(5, [
      ...served,
      [0, 1, "OVERLOADED"],
      [1000, 1001, "INTERNAL"],
      [2100, 2180],
      [4000, 4001, "OVERLOADED"],
    ]);
    const meter = new Meter(() => seconds.map((second, at) => ({ ...second, lagMs: at === 4 ? 40 : 0 })));
    const windows = meter.windows();
    assert.deepEqual(
      windows.map(({ isViolated }) => isViolated),
      [true, true, true, false, false],
    );
    assert.deepEqual(
      windows.map(({ isLate }) => isLate),
      [false, false, false, false, true],
    );
  });
});
