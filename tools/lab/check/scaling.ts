#!/usr/bin/env node
// Checks that throughput grows with the number of CPU-limited nodes, that a write reaches only its replicas, and that
// replicas are spread evenly. Exits with 0 only if every requirement is met.

import { Command, InvalidArgumentError } from "commander";
import { positiveNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printChecked, printProgress, printTable } from "../live/figures.js";
import { initialNodes, type Measurement, measure, type ScalingOptions } from "../scaling/measure.js";
import { figureRows, verdicts } from "../scaling/report.js";

const maxNodes = 16;

function clusterSizes(text: string): number[] {
  const sizes = text.split(",").map(Number);
  if (!sizes.every((size) => Number.isInteger(size) && size >= initialNodes && size <= maxNodes))
    throw new InvalidArgumentError(`Expected integers from ${initialNodes} to ${maxNodes}, such as 3,9.`);
  return [...new Set(sizes)].sort((a, b) => a - b);
}

const options = new Command("check scaling")
  .description("Measures throughput, traffic and placement at several cluster sizes. Needs an otherwise idle machine.")
  .option("--nodes <sizes>", "cluster sizes; throughput is compared with the smallest", clusterSizes, [3, 9])
  .option("--grown", `create the table on ${initialNodes} nodes, then add the others`)
  .option("--node-cpu <cores>", "CPU quota of each node", positiveNumber, 0.1)
  .option("--cpu-period <ms>", "period of the CPU quota (default: 20)", positiveNumber)
  .option("--callers <count>", "concurrent requests per node", (text) => Math.ceil(positiveNumber(text)), 128)
  .option("--seconds <seconds>", "duration of each measurement", positiveNumber, 10)
  .option("--warm-up <seconds>", "duration of the warm-up without quotas, per node", positiveNumber, 5)
  .option("--traffic-only", "measure only traffic and placement, without quotas or warm-up")
  .option("--json", "print the results as JSON")
  .parse()
  .opts<ScalingOptions & { readonly nodes: readonly number[]; readonly json?: true }>();

async function check(cleanup: Cleanup): Promise<boolean> {
  const measurements: Measurement[] = [];
  for (const nodes of options.nodes) {
    printProgress(`${nodes} nodes`);
    const measurement = await withCleanup(cleanup, (own) => measure(own, nodes, options));
    for (const incident of measurement.incidents) printProgress(`  incident: ${incident}`);
    measurements.push(measurement);
  }
  if (!options.json) printTable(["nodes", ...options.nodes.map(String)], figureRows(measurements));
  const lines = verdicts(measurements);
  return printChecked(options.json === true, lines, { options, measurements, verdicts: lines });
}

await runTrial(check);
