// Formats the demo's output as one plain line per snapshot or move, suitable for terminals, pipes and files.

import { windowMs } from "../replay/meter.js";
import type { Snapshot } from "../replay/trial.js";
import type { NodesChange } from "./course.js";
import type { Distance } from "./day.js";

export interface Scale {
  readonly ceiling: number;
  readonly fullShare: number;
  readonly hoursPerSecond: number;
  readonly hourAtBegin: number;
  readonly regionOf: (fragment: number) => string;
}

const barCells = 20;
/** Index of the short-horizon forecast step that is shown. */
const stepAhead = 4;

export function intro(distance: Distance, nodes: number, secondsPerDay: number): readonly string[] {
  return distance === "far"
    ? [
        `A day takes ${secondsPerDay} seconds. Four regions query their own data, and each peaks in its local evening.`,
        `${nodes} nodes; no fixed placement handles all peaks, so data has to move before each one.`,
      ]
    : [
        `A day takes ${secondsPerDay} seconds. Four neighbouring regions are busy by day and idle at night.`,
        `Up to ${nodes} nodes. They start before the load rises, because moving data takes time, and stop after it falls.`,
      ];
}

export const legend = (ceiling: number): string =>
  `each bar is one node, from 0 to its capacity of ${ceiling} queries per second: # current load, | utilisation limit`;

/** Formats one line with the time, each node's load, the total and its forecast. */
export function loadLine(snapshot: Snapshot, scale: Scale): string {
  const { loads, meter, elapsedMs } = snapshot;
  const nodes = [...loads].map(
    ([node, load]) => `${node} [${bar(load, scale)}]${String(Math.round(load)).padStart(4)}`,
  );
  const last = meter.window(Math.max(0, Math.floor(elapsedMs / windowMs) - 2));
  const violation = last.isViolated
    ? ` !${last.refused + last.failed > 0 ? ` ${last.refused + last.failed} rejected` : ` p99 ${last.p99Ms.toFixed(0)} ms`}`
    : "";
  return `${clock(elapsedMs, scale)}  ${nodes.join("  ")}  all ${Math.round(sum(loads.values()))}/s${forecastText(snapshot, scale)}${violation}`;
}

function bar(load: number, { ceiling, fullShare }: Scale): string {
  const filled = Math.min(barCells, Math.round((load / ceiling) * barCells));
  const full = Math.round(fullShare * barCells) - 1;
  return Array.from({ length: barCells }, (_, at) => (at < filled ? "#" : at === full ? "|" : " ")).join("");
}

function forecastText({ forecast }: Snapshot, { hoursPerSecond }: Scale): string {
  const step = forecast?.total.steps[stepAhead];
  if (forecast === undefined || step === undefined || forecast.total.series === 0) return "";
  const hours = ((stepAhead + 1) * forecast.stepMs * hoursPerSecond) / 1000;
  return `, in ${hours.toFixed(1)} h ${Math.round(step[1] ?? 0)} to ${Math.round(step.at(-2) ?? 0)}`;
}

/** Formats the line that announces a new move. */
export function moveLine(move: Snapshot["moves"][number], beganAtMs: number, scale: Scale): string {
  const { fragment, from, to, startedMs, deadlineMs, why, strategy } = move;
  const early =
    deadlineMs > startedMs
      ? `, ${(((deadlineMs - startedMs) * scale.hoursPerSecond) / 1000).toFixed(1)} h before it is needed`
      : "";
  return `${clock(startedMs - beganAtMs, scale)}  --> ${scale.regionOf(fragment)} moves from ${from} to ${to} (${strategy})${early}: ${why}`;
}

/** A change of the number of nodes. */
export function changeLine({ nodes, before, why }: NodesChange, elapsedMs: number, scale: Scale): string {
  return `${clock(elapsedMs, scale)}  ${nodes > before ? "+++" : "---"} ${nodes} nodes instead of ${before}: ${why}`;
}

/** Formats the simulated time. */
export function clock(elapsedMs: number, { hoursPerSecond, hourAtBegin }: Scale): string {
  const hours = hourAtBegin + (elapsedMs / 1000) * hoursPerSecond;
  const minutes = Math.floor((hours % 24) * 60);
  const two = (value: number): string => String(value).padStart(2, "0");
  return `day ${Math.floor(hours / 24) + 1} ${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`;
}

function sum(values: Iterable<number>): number {
  let all = 0;
  for (const value of values) all += value;
  return all;
}
