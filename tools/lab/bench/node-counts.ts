#!/usr/bin/env node
// Backtests predictive scaling on every trace in a folder, with one setting throughout, and judges the results.

import { Command } from "commander";
import { predictiveScaler } from "../../../actors/backtest/nodes/predictive.js";
import { resizeDefaults, resizeLasting } from "../../../actors/backtest/nodes/resize-cost.js";
import { learningDays, minDays } from "../../../actors/backtest/nodes/study.js";
import { listArgument } from "../../../scripts/cli/arguments.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import {
  budget,
  type Case,
  caseHeads,
  caseOf,
  caseRow,
  peakNodes,
  requirements,
  scenarioOf,
  type TotalLoad,
  targets,
} from "../comparison/node-counts.js";
import { type LoadOptions, totalLoadsOf, traceFilesIn, traceNameOf } from "../comparison/total-loads.js";
import { integerIn, numberIn, positiveNumbers } from "../live/arguments.js";
import { runTrial } from "../live/cleanup.js";
import { printChecked, printProgress, printTable } from "../live/figures.js";

interface Options extends LoadOptions {
  readonly traces: string;
  readonly only?: readonly string[];
  readonly daily: readonly string[];
  readonly aside: readonly string[];
  readonly resize: readonly number[];
  readonly resizeLoss: number;
  readonly rivals: boolean;
  readonly json?: true;
}

const dailyTraces = ["wsd_a", "ms_mongodb", "nab_nyc_taxi", "road_traffic"];
const asideTraces = ["nab_twitter_b", "pedestrians", "servegen_large", "wsd_b"];

const options = new Command("bench node-counts")
  .description("Compares predictive scaling with its rivals on each trace. Exits with 1 if a requirement is not met.")
  .requiredOption("--traces <folder>", "folder of load traces, including subfolders")
  .option("--only <names>", "only these traces, comma-separated", listArgument)
  .option("--daily <names>", "the traces with a daily cycle, on which scaling must pay", listArgument, dailyTraces)
  .option("--aside <names>", "the traces that were not used for tuning", listArgument, asideTraces)
  .option("--resize <minutes>", "durations of a resize, comma-separated", positiveNumbers, [3, 30, 120])
  .option("--resize-loss <share>", "capacity lost during a resize", numberIn(0, 0.9), resizeDefaults.copyShare)
  .option("--days <count>", "days to use from the start of each trace", integerIn(minDays), 28)
  .option("--ramps", "interpolate between samples over five minutes apart, which makes the load easier to follow")
  .option("--no-rivals", "omit the timetable and the Kubernetes algorithm")
  .option("--json", "print the results as JSON")
  .parse()
  .opts<Options>();

function casesOf(total: TotalLoad): Case[] {
  const cases = options.resize.flatMap((minutes) => {
    const scenario = scenarioOf(total, { ...resizeLasting(minutes * 60_000), copyShare: options.resizeLoss });
    if (scenario === undefined || scenario.load.length * scenario.stepMs < minDays * dayMs) return [];
    return caseOf(total.name, scenario, predictiveScaler, options.rivals);
  });
  printProgress(cases.length > 0 ? total.name : `skipped ${total.name}: fewer than ${minDays} days of load`);
  return cases;
}

await runTrial(async () => {
  const { traces, only, daily, aside, json } = options;
  const cases: Case[] = [];
  for (const path of await traceFilesIn(traces))
    if (only?.includes(traceNameOf(path)) ?? true) cases.push(...(await totalLoadsOf(path, options)).flatMap(casesOf));
  if (cases.length === 0) throw new Error(`${traces} has no matching trace of ${minDays} days or more`);
  printProgress(
    `Costs are relative to ${peakNodes} fixed nodes, the fewest within an overload budget of ${100 * budget} %. The first ${learningDays} days are not scored.`,
  );
  if (!json) printTable(caseHeads, cases.map(caseRow));
  const required = requirements(cases, daily);
  const aims = targets(cases, daily, aside).map(([what, ...rest]) => [`target: ${what}`, ...rest] as const);
  printChecked(json === true, [...required, ...aims], { cases, requirements: required, targets: aims });
  return required.every(([, , isMet]) => isMet);
});
