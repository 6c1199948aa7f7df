// Scores the seconds of a launch, and compares them with the targets of `check launch`. A violation is a second in which
// over 1 % of the requests fail or are slow.

import { count } from "../comparison/markdown.js";
import { countSlowerThan, mergeRuns, type SecondStats, summarize } from "../load/statistics.js";
import { type Conditions, cycleSeconds } from "./conditions.js";
import type { Observed } from "./trial.js";

const maxMissedShare = 0.01;

export interface Score {
  /** One character for each second: `X` if a request failed, and `s` for any other violation. */
  readonly line: string;
  readonly requests: number;
  readonly failed: number;
  readonly violations: number;
  readonly moves: number;
}

/** Scores the seconds from `fromS` to `toS`. */
export function scoreOf(
  { hot, others, transfers }: Pick<Observed, "hot" | "others" | "transfers">,
  { slowMs }: Pick<Conditions, "slowMs">,
  fromS: number,
  toS: number = Number.POSITIVE_INFINITY,
): Score {
  const seconds = mergeRuns([hot, others]).slice(fromS, toS);
  const isViolated = (second: SecondStats): boolean =>
    failedIn([second]) + countSlowerThan([second], slowMs) > maxMissedShare * second.offered;
  const { succeeded, failed } = summarize(seconds);
  return {
    line: seconds.map((second) => (failedIn([second]) > 0 ? "X" : isViolated(second) ? "s" : ".")).join(""),
    requests: succeeded + failed,
    failed,
    violations: seconds.filter(isViolated).length,
    moves: transfers.filter(({ atS }) => atS >= fromS && atS < toS).length,
  };
}

export function failedIn(seconds: readonly SecondStats[]): number {
  return summarize(seconds).failed;
}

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
