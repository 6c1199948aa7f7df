#!/usr/bin/env node

// Replays recorded days against CPU-limited nodes with three replicas, and compares a static cluster sized for the peak,
// the Kubernetes autoscaler's algorithm and predictive scaling.

import { mkdir, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { Command, Option } from "commander";
import { reactiveTarget } from "../../../src/scaling/settings.js";
import { readTraces } from "../../cli/trace-file.js";
import { Suite } from "../capacity/suite.js";
import { provenance } from "../comparison/provenance.js";
import { loadRuns, saveRuns } from "../comparison/saved-runs.js";
import { heads, rowsOf, type SavedRuns } from "../comparison/scaling.js";
import { plotOf } from "../experiment/plot.js";
import { predict } from "../experiment/prediction.js";
import {
  backtestVerdicts,
  calibrationsOf,
  type Policy,
  type Prediction,
  policies,
  type Score,
  scoreOf,
  verdicts,
} from "../experiment/score.js";
import { minNodes, runPolicy, startLimited, type TrialOptions } from "../experiment/trial.js";
import { checkLength, type Workload, workloadOf } from "../experiment/workload.js";
import { integerIn, positiveNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printChecked, printProgress, printTable } from "../live/figures.js";
import { sum } from "../load/statistics.js";
import type { Recorded } from "../replay/demand.js";
import { onGrid } from "../replay/recorded.js";

interface Options extends Omit<TrialOptions, "nodeCapacity"> {
  readonly trace: readonly string[];
  readonly policies: readonly Policy[];
  readonly runs: number;
  readonly nodeCapacity?: number;
  readonly images?: string;
  readonly results?: string;
  readonly json?: true;
}

const rampStartRate = 3000;

const command = new Command("check predictive")
  .description("Compares static, reactive and predictive scaling on real nodes. Needs an otherwise idle machine.")
  .requiredOption("--trace <files...>", "load traces; the first series of each is replayed separately")
  .addOption(new Option("--policies <names...>", "policies to run").choices(policies).default(policies, "all"))
  .option("--runs <count>", "runs of each policy on each trace", integerIn(1), 2)
  .option("--nodes <count>", "size of the static cluster", integerIn(minNodes), 6)
  .option("--fill <share>", "peak load as a fraction of the static cluster's capacity", positiveNumber, 0.75)
  .option("--node-cpu <cores>", "CPU quota of each node", positiveNumber, 0.1)
  .option("--no-optimize", "turn off V8's optimizing compiler in the nodes")
  .option("--extra-nodes <count>", "nodes by which scaling may exceed the static cluster", integerIn(0), 2)
  .option("--reactive-target <share>", "utilization that the reactive policy aims for", positiveNumber, reactiveTarget)
  .option("--node-capacity <requests>", "requests/s of a node, to scale the load (default: a ramp)", positiveNumber)
  .option("--rows <count>", "further rows of 1,000 bytes, which the load does not use", integerIn(0), 20_000)
  .option("--speed <times>", "how many times faster than recorded", positiveNumber, 150)
  .option("--past-days <count>", "days of the trace that the forecaster gets as history", integerIn(1), 16)
  .option("--warm-hours <count>", "hours of the trace before the policy and the measurement", integerIn(0), 2)
  .option("--hours <count>", "hours of the trace to measure", positiveNumber, 24)
  .option("--latency-objective <ms>", "max p99 of a second", positiveNumber, 1000)
  .option("--images <folder>", "write a plot of each trace and run to this folder")
  .option("--results <file>", "save each run to this JSON file, and skip the runs that it already has")
  .option("--json", "print the results as JSON")
  .parse();
const options = command.opts<Options>();

async function readSeries(path: string): Promise<Recorded> {
  const [first] = await readTraces([path], {});
  if (first === undefined) throw new Error(`${path} contains no series`);
  const series = onGrid(basename(path).replace(/\..*$/, ""), first.samples);
  checkLength(series, options);
  return series;
}

async function measureNodeCapacity(cleanup: Cleanup): Promise<number> {
  printProgress(`measuring the capacity of ${minNodes} nodes`);
  const { generator } = await startLimited(cleanup, minNodes, options);
  const { capacity } = await new Suite(cleanup, options).findCapacity(rampStartRate, generator, "mixed");
  return Math.round(capacity / minNodes);
}

/**
 * Each run of all traces precedes the next, so that an interrupted check has compared them all. The capacity is measured
 * again for each trace and run, because the speed of a shared machine changes over hours.
 */
async function check(cleanup: Cleanup): Promise<boolean> {
  const { trace, policies: chosen, runs, images, json, results: file, ...conditions } = options;
  const traces = await Promise.all(trace.map(readSeries));
  if (images !== undefined) await mkdir(images, { recursive: true });
  const origin = { command: commandLine(conditions), ...(await provenance()) };
  const scores = (file === undefined ? undefined : await loadRuns(file, conditions))?.scores ?? [];
  const save = async (predictions: readonly Prediction[]): Promise<void> => {
    if (file !== undefined) await saveRuns(file, { ...origin, conditions, scores, predictions });
  };
  await save([]);

  for (let run = 1; run <= runs; run++)
    for (const series of traces) {
      const { name } = series;
      const finished = (): Score[] => scores.filter((one) => one.trace === name && one.run === run);
      const nodeCapacity =
        finished()[0]?.nodeCapacity ?? options.nodeCapacity ?? (await withCleanup(cleanup, measureNodeCapacity));
      const trial = { ...conditions, nodeCapacity };
      const workload = scaledWorkload(series, trial);
      for (const policy of chosen.filter((one) => !finished().some((score) => score.policy === one))) {
        printProgress(`${name}, run ${run}, ${policy}: ${workload.steps.length} s`);
        const observed = await withCleanup(cleanup, (own) => runPolicy(own, policy, workload, trial));
        const score = scoreOf({ trace: name, policy, nodeCapacity }, observed, trial);
        printProgress(`  ${score.violations.length} violations, ${score.nodeHours.toFixed(0)} node-hours`);
        scores.push({ ...score, run, commit: origin.commit });
        await save([]);
      }
      const plot = plotOf(finished(), workload, nodeCapacity, trial.hours);
      if (images !== undefined) await writeFile(join(images, `${name}-${run}.svg`), plot);
    }

  const predictions: Prediction[] = [];
  for (const series of traces) predictions.push(...(await backtest(series, scores)));
  await save(predictions);
  if (!json) printTable(heads, rowsOf({ scores, predictions }));
  const lines = [...verdicts(scores), ...backtestVerdicts(scores, predictions)];
  return printChecked(json === true, lines, { options, scores, predictions, verdicts: lines });
}

function scaledWorkload(series: Recorded, trial: TrialOptions): Workload {
  return workloadOf(series, trial, trial.nodes * trial.nodeCapacity * trial.fill);
}

/** Backtests the policies that ran on the series, at the runs' mean capacity. */
function backtest(series: Recorded, scores: readonly Score[]): Promise<Prediction[]> {
  const own = scores.filter((one) => one.trace === series.name);
  const trial = { ...options, nodeCapacity: sum(own.map(({ nodeCapacity }) => nodeCapacity)) / own.length };
  const ran = policies.filter((policy) => own.some((one) => one.policy === policy));
  return predict(scaledWorkload(series, trial), ran, calibrationsOf(own, trial.nodeCapacity), trial);
}

/** The command that repeats the runs, without the options that select them or name output files. */
function commandLine(conditions: SavedRuns["conditions"]): string {
  const given = command.options.flatMap((option) => {
    const name = option.attributeName();
    if (!(name in conditions) || command.getOptionValueSource(name) !== "cli") return [];
    return option.negate ? `${option.long}` : `${option.long} ${conditions[name]}`;
  });
  return ["npm run check -- predictive", ...given, "--trace TRACE..."].join(" ");
}

await runTrial(check);
