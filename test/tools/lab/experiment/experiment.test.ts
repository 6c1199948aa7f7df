// Tests the parts of the scaling experiment that need no cluster.

import assert from "node:assert/strict";
import {
  backtestVerdicts,
  type Policy,
  type Score,
  scoreOf,
  targetVerdicts,
  verdicts,
} from "../../../../tools/lab/experiment/score.js";
import { smallestHolding } from "../../../../tools/lab/experiment/setup.js";
import { workloadOf } from "../../../../tools/lab/experiment/workload.js";
import { sampleMsAt, speedUpTo } from "../../../../tools/lab/replay/speed.js";
import { secondsOf } from "../load/answers.js";

const hourMs = 3_600_000;
const calibration = { estimatedQps: 1000, uncertainty: 1, startMs: undefined, copyMs: undefined };
const run = (trace: string, policy: Policy, violations: number, nodeHours: number): Score => ({
  ...{ trace, policy, nodeHours, violations: new Array<number>(violations).fill(0) },
  ...{
    nodes: new Array<number>(100).fill(3),
    calibration,
    nodeCapacity: 1000,
    machineSpeed: 1,
    movedBytes: 0,
    rejected: 0,
    failed: 0,
    lost: 0,
  },
});

describe("scaling experiment", () => {
  const values = Float64Array.from({ length: 5 * 24 }, (_, hour) => 10 + Math.abs(((hour + 20) % 24) - 12));
  const series = { name: "load", intervalMs: hourMs, values };
  const periods = { speed: 360, pastDays: 2, warmHours: 1, hours: 24 };

  it("finds the smallest cluster that holds the peak from either side", async () => {
    const smallest = (needed: number) => smallestHolding(6, 8, async (nodes) => (nodes >= needed ? nodes : undefined));
    assert.deepEqual(await Promise.all([1, 4, 6, 8].map(smallest)), [3, 4, 6, 8]);
    await assert.rejects(smallest(9), /not even 8 nodes/);
  });

  it("keeps a day at the default number of samples", () => {
    for (const limit of [7, 61.3, 100, 450]) {
      const speed = speedUpTo(limit);
      assert.ok(speed <= limit && sampleMsAt(speed) >= 100);
      assert.equal(Math.round(86_400_000 / speed / sampleMsAt(speed)), 8640);
    }
  });

  it("judges the saving, the violations and the prediction of each predictive run", () => {
    const predictions = [{ trace: "a", policy: "predictive", nodeHours: 72, violatedShare: 0 }] as const;
    const met = (...scores: Score[]): boolean[] => targetVerdicts(scores, predictions).map(([, , isMet]) => isMet);
    assert.deepEqual(met(run("a", "static", 0, 100), run("a", "predictive", 0, 79)), [true, true, true]);
    assert.deepEqual(met(run("a", "static", 0, 100), run("a", "predictive", 1, 81)), [false, false, false]);
    assert.deepEqual(met(run("a", "predictive", 0, 79)), [false, true, true]);
  });

  it("starts at the highest load after the history, and reaches the requested peak", () => {
    const { fromMs, steps, warmSeconds } = workloadOf(series, periods, 2150);
    assert.deepEqual([fromMs / hourMs, warmSeconds, steps.length], [2 * 24 + 4, 10, 250]);
    assert.ok(Math.abs(Math.max(...steps.map(({ rate }) => rate)) - 2150) < 50);
  });

  it("rejects a trace that is too short", () => {
    assert.throws(() => workloadOf(series, { ...periods, pastDays: 3 }, 1000), /covers 5.0 days.*reduce --hours/);
  });

  it("counts slow seconds, rejections, missing rows and node-hours", () => {
    const observed = {
      seconds: secondsOf(5, [
        [0, 10],
        [1000, 2500],
        [2000, 2001, "OVERLOADED"],
        [3000, 3001, "MISSING_ROW"],
      ]),
      nodes: [3, 3, 4, 5, 5],
      movedBytes: 0,
      lost: 2,
      calibration,
      machineSpeed: 1,
    };
    const score = scoreOf({ trace: "a", policy: "static", nodeCapacity: 1000 }, observed, {
      latencyObjective: 1000,
      speed: 360,
    });
    assert.deepEqual([score.violations, score.rejected, score.lost, score.nodeHours], [[1, 2, 3], 1, 3, 2]);
  });

  it("compares with reactive scaling over all runs, and with the static cluster on each trace", () => {
    const scores = [
      ...[run("a", "static", 0, 144), run("a", "reactive", 30, 110), run("a", "predictive", 2, 100)],
      ...[run("b", "static", 0, 144), run("b", "reactive", 4, 130), run("b", "predictive", 15, 144)],
    ];
    assert.deepEqual(
      verdicts(scores).map(([, measured, isMet]) => `${measured} ${isMet}`),
      ["17 against 34 true", "244 against 240 false", "100 against 144 true", "144 against 144 false", "0 true"],
    );
    assert.equal(verdicts([run("a", "predictive", 0, 1)]).length, 1);
  });

  it("leaves out runs that the other policy has yet to make", () => {
    const scores = [
      ...[run("a", "predictive", 2, 100), run("a", "reactive", 30, 110), run("a", "static", 0, 144)],
      ...[run("b", "predictive", 9, 90), run("a", "predictive", 7, 120)],
    ];
    assert.deepEqual(
      verdicts(scores).map(([, measured]) => measured),
      ["2 against 30", "100 against 110", "100 against 144", "0"],
    );
    const predictions = scores.slice(0, 4).map((score) => ({ ...score, violatedShare: 0 }));
    assert.equal(backtestVerdicts(scores, predictions).at(-2)?.[1], "predictive; live: predictive");
  });

  it("compares the backtest with the mean of the runs, and accepts its ties", () => {
    const scores = [run("a", "static", 1, 144), run("a", "predictive", 5, 90), run("a", "predictive", 9, 110)];
    const outcomes = (nodeHours: number, violatedShare: number): boolean[] =>
      backtestVerdicts(scores, [
        { trace: "a", policy: "static", nodeHours: 144, violatedShare },
        { trace: "a", policy: "predictive", nodeHours, violatedShare: 0 },
      ]).map(([, , isMet]) => isMet);
    assert.deepEqual(outcomes(114, 0), [true, true, true, true]);
    assert.deepEqual(outcomes(84, 0.1), [true, false, true, false]);
    assert.deepEqual(outcomes(150, 0), [true, false, false, true]);
  });
});
