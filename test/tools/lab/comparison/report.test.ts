import assert from "node:assert/strict";
import { backtestReportOf, isWithinMargin } from "../../../../tools/lab/comparison/backtests.js";
import { isCompared, variantOf } from "../../../../tools/lab/comparison/names.js";
import { reportOf } from "../../../../tools/lab/comparison/report.js";
import type { Results, SystemResult } from "../../../../tools/lab/comparison/results.js";
import { cpuMsBetween } from "../../../../tools/lab/live/processes.js";

function system(name: string, idleCores: readonly number[], syncedCopies = 2): SystemResult {
  const phase = { perSecond: 0, p50Ms: 0, p99Ms: 0, clientCores: 0, failed: 1 };
  const rounds = idleCores.map((serverCores) => ({
    settling: { ...phase, serverCores: serverCores + 1, failed: 0 },
    idle: { ...phase, serverCores },
  }));
  return { name, setup: "", reads: "", syncedCopies, rounds };
}

function resultsOf(...systems: SystemResult[]): Results {
  const times = { rounds: 3, seconds: 1, warmSeconds: 1, settleSeconds: 15, idleSeconds: 10 };
  const load = { rates: [200], callers: 8, clients: 0, rows: 10, valueBytes: 1000, fragments: 2 };
  const origin = { command: "bench", version: "1.0.0", commit: "abc123", date: "2026-01-01", hardware: "2 cores" };
  return { ...origin, settings: { ...times, ...load, isolation: "threads" }, systems };
}

/** The cells of all table rows with this label. */
function cellsOf(results: Results, label: string): string[][] {
  const rows = reportOf(results)
    .split("\n")
    .filter((line) => line.startsWith(`| ${label}`));
  return rows.map((row) => row.split(/ *\| */).slice(2, -1));
}

describe("comparison with other stores", () => {
  const results = resultsOf(system("foreshard", [1, 2, 6]), system("foreshard@old", [4, 1, 3]));

  it("reports medians and ranges, and computes ratios within each round", () => {
    assert.deepEqual(cellsOf(results, "idle"), [["2.00 (1.00–6.00)", "3.00 (1.00–4.00)"], ["2.00 (0.25–2.00)"]]);
    assert.deepEqual(cellsOf(results, "failed"), [["3", "3"]]);
  });

  it("reports the time just after the load separately from idle time", () => {
    assert.deepEqual(cellsOf(results, "first 15 s after load")[0], ["3.00 (2.00–7.00)", "4.00 (2.00–5.00)"]);
  });

  it("marks unequal durability, and gives no ratio to zero", () => {
    const unequal = resultsOf(system("foreshard-1", [1], 1), system("postgres", [0]));
    assert.deepEqual(cellsOf(unequal, "foreshard-1, divided by"), [["postgres (more durable)"]]);
    assert.deepEqual(cellsOf(unequal, "idle"), [["1.00", "0.000"], ["-"]]);
  });

  it("parses system names, and compares a commit only with the same setup", () => {
    assert.deepEqual(variantOf("foreshard-1-plain@HEAD~1"), { natsServers: 1, isPlain: true, commit: "HEAD~1" });
    assert.equal(variantOf("foreshard-2"), undefined);
    const names = ["foreshard", "foreshard-plain", "foreshard@old", "foreshard-1@old", "etcd"];
    const baselines = names.map((name) => names.filter((other) => isCompared(name, other)));
    assert.deepEqual(baselines, [["foreshard@old", "etcd"], ["foreshard", "etcd"], [], [], []]);
  });

  it("counts the CPU time of new processes, and does not subtract that of exited ones", () => {
    const used = (pid: number, cpuMs: number) => ({ pid, cpuMs });
    assert.equal(cpuMsBetween([used(1, 100), used(2, 900)], [used(1, 130), used(3, 20)]), 50);
  });
});

describe("report of several backtests", () => {
  const origin = { command: "c", version: "1", commit: "abc", date: "d", hardware: "h" };
  const traceWith = (reactive: number, predictive: number) => ({
    trace: "shop",
    policies: [
      { policy: "reactive", violations: reactive, bytes: 2 ** 40 },
      { policy: "predictive", violations: predictive, bytes: 2 ** 31 },
    ],
  });
  const lastRow = (report: string) => (report.split("\n").at(-1) ?? "").split(/ *\| */).slice(1, -1);

  it("marks a trace on which prediction is worse than the margin allows", () => {
    assert.deepEqual([traceWith(20, 23), traceWith(20, 24)].map(isWithinMargin), [true, false]);
    const report = backtestReportOf({ ...origin, traces: [traceWith(20, 24)] });
    assert.deepEqual(lastRow(report), ["`shop`", "20", "24", "1,024; 2", "**worse than reactive**"]);
  });

  it("compares predictive scaling with reactive scaling at equal node-hours", () => {
    const scaling = [
      { name: "reactive at 70 %", violations: 33, nodeHours: 110 },
      { name: "reactive at 57 %", violations: 2, nodeHours: 129 },
      { name: "predictive", violations: 1, nodeHours: 130 },
      { name: "lower bound", violations: 0, nodeHours: 100 },
    ];
    const report = backtestReportOf({ ...origin, traces: [{ ...traceWith(0, 0), scaling }] });
    assert.deepEqual(lastRow(report), ["`shop`", "-", "2 (1.29)", "1 (1.30)", "-"]);
  });
});
