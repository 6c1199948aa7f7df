// The results of `check soak`, as saved by `--json`, and their table.

import * as z from "zod";
import { formatDuration } from "../../../src/base/text/duration.js";
import { count, originSchema, originText, table } from "./markdown.js";

const trend = z.object({
  resource: z.string(),
  owner: z.string(),
  levels: z.array(z.number().nullish()),
  peak: z.number(),
  verdict: z.string(),
});

export const soakSchema = originSchema.extend({
  durationMs: z.number(),
  totals: z.object({ rounds: z.number(), checks: z.number(), faults: z.number() }),
  failures: z.array(z.string()),
  trends: z.array(trend),
});

export type SoakResults = z.infer<typeof soakSchema>;

export function soakReportOf(results: SoakResults): string {
  const { durationMs, totals, failures, trends } = results;
  const times = [1, 2, 3].map((third) => `to ${formatDuration((third * durationMs) / 3)}`);
  const rows = trends.map(({ resource, owner, levels, peak, verdict }) => [
    resource,
    owner,
    ...[...levels, peak].map((value) => (typeof value === "number" ? count(value) : "-")),
    verdict === "grows" ? "**grows**" : verdict,
  ]);
  const outcome = failures.length === 0 ? "It passed." : "**It failed:**";
  return [
    `${originText(results)} ${totals.rounds} rounds made ${count(totals.checks)} checks under ${totals.faults} faults. ${outcome}`,
    failures.map((failure) => `- ${failure.split("\n", 1)[0]}`).join("\n"),
    table(["lower quartile", "of", ...times, "peak", "verdict"], rows),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}
