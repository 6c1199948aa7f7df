#!/usr/bin/env node

// Offers a fresh cluster a sequence of request rates and prints goodput, latency, CPU and reported capacity for each.

import { setTimeout as sleep } from "node:timers/promises";
import { Command, InvalidArgumentError, Option } from "commander";
import { limits } from "../../../src/config/limits.js";
import type { NodeCapacity } from "../../../src/load/capacity-report.js";
import { Testbed } from "../capacity/testbed.js";
import { positiveNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { mebibytes, printProgress } from "../live/figures.js";
import { type NodeLimits, withNodeLimitOptions } from "../live/node-limits.js";
import type { Step } from "../load/generator.js";
import { type Path, paths } from "../load/peers/peer.js";
import { sum, summarize, summaryText } from "../load/statistics.js";
import { type Mix, mixes } from "../load/workloads.js";

interface Options extends NodeLimits {
  readonly mix: Mix;
  readonly via: Path;
  readonly nodes: string;
  readonly warmUp: Step;
  readonly deadline: number;
  readonly start: string;
  readonly verbose?: true;
  readonly json?: true;
}

/** The cluster's state at the end of a step. */
interface Observation {
  readonly cores: Readonly<Record<string, number>>;
  readonly rssBytes: number;
  readonly reports: Readonly<Record<string, NodeCapacity>>;
}

const command = withNodeLimitOptions(new Command("bench steps"))
  .description("Offers open-loop load in steps and reports goodput, latency, CPU and each node's capacity estimate.")
  .argument("<steps...>", "RATE:SECONDS, e.g. 2000:10 8000:10", (text, all: Step[] = []) => [...all, parseStep(text)])
  .addOption(new Option("--mix <name>", "request mix").choices(Object.keys(mixes)).default("mixed"))
  .addOption(new Option("--via <path>", "how requests are sent").choices(paths).default("library"))
  .option("--nodes <count>", "number of nodes, or a range such as 3..6", "3")
  .option("--warm-up <step>", "load before the CPU quota applies", parseStep, { rate: 1500, seconds: 5 })
  .option("--deadline <ms>", "request deadline", positiveNumber, limits.defaultDeadlineMs)
  .option("--start <options>", 'further options for the cluster, e.g. "--routers 2"', "")
  .option("--verbose", "also print every second's results and every capacity report")
  .option("--json", "print the results as JSON")
  .parse();
const options = command.opts<Options>();
const steps: readonly Step[] = command.processedArgs[0];

function parseStep(text: string): Step {
  const match = /^(\d+):([1-9]\d*)$/.exec(text);
  if (match === null) throw new InvalidArgumentError("Expected RATE:SECONDS, e.g. 2000:10.");
  return { rate: Number(match[1]), seconds: Number(match[2]) };
}

async function bench(cleanup: Cleanup): Promise<boolean> {
  const { nodes, nodeCpu, cpuPeriod, mix, via } = options;
  const more = ["--sample-interval", "2s", ...(options.start.match(/\S+/g) ?? [])];
  const testbed = await Testbed.start(cleanup, { nodes, nodeCpu, cpuPeriod, more });
  printProgress(`data folder: ${testbed.cluster.dataDir}`);
  const generator = await testbed.generator({ via, deadlineMs: options.deadline });
  await generator.run(mixes[mix], options.warmUp);
  await testbed.cluster.limitNodes();
  if (options.verbose) printReports(cleanup, testbed);
  const [[...seconds], observations] = await Promise.all([generator.run(mixes[mix], ...steps), observe(testbed)]);
  if (options.verbose)
    for (const [at, second] of seconds.entries()) printProgress(`${at} s ${summaryText(summarize([second]))}`);
  const results = observations.map((observation, index) => ({
    ...summarize(seconds.splice(0, steps[index]?.seconds)),
    ...observation,
  }));
  const text = results.map((result) => `${summaryText(result)}\n${observationText(result)}`).join("\n");
  process.stdout.write(`${options.json ? JSON.stringify(results, null, 2) : text}\n`);
  for (const line of await testbed.events()) printProgress(line);
  return true;
}

async function observe(testbed: Testbed): Promise<readonly Observation[]> {
  const observations: Observation[] = [];
  let endMs = performance.now();
  let before = await testbed.usage();
  for (const { seconds } of steps) {
    endMs += seconds * 1000;
    await sleep(Math.max(0, endMs - performance.now()));
    const after = await testbed.usage();
    const cores = [...after].map(([name, { cpuMs }]) => [
      name,
      (cpuMs - (before.get(name)?.cpuMs ?? 0)) / seconds / 1000,
    ]);
    observations.push({
      cores: Object.fromEntries(cores.sort()),
      rssBytes: sum([...after.values()].map(({ rssBytes }) => rssBytes)),
      reports: Object.fromEntries([...testbed.reports].sort()),
    });
    before = after;
  }
  return observations;
}

function observationText({ cores, rssBytes, reports }: Observation): string {
  const cpu = Object.entries(cores).map(([name, used]) => `${name} ${used.toFixed(2)}`);
  const total = sum(Object.values(reports).map(({ capacityQps }) => capacityQps));
  const nodes = Object.entries(reports).map(
    ([node, { qps, capacityQps, source, basis }]) =>
      `${node} ${qps.toFixed(0)} of ${capacityQps.toFixed(0)} (${source ?? basis})`,
  );
  return `  cores: ${cpu.join(", ")}; ${mebibytes(rssBytes)}\n  capacity ${total.toFixed(0)}/s: ${nodes.join(", ")}`;
}

function printReports(cleanup: Cleanup, { reports }: Testbed): void {
  const startMs = performance.now();
  const printed = new Map<string, string>();
  const timer = setInterval(() => {
    for (const [node, report] of reports) {
      const text = JSON.stringify(report, (_, value) => (typeof value === "number" ? +value.toPrecision(4) : value));
      if (printed.get(node) !== text)
        printProgress(`${((performance.now() - startMs) / 1000).toFixed(1)} s ${node} ${text}`);
      printed.set(node, text);
    }
  }, 250);
  cleanup.later(() => clearInterval(timer));
}

await runTrial(bench);
