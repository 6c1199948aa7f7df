// The results of `bench peers`, as saved by `--json`.

import * as z from "zod";
import { originSchema } from "./markdown.js";

const settings = z.object({
  rounds: z.number(),
  /** Length of one measurement. */
  seconds: z.number(),
  warmSeconds: z.number(),
  /** The first period without load, in which servers finish deferred work. It is measured separately. */
  settleSeconds: z.number(),
  /** The period that follows it. */
  idleSeconds: z.number(),
  rates: z.array(z.number()),
  callers: z.number(),
  /** Separate clients with one caller each. */
  clients: z.number(),
  rows: z.number(),
  valueBytes: z.number(),
  fragments: z.number(),
  isolation: z.enum(["threads", "processes"]),
});

const phase = z.object({
  perSecond: z.number(),
  p50Ms: z.number(),
  p99Ms: z.number(),
  serverCores: z.number(),
  clientCores: z.number(),
  failed: z.number(),
});

/** One round of one system, by phase: `settling`, `idle`, `mixed RATE`, and `single`, `peak` or `separate` with `get` or `put`. */
const round = z.record(z.string(), phase);

const system = z.object({
  name: z.string(),
  setup: z.string(),
  syncedCopies: z.number(),
  reads: z.string(),
  rounds: z.array(round),
});

export const resultsSchema = originSchema.extend({ settings, systems: z.array(system) });

export type Settings = z.infer<typeof settings>;
export type Phase = z.infer<typeof phase>;
export type Round = z.infer<typeof round>;
export type SystemResult = z.infer<typeof system>;
export type Results = z.infer<typeof resultsSchema>;

export function failedRequests({ rounds }: SystemResult): number {
  return rounds.flatMap((one) => Object.values(one)).reduce((sum, { failed }) => sum + failed, 0);
}
