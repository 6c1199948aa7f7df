// Tests forecasts in the first minutes, before any period is known.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { highIndex, medianIndex, quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { fitSeries, rebuildSeries } from "../../../../src/prediction/forecast/rebuild.js";
import { createSeries, forecast, isRefitDue, observe } from "../../../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../../../src/prediction/forecast/series-state.js";

const shape = { intervalMs: 60_000, horizonSteps: 12, historySlots: 512 };
/** The number of recent slots whose range bounds the median. */
const lastMinutes = 12;

function lived(values: readonly number[]): SeriesState {
  const state = createSeries(shape);
  values.forEach((value, slot) => {
    observe(state, slot, value);
    if (isRefitDue(state)) fitSeries(state);
  });
  return state;
}

function quantile(state: SeriesState, q: number): number[] {
  const { steps } = forecast(state);
  return Array.from({ length: shape.horizonSteps }, (_, step) => steps[step * quantileCount + q] ?? Number.NaN);
}

const medians = (state: SeriesState): number[] => quantile(state, medianIndex);
const times = (count: number, value: number): number[] => new Array<number>(count).fill(value);

/** Generates flat, rising, falling and idle segments with a little noise. */
const stretch = fc
  .record({
    slots: fc.integer({ min: 1, max: 30 }),
    from: fc.oneof(fc.constant(0), fc.double({ min: 1, max: 1000, noNaN: true })),
    growth: fc.constantFrom(0, 0, 0.1, 1, -0.1),
    noise: fc.array(fc.double({ min: 0.9, max: 1.1, noNaN: true }), { minLength: 30, maxLength: 30 }),
  })
  .map(({ slots, from, growth, noise }) =>
    Array.from({ length: slots }, (_, at) => Math.fround(from * Math.max(0, 1 + growth * at) * (noise[at] ?? 1))),
  );
const histories = fc.array(stretch, { minLength: 1, maxLength: 4 }).map((stretches) => stretches.flat());

describe("cold-start forecasts", () => {
  it("keep the median within the recent range unless there is a season", async () => {
    let judged = 0;
    await fc.assert(
      fc.property(histories, (values) => {
        const state = lived(values);
        if (state.past.period(0) > 0) return;
        judged++;
        const late = values.slice(-lastMinutes);
        const [low, high] = [Math.min(...late), Math.max(...late)];
        for (const median of medians(state))
          assert.ok(median >= low && median <= high, `${median} after ${late.join(" ")}`);
      }),
      { numRuns: 80 },
    );
    assert.ok(judged > 40, `only ${judged} had no season`);
  });

  it("continue from the current level after growth", () => {
    for (const median of medians(lived([10, 12, 20, 30, 40, 60, 80, 100])))
      assert.ok(median >= 99 && median <= 200, `${median}`);
  });

  it("predict zero after several idle minutes", () => {
    for (const before of [4, 10, 40]) assert.deepEqual(medians(lived([...times(before, 100), 0, 0, 0])), times(12, 0));
  });

  it("predict a constant load that starts after idleness, at any scale", async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 60 }),
        fc.constantFrom(0.01, 0.5, 1, 50, 1e6),
        fc.array(fc.double({ min: 0.94, max: 1.06, noNaN: true }), { minLength: 8, maxLength: 40 }),
        fc.boolean(),
        (silent, load, noise, atOnce) => {
          const values = [...times(silent, 0), ...noise.map((share) => share * load)];
          const state = atOnce ? rebuildSeries(shape, 0, values) : lived(values);
          for (const median of medians(state))
            assert.ok(Math.abs(median / load - 1) < 0.061, `the median is ${median}`);
          const highs = [...quantile(state, highIndex), forecast(state).max[highIndex] ?? Number.NaN];
          for (const high of highs) assert.ok(high < 1.5 * load, `95 % are ${highs.join(" ")} of a load of ${load}`);
        },
      ),
      { numRuns: 300 },
    );
  });

  it("allow for continued growth", () => {
    const growing = (slot: number): number => 100 + 5 * slot;
    for (const slots of [20, 30, 40, 60]) {
      const highs = quantile(lived(Array.from({ length: slots }, (_, slot) => growing(slot))), highIndex);
      highs.forEach((high, step) => {
        assert.ok(high >= 0.97 * growing(slots + step), `${high} in ${step + 1} slots, after ${slots}`);
      });
    }
  });

  it("begin with the series' first load", () => {
    const state = lived(times(30, 0));
    assert.deepEqual(medians(state), times(12, 0));
    observe(state, 30, 7);
    assert.deepEqual(medians(state), times(12, 7));
  });
});
