#!/usr/bin/env node
// Replays recorded days against disk-limited nodes with three replicas, and compares the cheapest fixed cluster, the
// Kubernetes autoscaler's algorithm and predictive scaling.
// - The conditions and the backtest's predictions are saved before the first run, and never changed.

import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { Command, Option } from "commander";
import { defaultStepMs } from "../../../actors/backtest/nodes/model.js";
import { chart, standalone } from "../../../scripts/plot/chart.js";
import { policyColours } from "../../../scripts/plot/page.js";
import { limits } from "../../../src/base/config/limits.js";
import { reactiveTarget } from "../../../src/prediction/scaling/settings.js";
import { provenance } from "../comparison/provenance.js";
import { loadRuns, saveRuns } from "../comparison/saved-runs.js";
import { heads, rowsOf, type SavedRuns, setupText, verdictsOf } from "../comparison/scaling.js";
import { totalLoadsOf } from "../comparison/total-loads.js";
import { type Conditions, minNodes } from "../experiment/conditions.js";
import { predict } from "../experiment/prediction.js";
import { type Policy, policies, type Score, scoreOf } from "../experiment/score.js";
import { measureSetup } from "../experiment/setup.js";
import { runPolicy } from "../experiment/trial.js";
import { checkLength, type Workload, workloadOf } from "../experiment/workload.js";
import { integerIn, numberIn, positiveNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printChecked, printProgress, printTable } from "../live/figures.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import type { Recorded } from "../replay/demand.js";
import { maxSpeed } from "../replay/speed.js";

/** Plots one run of each policy on the same trace, with the load in units of one node's capacity. */
function plotOf(scores: readonly Score[], workload: Workload, nodeCapacity: number, hours: number): string {
  const colourOf = ({ policy }: Score): string => policyColours[policy] ?? "#444444";
  const load = workload.steps.slice(workload.warmSeconds).map(({ rate }) => rate / nodeCapacity);
  const svg = chart({
    title: `${workload.name}; ticks are violations`,
    unit: "nodes",
    lines: [
      { name: "load", colour: "#222222", values: load },
      ...scores.map((score) => ({ name: score.policy, colour: colourOf(score), values: score.nodes })),
    ],
    marks: scores.map((score) => ({
      name: "",
      colour: colourOf(score),
      at: score.violations.map((second) => (second + 0.5) / score.nodes.length),
    })),
    from: "0 h",
    to: `${hours} h`,
  });
  return standalone(svg);
}

interface Options extends Conditions {
  readonly trace: readonly string[];
  readonly policies: readonly Policy[];
  readonly runs: number;
  readonly data?: string;
  readonly images?: string;
  readonly results?: string;
  readonly json?: true;
}

const command = new Command("check predictive")
  .description("Compares a fixed cluster with reactive and predictive scaling. Needs an otherwise idle machine.")
  .requiredOption("--trace <files...>", "load traces; the total of each is replayed separately")
  .addOption(new Option("--policies <names...>", "policies to run").choices(policies).default(policies, "all"))
  .option("--runs <count>", "runs of each policy on each trace; 0 stops after the predictions", integerIn(0), 1)
  .option("--nodes <count>", "nodes whose capacity determines the peak load", integerIn(minNodes + 1), 8)
  .option("--fill <share>", "peak load as a fraction of that capacity", positiveNumber, 0.9)
  .option("--extra-nodes <count>", "further nodes that scaling may use", integerIn(0), 2)
  .option("--rows <count>", "rows of 1 kB", integerIn(1000), 3_000_000)
  .option("--write-share <share>", "share of the requests that are writes", numberIn(0, 1), 0.01)
  .option("--node-memory <MiB>", "memory limit of each node, including its page cache", positiveNumber, 256)
  .option("--node-reads <count>", "disk reads per second of each node", positiveNumber, 200)
  .option("--node-capacity <requests>", "requests/s of a node, to scale the load (default: a ramp)", positiveNumber)
  .option("--latency-objective <ms>", "max p99 of a second", positiveNumber, limits.defaultLatencyObjectiveMs)
  .option("--reactive-target <share>", "utilization that the reactive policy aims for", positiveNumber, reactiveTarget)
  .option("--trial-seconds <count>", "how long a fixed size must hold the peak, and each warm-up", integerIn(1), 20)
  .option("--speed <times>", "speed-up of the trace (default: a resize lasts 30 minutes of it)", numberIn(1, maxSpeed))
  .option("--fixed-speed <times>", "speed-up for the fixed cluster, which never resizes", positiveNumber, 600)
  .option("--past-days <count>", "days of the trace that the forecaster gets as history", integerIn(1), 16)
  .option("--warm-hours <count>", "hours of the trace before the policy and the measurement", integerIn(0), 2)
  .option("--hours <count>", "hours of the trace to measure", positiveNumber, 24)
  .option("--data <folder>", "keep the table here for later runs; must be on the same disk as TMPDIR")
  .option("--images <folder>", "write a plot of each trace and run to this folder")
  .option("--results <file>", "save each step to this JSON file, and skip the steps that it already has")
  .option("--json", "print the results as JSON")
  .parse();
const options = command.opts<Options>();

async function readSeries(path: string): Promise<Recorded> {
  const { pastDays, warmHours, hours } = options;
  const [total] = await totalLoadsOf(path, { days: pastDays + 2 + (warmHours + hours) / 24 });
  if (total === undefined) throw new Error(`${path} contains no load`);
  const series = { ...total, intervalMs: defaultStepMs };
  checkLength(series, options);
  return series;
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const { trace, policies: chosen, runs, data, images, json, results: file, ...conditions } = options;
  const traces = await Promise.all(trace.map(readSeries));
  if (images !== undefined) await mkdir(images, { recursive: true });
  const folder = resolve(data ?? (await temporaryFolder(cleanup)));
  const origin = { command: commandLine(conditions), ...(await provenance()) };
  const earlier = file === undefined ? undefined : await loadRuns(file, conditions);
  const [scores, predictions] = [earlier?.scores ?? [], [...(earlier?.predictions ?? [])]];
  const saved: SavedRuns = { ...origin, ...earlier, conditions, scores, predictions };
  const save = async (): Promise<void> => (file === undefined ? undefined : saveRuns(file, saved));

  saved.setup ??= await withCleanup(cleanup, (own) => measureSetup(own, folder, conditions));
  const { setup } = saved;
  const workloadAt = (series: Recorded, speed: number): Workload =>
    workloadOf(series, { ...conditions, speed }, setup.peakQps);
  printProgress(setupText(setup));
  for (const series of traces.filter(({ name }) => !predictions.some((one) => one.trace === name)))
    predictions.push(...predict(workloadAt(series, setup.speed), conditions, setup));
  for (const one of predictions)
    printProgress(`predicted for ${one.trace}, ${one.policy}: ${one.nodeHours.toFixed(0)} node-hours`);
  await save();
  if (runs === 0) return true;

  for (let run = 1; run <= runs; run++)
    for (const series of traces) {
      const { name } = series;
      const finished = (): Score[] => scores.filter((one) => one.trace === name && one.run === run);
      for (const policy of chosen.filter((one) => !finished().some((score) => score.policy === one))) {
        const speed = policy === "static" ? conditions.fixedSpeed : setup.speed;
        const workload = workloadAt(series, speed);
        printProgress(`${name}, run ${run}, ${policy}: ${workload.steps.length} s`);
        const observed = await withCleanup(cleanup, (own) =>
          runPolicy(own, folder, policy, workload, conditions, setup),
        );
        const score = scoreOf({ trace: name, policy, nodeCapacity: setup.nodeCapacity }, observed, {
          ...conditions,
          speed,
        });
        printProgress(`  ${score.violations.length} violations, ${score.nodeHours.toFixed(0)} node-hours`);
        scores.push({ ...score, run, commit: origin.commit });
        await save();
      }
      const plot = plotOf(finished(), workloadAt(series, setup.speed), setup.nodeCapacity, conditions.hours);
      if (images !== undefined) await writeFile(join(images, `${name}-${run}.svg`), plot);
    }

  if (!json) printTable(heads, rowsOf(saved));
  const verdicts = verdictsOf(saved);
  return printChecked(json === true, verdicts, { options, setup, scores, predictions, verdicts });
}

/** The command that repeats the runs, without the options that select them or name files. */
function commandLine(conditions: SavedRuns["conditions"]): string {
  const given = command.options.flatMap((option) => {
    const name = option.attributeName();
    return name in conditions && command.getOptionValueSource(name) === "cli"
      ? `${option.long} ${conditions[name]}`
      : [];
  });
  return ["npm run check -- predictive", ...given, "--trace TRACE..."].join(" ");
}

await runTrial(check);
