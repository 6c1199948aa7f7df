// Presents the comparison of placement policies as a table and notes.

import { dayMs, type Outcome } from "../../actors/backtest/score.js";
import type { Comparison } from "./compare.js";
import { maxStaticNodes } from "./jobs.js";

const gib = 2 ** 30;

export const placementHeads = [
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

export function placementCells(outcome: Outcome): string[] {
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

export function placementNotes({ outcomes, peak }: Comparison): string[] {
  const by = new Map(outcomes.map((outcome) => [outcome.policy, outcome]));
  const [reactive, predictive, oracle] = [by.get("reactive"), by.get("predictive"), by.get("oracle")];
  if (predictive === undefined) return [];
  const notes: string[] = [];
  if (reactive !== undefined) {
    const both = (of: (outcome: Outcome) => number): string =>
      `${of(predictive).toFixed(0)} against ${of(reactive).toFixed(0)}`;
    notes.push(
      `predictive against reactive: ${both(({ bytes }) => bytes / gib)} GiB moved, and ${both(({ violations }) => violations)} violations; after the first day ${both(laterOf)}`,
    );
  }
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
export function steadyNotes(outcomes: readonly Outcome[]): string[] {
  const later = outcomes.map(({ policy, begun }) => `${policy} ${begun.filter(({ atMs }) => atMs >= dayMs).length}`);
  return [`moves and splits started after the first day: ${later.join(", ")}`];
}

function laterOf({ violations, firstDayViolations }: Outcome): number {
  return violations - firstDayViolations;
}
