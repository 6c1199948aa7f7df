// Scores the seconds of a launch. A violation is a second in which over 1 % of the requests fail or are slow.

import { countSlowerThan, mergeRuns, type SecondStats, summarize } from "../load/statistics.js";
import type { Conditions } from "./conditions.js";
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
