// Tests the prior that new series take from established ones.

import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { poolColdStarts } from "../../../../src/prediction/forecast/cold-start.js";
import type { PooledPrior } from "../../../../src/prediction/forecast/pooled-prior.js";
import {
  highIndex,
  lowIndex,
  pinball,
  quantileCount,
  quantileLevels,
} from "../../../../src/prediction/forecast/quantiles.js";
import { fitSeries } from "../../../../src/prediction/forecast/rebuild.js";
import {
  createSeries,
  forecast,
  isRefitDue,
  observe,
  record,
  refit,
} from "../../../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../../../src/prediction/forecast/series-state.js";

const shape = { intervalMs: 10_000, horizonSteps: 12, historySlots: 512 };

/** Noise of about a third around each series' own level. */
function noisy(random: Random, slots: number): Float64Array {
  const level = 10 ** (1 + 3 * random.next());
  return Float64Array.from({ length: slots }, () => level * Math.exp(0.6 * (random.next() + random.next() - 1)));
}

interface Verdict {
  readonly loss: number;
  readonly inside: number;
}

/** Forecast accuracy over a series' first slots, relative to its mean. */
function scoreColdStart(values: Float64Array, state: SeriesState, slots: number): Verdict {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  let loss = 0;
  let inside = 0;
  for (let slot = 0; slot < slots; slot++) {
    observe(state, slot, values[slot] ?? Number.NaN);
    const { steps } = forecast(state);
    for (let step = 0; step < shape.horizonSteps; step++) {
      const actual = values[slot + step + 1] ?? 0;
      const row = steps.subarray(step * quantileCount, (step + 1) * quantileCount);
      for (const [q, level] of quantileLevels.entries()) loss += pinball(actual, row[q] ?? 0, level) / mean;
      if (actual >= (row[lowIndex] ?? 0) && actual <= (row[highIndex] ?? 0)) inside++;
    }
  }
  const judged = slots * shape.horizonSteps;
  return { loss: loss / judged / quantileCount, inside: inside / judged };
}

describe("a pooled prior", () => {
  const random = seededRandom(7);
  const donors = Array.from({ length: 8 }, () => noisy(random, 36));
  const prior = poolColdStarts(shape, donors);

  it("improves the accuracy and coverage of a series' first forecasts", () => {
    ok(prior !== undefined);
    const young = Array.from({ length: 40 }, () => noisy(random, 40));
    const judged = (learned: PooledPrior | undefined): Verdict => {
      const all = young.map((values) => scoreColdStart(values, createSeries(shape, learned), 12));
      const mean = (of: (one: Verdict) => number): number => all.reduce((sum, one) => sum + of(one), 0) / all.length;
      return { loss: mean(({ loss }) => loss), inside: mean(({ inside }) => inside) };
    };
    const [without, withPrior] = [judged(undefined), judged(prior)];
    ok(withPrior.loss < 0.9 * without.loss, `pinball ${withPrior.loss} with a prior, ${without.loss} without`);
    ok(withPrior.inside > 0.75 && withPrior.inside < 0.97, `${withPrior.inside} inside with a prior`);
    ok(without.inside < withPrior.inside - 0.15, `${without.inside} inside without, ${withPrior.inside} with a prior`);
  });

  it("is outweighed by the series' own history", () => {
    ok(prior !== undefined);
    const quiet = seededRandom(11);
    const values = Float64Array.from({ length: 240 }, () => 1000 + 10 * quiet.next());
    const state = createSeries(shape, prior);
    scoreColdStart(values, state, 228);
    const { steps } = forecast(state);
    const width = (steps[highIndex] ?? 0) - (steps[lowIndex] ?? 0);
    ok(width < 20, `the interval is still ${width} wide`);
  });

  it("is deterministic, and absent without input", () => {
    deepStrictEqual(poolColdStarts(shape, donors), prior);
    strictEqual(poolColdStarts(shape, []), undefined);
    strictEqual(poolColdStarts(shape, [new Float32Array(2)]), undefined);
    strictEqual(poolColdStarts(shape, [new Float32Array(36).fill(Number.NaN)]), undefined);
  });

  it("predicts zero if pooled from idle series", () => {
    const zeros = poolColdStarts(shape, [new Float32Array(36)]);
    const state = createSeries(shape, zeros);
    observe(state, 0, 0);
    ok(forecast(state).steps.every((value) => value === 0));
  });

  it("is ignored if its number of steps differs", () => {
    const other = createSeries({ ...shape, horizonSteps: 6 }, prior);
    const plain = createSeries({ ...shape, horizonSteps: 6 });
    for (let slot = 0; slot < 8; slot++) for (const state of [other, plain]) observe(state, slot, 5 + slot);
    deepStrictEqual(forecast(other), forecast(plain));
  });
});

describe("a new series whose period is detected", () => {
  const period = 10;
  const wave = (slot: number, random: Random): number =>
    100 * (1 + 0.7 * Math.sin((2 * Math.PI * slot) / period)) + 10 * (random.next() - 0.5);

  it("narrows its intervals quickly and keeps its accuracy statistics", () => {
    const random = seededRandom(5);
    const [state, other] = [createSeries(shape), createSeries(shape)];
    let found = -1;
    for (let slot = 0; slot < 60; slot++) {
      const value = wave(slot, random);
      for (const one of [state, other]) observe(one, slot, value);
      const before = record(state);
      if (isRefitDue(other)) refit(other);
      if (isRefitDue(state)) fitSeries(state);
      deepStrictEqual(record(state), before);
      if (found < 0 && state.past.period(0) > 0) found = slot;
    }
    deepStrictEqual([state.past.period(0), other.past.period(0)], [period, period]);
    ok(found <= 30, `found after ${found} slots`);
    const [width, otherWidth] = [widthOf(state), widthOf(other)];
    ok(
      width < 30 && width < 0.7 * otherWidth,
      `${width} wide, ${otherWidth} if what was before is kept; the noise is 10`,
    );
  });
});

/** Width of the 90 % interval, averaged over the steps. */
function widthOf(state: SeriesState): number {
  const { steps } = forecast(state);
  let sum = 0;
  for (let row = 0; row < steps.length; row += quantileCount)
    sum += (steps[row + highIndex] ?? 0) - (steps[row + lowIndex] ?? 0);
  return sum / shape.horizonSteps;
}
