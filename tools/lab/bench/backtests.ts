#!/usr/bin/env node
// Runs `foreshard backtest` on each of several traces, and prints one table. Exits with 1 if, at a fixed node count,
// prediction is clearly worse than reacting on any of them.

import { writeFile } from "node:fs/promises";
import { basename, extname } from "node:path";
import { Command } from "commander";
import { type Backtests, backtestReportOf, backtestSchema, isWithinMargin } from "../comparison/backtests.js";
import { provenance } from "../comparison/provenance.js";
import { runTrial } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { currentBuild, run, scriptOf } from "../upgrade/release.js";

const command = new Command("bench backtests")
  .description("Backtests several traces, one at a time.")
  .argument("<traces...>", "trace files")
  .option("--options <text>", 'options of `foreshard backtest`, such as "--nodes 12 --fill 0.9"', "")
  .option("--json <file>", "also save the results, with the commit and the hardware, after each trace")
  .parse();

await runTrial(async () => {
  const { options, json } = command.opts<{ options: string; json?: string }>();
  const commandLine = `npm run bench -- backtests${options === "" ? "" : ` --options "${options}"`} TRACE...`;
  const results: Backtests = { command: commandLine, ...(await provenance()), traces: [] };
  const backtest = [scriptOf(currentBuild, "foreshard"), "backtest", "--json", ...options.split(" ").filter(Boolean)];
  for (const file of command.args) {
    const trace = basename(file, extname(file));
    printProgress(trace);
    const { stdout } = await run(process.execPath, [...backtest, "--trace", file], { maxBuffer: 2 ** 30 });
    results.traces.push({ trace, ...backtestSchema.parse(JSON.parse(stdout)) });
    if (json !== undefined) await writeFile(json, `${JSON.stringify(results, null, 2)}\n`);
  }
  process.stdout.write(`${backtestReportOf(results)}\n`);
  return results.traces.every((trace) => isWithinMargin(trace) !== false);
});
