// Presents a study of node counts as JSON rows, a table, notes and charts.

import { hourMs, type NodeRun, type Scenario } from "../../actors/backtest/nodes/model.js";
import { percent } from "../../actors/backtest/nodes/recommendation.js";
import { reactiveFullShare, type Tuned } from "../../actors/backtest/nodes/rivals.js";
import { type Frontiers, overloadShareOf, type Study } from "../../actors/backtest/nodes/study.js";
import { formatDuration } from "../../src/base/text/duration.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import { chart } from "../plot/chart.js";
import { policyColours } from "../plot/page.js";
import { scatter } from "../plot/scatter.js";

export interface ScalingRow {
  readonly name: string;
  readonly label: string;
  readonly violations: number;
  readonly windows: number;
  readonly overloadShare: number;
  readonly nodeHours: number;
  readonly bytes: number;
  readonly fewest: number;
  readonly highest: number;
  readonly changesADay: number;
  /** Mean node count for each hour of the day, with hour 0 at the start of the trace. */
  readonly byHour: readonly number[];
}

export const lowerBound = "lower bound";

/** The fixed cluster is first. `storedBytes` is the size of all replicas. */
export function scalingRowsOf(study: Study, storedBytes: number, fullShare: number): ScalingRow[] {
  const { scenario, reactive, kubernetes } = study;
  const row = (name: string, label: string, run: NodeRun): ScalingRow => ({
    name,
    label,
    violations: run.violations,
    windows: run.nodes.length,
    overloadShare: overloadShareOf(run),
    nodeHours: run.nodeHours,
    bytes: run.copiedShare * storedBytes,
    fewest: Math.floor(run.nodes.reduce((min, count) => Math.min(min, count))),
    highest: Math.ceil(run.nodes.reduce((max, count) => Math.max(max, count))),
    changesADay: (run.resizes * dayMs) / (run.nodes.length * scenario.stepMs),
    byHour: byHourOf(run, scenario),
  });
  return [
    row("static", "cheapest fixed", study.fixed),
    row(`reactive at ${targetOf(reactive, fullShare)}`, `Kubernetes at ${targetOf(reactive, fullShare)}`, reactive.run),
    row(`reactive at ${targetOf(kubernetes, rivalShareOf(fullShare))}, tuned`, "Kubernetes, tuned", kubernetes.run),
    row("timetable", "timetable, tuned", study.timetable.run),
    row("predictive", "predictive", study.predictive),
    row("oracle", "optimum", study.optimum),
    row(lowerBound, lowerBound, study.lowerBound),
  ];
}

/** As a share of the whole capacity, of which the study knows only `fullShare`. */
function targetOf({ target }: Tuned, fullShare: number): string {
  return `${Math.round(100 * target * fullShare)} %`;
}

function rivalShareOf(fullShare: number): number {
  return Math.max(fullShare, reactiveFullShare);
}

function byHourOf({ nodes }: NodeRun, { stepMs, learningSteps }: Scenario): number[] {
  return Array.from({ length: 24 }, (_, hour) => {
    const own = nodes.filter((_, at) => Math.floor(((learningSteps + at) * stepMs) / hourMs) % 24 === hour);
    return own.reduce((sum, count) => sum + count, 0) / Math.max(1, own.length);
  });
}

export const scalingHeads = [
  ...["NODE COUNT", "NODES", "NODE-HOURS", "OF FIXED %"],
  ...["VIOLATIONS", "OVERLOADED %", "CHANGES/DAY", "GIB MOVED"],
];

export function scalingCells(rows: readonly ScalingRow[]): string[][] {
  return rows.map(({ name, label, fewest, highest, violations, overloadShare, nodeHours, changesADay, bytes }) => [
    label,
    fewest === highest ? String(fewest) : `${fewest} to ${highest}`,
    nodeHours.toFixed(0),
    ((100 * nodeHours) / (rows[0]?.nodeHours ?? nodeHours)).toFixed(0),
    String(violations),
    (100 * overloadShare).toFixed(2),
    changesADay.toFixed(1),
    name === lowerBound ? "-" : (bytes / 2 ** 30).toFixed(0),
  ]);
}

export function scalingNotes({ scenario, kubernetes, timetable }: Study, fullShare: number): string[] {
  const { load, learningSteps, stepMs, budget, resize, stored, initialNodes } = scenario;
  const days = (steps: number): string => ((steps * stepMs) / dayMs).toFixed(1);
  const first =
    resize.firstMoveMs > resize.moveMs
      ? ` (${formatDuration(resize.startMs + resize.firstMoveMs)} the first time)`
      : "";
  const full = stored?.findIndex((disks) => disks > initialNodes) ?? -1;
  return [
    `${days(load.length - learningSteps)} days are scored, after ${days(learningSteps)} days of learning, with an overload budget of ${percent(budget)} and the load spread evenly`,
    `adding a node takes ${formatDuration(resize.startMs + resize.moveMs)}${first} and removing one ${formatDuration(resize.moveMs)}; meanwhile it is billed, and copies take ${percent(resize.copyShare)} of the capacity`,
    `Kubernetes, tuned in hindsight: target ${targetOf(kubernetes, rivalShareOf(fullShare))}, ${kubernetes.variant.settings}; it decides every minute, on interpolated load, and is overloaded only above ${percent(rivalShareOf(fullShare))}`,
    `timetable, tuned in hindsight: target ${targetOf(timetable, fullShare)}, ${timetable.variant.settings}`,
    ...(full < 0 ? [] : [`the disks of ${initialNodes} nodes are full after ${days(full)} days`]),
  ];
}

const plotted = [
  { key: "fixed", name: "fixed", policy: "static" },
  { key: "timetable", name: "timetable", policy: "timetable" },
  { key: "kubernetes", name: "Kubernetes", policy: "reactive" },
  { key: "predictive", name: "predictive", policy: "predictive" },
  { key: "optimum", name: "optimum", policy: "oracle" },
] as const;

export function scalingCharts({ load, learningSteps, stepMs, budget }: Scenario, frontiers: Frontiers): string[] {
  const policies = plotted.map(({ key, name, policy }) => ({
    name,
    colour: policyColours[policy] ?? "#000000",
    runs: frontiers[key],
  }));
  const nodesSince = (title: string, from: number): string =>
    chart({
      title,
      unit: "nodes",
      lines: [
        { name: "load", colour: "#222222", values: load.subarray(from) },
        ...policies.map(({ runs, ...line }) => ({
          ...line,
          values: runs[0]?.nodes.subarray(from - learningSteps) ?? [],
        })),
      ],
      from: `day ${((from * stepMs) / dayMs).toFixed(1)}`,
      to: `day ${((load.length * stepMs) / dayMs).toFixed(1)}`,
    });
  return [
    scatter({
      title: "cost against overload, at several settings",
      x: "node-hours",
      y: "time overloaded, %",
      level: { name: "budget", value: 100 * budget },
      clouds: policies.map(({ runs, ...cloud }) => ({
        ...cloud,
        points: runs.map((run) => ({ x: run.nodeHours, y: 100 * overloadShareOf(run) })),
      })),
    }),
    nodesSince("the last day", Math.max(learningSteps, load.length - dayMs / stepMs)),
    nodesSince("all scored days", learningSteps),
  ];
}
