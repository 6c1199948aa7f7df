// The results of `check predictive`, as saved by `--results`, and their table.

import * as z from "zod";
import { backtestVerdicts, policies, type Score, verdicts } from "../experiment/score.js";
import { mebibytes, percent } from "../live/figures.js";
import { count, originSchema, originText, table } from "./markdown.js";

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
  /** Empty until all runs have finished. */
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

export function scalingReportOf(runs: SavedRuns): string {
  const { scores, predictions } = runs;
  const commit = [...new Set(scores.map((score) => score.commit))].join(", ");
  const lines = [...verdicts(scores), ...backtestVerdicts(scores, predictions).filter(([, , isMet]) => !isMet)];
  return [
    originText({ ...runs, commit }),
    table(heads, rowsOf(runs)),
    lines.map(([what, measured, isMet]) => `- ${isMet ? "Met" : "**Not met**"}: ${what} (${measured}).`).join("\n"),
  ].join("\n\n");
}
