// Presents the runs of the scaling experiment as a table and as plots.

import { chart, standalone } from "../../plot/chart.js";
import { policyColours } from "../../plot/page.js";
import { percent } from "../capacity/suite.js";
import { count } from "../comparison/markdown.js";
import { mebibytes } from "../live/figures.js";
import { type Prediction, policies, type Score } from "./score.js";
import type { Workload } from "./workload.js";

export const heads = [
  "trace",
  "policy",
  "violations",
  "rejected",
  "failed",
  "node-hours",
  "in the backtest",
  "nodes",
  "moved",
  "CPU speed",
];

/** One row for each run, by trace and policy. The speed of the CPU is relative to the fastest of all runs. */
export function rowsOf(scores: readonly Score[], predictions: readonly Prediction[]): string[][] {
  const traces = scores.map(({ trace }) => trace);
  const rank = ({ trace, policy }: Score): number => traces.indexOf(trace) * policies.length + policies.indexOf(policy);
  const maxSpeed = Math.max(...scores.map(({ machineSpeed }) => machineSpeed));
  return scores
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ trace, policy, violations, rejected, failed, nodeHours, nodes, movedBytes, machineSpeed }) => {
      const predicted = predictions.find((one) => one.trace === trace && one.policy === policy);
      return [
        ...[trace, policy, `${violations.length} of ${nodes.length}`, count(rejected), count(failed), count(nodeHours)],
        predicted === undefined ? "-" : count(predicted.nodeHours),
        [...new Set([Math.min(...nodes), Math.max(...nodes)])].join(" to "),
        ...[mebibytes(movedBytes), percent(machineSpeed / maxSpeed)],
      ];
    });
}

/** Plots one run of each policy on the same trace, with the load in units of one node's capacity. */
export function plotOf(scores: readonly Score[], workload: Workload, nodeCapacity: number, hours: number): string {
  const colourOf = ({ policy }: Score): string => policyColours[policy] ?? "#444444";
  const load = workload.steps.slice(workload.warmSeconds).map(({ rate }) => rate / nodeCapacity);
  const svg = chart({
    title: `${workload.name}; ticks are violations`,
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
