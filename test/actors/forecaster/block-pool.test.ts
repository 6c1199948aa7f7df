import assert from "node:assert/strict";
import { BlockPool } from "../../../actors/forecaster/block-pool.js";
import { readOutput } from "../../../actors/forecaster/fits.js";
import { fitTuning } from "../../../actors/forecaster/tuning.js";
import { hashRange } from "../../../src/data/table/key.js";
import { horizonsOf } from "../../../src/prediction/forecast/horizons.js";
import { createSeries, createSeriesIn, seriesBytes } from "../../../src/prediction/forecast/series.js";
import { Ensemble, intervalMs } from "./ensemble.js";

const minuteMs = 60_000;
const shape = { intervalMs: 1000, horizonSteps: 12, historySlots: 200 };

describe("the memory of forecast series", () => {
  it("does not grow with the number of refits and rebuilds", () => {
    const ensemble = new Ensemble().begin("f1");
    const laneSizes = horizonsOf(intervalMs).map(({ historySlots }) => historySlots);
    const fitted: ArrayBuffer[] = [];
    ensemble.onJob = (result) => {
      for (const one of (result.ok ? readOutput(result.value) : undefined) ?? [])
        if (one && laneSizes.includes(one.series.shape.historySlots)) fitted.push(one.series.block);
    };
    ensemble.live(900, (second) => ({ "0/app": 100 + (second % 60), "16/app": 50 }));
    const lanes = 4;
    assert.ok(fitted.length > 4 * lanes, `only ${fitted.length} fits`);
    assert.ok(new Set(fitted).size <= 2 * lanes, `${new Set(fitted).size} blocks`);
  });

  it("is cleared before it is reused", () => {
    const used = new Uint8Array(seriesBytes(shape)).fill(0xff).buffer;
    assert.deepEqual(createSeriesIn(used, shape).block, createSeries(shape).block);
  });

  it("passes from a lane to one other series of the same size", () => {
    const [pool, series] = [new BlockPool(), createSeries(shape)];
    const lane = { series };
    pool.assign(lane, series, 0);
    assert.notEqual(pool.take(shape), series.block);
    pool.assign(lane, undefined, 0);
    pool.assign(lane, undefined, 0);
    const reuses = [300, 200, 200].map((historySlots) => pool.take({ ...shape, historySlots }) === series.block);
    assert.deepEqual(reuses, [false, true, false]);
  });

  it("is given up after a minute without use, except for what a batch of fits needs", () => {
    const reused = [minuteMs - 1, minuteMs].map((nowMs) => {
      const [pool, series] = [new BlockPool(), Array.from({ length: 30 }, () => createSeries(shape))];
      for (const one of series) pool.release(one, 0);
      pool.sweep(nowMs);
      const taken = new Set(series.map(() => pool.take(shape)));
      return series.filter(({ block }) => taken.has(block)).length;
    });
    assert.deepEqual(reused, [30, fitTuning.batchSize]);
  });

  it("is not allocated for samples that arrive after their table was dropped", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.live(10, () => ({ "0/app": 100 }));
    ensemble.append({ kind: "tableDropped", table: 1 });
    // Fragment 32 is not in the ledger yet.
    ensemble.live(12, () => ({ "0/app": 100, "16/app": 100, "32/app": 100 }));
    assert.equal(ensemble.member("f1").ask().forecasters[0]?.series, 1);
  });

  it("is not allocated for a dropped table when a peer's series are taken over", () => {
    const ensemble = new Ensemble().begin("f1", "f2");
    ensemble.live(10, () => Object.fromEntries([..."abcdefgh"].map((group) => [`0/${group}`, 100])));
    ensemble.append({ kind: "tableDropped", table: 1 });
    ensemble.kill("f2");
    ensemble.live(20, () => ({ "32/app": 100 }));
    assert.equal(ensemble.member("f1").ask().forecasters[0]?.series, 1);
  });

  it("is kept when a table with the same id is dropped in another control partition", () => {
    const ensemble = new Ensemble(1).begin("f1");
    ensemble.live(20, () => ({ "0/app": 100, "1/app": 100 }));
    assert.equal(ensemble.member("f1").ask().forecasters[0]?.series, 2);
    ensemble.append({ kind: "tableDropped", table: 1 });
    ensemble.live(12, () => ({ "1/app": 100 }));
    assert.equal(ensemble.member("f1").ask().forecasters[0]?.series, 1);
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
