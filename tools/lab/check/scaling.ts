#!/usr/bin/env node
// Checks that throughput grows with the number of CPU-limited nodes, that a write reaches only its replicas, and that
// replicas are spread evenly. Exits with 0 only if every requirement is met.

import { Command, InvalidArgumentError } from "commander";
import { positiveNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { type CheckedLine, printChecked, printProgress, printTable } from "../live/figures.js";
import { errorsText, sum } from "../load/statistics.js";
import { initialNodes, type Measurement, measure, type ScalingOptions, type Throughput } from "../scaling/measure.js";

/** The request and three replicas make 4. */
const maxAmplification = 5;
const maxReplicaDeviation = 0.25;
/** Required share of linear scaling: three times the nodes serve 2.4 times the load. */
const minEfficiency = 0.8;
/** With fewer idle cores, the machine may have limited the throughput. */
const minIdleCores = 0.2;

const rangeText = (counts: readonly number[]): string => `${Math.min(...counts)} to ${Math.max(...counts)}`;
const rateText = (throughput: Throughput | undefined): string => throughput?.perSecond.toFixed(0) ?? "-";

function coresText(throughput: Throughput | undefined): string {
  if (throughput === undefined) return "-";
  const { nodes, nats, client, idle } = throughput.cores;
  return [nodes, nats, client, idle].map((cores) => cores.toFixed(2)).join(", ");
}

const figures: Readonly<Record<string, (measurement: Measurement) => string>> = {
  "gets/s": ({ gets }) => rateText(gets),
  "puts/s": ({ puts }) => rateText(puts),
  "failed requests": errorsText,
  "bytes received per byte written": ({ amplification }) => amplification.toFixed(2),
  "NATS messages per write, in and out": ({ messagesPerWrite }) => messagesPerWrite.toFixed(2),
  "replicas per node": ({ layout }) => rangeText(layout.replicas),
  "primaries per node": ({ layout }) => rangeText(layout.primaries),
  "replica sets": ({ layout }) => String(layout.sets),
  "replica sets per primary": ({ layout }) => rangeText(layout.setsLed),
  "cores for gets: nodes, NATS, client, idle": ({ gets }) => coresText(gets),
  "cores for puts: nodes, NATS, client, idle": ({ puts }) => coresText(puts),
};

/** One row per figure, with a column for each measurement. */
function figureRows(measurements: readonly Measurement[]): string[][] {
  return Object.entries(figures).map(([name, text]) => [name, ...measurements.map(text)]);
}

/** Throughput is compared with that of the first measurement, unless only traffic was measured. */
function verdicts(measurements: readonly Measurement[]): CheckedLine[] {
  const [base] = measurements;
  return measurements.flatMap((one) => [
    ...sizeVerdicts(one),
    ...(base?.gets === undefined || one === base ? [] : speedUps(base, one)),
  ]);
}

function sizeVerdicts(measurement: Measurement): CheckedLine[] {
  const { nodes, amplification, layout, errors } = measurement;
  const mean = sum(layout.replicas) / nodes;
  return [
    [
      `${nodes} nodes receive at most ${maxAmplification} times the bytes written`,
      amplification.toFixed(2),
      amplification <= maxAmplification,
    ],
    [
      `${nodes} nodes have replica counts within ${100 * maxReplicaDeviation} % of the mean`,
      `${rangeText(layout.replicas)}, mean ${mean.toFixed(1)}`,
      layout.replicas.every((count) => Math.abs(count - mean) <= maxReplicaDeviation * mean),
    ],
    [`${nodes} nodes fail no request`, errorsText(measurement), Object.keys(errors).length === 0],
  ];
}

type Load = "gets" | "puts";

function speedUps(base: Measurement, larger: Measurement): CheckedLine[] {
  const required = (minEfficiency * larger.nodes) / base.nodes;
  const ratioOf = (load: Load): number => (larger[load]?.perSecond ?? 0) / (base[load]?.perSecond ?? 0);
  const isMachineFull = (load: Load): boolean => (larger[load]?.cores.idle ?? 0) < minIdleCores;
  const line = (load: Load): CheckedLine => [
    `${larger.nodes} nodes serve at least ${required.toFixed(1)} times the ${load} of ${base.nodes}`,
    `${ratioOf(load).toFixed(2)}${isMachineFull(load) ? " (the machine was full)" : ""}`,
    Number.isFinite(ratioOf(load)) && ratioOf(load) >= required,
  ];
  return [line("gets"), line("puts")];
}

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
