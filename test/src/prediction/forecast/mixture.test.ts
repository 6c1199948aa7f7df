// Tests the weighting of quantile models.

import { ok } from "node:assert/strict";
import { carveBlock, measureBlock } from "../../../../src/prediction/forecast/block.js";
import { beginMixture, carveMixture, mixRow, scoreBands } from "../../../../src/prediction/forecast/mixture.js";
import { quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { compileShape } from "../../../../src/prediction/forecast/shape.js";

const shape = compileShape({ intervalMs: 10_000, horizonSteps: 12, historySlots: 256 });
const [first, last] = [0, shape.maxTarget - 1];

/** Quantile rows of three bands, each constant across all levels. */
function rowsOf(...values: readonly number[]): Float64Array {
  return Float64Array.from(values.flatMap((value) => new Array<number>(quantileCount).fill(value)));
}

function mixed(learn: (score: (target: number, ...said: number[]) => void) => void): number {
  const block = new ArrayBuffer(measureBlock((from) => carveMixture(from, shape, 3)));
  const mixture = carveMixture(carveBlock(block), shape, 3);
  beginMixture(mixture);
  learn((target, ...said) => scoreBands(mixture, target, rowsOf(...said), 0, 100));
  const out = new Float64Array(quantileCount);
  ok(mixRow(mixture, last, rowsOf(110, 150, 200), 0, out, 0));
  return out[3] ?? Number.NaN;
}

describe("a mixture of bands", () => {
  it("favours models that are accurate at other steps", () => {
    const alone = mixed((score) => score(last, 110, 110, 130));
    const drawn = mixed((score) => {
      for (let round = 0; round < 20; round++) score(first, 101, 150, 150);
      score(last, 110, 110, 130);
    });
    ok(drawn < alone - 10, `${drawn}, and ${alone} by its own step alone`);
  });

  it("does not prefer an unscored model to scored ones", () => {
    const value = mixed((score) => {
      for (let round = 0; round < 20; round++) score(first, 150, 150, 101);
      for (let round = 0; round < 4; round++) score(last, 110, 150, Number.NaN);
    });
    ok(value < 115, `${value}: the third band says 200`);
  });
});
