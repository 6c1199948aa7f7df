// Runs `foreshard backtest` on exported load and on the history of a real cluster.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Recommendation } from "../../actors/backtest/nodes/recommendation.js";
import { until } from "../../cluster/nats-server/until.js";
import type { ScalingRow } from "../../scripts/backtest/scaling-table.js";
import { createCleanup } from "../../tools/lab/live/cleanup.js";
import { TrialCluster } from "../../tools/lab/live/trial-cluster.js";
import { currentBuild, run, scriptOf } from "../../tools/lab/upgrade/release.js";

interface Result {
  readonly recommendation: Recommendation;
  readonly policies: readonly { readonly violations: number }[];
  readonly scaling: readonly ScalingRow[];
}

describe("foreshard backtest", function () {
  this.timeout(180_000);
  const cleanup = createCleanup();
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-backtest-test-"));
    cleanup.later(() => rm(folder, { recursive: true, force: true }));
  });
  after(() => cleanup.all());

  function rowsOf(name: string, fromDay: number, toDay: number, size = 1000, peakHour = 12): string {
    return Array.from({ length: 288 * (toDay - fromDay) }, (_, at) => {
      const step = 288 * fromDay + at;
      const load = size * (1.05 + Math.cos((2 * Math.PI * (step / 12 - peakHour)) / 24));
      return `${new Date(Date.UTC(2026, 5, 1, 0, 5 * step)).toISOString()},${name},${load.toFixed(5)}\n`;
    }).join("");
  }

  async function backtest(files: readonly string[], ...more: string[]): Promise<Result> {
    const paths = files.map((_, at) => join(folder, `${at}.csv`));
    await Promise.all(paths.map((path, at) => writeFile(path, `timestamp,series,value\n${files[at]}`)));
    const args = ["backtest", "--json", "--policies", "static", "--trace", paths.join(), ...more];
    return JSON.parse((await run(process.execPath, [scriptOf(currentBuild, "foreshard"), ...args])).stdout);
  }

  it("recommends nothing for a cumulative counter", async () => {
    const rows = Array.from({ length: 288 }, (_, at) => `${1_780_000_000 + 300 * at},total,${1000 * at}\n`);
    const { recommendation } = await backtest([rows.join("")]);
    assert.equal(recommendation.kind, "undecided");
    assert.match(recommendation.text, /^No recommendation.* "total" .* its rate/);
  });

  it("recommends nothing for constant values or samples two hours apart", async () => {
    const rows = (seconds: number, value: (at: number) => number): string =>
      Array.from({ length: 40 }, (_, at) => `${1_780_000_000 + seconds * at},total,${value(at)}\n`).join("");
    assert.match((await backtest([rows(300, () => 500)])).recommendation.text, /^No recommendation.* never change/);
    const coarse = await backtest([rows(7200, (at) => 500 + 100 * (at % 7))]);
    assert.match(coarse.recommendation.text, /^No recommendation.* hide the peaks/);
  });

  it("recommends scaling for a daily load in two overlapping files, and plots every rival", async () => {
    const report = join(folder, "report.html");
    const { recommendation, scaling } = await backtest(
      [rowsOf("a", 5, 10), rowsOf("a", 0, 6)],
      "--nodes",
      "12",
      "--report",
      report,
    );
    assert.equal(recommendation.kind, "predictive", recommendation.text);
    const hours = ["lower bound", "oracle", "predictive", "static"].map(
      (name) => scaling.find((row) => row.name === name)?.nodeHours ?? 0,
    );
    assert.ok(
      hours.every((value, at) => value > (hours[at - 1] ?? 0)),
      hours.join(),
    );
    const [plot = ""] = /cost against overload.*?<\/svg>/.exec(await readFile(report, "utf8")) ?? [];
    for (const name of ["fixed", "timetable", "Kubernetes", "predictive", "optimum"])
      assert.ok(plot.includes(name), name);
  });

  it("aligns series by time, and keeps their sizes", async () => {
    const violations = async (other: string) =>
      (await backtest([rowsOf("a", 0, 2) + other], "--fill", "1.1")).policies[0]?.violations;
    const late = await violations(rowsOf("b", 0.5, 2));
    assert.ok(late !== undefined && late > 0);
    assert.equal(late, await violations(rowsOf("b", 0, 0.5, 0) + rowsOf("b", 0.5, 2)));
    assert.equal(await violations(rowsOf("b", 0, 2, 0.01)), await violations(rowsOf("b", 0, 2, 0.01, 0)));
  });

  it("reads a running cluster's history, and keeps its nodes while that is short", async () => {
    const cluster = await TrialCluster.run(cleanup, {
      nodes: 2,
      more: ["--sample-interval", "100ms", "--replicas", "1"],
    });
    const client = await cluster.client(cleanup);
    await client.admin.createTable({ name: "rows" });
    const hasHistory = async (): Promise<boolean> => {
      await client.table("rows").put("key", {});
      return ((await client.cluster.loadHistory())?.loads.filter(Boolean).length ?? 0) >= 2;
    };
    assert.ok(await until(hasHistory, 120_000, 200));
    assert.match(await cluster.command("backtest", "--cluster"), /^Stay at 2 nodes.* 0 days.*too short/);
  });
});
