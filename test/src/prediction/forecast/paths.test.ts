import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import {
  addPaths,
  drawPaths,
  emptySum,
  exceedance,
  maxQuantiles,
  sumQuantiles,
} from "../../../../src/prediction/forecast/paths.js";
import { quantileCount, quantileLevels } from "../../../../src/prediction/forecast/quantiles.js";
import {
  cellsOf,
  createRanks,
  noteActual,
  noteForecast,
  pathCount,
  putCells,
  rankIn,
} from "../../../../src/prediction/forecast/ranks.js";
import { rebuildSeries } from "../../../../src/prediction/forecast/rebuild.js";
import { forecast } from "../../../../src/prediction/forecast/series.js";

const steps = 4;
/** Standard normal quantiles of the levels. */
const normals = [-1.645, -1.2816, -0.6745, 0, 0.6745, 1.2816, 1.645, 2.3263];

function normal(random: Random): number {
  let sum = 0;
  for (let i = 0; i < 12; i++) sum += random.next();
  return sum - 6;
}

/** Quantiles of a normal around 100, for each step. */
function rows(spread: number): Float64Array {
  return Float64Array.from(
    { length: steps * quantileCount },
    (_, at) => 100 + spread * (normals[at % quantileCount] ?? 0),
  );
}

/** A ring that saw `slots` of a series. */
function seen(values: readonly number[], spread: number) {
  const ring = createRanks(steps);
  values.forEach((value, slot) => {
    noteActual(ring, slot, value);
    noteForecast(ring, slot, rows(spread));
  });
  return ring;
}

function near(actual: number | undefined, wanted: number, share: number): void {
  ok(
    actual !== undefined && Math.abs(actual - wanted) <= share * Math.abs(wanted),
    `${actual}, wanted about ${wanted}`,
  );
}

const long = pathCount * 2;

describe("joint paths", () => {
  it("preserve each series' quantiles for any rank history", async () => {
    const increments = fc.array(fc.double({ min: 0, max: 50, noNaN: true }), {
      minLength: steps * quantileCount,
      maxLength: steps * quantileCount,
    });
    const cells = fc.option(fc.uint8Array({ minLength: pathCount * steps, maxLength: pathCount * steps }), {
      nil: undefined,
    });
    await fc.assert(
      fc.property(increments, cells, fc.nat(), (given, known, seed) => {
        let sum = 0;
        const quantiles = given.map((more, at) => {
          sum = at % quantileCount === 0 ? more : sum + more;
          return sum;
        });
        const drawn = drawPaths(steps, quantiles, known, seed);
        deepStrictEqual(drawPaths(steps, quantiles, known, seed), drawn);
        const total = emptySum(steps);
        addPaths(total, drawn);
        sumQuantiles(total).forEach((value, at) => {
          const row = at - (at % quantileCount);
          const widest = (quantiles[row + quantileCount - 1] ?? 0) - (quantiles[row] ?? 0);
          // Strata are half a percent wide: at most that much of the steepest stretch.
          ok(Math.abs(value - (quantiles[at] ?? 0)) <= 0.08 * widest + 1e-3, `${value} and ${quantiles[at]}`);
        });
      }),
      { numRuns: 30 },
    );
  });

  it("reflect that independent series smooth each other out", () => {
    const random = seededRandom(5);
    const total = emptySum(steps);
    const count = 16;
    for (let series = 0; series < count; series++) {
      const values = Array.from({ length: long }, () => 100 + 10 * normal(random));
      addPaths(total, drawPaths(steps, rows(10), seen(values, 10).cells, series));
    }
    const found = sumQuantiles(total);
    // A sum of sixteen independent normals: 1600 ± 40.
    near(found[3], 1600, 0.01);
    near((found[6] ?? 0) - (found[3] ?? 0), 1.645 * 40, 0.3);
  });

  it("reflect that correlated series peak together", () => {
    const random = seededRandom(6);
    const values = Array.from({ length: long }, () => 100 + 10 * normal(random));
    const total = emptySum(steps);
    for (let series = 0; series < 16; series++)
      addPaths(total, drawPaths(steps, rows(10), seen(values, 10).cells, series));
    const found = sumQuantiles(total);
    near(found[3], 1600, 0.01);
    near((found[6] ?? 0) - (found[3] ?? 0), 1.645 * 160, 0.05);
    near(exceedance(total, 1600 + 1.2816 * 160).steps[0], 0.1, 0.2);
  });

  it("preserve correlation with few observations", () => {
    const random = seededRandom(16);
    const values = Array.from({ length: 40 }, () => 100 + 10 * normal(random));
    const together = emptySum(steps);
    const apart = emptySum(steps);
    for (let series = 0; series < 16; series++) {
      addPaths(together, drawPaths(steps, rows(10), seen(values, 10).cells, series));
      const alone = Array.from({ length: 40 }, () => 100 + 10 * normal(random));
      addPaths(apart, drawPaths(steps, rows(10), seen(alone, 10).cells, series));
    }
    near((sumQuantiles(together)[6] ?? 0) - 1600, 1.645 * 160, 0.1);
    near((sumQuantiles(apart)[6] ?? 0) - 1600, 1.645 * 40, 0.6);
  });

  it("assume positive correlation without observations", () => {
    const total = emptySum(steps);
    for (let series = 0; series < 16; series++) addPaths(total, drawPaths(steps, rows(10), undefined, series));
    const width = (sumQuantiles(total)[6] ?? 0) - 1600;
    ok(width > 1.645 * 80 && width < 1.645 * 160, `${width}`);
  });

  it("do not infer perfect correlation from one observation", () => {
    const random = seededRandom(12);
    const total = emptySum(steps);
    for (let series = 0; series < 16; series++) {
      const values = Array.from({ length: steps + 1 }, () => 100 + 10 * normal(random));
      addPaths(total, drawPaths(steps, rows(10), seen(values, 10).cells, series));
    }
    const width = (sumQuantiles(total)[6] ?? 0) - 1600;
    ok(width < 1.645 * 140, `${width}`);
  });

  it("recover correlation immediately after a rebuild from history", () => {
    const random = seededRandom(13);
    const shape = { intervalMs: 60_000, horizonSteps: 12, historySlots: 1000 };
    const [total, widths] = [emptySum(shape.horizonSteps), [] as number[]];
    for (let series = 0; series < 16; series++) {
      const ranks = createRanks(shape.horizonSteps);
      const values = Array.from({ length: 600 }, () => 100 + 10 * normal(random));
      const { steps: said } = forecast(rebuildSeries(shape, 0, values, undefined, ranks));
      widths.push((said[6] ?? 0) - (said[0] ?? 0));
      addPaths(total, drawPaths(shape.horizonSteps, said, ranks.cells, series));
    }
    const sum = sumQuantiles(total);
    const together = widths.reduce((all, width) => all + width, 0);
    ok(together > 0 && (sum[6] ?? 0) - (sum[0] ?? 0) < 0.5 * together, `${sum[0]} to ${sum[6]}; ${together}`);
  });

  it("reflect that alternating series never peak together", () => {
    const random = seededRandom(7);
    const swings = Array.from({ length: long }, () => 10 * normal(random));
    const total = emptySum(steps);
    addPaths(
      total,
      drawPaths(
        steps,
        rows(10),
        seen(
          swings.map((swing) => 100 + swing),
          10,
        ).cells,
        1,
      ),
    );
    addPaths(
      total,
      drawPaths(
        steps,
        rows(10),
        seen(
          swings.map((swing) => 100 - swing),
          10,
        ).cells,
        2,
      ),
    );
    const found = sumQuantiles(total);
    ok((found[6] ?? 0) - (found[0] ?? 0) < 4, `${found[0]} to ${found[6]}`);
  });

  it("give a higher peak over the horizon than per step, unless steps are perfectly correlated", () => {
    const random = seededRandom(8);
    const loose = emptySum(steps);
    addPaths(
      loose,
      drawPaths(
        steps,
        rows(10),
        seen(
          Array.from({ length: long }, () => 100 + 10 * normal(random)),
          10,
        ).cells,
        1,
      ),
    );
    // The median of the largest of four independent normals lies at their 0.84 quantile.
    near(maxQuantiles(loose)[3], 100 + 10 * 0.998, 0.03);
    const stiff = emptySum(steps);
    const levels = Array.from({ length: long }, () => 100 + 10 * normal(random));
    const held = createRanks(steps);
    levels.forEach((level, at) => {
      const origin = at * steps;
      noteForecast(held, origin, rows(10));
      for (let step = 1; step <= steps; step++) noteActual(held, origin + step, level);
    });
    const known = new Uint8Array(pathCount * steps);
    for (let path = 0; path < pathCount; path++)
      known.set(held.cells.subarray((path - (path % 4)) * steps, (path - (path % 4)) * steps + steps), path * steps);
    addPaths(stiff, drawPaths(steps, rows(10), known, 1));
    near(maxQuantiles(stiff)[3], 100, 0.02);
  });
});

describe("ranks of actual values within forecasts", () => {
  it("equal the quantile level, or the midpoint for ties", () => {
    const row = [10, 20, 30, 40, 50, 60, 70, 80];
    quantileLevels.forEach((level, q) => {
      // A single equal quantile: between the level below it and its own.
      const below = q === 0 ? 0 : (quantileLevels[q - 1] ?? 0);
      strictEqual(rankIn(row, 0, row[q] ?? 0), (below + level) / 2);
    });
    strictEqual(rankIn(row, 0, 35), 0.375);
    strictEqual(rankIn(row, 0, 1000), 0.995);
    strictEqual(rankIn([0, 0, 0, 0, 1, 2, 3, 4], 0, 0), 0.25);
    strictEqual(rankIn([0, 0, 0, 0, 0, 0, 0, 0], 0, 0), 0.495);
  });

  it("are transferred incrementally", () => {
    const random = seededRandom(9);
    const ring = createRanks(steps);
    const copy = new Uint8Array(pathCount * steps);
    for (let slot = 1000; slot < 1000 + 3 * pathCount; slot++) {
      noteActual(ring, slot, 100 + 10 * normal(random));
      noteForecast(ring, slot, rows(10));
      putCells(copy, steps, slot, cellsOf(ring, slot));
    }
    deepStrictEqual(copy, ring.cells);
  });

  it("need both an earlier forecast and an observation", () => {
    const ring = createRanks(steps);
    noteActual(ring, 10, 100);
    ok(ring.cells.every((cell) => cell === 0));
    noteForecast(ring, 10, rows(10));
    noteActual(ring, 11, Number.NaN);
    noteActual(ring, 12, 100);
    deepStrictEqual([...ring.cells].filter((cell) => cell > 0).length, 1);
  });
});
