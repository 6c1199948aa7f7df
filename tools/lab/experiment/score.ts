// Scores the runs of the scaling experiment, and judges a day.

import * as z from "zod";
import { type CheckedLine, percent } from "../live/figures.js";
import { sum } from "../load/statistics.js";
import { maxViolatedShare, speed } from "./day.js";

export const policies = ["predictive", "reactive"] as const;

export type Second = Readonly<Record<"offered" | "slow" | "failed", number>>;

const resize = z.object({ second: z.int(), nodes: z.int(), why: z.string() });
export type Resize = z.infer<typeof resize>;

const score = z.object({
  /** In each second, including those that are starting or draining. */
  nodes: z.array(z.int()).readonly(),
  resizes: z.array(resize).readonly(),
  /** Of the machine's CPU. */
  busyShare: z.number(),
  lost: z.int(),
  violations: z.array(z.int()).readonly(),
  failed: z.int(),
  /** In the time of the trace. */
  nodeHours: z.number(),
});
export type Score = z.infer<typeof score>;

export interface Observed extends Pick<Score, "nodes" | "resizes" | "busyShare" | "lost"> {
  readonly seconds: readonly Second[];
}

const predicted = z.object({ nodeHours: z.number(), violatedShare: z.number() });

export const dayResultSchema = z.object({
  name: z.string(),
  hasJobs: z.boolean(),
  fixedNodes: z.int(),
  fixedNodeHours: z.number(),
  /** The longer of a scale-in and a scale-out, in real time. */
  resizeMs: z.number(),
  /** Saved before the run. */
  backtest: z.object({ predictive: predicted, reactive: predicted.optional() }),
  rivalOptions: z.record(z.string(), z.number()).optional(),
  predictive: score.optional(),
  reactive: score.optional(),
});
export type DayResult = z.infer<typeof dayResultSchema>;

export function isViolation({ offered, slow, failed }: Second): boolean {
  return slow + failed > maxViolatedShare * offered;
}

export function scoreOf({ seconds, ...observed }: Observed): Score {
  return {
    ...observed,
    violations: seconds.flatMap((second, at) => (isViolation(second) ? at : [])),
    failed: sum(seconds.map(({ failed }) => failed)),
    nodeHours: (sum(observed.nodes) * speed) / 3600,
  };
}

const minSavingWithJobs = 0.25;
/** On a busier machine, latencies say more about the machine than about the policy. */
const maxBusyShare = 0.85;

export function verdictsOf({ name, hasJobs, fixedNodeHours, predictive, reactive }: DayResult): CheckedLine[] {
  if (predictive === undefined) return [];
  const runs = reactive === undefined ? [predictive] : [predictive, reactive];
  const saving = 1 - predictive.nodeHours / fixedNodeHours;
  const [own, seconds] = [predictive.violations.length, predictive.nodes.length];
  const rival = reactive?.violations.length;
  const [lost, busy] = [sum(runs.map((run) => run.lost)), Math.max(...runs.map((run) => run.busyShare))];
  const lines: CheckedLine[] = [
    hasJobs
      ? ["prediction saves a quarter of the fixed cluster's node-hours", percent(saving), saving >= minSavingWithJobs]
      : ["prediction uses fewer node-hours than the fixed cluster", percent(saving), saving > 0],
    ["at most 1 % of its seconds are violations", `${own} of ${seconds}`, own <= maxViolatedShare * seconds],
    ["no acknowledged write is lost", String(lost), lost === 0],
    ["the machine was at most 85 % busy", percent(busy), busy <= maxBusyShare],
  ];
  if (hasJobs)
    lines.push([
      "it has at most a quarter of the rival's violations",
      `${own} against ${rival ?? "no run"}`,
      4 * own <= (rival ?? -1),
    ]);
  return lines.map(([what, ...rest]) => [`${name}: ${what}`, ...rest]);
}
