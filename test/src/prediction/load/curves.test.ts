// Tests the compression of many series' history into a few curves.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { gatherCurves, maxCurveParts, maxCurveSlots, maxCurves } from "../../../../src/prediction/load/curves.js";

const slotMs = 300_000;
const day = 288;
const wave = (size: number, hour: number, days = 4): Float32Array =>
  Float32Array.from(
    { length: days * day },
    (_, slot) => size * (1.1 + Math.sin(((slot / day - hour / 24) % 1) * 2 * Math.PI)),
  );
const sum = (values: ArrayLike<number>): number => Array.from(values).reduce((total, value) => total + (value || 0), 0);

describe("curves of load", () => {
  it("are not lengthened by a series without values", () => {
    const empty = { fragment: 2, first: 0, values: new Float32Array(0) };
    const { curves } = gatherCurves([{ fragment: 1, first: 1_000_000, values: wave(10, 0, 1) }, empty], slotMs);
    assert.equal(curves[0]?.length, day);
  });

  it("combine series of similar shape and record their shares", () => {
    const series = [wave(10, 0), wave(30, 0), wave(20, 8), wave(5, 0.1)].map((values, at) => ({
      fragment: at + 1,
      first: 7,
      values,
    }));
    const { first, curves, parts } = gatherCurves(series, slotMs);
    assert.equal(first, 7);
    assert.equal(curves.length, 2);
    const shares = parts.filter(({ curve }) => curve === 0).map(({ fragment, share }) => [fragment, share.toFixed(2)]);
    assert.deepEqual(shares, [
      [2, "0.67"],
      [1, "0.22"],
      [4, "0.11"],
    ]);
    assert.deepEqual(
      parts.filter(({ curve }) => curve === 1),
      [{ fragment: 3, curve: 1, share: 1 }],
    );
  });

  it("hold all of the load, however many series there are", async () => {
    const sizes = fc.array(
      fc.record({ size: fc.integer({ min: 0, max: 50 }), hour: fc.integer({ min: 0, max: 23 }) }),
      {
        minLength: 1,
        maxLength: 200,
      },
    );
    await fc.assert(
      fc.property(sizes, (all) => {
        const series = all.map(({ size, hour }, at) => ({ fragment: at + 1, first: 0, values: wave(size, hour, 1) }));
        const { curves, parts } = gatherCurves(series, slotMs);
        assert.ok(curves.length <= maxCurves && parts.length <= maxCurveParts);
        const [before, after] = [series, curves.map((values) => ({ values }))].map((of) =>
          of.reduce((total, { values }) => total + sum(values), 0),
        );
        assert.ok(Math.abs((before ?? 0) - (after ?? 0)) <= 1e-3 * (before ?? 0) + 1e-6, `${before} is ${after}`);
        curves.forEach((_, curve) => {
          const shares = parts.filter((part) => part.curve === curve).reduce((total, { share }) => total + share, 0);
          assert.ok(Math.abs(shares - 1) < 1e-6);
        });
      }),
      { numRuns: 30 },
    );
  });

  it("distinguish missing data from zero load, and cover only recent weeks", () => {
    const values = new Float32Array(maxCurveSlots + 100).fill(3);
    values.fill(Number.NaN, 200, 210);
    const late = new Float32Array(50).fill(2);
    const { first, curves } = gatherCurves(
      [
        { fragment: 1, first: 0, values },
        { fragment: 2, first: values.length - 50, values: late },
      ],
      slotMs,
    );
    assert.equal(first, 100);
    assert.equal(curves[0]?.length, maxCurveSlots);
    assert.ok(Number.isNaN(curves[0]?.[105]));
    assert.equal(curves[0]?.[150], 3);
    assert.deepEqual(gatherCurves([], slotMs).curves, []);
  });
});
