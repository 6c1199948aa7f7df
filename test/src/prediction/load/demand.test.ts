// Tests work accounting from a node's counters to the demand that the leader plans with.

import assert from "node:assert/strict";
import { type Demands, updateDemands } from "../../../../actors/leader/planner/demands.js";
import type { ReplicaStatus } from "../../../../src/api/protocol/control.js";
import type { PastReshape } from "../../../../src/control/ledger/reshape.js";
import type { FragmentView } from "../../../../src/control/ledger/view.js";
import { addAnyCopy, addTo, addUnserved, addWork, createCounter } from "../../../../src/prediction/load/counter.js";
import { DemandMeter, updatePrice } from "../../../../src/prediction/load/demand.js";
import { loadKinds } from "../../../../src/prediction/load/kinds.js";

const [get, put, aggregate] = [loadKinds.indexOf("get"), loadKinds.indexOf("put"), loadKinds.indexOf("aggregate")];

describe("work accounting", () => {
  it("charges applied records to the writers, and prices rejections like served operations", () => {
    const counter = createCounter();
    addTo(counter.cell(16, 1, "shop"), put, 0, 0, 3);
    addTo(counter.cell(16, 1, "import"), put, 0, 0, 9);
    counter.applied(16, 8);
    const reports = counter.cell(16, 1, "reports");
    addWork(reports, aggregate, 490);
    addTo(reports, aggregate, 0, 0, 10);
    addUnserved(reports, aggregate, 2, 40);
    addUnserved(reports, put, 1, 7);
    assert.deepEqual(
      counter.take().map(({ work, applyWork, unservedWork }) => [work, applyWork, unservedWork]),
      [
        [5, 2, 0],
        [15, 6, 0],
        [1507, 0, 1007],
      ],
    );
  });

  it("includes follower reads in a fragment's demand", () => {
    const counter = createCounter();
    const cell = counter.cell(16, 1, "shop");
    addTo(cell, get, 0, 0, 100);
    addAnyCopy(cell, 1, 100);
    addTo(cell, put, 0, 0, 60);
    counter.applied(16, 40);
    const meter = new DemandMeter();
    const expected = { qps: 0.4, work: 40, spreadShare: 0.75, followerShare: 0.1, groups: [["shop", 0.4, 40]] };
    assert.deepEqual(meter.note(counter.take(), 10_000, 3), expected);
  });

  it("follows a step within one sample, but not the chance variation of a few requests", () => {
    const rateAfter = (...counts: readonly number[]): number => {
      const [meter, counter] = [new DemandMeter(), createCounter()];
      const rates = counts.map((count) => {
        for (let left = count; left > 0; left--) addTo(counter.cell(16, 1, "shop"), get, 0, 0, 1);
        return meter.note(counter.take(), 10_000, 1).qps;
      });
      return Math.round(10 * (rates.at(-1) ?? 0));
    };
    assert.deepEqual([rateAfter(100, 100, 0), rateAfter(100, 100, 600)], [0, 600]);
    assert.deepEqual([rateAfter(4, 4, 4, 4, 1), rateAfter(4, 4, 4, 4, 7)], [3, 5]);
  });

  it("follows a step within two seconds if each sample has few requests", () => {
    const [meter, counter] = [new DemandMeter(), createCounter()];
    const rates = [...Array(100).fill(4), ...Array(10).fill(0)].map((count) => {
      for (let left = count; left > 0; left--) addTo(counter.cell(16, 1, "shop"), get, 0, 0, 1);
      return meter.note(counter.take(), 200, 1).qps;
    });
    assert.equal(Math.round(rates[99] ?? 0), 20);
    assert.ok((rates.at(-1) ?? 20) < 10, `${rates.at(-1)}`);
  });

  it("follows the start of a small load on a fragment that was nearly idle", () => {
    const [meter, counter] = [new DemandMeter(), createCounter()];
    const rates = [1, ...Array(20).fill(0), 8].map((count) => {
      for (let left = count; left > 0; left--) addTo(counter.cell(16, 1, "shop"), get, 0, 0, 1);
      return meter.note(counter.take(), 2000, 1).qps;
    });
    assert.equal(rates.at(-1), 4);
  });

  it("spreads rejections that were counted late over the seconds in which they happened", () => {
    const [meter, counter] = [new DemandMeter(), createCounter()];
    const seconds = [
      [50, 0],
      [50, 0],
      [200, 0],
      [200, 0],
      [200, 800],
      [200, 400],
    ] as const;
    const rates = seconds.map(([served, unserved]) => {
      for (let left = served; left > 0; left--) addTo(counter.cell(16, 1, "shop"), get, 0, 0, 1);
      addUnserved(counter.cell(16, 1, "shop"), get, unserved, unserved);
      return meter.note(counter.take(), 1000, 1).qps;
    });
    for (const rate of rates.slice(-2)) assert.ok(Math.abs(rate - 600) < 10, `${rates}`);
  });

  it("does not take one second with few counted rejections for the end of an overload", () => {
    const [meter, counter] = [new DemandMeter(), createCounter()];
    const rates = [400, 400, 400, 400, 400, 200, 600].map((unserved) => {
      for (let left = 200; left > 0; left--) addTo(counter.cell(16, 1, "shop"), get, 0, 0, 1);
      addUnserved(counter.cell(16, 1, "shop"), get, unserved, unserved);
      return meter.note(counter.take(), 1000, 1).qps;
    });
    for (const rate of rates) assert.ok(Math.abs(rate - 600) < 50, `${rates}`);
  });

  it("does not let one expensive query reprice a forecast", () => {
    assert.ok(updatePrice(updatePrice(undefined, 5000, 5000, 1000), 1, 100, 1000).workPerQuery < 1.1);
  });

  it("preserves total demand through a split and a merge while the primary's report is stale", () => {
    const demands: Demands = new Map();
    const demand: ReplicaStatus["demand"] = { qps: 10, work: 100, spreadShare: 0, followerShare: 0, groups: [] };
    const sessions = { status: (_: string, id: number) => (id === 1 ? ({ demand } as ReplicaStatus) : undefined) };
    const workAfter = (ids: readonly number[], ...kinds: PastReshape["kind"][]): number[] => {
      const fragments = new Map(ids.map((id) => [id, { id, primary: "n1" } as FragmentView]));
      const done = { fragment: 1, other: 2, outcome: "done", by: "", why: "", startedMs: 0, endedMs: 0 } as const;
      const pastReshapes = kinds.map((kind) => ({ ...done, kind, upperLoad: 0.25 }));
      for (let round = 0; round < 2; round++) updateDemands(demands, { fragments, pastReshapes }, sessions, 1000);
      return [...demands.values()].map(({ work }) => work);
    };
    assert.deepEqual(workAfter([1]), [100]);
    assert.deepEqual(workAfter([1, 2], "split"), [75, 25]);
    assert.deepEqual(workAfter([1], "split", "merge"), [100]);
  });
});
