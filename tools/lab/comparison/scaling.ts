// The results of `check predictive`, as saved by `--results`, and their table.

import * as z from "zod";
import { maxResizeMs, type Setup, setupSchema } from "../experiment/conditions.js";
import { backtestVerdicts, policies, type Score, targetVerdicts, verdicts } from "../experiment/score.js";
import { type CheckedLine, mebibytes, percent } from "../live/figures.js";
import { count, originSchema } from "./markdown.js";

const subject = { trace: z.string(), policy: z.enum(policies) };

const score = z.object({
  ...subject,
  run: z.int(),
  commit: z.string(),
  nodeCapacity: z.number(),
  nodes: z.array(z.int()).readonly(),
  violations: z.array(z.int()).readonly(),
  rejected: z.number(),
  failed: z.number(),
  lost: z.number(),
  nodeHours: z.number(),
  movedBytes: z.number(),
  machineSpeed: z.number(),
  calibration: z.object({
    estimatedQps: z.number(),
    uncertainty: z.number(),
    startMs: z.number().optional(),
    copyMs: z.number().optional(),
  }),
});

export const savedRunsSchema = originSchema.extend({
  conditions: z.record(z.string(), z.number().or(z.boolean())),
  scores: z.array(score),
  /** Absent in results from before release 0.4. */
  setup: setupSchema.optional(),
  predictions: z.array(z.object({ ...subject, nodeHours: z.number(), violatedShare: z.number() })).readonly(),
});

export type SavedRuns = z.infer<typeof savedRunsSchema>;

export const heads = [
  ...["trace", "policy", "violations", "rejected", "failed", "node-hours", "in the backtest", "nodes", "moved"],
  ...["capacity", "estimate", "CPU speed"],
];

/**
 * One row for each run, by trace and policy. The nodes' estimate of their capacity is relative to the measured one, and
 * the speed of the CPU to the fastest of all runs.
 */
export function rowsOf({ scores, predictions }: Pick<SavedRuns, "scores" | "predictions">): string[][] {
  const traces = scores.map(({ trace }) => trace);
  const rank = ({ trace, policy }: Score): number => traces.indexOf(trace) * policies.length + policies.indexOf(policy);
  const maxSpeed = Math.max(...scores.map(({ machineSpeed }) => machineSpeed));
  return scores
    .toSorted((a, b) => rank(a) - rank(b))
    .map((score) => {
      const { trace, policy, violations, nodes, nodeCapacity } = score;
      const predicted = predictions.find((one) => one.trace === trace && one.policy === policy);
      return [
        ...[trace, policy, `${violations.length} of ${nodes.length}`],
        ...[score.rejected, score.failed, score.nodeHours].map(count),
        predicted === undefined ? "-" : count(predicted.nodeHours),
        [...new Set([Math.min(...nodes), Math.max(...nodes)])].join(" to "),
        mebibytes(score.movedBytes),
        count(nodeCapacity),
        ...[score.calibration.estimatedQps / nodeCapacity, score.machineSpeed / maxSpeed].map(percent),
      ];
    });
}

export function setupText({ fixedNodes, peakQps, scaleOutMs, scaleInMs, speed }: Setup): string {
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
  return `${fixedNodes} nodes were the fewest that held the peak of ${count(peakQps)} requests/s. A scale-out took ${seconds(scaleOutMs)} and a scale-in ${seconds(scaleInMs)}. The scaling policies run ${speed.toFixed(0)} times faster than recorded, so a day takes ${(1440 / speed).toFixed(0)} minutes.`;
}

/** Of the comparisons of all policies with the backtest, only those that failed are listed. */
export function verdictsOf({ scores, predictions, setup, conditions }: SavedRuns): CheckedLine[] {
  const ran = predictions.filter(({ trace, policy }) =>
    scores.some((one) => one.trace === trace && one.policy === policy),
  );
  const compared = [...verdicts(scores), ...backtestVerdicts(scores, ran).filter(([, , isMet]) => !isMet)];
  if (setup === undefined) return compared;
  const resizeMs = setup.speed * Math.max(setup.scaleInMs, setup.scaleOutMs);
  const memories = setup.nodeBytes / 2 ** 20 / Number(conditions.nodeMemory);
  return [
    ...targetVerdicts(scores, predictions),
    ...compared,
    ["a resize lasts at most 30 recorded minutes", (resizeMs / 60_000).toFixed(0), resizeMs <= maxResizeMs],
    ["a node's data is larger than its memory", `${memories.toFixed(1)} times`, memories > 1],
    ["the peak takes over half of the disks' read limit", percent(setup.readShare), setup.readShare > 0.5],
  ];
}
