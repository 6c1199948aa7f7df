#!/usr/bin/env node
// Replays a recorded day on real nodes, and compares predictive scaling with a fixed cluster and a reactive rival.
// - The backtest's prediction for each policy is saved before its run.

import { writeFile } from "node:fs/promises";
import { Command, Option } from "commander";
import { defaultStepMs } from "../../../actors/backtest/nodes/model.js";
import { chart, standalone } from "../../../scripts/plot/chart.js";
import { policyColours } from "../../../scripts/plot/page.js";
import { provenance } from "../comparison/provenance.js";
import { loadRuns, saveRuns } from "../comparison/saved-runs.js";
import { heads, rowsOf, type SavedRuns } from "../comparison/scaling.js";
import { totalLoadsOf } from "../comparison/total-loads.js";
import { type ClusterOptions, ScaledCluster } from "../experiment/cluster.js";
import { type Day, dayOf, maxNodes, nodeCapacity, type Periods, speed } from "../experiment/day.js";
import { predictPredictive, rivalFor } from "../experiment/prediction.js";
import { type DayResult, policies, type Score, scoreOf, verdictsOf } from "../experiment/score.js";
import { runPredictive, runReactive, timeResizes } from "../experiment/trial.js";
import { integerIn, numberIn } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { printChecked, printProgress, printTable } from "../live/figures.js";

interface Options extends Periods, ClusterOptions {
  readonly trace: string;
  readonly jobs?: true;
  readonly rival: boolean;
  readonly image?: string;
  readonly results?: string;
  readonly json?: true;
}

const options = new Command("check predictive")
  .description(
    "Compares predictive scaling with a fixed cluster and a reactive rival. Takes 40 minutes of an idle machine.",
  )
  .requiredOption("--trace <file>", "a load trace, whose total is replayed")
  .option("--jobs", "add two daily jobs of an hour, each of which doubles the peak load")
  .option("--no-rival", "omit the reactive run")
  .option("--past-hours <count>", "hours of the trace that the cluster gets as history", numberIn(72, 672), 198.5)
  .option("--hours <count>", "hours of the trace to measure", integerIn(1, 24), 24)
  .option("--rows <count>", "rows of 1 kB in each fragment; the default makes it move as files", integerIn(1), 17_000)
  .addOption(new Option("--isolation <kind>", "how nodes run").choices(["threads", "processes"]).default("processes"))
  .option("--image <file>", "write a plot of the day to this SVG file")
  .option("--results <file>", "save the day, with the reason for every resize, beside the others in this JSON file")
  .option("--json", "print the results as JSON")
  .parse()
  .opts<Options>();

async function readDay(): Promise<Day> {
  const [total] = await totalLoadsOf(options.trace, { days: options.pastHours / 24 + 3 });
  if (total === undefined) throw new Error(`${options.trace} contains no load`);
  return dayOf({ ...total, intervalMs: defaultStepMs }, options, options.jobs === true);
}

/** The load is in units of one node's capacity. */
function plotOf(day: Day, result: DayResult): string {
  const runs = policies.flatMap((name) => {
    const score = result[name];
    return score === undefined ? [] : { ...score, name, colour: policyColours[name] ?? "#444444" };
  });
  const load = (runs[0]?.nodes ?? []).map((_, at) => day.rateAt(day.fromMs + (at + 0.5) * 1000 * speed) / nodeCapacity);
  const svg = chart({
    title: `${day.name}; ticks are violations`,
    unit: "nodes",
    lines: [{ name: "load", colour: "#222222", values: load }, ...runs.map((run) => ({ ...run, values: run.nodes }))],
    marks: runs.map(({ colour, violations }) => ({
      name: "",
      colour,
      at: violations.map((at) => (at + 0.5) / load.length),
    })),
    from: "0 h",
    to: `${options.hours} h`,
  });
  return standalone(svg);
}

function reported(score: Score): Score {
  printProgress(
    `  ${score.nodeHours.toFixed(0)} node-hours; seconds with violations: ${score.violations.join(" ") || "none"}`,
  );
  return score;
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const { pastHours, hours, rows, isolation, results: file } = options;
  const day = await readDay();
  const conditions = { pastHours, hours, rows, isolation };
  const earlier = (file === undefined ? undefined : await loadRuns(file, conditions))?.days ?? [];
  const origin = { command: "npm run check -- predictive --trace TRACE [--jobs]", ...(await provenance()) };
  const scaled = await ScaledCluster.start(cleanup, options);
  // Every node gets parked rows, as in a cluster that has scaled before.
  await scaled.resize(maxNodes);
  const resizeMs = await timeResizes(scaled, day);
  const result: DayResult = {
    ...{ name: day.name, hasJobs: options.jobs === true, fixedNodes: day.fixedNodes, resizeMs },
    fixedNodeHours: day.fixedNodes * hours,
    backtest: { predictive: predictPredictive(day, resizeMs) },
  };
  const saved: SavedRuns = {
    ...origin,
    conditions,
    days: [...earlier.filter(({ name }) => name !== day.name), result],
  };
  const save = async (): Promise<void> => (file === undefined ? undefined : saveRuns(file, saved));
  await save();
  printProgress(
    `predictive scaling; the backtest expects ${result.backtest.predictive.nodeHours.toFixed(0)} node-hours`,
  );
  result.predictive = reported(scoreOf(await runPredictive(scaled, day)));
  if (options.rival) {
    const { options: rivalOptions, ...predicted } = rivalFor(day, resizeMs, result.predictive.nodeHours);
    [result.rivalOptions, result.backtest.reactive] = [{ ...rivalOptions }, predicted];
    await save();
    printProgress(`reactive scaling of equal cost, with ${JSON.stringify(rivalOptions)}`);
    result.reactive = reported(scoreOf(await runReactive(scaled, day, rivalOptions)));
  }
  await save();
  if (options.image !== undefined) await writeFile(options.image, plotOf(day, result));
  if (!options.json) printTable(heads, rowsOf([result]));
  return printChecked(options.json === true, verdictsOf(result), { ...result });
}

await runTrial(check);
