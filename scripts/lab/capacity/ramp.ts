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
  /** The factor between two steps of the descent. */
  readonly resolution: number;
}

const minRate = 20;
const maxErrorShare = 0.01;
/** The median request of a step is sent at least this long after the step begins. */
const minMidStepMs = 2000;
const growth = Math.SQRT2;

/**
 * Raises the rate until the cluster is overloaded twice in a row, then lowers it in small steps until 99 % of a step's
 * requests succeed in time. A single pause can exceed the objective at any rate, so the tail latency alone does not end
 * the ascent.
 */
export async function findCapacity(measure: (rate: number) => Promise<Summary>, options: RampOptions): Promise<Ramp> {
  const { startRate, objectiveMs, resolution } = options;
  const steps: Summary[] = [];
  let capacity = 0;
  const isOverloadedAt = async (rate: number): Promise<boolean> => {
    const step = await measure(Math.round(rate));
    steps.push(step);
    const isOverloaded = step.errorShare > maxErrorShare || step.p50Ms > objectiveMs || isQueueGrowing(step, rate);
    if (!isOverloaded && step.overallP99Ms <= objectiveMs) capacity = Math.round(rate);
    return isOverloaded;
  };
  let rate = startRate;
  while (!((await isOverloadedAt(rate)) && (await isOverloadedAt(rate)))) rate *= growth;
  for (rate /= resolution; rate > capacity; rate /= resolution) {
    if (rate < minRate)
      throw new Error(`p99 exceeds ${objectiveMs} ms even at ${Math.round(rate)} requests/s; raise --node-cpu`);
    await isOverloadedAt(rate);
  }
  return { capacity, peak: Math.max(...steps.map(({ goodput }) => goodput)), steps };
}

/**
 * In a short step, a growing queue shows in the goodput before its delay exceeds the objective. So does a pause at the
 * end of the step, but that leaves the median latency unchanged.
 */
function isQueueGrowing({ goodput, p50Ms }: Summary, rate: number): boolean {
  const deficit = 1 - goodput / rate;
  return deficit > 0.04 && p50Ms > deficit * minMidStepMs;
}
