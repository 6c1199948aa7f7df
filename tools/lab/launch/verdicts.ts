// The targets of `check launch`, and the rows of its table.

import { count } from "../comparison/markdown.js";
import { type Conditions, cycleSeconds } from "./conditions.js";
import { failedIn, type Score, scoreOf } from "./score.js";
import type { Observed } from "./trial.js";

export interface Run {
  readonly conditions: Conditions;
  readonly observed: Observed;
}

export const head = ["", "failed requests", "violations", "fragments", "moves", "target", "passed"];
export const titles = {
  range: "announced, range table",
  hash: "announced, hash table",
  unannounced: "unannounced",
  measuredUnannounced: "limited disks, unannounced",
  measured: "limited disks, announced",
  bursts: "recurring bursts, last two cycles",
} as const;

const maxViolations = 3;
const reactionSeconds = 60;

export function announcedRow(title: string, run: Run): string[] {
  const score = launchScore(run);
  const { hotFragments } = run.observed;
  // Preparing for the launch must not fail requests either.
  const { failed } = scoreOf(run.observed, run.conditions, 0);
  const isMet = failed === 0 && score.violations <= maxViolations && hotFragments <= 24;
  const shown = { ...score, failed };
  return rowOf(title, shown, hotFragments, "no failure, at most 3 violations and 24 fragments", isMet);
}

export function unannouncedRow(run: Run): string[] {
  const { hot, others, hotFragments } = run.observed;
  const afterReaction = hot.slice(launchAtS(run) + reactionSeconds);
  const [late, ofOthers] = [failedIn(afterReaction), failedIn(others)];
  const target = `no failure after a minute (${count(late)}), or of other tenants (${count(ofOthers)})`;
  const isMet = afterReaction.length > 0 && late + ofOthers === 0;
  return rowOf(titles.unannounced, launchScore(run), hotFragments, target, isMet);
}

export function measuredRows(announced: Run, unannounced: Run): string[][] {
  const [prepared, surprised] = [launchScore(announced), launchScore(unannounced)];
  const [isOverloaded, isBetter] = [surprised.violations > 0, prepared.violations <= surprised.violations / 4];
  return [
    rowOf(titles.measuredUnannounced, surprised, unannounced.observed.hotFragments, "overloads a node", isOverloaded),
    rowOf(titles.measured, prepared, announced.observed.hotFragments, "a quarter of those violations", isBetter),
  ];
}

export function burstsRow({ conditions, observed }: Run): string[] {
  const score = scoreOf(observed, conditions, conditions.seconds - 2 * cycleSeconds);
  const isMet = score.violations <= maxViolations && score.moves <= 20 && observed.fragments <= 60;
  return rowOf(titles.bursts, score, observed.fragments, "at most 3 violations, 60 fragments and 20 moves", isMet);
}

export function hasPassed(rows: readonly (readonly string[])[]): boolean {
  return rows.every((row) => row.at(-1) === "yes");
}

export function launchAtS({ conditions }: Pick<Run, "conditions">): number {
  return conditions.bursts[0]?.atS ?? 0;
}

/** The moves include those that prepared for the launch. */
function launchScore(run: Run): Score {
  const { observed, conditions } = run;
  return { ...scoreOf(observed, conditions, launchAtS(run)), moves: scoreOf(observed, conditions, 0).moves };
}

function rowOf(title: string, score: Score, fragments: number, target: string, isMet: boolean): string[] {
  const { failed, requests, violations, moves, line } = score;
  const figures = [`${count(failed)} of ${count(requests)}`, `${violations} of ${line.length} s`, fragments, moves];
  return [title, ...figures.map(String), target, isMet && requests > 0 ? "yes" : "NO"];
}
