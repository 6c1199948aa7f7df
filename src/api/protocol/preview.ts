// A leader's reply to `previewProfile`: what its control partition would do for the next window of a profile.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";

const step = z.object({
  kind: z.string(),
  table: z.string(),
  fragment: z.number(),
  piece: z.number().optional(),
  pieces: z.number().optional(),
  from: z.string(),
  to: z.string().optional(),
  bytes: z.number(),
  startMs: z.number(),
  isLate: z.boolean(),
});

/** What the autoscaler would do for load that needs more nodes. */
const growth = z.object({
  /** The node count that it would ask for, within its maximum. */
  nodes: z.number(),
  atMs: z.number(),
  /** When those nodes would have their data. */
  readyMs: z.number(),
});

/** See `Preview` in `src/control/plan/preview.ts`. */
export const previewReply = z.object({
  unknown: z.string().optional(),
  rate: z.number(),
  load: z.number(),
  capacity: z.number(),
  nodes: z.number(),
  nodesNeeded: z.number(),
  busiestBefore: z.number(),
  busiestAfter: z.number(),
  fits: z.boolean(),
  steps: z.array(step),
  findings: z.array(z.string()),
  growth: growth.optional(),
  /** The recent queries per second of the profile's group on its tables, as far as the forecasters know them. */
  usualRate: z.number(),
});
export type PreviewReply = Immutable<z.output<typeof previewReply>>;
