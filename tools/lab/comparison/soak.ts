// The results of `check soak`, as saved by `--json`.

import * as z from "zod";
import { originSchema } from "./markdown.js";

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
