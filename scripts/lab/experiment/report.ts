// Presents the runs of the scaling experiment as a table and as plots.

import { chart, standalone } from "../../plot/chart.js";
import { policyColours } from "../../plot/page.js";
import { percent } from "../capacity/suite.js";
import { mebibytes } from "../live/figures.js";
import type { Score } from "./score.js";

export const heads = [
  "trace",
  "policy",
  "violations",
  "rejected",
  "failed",
  "node-hours",
  "nodes",
  "moved",
  "CPU speed",
];

/** The speed of the CPU is relative to the fastest of all runs. */
export function cellsOf(score: Score, all: readonly Score[]): (string | number)[] {
  const { trace, policy, violations, rejected, failed, nodeHours, nodes, movedBytes } = score;
  const range = [...new Set([Math.min(...nodes), Math.max(...nodes)])].join(" to ");
  const violated = `${violations.length} of ${nodes.length}`;
  const speed = percent(score.machineSpeed / Math.max(...all.map(({ machineSpeed }) => machineSpeed)));
  return [trace, policy, violated, rejected, failed, nodeHours.toFixed(0), range, mebibytes(movedBytes), speed];
}

/** Plots one run of each policy on the same trace, with the load in units of one node's capacity. */
export function plotOf(scores: readonly Score[], nodeCapacity: number, hours: number): string {
  const colourOf = ({ policy }: Score): string => policyColours[policy] ?? "#444444";
  const load = (scores[0]?.offered ?? []).map((rate) => rate / nodeCapacity);
  const svg = chart({
    title: `${scores[0]?.trace}; ticks are violations`,
    unit: "nodes",
    lines: [
      { name: "load", colour: "#222222", values: load },
      ...scores.map((score) => ({ name: score.policy, colour: colourOf(score), values: score.nodes })),
    ],
    marks: scores.map((score) => ({
      name: "",
      colour: colourOf(score),
      at: score.violations.map((second) => (second + 0.5) / load.length),
    })),
    from: "0 h",
    to: `${hours} h`,
  });
  return standalone(svg);
}
