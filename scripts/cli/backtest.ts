// Implements `foreshard backtest --trace FILE`, which runs the production planner and forecaster on a recorded trace
// against a simulated cluster. The run starts without history, so the first day is reported separately.

import { writeFile } from "node:fs/promises";
import { basename } from "node:path";
import type { Command } from "commander";
import {
  createDemand,
  type Demand,
  type DemandOptions,
  gapKinds,
  leadOf,
  onGrid,
  type Series,
  shuffled,
} from "../../actors/backtest/demand.js";
import { forecastSteps } from "../../actors/backtest/recorded-forecasts.js";
import { loadPerQuery, type RunShape } from "../../actors/backtest/run.js";
import { dayMs, type Outcome } from "../../actors/backtest/score.js";
import { defaultChangedShare } from "../../actors/backtest/simulated-cluster.js";
import { FaultError } from "../../cluster/client/index.js";
import { decodePolicy, type Policy } from "../../src/config/policy.js";
import { intervalOf } from "../../src/forecast/replay.js";
import { fault } from "../../src/kernel/fault.js";
import { type Comparison, compare } from "../backtest/compare.js";
import { type PolicyName, policyNames } from "../backtest/jobs.js";
import { reportPage } from "../backtest/report.js";
import { maxStaticNodes } from "../backtest/scaling-study.js";
import { scalingCharts, scalingHeads, scalingNotes, scalingRows } from "../backtest/scaling-table.js";
import { listArgument } from "./arguments.js";
import { scalingSettingsOf } from "./backtest-scaling.js";
import { type CalendarFlags, calendarFor, withCalendar } from "./calendar-options.js";
import { UsageError } from "./failure.js";
import { write, writeJson, writeTable } from "./output.js";
import { policyChange } from "./policy-fields.js";
import { startShare } from "./progress.js";
import { acting } from "./session.js";
import {
  type RecordedSeries,
  readTraces,
  repeatsHelp,
  repeatsOf,
  repeatsOption,
  seriesArgument,
} from "./trace-file.js";

interface Flags extends CalendarFlags {
  readonly trace?: string;
  readonly series?: string;
  readonly repeats?: string;
  readonly interval?: string;
  readonly gaps: string;
  readonly days: string;
  readonly nodes: string;
  readonly capacity: string;
  readonly fill: string;
  readonly policies: string;
  readonly set: readonly string[];
  readonly fragments?: string;
  readonly groups: string;
  readonly lag: string;
  readonly home: string;
  readonly replicas: string;
  readonly fragmentGib: string;
  readonly reads: string;
  readonly writes?: string;
  readonly changed: string;
  readonly window?: string;
  readonly shuffleDays?: string | true;
  readonly steady?: boolean;
  readonly json?: boolean;
  readonly report?: string;
}

const gib = 2 ** 30;
const defaultFragments = 48;
/** Moves take minutes, so shorter sampling intervals only slow the run down. Short traces are the exception. */
const defaultIntervalMs = 300_000;
const shortIntervalMs = 60_000;
const shortTraceMs = 2 * dayMs;
/**
 * A copy takes ten minutes at the default sizes, so planning every five minutes is almost as prompt as every minute.
 */
const defaultWindowMs = 300_000;

export function addBacktestCommand(program: Command): void {
  const command = program
    .command("backtest")
    .description(
      "replay a load trace (CSV or JSON from a monitoring tool) against a simulated cluster to compare policies",
    )
    .option("--trace <files>", "load trace; several comma-separated files are treated as tenants with equal shares")
    .option("--series <names>", "only these series, comma-separated")
    .option(repeatsOption, repeatsHelp)
    .option(
      "--interval <seconds>",
      "forecast step (default: the traces' finest interval, at least 300, or 60 for traces under two days)",
    )
    .option(
      "--gaps <kind>",
      `how to treat gaps (${gapKinds.join(", ")}): repeat the last value, assume no load, or omit the period`,
      "hold",
    )
    .option("--days <count>", "use only this many days from the start", "21")
    .option("--nodes <count>", "number of nodes", "6")
    .option("--capacity <qps>", "node capacity in queries per second; the trace is scaled to it", "2000")
    .option("--fill <share>", "peak load, with the work of followers, as a fraction of total capacity", "0.75")
    .option("--policies <names>", `policies to compare: ${policyNames.join(", ")}`, policyNames.join(","))
    .option("--set <change...>", "fields of the policy, such as risk=0.1 consolidation.act=true", [])
    .option("--fragments <count>", "fragments per series (default: 48 in total, at least 4 each)")
    .option("--groups <count>", "client groups of each series", "4")
    .option("--lag <hours>", "time offset between consecutive client groups, in hours", "0")
    .option("--home <share>", "share of each fragment's load that comes from one of the groups", "0.8")
    .option("--replicas <count>", "replicas per fragment", "3")
    .option("--fragment-gib <size>", "size of each replica in GiB", "10")
    .option("--reads <share>", "share of the load that any replica may serve", "0")
    .option("--writes <share>", "share of the load that is writes (default: half of what only primaries serve)")
    .option("--changed <share>", "share of the rows that is rewritten in a day", String(defaultChangedShare))
    .option("--window <seconds>", "planning and scoring interval (default: 300, at most one forecast step)")
    .option("--shuffle-days [seed]", "shuffle the hours to make the load unpredictable (default seed: 1)")
    .option("--steady", "hold every series at its mean, which should cause no moves")
    .option("--json", "machine-readable output")
    .option("--report <file>", "write an HTML report with plots");
  withCalendar(command).action(acting(backtest));
}

async function backtest(flags: Flags): Promise<void> {
  if (flags.trace === undefined) throw new UsageError("backtest needs --trace FILE: the recorded load");
  const names = policiesOf(flags.policies);
  const simulated = simulatedOf(flags);
  const { recorded, demandShape } = await recordedOf(flags.trace, flags);
  const windowMs = windowOf(flags, demandShape);
  const shape: RunShape = { ...simulated, windowMs };
  const policy = policyFor(demandShape, windowMs, flags.set);
  const scalingSettings = scalingSettingsOf(flags.set);
  const peakLoad = simulated.nodes * simulated.capacityQps * number("--fill", flags.fill, 0.01, 2, false);
  const peakQps = peakLoad / loadPerQuery(shape, policy);
  const demand = createDemand(recorded, demandShape, peakQps);
  refuseShort(demand, flags.trace);
  const progress = startShare(flags.json !== true, "backtest");
  const compared = await compare(
    { recorded, demandShape, peakQps, policy, shape },
    {
      names,
      isKnown: flags.steady === true,
      scales: names.length === policyNames.length && flags.steady !== true,
      plots: flags.report !== undefined,
      targetShare: scalingSettings.targetShare,
      told: progress.update,
    },
  ).finally(progress.end);
  const { outcomes, scaling } = compared;
  const notes = [...notesOf(compared), ...restNotes(outcomes, flags), ...scalingSettings.notes];
  const setting = settingOf(flags, demand, shape);
  const rows = outcomes.map(rowOf);
  if (flags.report !== undefined) {
    const { capacityQps } = shape;
    const more = scaling === undefined ? [] : scalingCharts(scaling, windowMs);
    await writeFile(flags.report, reportPage({ setting, heads, rows, notes, outcomes, windowMs, capacityQps, more }));
  }
  if (flags.json === true) {
    const policies = outcomes.map(({ course: _course, ...rest }) => rest);
    const plain = scaling?.rows.map(({ nodes: _nodes, ...rest }) => rest);
    return writeJson({ setting, policies, notes, scaling: plain });
  }
  await write(`${setting}\n\n`);
  await writeTable(heads, rows);
  for (const text of notes) await write(`${text}\n`);
  if (scaling === undefined) return;
  await write("\nThe same load with autoscaling:\n");
  await writeTable(scalingHeads, scalingRows(scaling));
  for (const text of scalingNotes(scaling)) await write(`${text}\n`);
}

function simulatedOf(flags: Flags): Omit<RunShape, "windowMs"> {
  return {
    nodes: number("--nodes", flags.nodes, 1, 1000, true),
    capacityQps: number("--capacity", flags.capacity, 1e-3, 1e9, false),
    replicas: number("--replicas", flags.replicas, 1, 9, true),
    fragmentBytes: number("--fragment-gib", flags.fragmentGib, 0, 1e6, false) * gib,
    spreadShare: number("--reads", flags.reads, 0, 1, false),
    changedShare: number("--changed", flags.changed, 0, 1, false),
    ...(flags.writes === undefined ? {} : { writeShare: number("--writes", flags.writes, 0, 1, false) }),
  };
}

function settingOf(flags: Flags, demand: Demand, shape: RunShape): string {
  const files = listArgument(flags.trace ?? "").map((path) => basename(path));
  const special = `${flags.shuffleDays === undefined ? "" : ", hours shuffled"}${flags.steady === true ? ", steady" : ""}`;
  return [
    `${files.join(", ")}: ${demand.series.length} series on ${demand.fragments} fragments, ${demand.parts.length} client groups ${flags.lag} h apart`,
    `${shape.nodes} nodes of ${shape.capacityQps} queries/s, peak at ${flags.fill} of capacity, ${shape.replicas} replicas of ${flags.fragmentGib} GiB`,
    `${((demand.slots * demand.intervalMs) / dayMs).toFixed(1)} days in slots of ${demand.intervalMs / 1000} s and windows of ${shape.windowMs / 1000} s${special}`,
  ].join("; ");
}

const heads = [
  "POLICY",
  "VIOLATIONS",
  "FIRST DAY",
  "P99 MS",
  "REFUSED %",
  "COPIES",
  "HAND-OVERS",
  "SPLITS",
  "MERGES",
  "GIB MOVED",
  "MOST/ROUND %",
  "HASTY",
  "NODE-HOURS",
] as const;

function rowOf(outcome: Outcome): string[] {
  return [
    outcome.policy,
    String(outcome.violations),
    String(outcome.firstDayViolations),
    outcome.p99Ms.toFixed(1),
    (outcome.refusedShare * 100).toFixed(3),
    String(outcome.copies),
    String(outcome.handOvers),
    String(outcome.splits),
    String(outcome.merges),
    (outcome.bytes / gib).toFixed(0),
    (outcome.mostMovedShare * 100).toFixed(1),
    String(outcome.hasty),
    outcome.nodeHours.toFixed(0),
  ];
}

/** A series with its native sampling interval. Series from the same trace share that trace's weight. */
interface Named extends RecordedSeries {
  readonly ownMs: number;
}

async function recordedOf(
  paths: string,
  flags: Flags,
): Promise<{ readonly recorded: readonly Series[]; readonly demandShape: DemandOptions }> {
  const chosen = await seriesOf(listArgument(paths), flags);
  const intervalMs =
    flags.interval === undefined
      ? Math.max(minInterval(chosen), Math.min(...chosen.map(({ ownMs }) => ownMs)))
      : number("--interval", flags.interval, 1, 86_400, true) * 1000;
  const demandShape: DemandOptions = {
    intervalMs,
    fragmentsPerSeries:
      flags.fragments === undefined
        ? Math.max(4, Math.ceil(defaultFragments / chosen.length))
        : number("--fragments", flags.fragments, 1, 1024, true),
    groupsPerSeries: number("--groups", flags.groups, 1, 64, true),
    lagMs: number("--lag", flags.lag, 0, 24, false) * 3_600_000,
    homeShare: number("--home", flags.home, 0, 1, false),
  };
  const gaps = gapKinds.find((kind) => kind === flags.gaps);
  if (gaps === undefined)
    throw new UsageError(`--gaps must be one of ${gapKinds.join(", ")}, not ${JSON.stringify(flags.gaps)}`);
  const daysSlots = Math.ceil((number("--days", flags.days, 0.1, 36_600, false) * dayMs) / intervalMs);
  const seed = flags.shuffleDays === undefined ? undefined : seedOf(flags.shuffleDays);
  if (flags.calendar !== undefined && (seed !== undefined || gaps === "skip"))
    throw new UsageError("--shuffle-days and --gaps skip move the load to other dates; leave them out, or --calendar");
  const calendar = await calendarFor(flags, chosen);
  const recorded = chosen.map(({ name, samples, ownMs, path }, at) => {
    const dated = calendar && { calendar, startMs: samples.timesMs[0] ?? 0 };
    const weight = 1 / chosen.filter((other) => other.path === path).length;
    const grid = { ...onGrid(name, samples, ownMs, intervalMs, gaps, daysSlots + leadOf(demandShape)), weight, dated };
    if (flags.steady === true) return { ...grid, values: grid.values.map(() => 1) };
    return seed === undefined ? grid : shuffled(grid, intervalMs, seed + at);
  });
  return { recorded, demandShape };
}

function minInterval(chosen: readonly Named[]): number {
  const spans = chosen.map(({ samples: { timesMs } }) => (timesMs.at(-1) ?? 0) - (timesMs[0] ?? 0));
  return Math.min(...spans) < shortTraceMs ? shortIntervalMs : defaultIntervalMs;
}

function refuseShort({ slots, leadSlots }: Demand, paths: string): void {
  if (slots >= 2 * forecastSteps) return;
  const why = `the series overlap too little for a backtest; at least ${2 * forecastSteps} steps are needed after a lag of ${leadSlots}`;
  throw new FaultError(fault("BAD_DOCUMENT", `${paths}: ${why}`));
}

function seedOf(given: string | true): number {
  return given === true ? 1 : number("--shuffle-days", given, 0, 1e9, true);
}

async function seriesOf(paths: readonly string[], { series, repeats }: Flags): Promise<readonly Named[]> {
  const chosen = series === undefined ? {} : { series: seriesArgument(series) };
  const recorded = await readTraces(paths, { ...chosen, ...repeatsOf(repeats) });
  return recorded.map((one) => {
    const ownMs = intervalOf(one.samples, Number.POSITIVE_INFINITY);
    if (ownMs !== undefined) return { ...one, ownMs };
    const why = `series ${JSON.stringify(one.name)} has fewer than two samples`;
    throw new FaultError(fault("BAD_DOCUMENT", `${one.path}: ${why}`));
  });
}

function windowOf({ window }: Flags, { intervalMs }: DemandOptions): number {
  if (window === undefined) return Math.min(defaultWindowMs, intervalMs);
  return Math.min(intervalMs, number("--window", window, 1, 3600, false) * 1000);
}

/**
 * The default policy, with planning interval and horizon adapted to the trace. Only the first half of the forecast is
 * used: with steps this long, the second half is too uncertain to justify moves.
 */
function policyFor({ intervalMs }: DemandOptions, windowMs: number, changes: readonly string[]): Policy {
  const base = decodePolicy({ roundMs: windowMs, horizonMs: Math.min(dayMs, (forecastSteps / 2) * intervalMs) });
  if (!base.ok) throw new FaultError(base.fault);
  const decoded = decodePolicy(changes.length === 0 ? {} : policyChange(changes), base.value);
  if (!decoded.ok) throw new FaultError(decoded.fault);
  return decoded.value;
}

function notesOf({ outcomes, peak }: Comparison): string[] {
  const by = new Map(outcomes.map((outcome) => [outcome.policy, outcome]));
  const [reactive, predictive, oracle] = [by.get("reactive"), by.get("predictive"), by.get("oracle")];
  if (predictive === undefined) return [];
  const notes: string[] = [];
  const fewer = (one: number, other: number): string =>
    other === 0 ? "-" : `${((1 - one / other) * 100).toFixed(1)} %`;
  if (reactive !== undefined)
    notes.push(
      `predictive against reactive: ${fewer(predictive.violations, reactive.violations)} fewer violations; after the first day ${fewer(laterOf(predictive), laterOf(reactive))} fewer (${laterOf(predictive)} against ${laterOf(reactive)})`,
    );
  if (oracle !== undefined) {
    const times =
      oracle.violations === 0 ? "" : `, ${(predictive.violations / oracle.violations).toFixed(2)} times as many`;
    notes.push(`predictive against the oracle: ${predictive.violations} against ${oracle.violations}${times}`);
  }
  notes.push(
    peak === undefined
      ? `static has more violations even with ${maxStaticNodes} nodes`
      : `static needs ${peak.nodes} nodes for as few violations: ${peak.nodeHours.toFixed(0)} node-hours, of which predictive takes ${((100 * predictive.nodeHours) / peak.nodeHours).toFixed(0)} %`,
  );
  return notes;
}

/** For a steady load, reports how many moves and splits each policy started after the first day. */
function restNotes(outcomes: readonly Outcome[], { steady }: Flags): string[] {
  if (steady !== true) return [];
  const later = outcomes.map(({ policy, begun }) => `${policy} ${begun.filter(({ atMs }) => atMs >= dayMs).length}`);
  return [`moves and splits started after the first day: ${later.join(", ")}`];
}

function laterOf({ violations, firstDayViolations }: Outcome): number {
  return violations - firstDayViolations;
}

function policiesOf(text: string): readonly PolicyName[] {
  const given = listArgument(text);
  const unknown = given.find((name) => !policyNames.some((known) => known === name));
  if (unknown !== undefined || given.length === 0)
    throw new UsageError(`--policies accepts ${policyNames.join(", ")}, not ${JSON.stringify(unknown ?? text)}`);
  return policyNames.filter((name) => given.includes(name));
}

function number(name: string, text: string, min: number, max: number, isWhole: boolean): number {
  const value = Number(text);
  if (text.trim() !== "" && value >= min && value <= max && (!isWhole || Number.isInteger(value))) return value;
  throw new UsageError(
    `${name} must be a ${isWhole ? "whole " : ""}number from ${min} to ${max}, not ${JSON.stringify(text)}`,
  );
}
