// Plots the runs of the scaling experiment.

import { chart, standalone } from "../../../scripts/plot/chart.js";
import { policyColours } from "../../../scripts/plot/page.js";
import type { Score } from "./score.js";
import type { Workload } from "./workload.js";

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
      at: score.violations.map((second) => (second + 0.5) / score.nodes.length),
    })),
    from: "0 h",
    to: `${hours} h`,
  });
  return standalone(svg);
}
