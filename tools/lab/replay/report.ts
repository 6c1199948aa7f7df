// Scores each policy of a replay and writes tables, JSON and plots. Windows in which the load generator lagged are
// reported but not scored.

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { MoveInfo } from "../../../cluster/client/index.js";
import { type Band, chart, type Line, type Marks, standalone } from "../../../scripts/plot/chart.js";
import { plotPage, policyColours } from "../../../scripts/plot/page.js";
import { printProgress, printResults } from "../live/figures.js";
import { type Meter, windowMs } from "./meter.js";
import type { PreparedReplay, ReplayOptions } from "./options.js";
import type { TrialOptions, TrialResult } from "./trial.js";

type Score = ReturnType<typeof scoreOf>;

/** Node-hours are measured in the trace's time. */
export function scoreOf(result: TrialResult, { warmMs, rows, rowBytes, speed }: TrialOptions) {
  const windows = result.meter.windows().slice(warmMs / windowMs);
  const { queries, refused, failed, p99Ms } = result.meter.since(warmMs / windowMs);
  const moves = movesIn(result, warmMs);
  const polls = result.snapshots.filter(({ elapsedMs }) => elapsedMs > warmMs);
  const counts = polls.map(({ running }) => running);
  const nodeMs = polls.reduce(
    (all, { elapsedMs, running }, at) => all + running * (elapsedMs - (polls[at - 1]?.elapsedMs ?? warmMs)),
    0,
  );
  const copies = moves.filter(({ strategy }) => strategy !== "leader-only").length;
  return {
    policy: result.mode,
    judged: windows.filter(({ isLate }) => !isLate).length,
    late: windows.filter(({ isLate }) => isLate).length,
    violated: windows.filter(({ isViolated }) => isViolated).length,
    withRefusals: windows.filter(({ isLate, refused, failed }) => !isLate && refused + failed > 0).length,
    ...{ queries, refused, failed, p99Ms },
    nodeHours: (nodeMs * speed) / 3_600_000,
    fewestNodes: Math.min(...counts),
    mostNodes: Math.max(...counts),
    moves: moves.length,
    copiedMiB: (copies * rows * rowBytes) / 2 ** 20,
    forecasterCpu: result.forecasterCpu,
    leaderCpu: result.leaderCpu,
    series: result.series,
    doubted: result.doubted,
  };
}

function movesIn({ moves, beganAtMs }: TrialResult, warmMs: number): readonly MoveInfo[] {
  return moves.filter(({ startedMs }) => startedMs - beganAtMs >= warmMs);
}

export function printScores(choice: ReplayOptions, staged: PreparedReplay, results: readonly TrialResult[]): void {
  const scores = results.map((result) => scoreOf(result, staged.options));
  const fewer = fewerThanReactive(scores);
  printResults(choice.json === true, heads, scores.map(cellsOf), {
    traces: staged.names,
    choice: { ...choice, leastNodes: choice.minNodes, trace: undefined, traces: choice.trace.length },
    scores,
    fewerThanReactive: fewer ?? null,
    moves: results.map(({ mode, moves, beganAtMs }) => ({
      policy: mode,
      moves: moves.map((move) => line(move, beganAtMs)),
    })),
    violations: results.map(({ mode, meter }) => ({ policy: mode, windows: violationsOf(meter, staged.options) })),
  });
  if (choice.json) return;
  printProgress("a violation is a 1 s window in which clients saw a p99 above 50 ms, a rejection or a failure");
  printProgress("copied: data moves multiplied by the fragment size; CPU: fraction of one core");
  if (fewer !== undefined && choice.minNodes === undefined)
    printProgress(
      `predictive has ${(fewer * 100).toFixed(0)} % fewer violations than reactive with the same nodes (target: 80 %)`,
    );
  const unready = scores.find(({ doubted, series }) => doubted > 0 || series === 0);
  if (unready !== undefined)
    printProgress(
      `when the measurement of ${unready.policy} began, ${unready.doubted} of ${unready.series} series had no trusted forecast yet`,
    );
}

/** Lists the windows that missed the latency objective, in seconds since the load started. */
function violationsOf(meter: Meter, { warmMs }: TrialOptions) {
  return meter
    .windows()
    .flatMap(({ isViolated, queries, refused, failed, p99Ms }, second) =>
      isViolated && second * windowMs >= warmMs ? [{ second, queries, refused, failed, p99Ms: Math.round(p99Ms) }] : [],
    );
}

function line(
  { fragment, strategy, from, to, startedMs, endedMs, cause, why, outcome, verdict }: MoveInfo,
  beganAtMs: number,
) {
  const tookMs = endedMs === undefined ? null : endedMs - startedMs;
  return { atMs: startedMs - beganAtMs, tookMs, fragment, strategy, from, to, cause, why, outcome, verdict };
}

function fewerThanReactive(scores: readonly Score[]): number | undefined {
  const [reactive, predictive] = ["reactive", "predictive"].map((name) => scores.find(({ policy }) => policy === name));
  if (reactive === undefined || predictive === undefined || reactive.violated === 0) return undefined;
  // Compare rates, because generator lag may leave the runs with different numbers of scored windows.
  return 1 - predictive.violated / predictive.judged / (reactive.violated / reactive.judged);
}

const heads = [
  "policy",
  "violated",
  "with rejections",
  "queries",
  "rejected",
  "failed",
  "p99",
  "node-hours",
  "moves",
  "copied",
  "forecaster",
  "leader",
  "excluded: generator late",
];

function cellsOf(score: Score): (string | number)[] {
  const percent = (share: number): string => `${(share * 100).toFixed(1)} %`;
  return [
    score.policy,
    `${score.violated} of ${score.judged}`,
    score.withRefusals,
    score.queries,
    score.refused,
    score.failed,
    `${score.p99Ms.toFixed(1)} ms`,
    `${Math.round(score.nodeHours)} (${score.fewestNodes === score.mostNodes ? "" : `${score.fewestNodes} to `}${score.mostNodes} nodes)`,
    score.moves,
    `${score.copiedMiB.toFixed(1)} MiB`,
    percent(score.forecasterCpu),
    percent(score.leaderCpu),
    score.late,
  ];
}

export async function writePlots(
  choice: ReplayOptions,
  staged: PreparedReplay,
  results: readonly TrialResult[],
): Promise<void> {
  if (choice.report === undefined && choice.images === undefined) return;
  const plots = plotsOf(choice, staged, results);
  if (choice.images !== undefined) {
    await mkdir(choice.images, { recursive: true });
    for (const { name, svg } of plots) await writeFile(join(choice.images, `${name}.svg`), standalone(svg));
    printProgress(`plots: ${choice.images}`);
  }
  if (choice.report === undefined) return;
  const scores = results.map((result) => scoreOf(result, staged.options));
  const page = plotPage({
    title: `Replay of ${staged.names.join(", ")}`,
    setting: settingText(choice, staged),
    heads,
    rows: scores.map((score) => cellsOf(score).map(String)),
    notes: [
      "A violation is a 1 s window in which clients saw a p99 above 50 ms, a rejection or a failure.",
      ...staged.notes,
    ],
    charts: plots.map(({ svg }) => svg),
  });
  await writeFile(choice.report, page);
  printProgress(`report: ${choice.report}`);
}

function settingText(
  { nodes, ceiling, fill, regions, lagHours, replicas, pastDays }: ReplayOptions,
  { names, demand, options }: PreparedReplay,
): string {
  const fragments = demand.streams.length / names.length;
  return `${nodes} nodes with a capacity of ${ceiling} queries per second each; peak load ${Math.round(fill * 100)} % of the total; ${fragments} fragments per series in ${replicas} ${replicas === 1 ? "copy" : "copies"}; ${regions} client groups ${lagHours} hours apart; ${options.speed} times real time; ${pastDays} days of load history.`;
}

interface Plot {
  readonly name: string;
  readonly svg: string;
}

function plotsOf(choice: ReplayOptions, { options }: PreparedReplay, results: readonly TrialResult[]): Plot[] {
  const total = (options.warmMs + options.judgedMs) / windowMs;
  const hours = (seconds: number): string => `${((seconds * windowMs * options.speed) / 3_600_000).toFixed(0)} h`;
  const ends = { from: "0 h", to: hours(total) };
  return results.flatMap((result) => {
    const windows = result.meter.windows();
    const colour = policyColours[result.mode] ?? "#444444";
    const at = (ms: number): number => ms / (options.warmMs + options.judgedMs);
    const marks: Marks[] = [
      { name: "moves", colour: "#2c8a3c", at: result.moves.map(({ startedMs }) => at(startedMs - result.beganAtMs)) },
      {
        name: "violations",
        colour: "#c22222",
        at: windows.flatMap(({ isViolated }, second) => (isViolated ? [at((second + 0.5) * windowMs)] : [])),
      },
    ];
    const asked: Line = { name: "offered", colour, values: windows.map(({ queries }) => queries) };
    const forecastBand = bandOf(result, total);
    const load = chart({
      title: `${result.mode}: queries of all clients`,
      unit: "per second",
      lines: [asked],
      bands: [forecastBand],
      marks,
      level: { name: "total capacity", value: choice.nodes * choice.ceiling },
      ...ends,
    });
    const nodes = chart({
      title: `${result.mode}: load of each node`,
      unit: "utilisation",
      lines: nodeLines(result, total, choice.ceiling),
      marks,
      level: { name: "capacity", value: 1 },
      ...ends,
    });
    const slow = chart({
      title: `${result.mode}: p99 latency`,
      unit: "ms",
      lines: [{ name: "p99", colour, values: windows.map(({ p99Ms }) => p99Ms) }],
      level: { name: "limit", value: 50 },
      top: 150,
      ...ends,
    });
    return [
      { name: `${result.mode}-load`, svg: load },
      { name: `${result.mode}-nodes`, svg: nodes },
      { name: `${result.mode}-p99`, svg: slow },
    ];
  });
}

/** Steps ahead for which the forecast is drawn. */
const stepAhead = 4;

/** The forecast interval for each second, as predicted five short-horizon steps earlier. */
function bandOf({ snapshots, beganAtMs }: TrialResult, seconds: number): Band {
  const low = new Float64Array(seconds).fill(Number.NaN);
  const high = new Float64Array(seconds).fill(Number.NaN);
  for (const { forecast } of snapshots) {
    const step = forecast?.total.steps[stepAhead];
    if (forecast === undefined || step === undefined) continue;
    const fromMs = forecast.total.atMs + stepAhead * forecast.stepMs - beganAtMs;
    const first = Math.round(fromMs / windowMs);
    for (let at = Math.max(0, first); at < Math.min(seconds, first + Math.ceil(forecast.stepMs / windowMs)); at++) {
      low[at] = step[1] ?? Number.NaN;
      high[at] = step.at(-2) ?? Number.NaN;
    }
  }
  return { name: "forecast, 5 to 95 %", colour: "#5b8def", low, high };
}

const nodeColours = ["#1a6fc2", "#c2571a", "#2c8a3c", "#8a5fb0", "#b8860b", "#444444"];

/** Offered load on each node's primaries, relative to its capacity. */
function nodeLines({ snapshots }: TrialResult, seconds: number, ceiling: number): Line[] {
  const names = [...new Set(snapshots.flatMap(({ loads }) => [...loads.keys()]))].sort();
  return names.map((name, at) => {
    const values = new Float64Array(seconds).fill(Number.NaN);
    for (const { elapsedMs, loads } of snapshots) {
      const second = Math.min(seconds - 1, Math.floor(elapsedMs / windowMs));
      values[second] = (loads.get(name) ?? 0) / ceiling;
    }
    for (let second = 1; second < seconds; second++)
      if (Number.isNaN(values[second] ?? 0)) values[second] = values[second - 1] ?? Number.NaN;
    return { name, colour: nodeColours[at % nodeColours.length] ?? "#444444", values };
  });
}
