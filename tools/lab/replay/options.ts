// Parses replay options and builds the demand from the traces.

import { basename } from "node:path";
import { Command } from "commander";
import { readTraces, repeatsHelp, repeatsOf, repeatsOption } from "../../../scripts/cli/trace-file.js";
import type { PolicyMode } from "../../../src/base/config/policy.js";
import { policyModes } from "../../../src/base/config/policy.js";
import { integerIn, numberIn } from "../live/arguments.js";
import { type NodeLimits, nodeLimitsOf, withNodeLimitOptions } from "../live/node-limits.js";
import { createDemand, type Demand } from "./demand.js";
import { type OnGrid, onGrid, shuffled } from "./recorded.js";
import { defaultSampleMs, maxSpeed, scalingHorizonAt, sampleMsAt as scalingSampleMs } from "./speed.js";
import type { TrialOptions } from "./trial.js";

export interface ReplayOptions extends NodeLimits {
  readonly trace: readonly string[];
  readonly series: number;
  readonly repeats: string | undefined;
  readonly speed: number;
  readonly policies: readonly PolicyMode[];
  readonly nodes: number;
  readonly minNodes: number | undefined;
  readonly replicas: number;
  readonly ceiling: number;
  readonly fill: number;
  /** Fragments per series. By default, enough in total to balance the nodes. */
  readonly fragments: number | undefined;
  readonly regions: number;
  readonly lagHours: number;
  readonly hours: number;
  readonly warmHours: number;
  readonly pastDays: number;
  readonly startDay: number;
  readonly writes: number;
  readonly fragmentMib: number;
  readonly copyRate: number;
  readonly seed: number;
  readonly shuffle?: true;
  /** Planners may split fragments. */
  readonly splits?: true;
  readonly json?: true;
  readonly report: string | undefined;
  readonly images: string | undefined;
}

export interface PreparedReplay {
  readonly names: readonly string[];
  readonly demand: Demand;
  readonly options: TrialOptions;
  /** Notes for the user on how the traces were interpreted. */
  readonly notes: readonly string[];
}

const hourMs = 3_600_000;
/** Load samples per day of the trace. This determines the sample interval, which is normally ten seconds. */
const samplesPerDay = 720;
const minSampleMs = 100;

export function parseOptions(): ReplayOptions {
  const command = withNodeLimitOptions(new Command("replay"))
    .description(
      "Replays recorded load at high speed against one real cluster per policy, and compares client latency and errors.",
    )
    .requiredOption(
      "--trace <file...>",
      "load traces in CSV or JSON, as exported by monitoring tools; several files act as separate tenants",
    )
    .option(repeatsOption, repeatsHelp)
    .option("--speed <times>", "how many times faster than recorded", numberIn(1, 864), 600)
    .option("--policies <names>", `comma-separated list of ${policyModes.join(", ")}`, "static,reactive,predictive")
    .option("--nodes <count>", "number of nodes, or an autoscaling range such as 2..6", "3")
    .option(
      "--ceiling <queries>",
      "capacity of each node in queries/s; with --node-cpu it only scales the load",
      numberIn(10, 100_000),
      120,
    )
    .option("--fill <share>", "peak total load as a fraction of total capacity", numberIn(0.01, 3), 0.6)
    .option("--hours <count>", "hours of the trace to measure", numberIn(0.1, 24 * 365), 48)
    .option("--warm-hours <count>", "hours of the trace to replay as warm-up", numberIn(0, 24 * 7), 12)
    .option("--past-days <count>", "days of the trace to write to FORESHARD_LOAD as history", numberIn(0, 30), 7)
    .option("--start-day <count>", "day of the trace on which the replay starts", numberIn(0, 10_000), 0)
    .option("--series <count>", "maximum number of series per trace", integerIn(1, 32), 4)
    .option("--fragments <count>", "fragments per series (default: 12 in total, at least 4 each)", integerIn(1, 64))
    .option("--regions <count>", "client groups per series, each in a different time zone", integerIn(1, 24), 4)
    .option("--lag-hours <count>", "time difference between adjacent regions", numberIn(0, 24), 6)
    .option("--replicas <count>", "replicas per fragment", integerIn(1, 9), 1)
    .option("--fragment-mib <size>", "size of each fragment", numberIn(0.1, 64), 4)
    .option("--copy-rate <MiB/s>", "maximum rate of fragment copies", integerIn(1, 10_000), 1)
    .option("--writes <share>", "fraction of queries that are writes", numberIn(0, 1), 0.1)
    .option("--seed <number>", "random seed of the workload", integerIn(0, 2 ** 31), 1)
    .option("--shuffle", "shuffle the hours of each trace, which makes the load unpredictable")
    .option("--splits", "allow the planner to split fragments")
    .option("--json", "print the results as JSON")
    .option("--report <file>", "write an HTML report with plots to this file")
    .option("--images <folder>", "write the plots to this folder as SVG files")
    .allowExcessArguments(false)
    .parse();
  const given = command.opts<Omit<ReplayOptions, "nodes" | "policies"> & { nodes: string; policies: string }>();
  const policies = given.policies.split(",");
  if (!policies.every((name): name is PolicyMode => policyModes.some((mode) => mode === name)))
    refuse(`--policies must be a comma-separated list of ${policyModes.join(", ")}, not ${given.policies}`);
  const range = nodeRangeOf(given.nodes, 1);
  if (given.replicas > (range.minNodes ?? range.nodes))
    refuse(`--replicas ${given.replicas} exceeds --nodes ${given.nodes}; use fewer replicas or more nodes`);
  return { ...given, ...range, policies };
}

/** Parses `--nodes`. `fewest` is the smallest fixed count. */
export function nodeRangeOf(text: string, fewest: number): Pick<ReplayOptions, "nodes" | "minNodes"> {
  const [, min, max] = /^(?:([1-9]\d*)\.\.)?(\d+)$/.exec(text) ?? [];
  const [nodes, minNodes] = [Number(max), min === undefined ? undefined : Number(min)];
  if (nodes >= fewest && nodes <= 16 && (minNodes ?? 0) < nodes) return { nodes, minNodes };
  return refuse(`--nodes must be a number from ${fewest} to 16, or a range such as 2..5, not ${text}`);
}

export function refuse(why: string): never {
  process.stderr.write(`CONFIG: ${why}\n`);
  process.exit(1);
}

/** Reads the traces and divides them into history, warm-up and measurement periods. */
export async function prepareReplay(choice: ReplayOptions): Promise<PreparedReplay> {
  const grids: OnGrid[] = [];
  for (const path of choice.trace) {
    const chosen = (await readTraces([path], repeatsOf(choice.repeats))).slice(0, choice.series);
    for (const { name, samples } of chosen) {
      const title = `${basename(path).replace(/\.csv$/, "")}/${name}`;
      grids.push({ ...onGrid(title, samples), weight: 1 / chosen.length });
    }
  }
  const used = choice.shuffle ? grids.map((grid, at) => shuffled(grid, choice.seed + at)) : grids;
  const lagMs = choice.lagHours * hourMs;
  const leadMs = choice.pastDays * 24 * hourMs + (choice.regions - 1) * lagMs;
  const fromMs = Math.max(choice.startDay * 24 * hourMs, leadMs);
  const toMs = fromMs + (choice.warmHours + choice.hours) * hourMs;
  for (const { name, intervalMs, values } of used)
    if (values.length * intervalMs < toMs)
      refuse(
        `${name} covers ${daysText(values.length * intervalMs)}, but ${daysText(toMs)} are needed; reduce --hours, --past-days or --start-day`,
      );
  const demand = createDemand(used, {
    fragmentsPerSeries: choice.fragments ?? Math.max(minFragments, Math.ceil(defaultFragments / used.length)),
    regions: choice.regions,
    lagMs,
    peakQps: choice.nodes * choice.ceiling * choice.fill,
    fromMs: fromMs - choice.pastDays * 24 * hourMs,
    toMs,
  });
  return {
    names: used.map(({ name }) => name),
    demand,
    options: optionsOf(choice, demand, fromMs),
    notes: [...used.flatMap(noteOf), ...speedNotes(choice)],
  };
}

function optionsOf(choice: ReplayOptions, demand: Demand, fromMs: number): TrialOptions {
  const { speed, nodes, minNodes, replicas, ceiling, seed } = choice;
  const sampleMs = minNodes === undefined ? sampleMsAt(speed) : scalingSampleMs(speed);
  return {
    ...nodeLimitsOf(choice),
    demand,
    nodes,
    minNodes,
    replicas,
    ceiling,
    writeShare: choice.writes,
    rows: Math.round((choice.fragmentMib * 1024 * 1024) / rowBytes),
    rowBytes,
    copyRate: choice.copyRate,
    seed,
    speed,
    sampleMs,
    fromMs,
    pastMs: (choice.pastDays * 24 * hourMs) / speed,
    warmMs: Math.ceil((choice.warmHours * hourMs) / speed / 1000) * 1000,
    judgedMs: Math.ceil((choice.hours * hourMs) / speed / 1000) * 1000,
    policy: {
      ...policyAt(sampleMs),
      splits: choice.splits === true,
      ...(minNodes === undefined ? {} : { scaling: { horizonMs: scalingHorizonAt(speed) } }),
      prices: { copyBytesPerSecond: choice.copyRate * 1024 * 1024 },
    },
  };
}

const rowBytes = 1024;
/** Planning more often is not worth the CPU time when everything shares two or three cores. */
const minRoundMs = 500;
/** With fewer fragments, no policy can balance the nodes. */
const defaultFragments = 12;
const minFragments = 4;

function sampleMsAt(speed: number): number {
  return Math.max(minSampleMs, Math.round(86_400_000 / samplesPerDay / speed));
}

/** Scales the planner's default times with the sample interval. Splits are off to keep the fragment count fixed. */
export function policyAt(sampleMs: number): Readonly<Record<string, unknown>> {
  const scale = sampleMs / defaultSampleMs;
  return {
    roundMs: Math.max(minRoundMs, Math.round(10_000 * scale)),
    horizonMs: Math.max(1000, Math.round(hourMs * scale)),
    coolDownMs: Math.round(600_000 * scale),
    splitCoolDownMs: Math.round(300_000 * scale),
    splits: false,
  };
}

function daysText(ms: number): string {
  return `${(ms / 24 / hourMs).toFixed(1)} days`;
}

function speedNotes({ minNodes, speed }: ReplayOptions): string[] {
  if (minNodes === undefined || speed <= maxSpeed) return [];
  return [
    `above --speed ${maxSpeed}, predictive scaling takes several days of the trace for one, and may hold a fixed size`,
  ];
}

function noteOf({ name, isByRow }: OnGrid): string[] {
  return isByRow ? [`more than a third of ${name} consists of gaps, which are skipped`] : [];
}
