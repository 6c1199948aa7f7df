// Formats the demo's output as plain lines, suitable for terminals, pipes and files. It includes warnings if the
// machine is too busy for the latencies to mean anything.

import { availableParallelism, cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { count } from "../comparison/markdown.js";
import { type Conditions, hotTenant } from "../launch/conditions.js";
import type { Transfer } from "../launch/placement.js";
import { failedIn, launchAtS, scoreOf } from "../launch/score.js";
import type { Observed } from "../launch/trial.js";
import { mergeRuns } from "../load/statistics.js";
import type { MeterWindow } from "../replay/meter.js";

/** One of the clusters that are shown side by side. */
export interface Side {
  readonly title: string;
  readonly conditions: Conditions;
  readonly observed: Omit<Observed, "plan">;
}

const barCells = 12;
const columnWidth = 54;

export function headLine(titles: readonly string[]): string {
  return lineOf("launch in", "asked", titles);
}

/** Describes one second. Each bar shows which share of its demand was served. */
export function loadLine(second: number, sides: readonly Side[]): string {
  const [first] = sides;
  if (first === undefined) return "";
  const { baseRate, bursts } = first.conditions;
  const asked = baseRate + (second >= launchAtS(first) ? (bursts[0]?.rate ?? 0) : 0);
  const cells = sides.map(({ observed: { hot, others, hotNodes } }) => {
    const seconds = mergeRuns([hot, others]);
    const served = seconds[second]?.completed ?? 0;
    const bar = "#".repeat(Math.min(barCells, Math.round((barCells * served) / asked))).padEnd(barCells);
    const nodes = `${hotTenant} on ${hotNodes} ${hotNodes === 1 ? "node" : "nodes"}`;
    return `[${bar}] ${String(served).padStart(4)}/s, ${nodes}, ${count(failedIn(seconds))} failed`;
  });
  return lineOf(`${launchAtS(first) - second} s`, `${asked}/s`, cells);
}

export function moveLine({ atS, fragment, from, to, why }: Transfer & { atS: number }, launchS: number): string {
  return `  --> ${Math.ceil(launchS - atS)} s before the launch, fragment ${fragment} goes from ${from} to ${to}: ${why}`;
}

/** A column for each side. */
export function resultRows(sides: readonly Side[]): string[][] {
  const columns = sides.map((side) => {
    const { observed, conditions } = side;
    const { failed, requests, violations, line, moves } = scoreOf(observed, conditions, launchAtS(side));
    const before = scoreOf(observed, conditions, 0, launchAtS(side));
    return [
      `${count(failed)} of ${count(requests)}`,
      `${violations} of ${line.length}`,
      `${before.moves}, ${moves}`,
      `${observed.hotFragments}, ${observed.hotNodes}`,
    ];
  });
  const labels = [
    "failed requests",
    "seconds with over 1 % slow or failed",
    "moves before, during the launch",
    `fragments, nodes of ${hotTenant} at the end`,
  ];
  return labels.map((label, row) => [label, ...columns.map((column) => column[row] ?? "")]);
}

function lineOf(time: string, asked: string, cells: readonly string[]): string {
  return `${time.padStart(9)} ${asked.padStart(7)}  ${cells.map((cell) => cell.padEnd(columnWidth)).join("")}`.trimEnd();
}

const minFreeCores = 1.5;
const maxLateShare = 0.1;
const sampleMs = 500;
const advice = "Queries may be delayed or rejected under any policy; try again on an idle machine.";

export async function freeCores(): Promise<number> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const [before, startMs] = [idleMs(), performance.now()];
  await sleep(sampleMs);
  return Math.min(availableParallelism(), (idleMs() - before) / (performance.now() - startMs));
}

export function warningsBefore(cores: number): string[] {
  return cores >= minFreeCores
    ? []
    : [`Warning: this machine is too busy, with ${cores.toFixed(1)} idle cores. ${advice}`];
}

export function warningsAfter(windows: readonly Pick<MeterWindow, "isLate">[]): string[] {
  const late = windows.filter(({ isLate }) => isLate).length;
  if (late <= maxLateShare * windows.length) return [];
  return [
    `Warning: this machine was too busy to send the load on time in ${late} of ${windows.length} seconds. ${advice}`,
  ];
}
