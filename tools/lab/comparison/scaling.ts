// The results of `check predictive`, as saved by `--results`, and their table.

import * as z from "zod";
import { type DayResult, dayResultSchema, policies } from "../experiment/score.js";
import { count, originSchema } from "./markdown.js";

export const savedRunsSchema = originSchema.extend({
  conditions: z.record(z.string(), z.number().or(z.string())),
  days: z.array(dayResultSchema),
});

export type SavedRuns = z.infer<typeof savedRunsSchema>;

export const heads = [
  "load",
  "policy",
  "node-hours",
  "in the backtest",
  "seconds with violations",
  "failed requests",
  "resizes",
];

export function rowsOf(days: readonly DayResult[]): string[][] {
  return days.flatMap((day) => [
    [day.name, `${day.fixedNodes} fixed nodes`, count(day.fixedNodeHours), "-", "-", "-", "-"],
    ...policies.flatMap((policy) => {
      const [score, predicted] = [day[policy], day.backtest[policy]];
      if (score === undefined || predicted === undefined) return [];
      const { nodeHours, violations, nodes, failed, resizes } = score;
      const violated = `${violations.length} of ${count(nodes.length)}`;
      return [
        [
          day.name,
          policy,
          count(nodeHours),
          count(predicted.nodeHours),
          violated,
          count(failed),
          count(resizes.length),
        ],
      ];
    }),
  ]);
}
