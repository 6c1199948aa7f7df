// Finds the highest request rate that a cluster sustains within a latency objective. It uses only what clients observe,
// never the cluster's own estimate.

import type { Summary } from "./statistics.js";

export interface Ramp {
  /** Requests per second. */
  readonly capacity: number;
  /** The highest goodput of any step, whatever its latency. */
  readonly peak: number;
  readonly steps: readonly Summary[];
}

export interface RampOptions {
  readonly startRate: number;
  readonly objectiveMs: number;
  /** The search ends when the lowest failed rate is within this factor of the highest sustained one. */
  readonly resolution: number;
}

const minRate = 20;
/** The median request of a step is sent at least this long after the step begins. */
const minMidStepMs = 2000;
const growth = Math.SQRT2;

/**
 * Raises the rate until a step fails, then bisects. A step passes if 99 % of its requests succeed in time. A single
 * pause can fail a short step, so the upper bound must fail a second time at the end; otherwise the search continues.
 */
export async function findCapacity(measure: (rate: number) => Promise<Summary>, options: RampOptions): Promise<Ramp> {
  const { startRate, objectiveMs, resolution } = options;
  const steps: Summary[] = [];
  let low = 0;
  /** Failed rates above `low`, lowest first. */
  const failed: number[] = [];
  for (let rate = startRate; ; ) {
    if (rate < minRate)
      throw new Error(`p99 exceeds ${objectiveMs} ms even at ${Math.round(2 * rate)} requests/s; raise --node-cpu`);
    const step = await measure(Math.round(rate));
    steps.push(step);
    const isRepeat = rate === failed[0];
    if (step.overallP99Ms <= objectiveMs && !isQueueGrowing(step, rate)) {
      low = rate;
      if (isRepeat) failed.shift();
    } else if (isRepeat)
      return { capacity: Math.round(low), peak: Math.max(...steps.map(({ goodput }) => goodput)), steps };
    else failed.unshift(rate);
    const high = failed[0] ?? Number.POSITIVE_INFINITY;
    if (high <= low * resolution) rate = high;
    else rate = low === 0 ? high / 2 : Math.min(growth * low, Math.sqrt(low * high));
  }
}

/**
 * In a short step, a growing queue shows in the goodput before its delay exceeds the objective. So does a pause at the
 * end of the step, but that leaves the median latency unchanged.
 */
function isQueueGrowing({ goodput, p50Ms }: Summary, rate: number): boolean {
  const deficit = 1 - goodput / rate;
  return deficit > 0.04 && p50Ms > deficit * minMidStepMs;
}
