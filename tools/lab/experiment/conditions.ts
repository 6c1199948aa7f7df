// The conditions of the scaling experiment: those that the user chooses, and those that its trial measures.

import * as z from "zod";

export interface Conditions {
  /** The peak load is `fill` times what this many nodes sustain. */
  readonly nodes: number;
  readonly fill: number;
  /** Scaling policies may exceed `nodes` by this many. */
  readonly extraNodes: number;
  readonly rows: number;
  readonly writeShare: number;
  readonly nodeMemory: number;
  readonly nodeReads: number;
  readonly latencyObjective: number;
  /** The utilization that the reactive policy aims for. */
  readonly reactiveTarget: number;
  readonly trialSeconds: number;
  readonly pastDays: number;
  readonly warmHours: number;
  readonly hours: number;
  /** The fixed cluster never resizes, so it can play the trace faster. */
  readonly fixedSpeed: number;
  /** These two replace measurements of the trial. */
  readonly speed?: number;
  readonly nodeCapacity?: number;
}

export const setupSchema = z.object({
  /** Requests per second: what a node sustains, what it reports as its capacity, and the peak of each trace. */
  nodeCapacity: z.number(),
  estimatedQps: z.number(),
  peakQps: z.number(),
  /** The smallest cluster that held the peak, the share of its read limit that it used, and its data per node. */
  fixedNodes: z.int(),
  readShare: z.number(),
  nodeBytes: z.number(),
  /** In real time. */
  scaleOutMs: z.number(),
  scaleInMs: z.number(),
  /** How many times faster than recorded the scaling policies run. */
  speed: z.number(),
});
export type Setup = Readonly<z.infer<typeof setupSchema>>;

export const minNodes = 3;
export const fragments = 40;
/** In the time of the trace. */
export const maxResizeMs = 1_800_000;
