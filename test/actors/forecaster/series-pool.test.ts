import assert from "node:assert/strict";
import { SeriesPool } from "../../../actors/forecaster/series-pool.js";
import { createSeries, forecast, observe, refit } from "../../../src/forecast/series.js";
import type { SeriesState } from "../../../src/forecast/series-state.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { hashRange } from "../../../src/table/key.js";
import { Ensemble } from "./ensemble.js";

const hourMs = 3_600_000;
const laneOf = (index = 0): { index: number; series: SeriesState | undefined } => ({ index, series: undefined });

function learn(series: SeriesState, seed: number, first: number, slots: number): SeriesState {
  const random = seededRandom(seed);
  for (let slot = first; slot < first + slots; slot++) observe(series, slot, seed * (slot % 8) + random.below(20));
  refit(series);
  return series;
}

const trained = (seed: number, slots = 60): SeriesState =>
  learn(createSeries({ intervalMs: 1000, horizonSteps: 12, historySlots: 200 }), seed, 0, slots);

describe("the memory of forecast series", () => {
  it("is kept when a lane is fitted, and forecasts like the fitted series", () => {
    const [pool, lane] = [new SeriesPool(), laneOf()];
    const { block } = pool.assign(lane, trained(1, 90));
    for (let seed = 2; seed < 6; seed++) {
      const series = pool.assign(lane, trained(seed));
      assert.equal(series.block, block);
      assert.deepEqual(forecast(learn(series, seed, 60, 20)), forecast(learn(trained(seed), seed, 60, 20)));
    }
  });

  it("passes from a dropped lane to one new lane of the same horizon", () => {
    const [pool, dropped] = [new SeriesPool(), laneOf()];
    const { block } = pool.assign(dropped, trained(1));
    pool.release(dropped, 0);
    pool.release(dropped, 0);
    assert.equal(dropped.series, undefined);
    const reuses = [1, 0, 0].map((index) => pool.assign(laneOf(index), trained(2)).block === block);
    assert.deepEqual(reuses, [false, true, false]);
  });

  it("is given up after an hour without use", () => {
    const reuses = [hourMs - 1, hourMs].map((nowMs) => {
      const [pool, dropped] = [new SeriesPool(), laneOf()];
      const { block } = pool.assign(dropped, trained(1));
      pool.release(dropped, 0);
      pool.sweep(nowMs);
      return pool.assign(laneOf(), trained(2)).block === block;
    });
    assert.deepEqual(reuses, [true, false]);
  });

  it("is released when a table is dropped, and leaves no trace in the next table's forecast", () => {
    const [used, unused] = [true, false].map((hasLoad) => {
      const ensemble = new Ensemble(1).begin("f1");
      ensemble.live(60, () => (hasLoad ? { "0/app": 900 } : {}));
      const table = { id: 2, name: "orders", partitioning: "hash", key: { partition: "string" }, replicas: 1 } as const;
      const fragments = hashRange(1).map(({ from, to }) => ({ id: 16, from, to, group: 0, replicas: ["n1"] }));
      ensemble.append({ kind: "tableDropped", table: 1 }, { kind: "tableCreated", table, fragments });
      ensemble.live(24, () => ({ "16/app": 10 }));
      return ensemble.member("f1").ask({ table: "orders", fragments: [16] });
    });
    assert.equal(used?.forecasters[0]?.series, 1);
    assert.equal(used.series.length, 1);
    assert.deepEqual(used.series, unused?.series);
  });
});
