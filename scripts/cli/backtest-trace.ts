// Reads the subject of `foreshard backtest --trace` from files, and scales it to the simulated cluster.

import { basename } from "node:path";
import {
  createDemand,
  type Demand,
  type DemandOptions,
  leadOf,
  meanOf,
  type Series,
  shuffled,
  totalLoad,
} from "../../actors/backtest/demand.js";
import { defaultStepMs } from "../../actors/backtest/nodes/model.js";
import { forecastSteps } from "../../actors/backtest/recorded-forecasts.js";
import { loadPerQuery, type RunShape } from "../../actors/backtest/run.js";
import { FaultError } from "../../cluster/client/index.js";
import { textOr } from "../../cluster/platform/text-file.js";
import { decodePolicy, type Policy } from "../../src/base/config/policy.js";
import { fault } from "../../src/base/kernel/fault.js";
import { formatDuration } from "../../src/base/text/duration.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import { intervalOf } from "../../src/prediction/forecast/replay.js";
import { align } from "../../src/prediction/recorded/align.js";
import { joinPieces } from "../../src/prediction/recorded/pieces.js";
import { isCounter } from "../../src/prediction/recorded/trace-builder.js";
import type { Trial } from "../backtest/jobs.js";
import { listArgument } from "./arguments.js";
import {
  clusterFlagsOf,
  daysOf,
  defaultCluster,
  type Flags,
  gapsOf,
  gib,
  number,
  optionalNumber,
} from "./backtest-flags.js";
import type { Subject } from "./backtest-scaling.js";
import { calendarFor } from "./calendar-options.js";
import { UsageError } from "./failure.js";
import { policyChange } from "./policy-fields.js";
import { type RecordedSeries, readTraces, repeatsOf, seriesArgument } from "./trace-file.js";

const defaultFragments = 48;
/** Moves take minutes, so shorter sampling intervals only slow the run down. Short traces are the exception. */
const defaultIntervalMs = 300_000;
const shortIntervalMs = 60_000;
const maxIntervalMs = 3_600_000;
const shortTraceMs = 2 * dayMs;
/**
 * A copy takes ten minutes at the default sizes, so planning every five minutes is almost as prompt as every minute.
 */
const defaultWindowMs = 300_000;

/** `trial` is the input of the placement backtest. */
export async function traceSubject(paths: string, flags: Flags): Promise<{ subject: Subject; trial: Trial }> {
  const simulated = simulatedOf(flags);
  const { nodes, capacityQps, replicas, fragmentBytes } = simulated;
  const { recorded, demandShape, startMs, ...rest } = await recordedOf(paths, flags);
  const shape: RunShape = { ...simulated, windowMs: windowOf(flags, demandShape) };
  const policy = policyFor(demandShape, shape.windowMs, flags.set);
  const nodeQps = capacityQps / loadPerQuery(shape, policy);
  const peakQps = nodes * nodeQps * number("--fill", flags.fill, 0.01, 2, false);
  const demand = createDemand(recorded, demandShape, peakQps);
  refuseShort(demand, paths);
  const subject: Subject = {
    ...{ ...rest, nodes, replicas },
    setting: settingOf(flags, demand, shape),
    startMs: startMs + demand.leadSlots * demand.intervalMs,
    load: inSteps(totalLoad(demand), demand.intervalMs).map((queries) => queries / nodeQps),
    fullShare: policy.fullShare,
    bytes: demand.fragments * Math.min(replicas, nodes) * fragmentBytes,
  };
  return { subject, trial: { recorded, demandShape, peakQps, policy, shape } };
}

/** Repeats or averages slots to get the steps of the node-count backtest. */
function inSteps(values: Float64Array, intervalMs: number): Float64Array {
  const slotAt = (step: number): number => Math.floor((step * defaultStepMs) / intervalMs);
  return Float64Array.from({ length: Math.ceil((values.length * intervalMs) / defaultStepMs) }, (_, step) =>
    meanOf(values.subarray(slotAt(step), Math.max(slotAt(step) + 1, slotAt(step + 1)))),
  );
}

function simulatedOf(flags: Flags): Omit<RunShape, "windowMs"> {
  return {
    ...clusterFlagsOf(flags, defaultCluster),
    fragmentBytes: number("--fragment-gib", flags.fragmentGib, 0, 1e6, false) * gib,
    spreadShare: number("--reads", flags.reads, 0, 1, false),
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

interface Recorded extends Pick<Subject, "startMs" | "unknownShare" | "doubt" | "calendar" | "notes"> {
  readonly recorded: readonly Series[];
  readonly demandShape: DemandOptions;
}

async function recordedOf(paths: string, flags: Flags): Promise<Recorded> {
  const gaps = gapsOf(flags);
  const seed = flags.shuffleDays === undefined ? undefined : seedOf(flags.shuffleDays);
  if (flags.calendar !== undefined && (seed !== undefined || gaps === "skip"))
    throw new UsageError("--shuffle-days and --gaps skip move the load to other dates; leave them out, or --calendar");
  const selection = flags.series === undefined ? {} : { series: seriesArgument(flags.series) };
  const pieces = await readTraces(listArgument(paths), { ...selection, ...repeatsOf(flags.repeats) });
  const chosen = joinPieces(pieces);
  const demandShape = demandShapeOf(chosen, flags);
  const { intervalMs } = demandShape;
  const maxSlots = Math.ceil((daysOf(flags) * dayMs) / intervalMs) + leadOf(demandShape);
  const { series, startMs, unknownShare, notes } = textOr(align(chosen, { intervalMs, gaps, maxSlots }), paths);
  const calendar = await calendarFor(flags, chosen);
  const means = new Map<string, number>();
  for (const { path, values } of series) means.set(path, (means.get(path) ?? 0) + meanOf(values));
  const isJoined = chosen.length < pieces.length;
  const isEqualized = means.size > 1 && !isJoined && flags.keepSizes !== true;
  const largest = Math.max(...means.values());
  const recorded = series.map(({ name, path, values }, at): Series => {
    const factor = isEqualized ? largest / (means.get(path) || largest) : 1;
    const one = { name, values: values.map((value) => factor * value), dated: calendar && { calendar, startMs } };
    if (flags.steady === true) one.values.fill(meanOf(one.values));
    return seed === undefined ? one : shuffled(one, intervalMs, seed + at);
  });
  const more = [
    isJoined && "series of the same name in several files were joined, as pieces of one export",
    isEqualized && "each file was scaled to the same mean load; --keep-sizes keeps the recorded sizes",
    intervalMs > defaultStepMs &&
      `the load is constant for ${formatDuration(intervalMs)} at a time, which hides shorter peaks and makes changes abrupt; export five-minute samples if you can`,
  ];
  return {
    recorded,
    demandShape,
    startMs,
    unknownShare,
    doubt: doubtOf(pieces, intervalMs),
    calendar,
    notes: [...notes, ...more.filter((text) => text !== false)],
  };
}

function doubtOf(pieces: readonly RecordedSeries[], intervalMs: number): string | undefined {
  const counter = pieces.find(({ samples }) => isCounter(samples));
  if (counter !== undefined)
    return `the series ${JSON.stringify(counter.name)} never decreases, so it looks like a cumulative counter instead of a load. Export its rate, such as rate(requests_total[5m])`;
  if (pieces.every(({ samples: { values } }) => values.every((value) => value === values[0])))
    return "the values never change, so they look like a setting or a limit instead of a load. Export the rate of requests";
  return intervalMs > maxIntervalMs
    ? `samples of ${formatDuration(intervalMs)} hide the peaks of a day. Export five-minute samples, or at most hourly ones`
    : undefined;
}

function demandShapeOf(chosen: readonly RecordedSeries[], flags: Flags): DemandOptions {
  const seconds = optionalNumber("--interval", flags.interval, 1, 86_400, true);
  return {
    intervalMs: seconds === undefined ? intervalFor(chosen) : seconds * 1000,
    fragmentsPerSeries:
      optionalNumber("--fragments", flags.fragments, 1, 1024, true) ??
      Math.max(4, Math.ceil(defaultFragments / chosen.length)),
    groupsPerSeries: number("--groups", flags.groups, 1, 64, true),
    lagMs: number("--lag", flags.lag, 0, 24, false) * 3_600_000,
    homeShare: number("--home", flags.home, 0, 1, false),
    isStepped: true,
  };
}

function intervalFor(chosen: readonly RecordedSeries[]): number {
  const ends = chosen.map(({ samples: { timesMs } }) => [timesMs[0] ?? 0, timesMs.at(-1) ?? 0] as const);
  const spanMs = Math.max(...ends.map(([, last]) => last)) - Math.min(...ends.map(([first]) => first));
  const finestMs = Math.min(...chosen.flatMap(({ samples }) => intervalOf(samples, Number.POSITIVE_INFINITY) ?? []));
  return Math.max(finestMs, spanMs < shortTraceMs ? shortIntervalMs : defaultIntervalMs);
}

function refuseShort({ slots, intervalMs }: Demand, paths: string): void {
  if (slots >= 2 * forecastSteps) return;
  const why = `the trace is too short for a backtest, which needs ${2 * forecastSteps} steps of ${formatDuration(intervalMs)} but has ${slots}: export a longer period, or change --days, --interval or --lag`;
  throw new FaultError(fault("BAD_DOCUMENT", `${paths}: ${why}`));
}

function seedOf(given: string | true): number {
  return given === true ? 1 : number("--shuffle-days", given, 0, 1e9, true);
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
