// Tests the parts of the scaling experiment that need no cluster.

import assert from "node:assert/strict";
import { dayOf } from "../../../../tools/lab/experiment/day.js";
import { predictPredictive, rivalFor } from "../../../../tools/lab/experiment/prediction.js";
import { type DayResult, type Score, scoreOf, verdictsOf } from "../../../../tools/lab/experiment/score.js";

const hourMs = 3_600_000;

function scoreWith(nodeHours: number, violations: number, more: Partial<Score> = {}): Score {
  const nodes = new Array<number>(800).fill(3);
  return {
    nodes,
    nodeHours,
    violations: nodes.slice(0, violations),
    resizes: [],
    busyShare: 0.5,
    lost: 0,
    failed: 0,
    ...more,
  };
}

describe("scaling experiment", () => {
  const values = Float64Array.from({ length: 7 * 288 }, (_, slot) => 16 - Math.abs((Math.floor(slot / 12) % 24) - 13));
  const series = { name: "load", intervalMs: hourMs / 12, values };
  const periods = { pastHours: 118, hours: 24 };

  it("scales the day to its peak, adds the jobs, and sizes the fixed cluster for them", () => {
    const [plain, jobs] = [dayOf(series, periods, false), dayOf(series, periods, true)];
    const peakMs = plain.fromMs + 13.5 * hourMs;
    assert.deepEqual([plain.rateAt(peakMs), jobs.rateAt(peakMs)].map(Math.round), [470, 580]);
    assert.deepEqual([plain.fixedNodes, jobs.fixedNodes], [10, 12]);
    assert.throws(() => dayOf(series, { ...periods, pastHours: 150 }, false), /covers 7.0 days.*lower --past-hours/);
  });

  it("gives the rival the cost of prediction, at which it is late for the jobs", function () {
    this.timeout(30_000);
    const day = dayOf(series, periods, true);
    const own = predictPredictive(day, 10_000);
    const rival = rivalFor(day, 10_000, own.nodeHours);
    assert.ok(rival.nodeHours <= own.nodeHours && rival.nodeHours > 0.8 * own.nodeHours, JSON.stringify([own, rival]));
    assert.ok(rival.violatedShare > 0.01, JSON.stringify(rival));
  });

  it("counts a second as a violation if over 1 % of its requests are slow or fail", () => {
    const seconds = [
      { offered: 200, slow: 2, failed: 0 },
      { offered: 200, slow: 2, failed: 1 },
      { offered: 0, slow: 0, failed: 0 },
    ];
    const { violations, failed, nodeHours } = scoreOf({
      seconds,
      nodes: [10, 12, 14],
      resizes: [],
      busyShare: 0,
      lost: 0,
    });
    assert.deepEqual([violations, failed, nodeHours], [[1], 1, 1]);
  });

  it("judges the saving, the violations, lost writes, the machine and the rival", () => {
    const backtest = { predictive: { nodeHours: 150, violatedShare: 0 } };
    const day: DayResult = { name: "a", hasJobs: true, fixedNodes: 10, fixedNodeHours: 240, resizeMs: 0, backtest };
    const met = (change: Partial<DayResult>): boolean[] =>
      verdictsOf({ ...day, ...change }).map(([, , isMet]) => isMet);
    assert.deepEqual(met({ predictive: scoreWith(180, 8), reactive: scoreWith(180, 32) }), new Array(5).fill(true));
    const bad = { predictive: scoreWith(181, 9), reactive: scoreWith(180, 35, { lost: 1, busyShare: 0.9 }) };
    assert.deepEqual(met(bad), new Array(5).fill(false));
    assert.deepEqual(met({ predictive: scoreWith(180, 0) }), [true, true, true, true, false]);
    assert.deepEqual(met({ hasJobs: false, predictive: scoreWith(239, 0) }), new Array(4).fill(true));
  });
});
