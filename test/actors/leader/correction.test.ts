// Tests the correction of forecasts by the load observed in the current slot.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { corrected } from "../../../actors/leader/planner/load-forecast.js";
import { medianIndex, quantileCount } from "../../../src/prediction/forecast/quantiles.js";

const steps = 4;

/** Every step from `low` to `high`. */
function rowsOf(low: number, high: number): Float32Array {
  return Float32Array.from(
    { length: steps * quantileCount },
    (_, at) => low + ((high - low) * (at % quantileCount)) / (quantileCount - 1),
  );
}

describe("forecast correction", () => {
  const rows = rowsOf(90, 110);
  const middle = rows[medianIndex] ?? 0;

  it("adds the observed excess, decaying over later slots", () => {
    const correct = corrected(rows, 0, 0.5, 300);
    const more = [0, 1, 2, 3].map((slots) => correct(slots).more);
    assert.ok(more.every((value, at) => value > 0 && (at === 0 || value < (more[at - 1] ?? 0))));
    assert.ok(Math.abs(middle + (more[0] ?? 0) - 300) < 5, "halfway through a slot the correction has full weight");
    assert.ok(
      (corrected(rows, 0, 0.1, 300)(0).more ?? 0) < (more[0] ?? 0),
      "early in a slot the correction has less weight",
    );
  });

  it("lowers all paths by the same share, so that none falls below zero", () => {
    const { factor, more } = corrected(rows, 0, 0.5, 0)(0);
    assert.equal(more, 0);
    assert.ok(factor >= 0 && factor < 0.05);
  });

  it("changes nothing before the slot begins, or if the forecast has no spread", () => {
    for (const correct of [corrected(rows, 0, 0, 300), corrected(rowsOf(50, 50), 0, 0.5, 300)])
      assert.deepEqual(correct(0), { factor: 1, more: 0 });
  });

  it("keeps loads finite and non-negative for any input", async () => {
    const load = fc.double({ min: 0, max: 1e9, noNaN: true });
    await fc.assert(
      fc.property(
        load,
        load,
        fc.double({ min: 0, max: 1, noNaN: true }),
        load,
        fc.nat(3),
        (one, other, elapsed, now, row) => {
          const correct = corrected(rowsOf(Math.min(one, other), Math.max(one, other)), row, elapsed, now);
          for (let slots = 0; slots < steps; slots++) {
            const { factor, more } = correct(slots);
            assert.ok(factor >= 0 && factor <= 1 && more >= 0 && Number.isFinite(more));
          }
        },
      ),
    );
  });
});
