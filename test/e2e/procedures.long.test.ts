// Follows the procedures for sizing and for adopting autoscaling, with the commands of the manual.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { until } from "../../cluster/nats-server/until.js";
import { currentBuild, scriptOf } from "../../tools/lab/upgrade/release.js";
import { Bench } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";
import { commandsIn, runLine } from "../project/docs/commands.js";
import { logTail, type Running, startProcess } from "./kubernetes/processes.js";

describe("the procedure", function () {
  this.timeout(300_000);
  const bench = new Bench();
  let folder: string;
  let cluster: Running | undefined;

  before(async () => {
    folder = await bench.folder();
    bench.last(async () => cluster?.stop("SIGTERM", hangMs));
  });
  after(() => bench.close());

  /** Stops the cluster, and runs a `foreshard-start` line on free ports and with short sample intervals. */
  async function start(line: string): Promise<void> {
    await cluster?.stop("SIGTERM", hangMs);
    const [data, log] = [join(folder, "data"), join(folder, "start.log")];
    const own = [`--data-dir=${data}`, "--port=0", "--page=127.0.0.1:0", "--sample-interval=500ms"];
    const args = [...line.split(" ").slice(1), ...own];
    const started = startProcess([process.execPath, scriptOf(currentBuild, "start"), ...args], log, {
      PATH: process.env.PATH ?? "",
    });
    cluster = started;
    await until(() => existsSync(join(data, "connection.json")) || !started.isRunning(), 2 * hangMs);
    assert.ok(started.isRunning(), logTail(log));
  }

  /** Runs the next line of a procedure, for up to `repeatMs` until its output is as expected. */
  async function next(lines: string[], expected: RegExp, repeatMs = 0): Promise<string> {
    const line = lines.shift() ?? assert.fail("the procedure has ended");
    const { pageUrl } = JSON.parse(await readFile(join(folder, "data", "connection.json"), "utf8"));
    let text = "";
    const isExpected = async (): Promise<boolean> => {
      const ran = await runLine(line.replace("http://127.0.0.1:8220", pageUrl), folder);
      text = ran.text;
      return ran.hasPassed && expected.test(text);
    };
    assert.ok(await until(isExpected, repeatMs, 500), `${line}\n${text}`);
    return text;
  }

  it("for sizing measures the disk space of a sample, and a node's load", async () => {
    const lines = [...commandsIn("docs/operate/sizing.md", "Measure your own data")];
    const rows = Array.from({ length: 4000 }, (_, id) =>
      JSON.stringify({ id: `r${id}`, text: randomBytes(500).toString("hex") }),
    );
    await writeFile(join(folder, "sample.ndjson"), rows.join("\n"));
    await start(lines.shift() ?? "");
    await next(lines, /sample/);
    await next(lines, /4,?000 rows/);
    const sizes = await next(lines, /^\d{4,}\s+data\/nodes\n\d+\s+sample.ndjson$/m, hangMs);
    const [stored = 0, json = 0] = sizes.match(/^\d+/gm)?.map(Number) ?? [];
    assert.ok(stored / json <= 2.6, `the manual allows 2.6 bytes per byte: ${sizes}`);
    await next(lines, /LOAD .*CAPACITY.*\nn1 +\d+ %/, hangMs);
    assert.deepEqual(lines, []);
  });

  it("for adopting autoscaling ends with a cluster that sets its node count", async () => {
    const lines = [...commandsIn("docs/operate/scaling.md", "Adopt autoscaling")];
    const load = Array.from({ length: 48 }, (_, hour) => {
      const value = 1000 * (1.1 + Math.cos((hour * Math.PI) / 12));
      return `${new Date(Date.UTC(2026, 5, 1, hour)).toISOString()},shop,${value.toFixed(1)}\n`;
    });
    await writeFile(join(folder, "load.csv"), `timestamp,series,value\n${load.join("")}`);
    if (cluster === undefined) await start("foreshard-start --nodes 1");
    // Comparing the placement modes takes most of a backtest's time.
    await next([`${lines.shift()} --policies static`], /^Stay at 12 nodes: 2 days of history are too short/);
    assert.ok(existsSync(join(folder, "report.html")));
    await next(lines, /shadow/);
    await next(lines, /node/, hangMs);
    await start(lines.shift() ?? "");
    await next(lines, /predictive/);
    await next(lines, /minNodes\D+3\b.*maxNodes\D+6\b/s, hangMs);
    await next(lines, /^(?=.*^foreshard_nodes_wanted\S* [3-6]$)(?=.*^foreshard_saturated [01]$)/ms, hangMs);
    assert.deepEqual(lines, []);
  });
});
