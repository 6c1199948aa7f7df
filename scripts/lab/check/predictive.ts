#!/usr/bin/env node
// Replays recorded days against CPU-limited nodes with three replicas, and compares a static cluster sized for the peak,
// the Kubernetes autoscaler's algorithm and predictive scaling.

import { mkdir, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { limits } from "../../../src/config/limits.js";
import { readTraces } from "../../cli/trace-file.js";
import { Suite } from "../capacity/suite.js";
import { predict } from "../experiment/prediction.js";
import { cellsOf, heads, plotOf } from "../experiment/report.js";
import {
  backtestVerdicts,
  type Policy,
  type Prediction,
  policies,
  type Score,
  scoreOf,
  verdicts,
} from "../experiment/score.js";
import { minNodes, runPolicy, startLimited, type TrialOptions } from "../experiment/trial.js";
import { checkLength, workloadOf } from "../experiment/workload.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printChecked, printProgress, printTable } from "../live/figures.js";
import { positiveNumber } from "../live/node-cpu.js";
import type { Recorded } from "../replay/demand.js";
import { onGrid } from "../replay/recorded.js";

interface Options extends Omit<TrialOptions, "nodeCapacity"> {
  readonly trace: readonly string[];
  readonly policies: readonly Policy[];
  readonly runs: number;
  readonly nodeCapacity?: number;
  readonly images?: string;
  readonly json?: true;
}

const rampStartRate = 3000;

const integerFrom = (min: number) => (text: string) => {
  if (!/^\d+$/.test(text) || Number(text) < min) throw new InvalidArgumentError(`Expected an integer from ${min}.`);
  return Number(text);
};

const options = new Command("check predictive")
  .description("Compares static, reactive and predictive scaling on real nodes. Needs an otherwise idle machine.")
  .requiredOption("--trace <files...>", "load traces; the first series of each is replayed separately")
  .addOption(new Option("--policies <names...>", "policies to run").choices(policies).default(policies, "all"))
  .option("--runs <count>", "runs of each policy on each trace", integerFrom(1), 2)
  .option("--nodes <count>", "size of the static cluster", integerFrom(minNodes), 6)
  .option("--fill <share>", "peak load as a fraction of the static cluster's capacity", positiveNumber, 0.75)
  .option("--node-cpu <cores>", "CPU quota of each node", positiveNumber, 0.1)
  .option("--no-optimize", "turn off V8's optimizing compiler in the nodes")
  .option("--extra-nodes <count>", "nodes by which scaling may exceed the static cluster", integerFrom(0), 2)
  .option("--node-capacity <requests>", "requests/s of a node, to scale the load (default: a ramp)", positiveNumber)
  .option("--rows <count>", "further rows of 1,000 bytes, which the load does not use", integerFrom(0), 20_000)
  .option("--speed <times>", "how many times faster than recorded", positiveNumber, 150)
  .option("--past-days <count>", "days of the trace that the forecaster gets as history", integerFrom(1), 16)
  .option("--warm-hours <count>", "hours of the trace before the measurement", integerFrom(0), 3)
  .option("--hours <count>", "hours of the trace to measure", positiveNumber, 24)
  .option("--latency-objective <ms>", "max p99 of a second", positiveNumber, limits.defaultLatencyObjectiveMs)
  .option("--images <folder>", "write a plot of each trace and run to this folder")
  .option("--json", "print the results as JSON")
  .parse()
  .opts<Options>();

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

async function check(cleanup: Cleanup): Promise<boolean> {
  const traces = await Promise.all(options.trace.map(readSeries));
  const { images, nodes, fill, runs, hours } = options;
  if (images !== undefined) await mkdir(images, { recursive: true });
  const nodeCapacity = options.nodeCapacity ?? (await withCleanup(cleanup, measureNodeCapacity));
  const trial = { ...options, nodeCapacity };
  const scores: Score[] = [];
  const predictions: Prediction[] = [];
  for (const series of traces) {
    const workload = workloadOf(series, options, nodes * nodeCapacity * fill);
    for (let run = 1; run <= runs; run++) {
      for (const policy of options.policies) {
        printProgress(`${series.name}, run ${run}, ${policy}: ${workload.steps.length} s`);
        const observed = await withCleanup(cleanup, (own) => runPolicy(own, policy, workload, trial));
        const score = scoreOf({ trace: series.name, policy }, observed, options);
        printProgress(`  ${score.violations.length} violations, ${score.nodeHours.toFixed(0)} node-hours`);
        scores.push(score);
      }
      const plot = plotOf(scores.slice(-options.policies.length), nodeCapacity, hours);
      if (images !== undefined) await writeFile(join(images, `${series.name}-${run}.svg`), plot);
    }
    const measured = scores.slice(-runs * options.policies.length).map(({ calibration }) => calibration);
    predictions.push(...(await predict(workload, options.policies, measured, trial)));
  }
  if (!options.json)
    printTable(
      heads,
      scores.map((score) => cellsOf(score, scores)),
    );
  const lines = [...verdicts(scores), ...backtestVerdicts(scores, predictions)];
  return printChecked(options.json === true, lines, { options, nodeCapacity, scores, predictions, verdicts: lines });
}

await runTrial(check);
