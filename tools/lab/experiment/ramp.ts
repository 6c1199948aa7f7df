// Finds the highest request rate that a cluster sustains within a latency objective. It uses only what clients observe,
// never the cluster's own estimate.

import { type Summary, sum } from "../load/statistics.js";

export interface Ramp {
  /** Requests per second. */
  readonly capacity: number;
  /** The highest goodput of any step, whatever its latency. */
  readonly peak: number;
  readonly steps: readonly Summary[];
  /** The steps that determine the capacity. */
  readonly sustained: readonly Summary[];
}

export interface RampOptions {
  readonly startRate: number;
  readonly objectiveMs: number;
  /** The factor between two steps near the capacity. */
  readonly resolution: number;
  /** The number of steps around the capacity, once it has been passed in both directions. */
  readonly finalSteps: number;
}

const minRate = 20;
const maxErrorShare = 0.01;
/** The median request of a step is sent at least this long after the step begins. */
const minMidStepMs = 2000;
const growth = Math.SQRT2;

/**
 * Raises the rate until the cluster is overloaded twice in a row, and then refines the result. A single pause can exceed
 * the objective at any rate, so the tail latency alone does not end the ascent.
 */
export async function findCapacity(measure: (rate: number) => Promise<Summary>, options: RampOptions): Promise<Ramp> {
  const steps: Summary[] = [];
  const isOverloaded = async (rate: number) => (await runStep(measure, rate, options, steps)) === "overloaded";
  let rate = options.startRate;
  while (!(await isOverloaded(rate)) || !(await isOverloaded(rate))) rate *= growth;
  return refineCapacity(measure, { ...options, startRate: rate / options.resolution }, steps);
}

/**
 * Finds a capacity near `startRate`. The rate goes down after each step that misses the objective and up after each step
 * that meets it. The capacity is the geometric mean of the rates that met it, so no single step decides the result.
 */
export async function refineCapacity(
  measure: (rate: number) => Promise<Summary>,
  options: RampOptions,
  earlier: readonly Summary[] = [],
): Promise<Ramp> {
  const { resolution, finalSteps } = options;
  const steps = [...earlier];
  const meets = async (rate: number) => (await runStep(measure, rate, options, steps)) === "met";
  let rate = options.startRate;
  while (!(await meets(rate))) rate /= resolution;
  // Pauses may have driven the rate far below the capacity, so of the climb back only the last step counts.
  do rate *= resolution;
  while (await meets(rate));
  const sustained = steps.slice(-2, -1);
  rate /= resolution;
  for (let step = 1; step < finalSteps; step++) {
    const isMet = await meets(rate);
    if (isMet) sustained.push(...steps.slice(-1));
    rate = isMet ? rate * resolution : rate / resolution;
  }
  const capacity = Math.round(Math.exp(sum(sustained.map(({ offered }) => Math.log(offered))) / sustained.length));
  return { capacity, peak: Math.max(...steps.map(({ goodput }) => goodput)), steps, sustained };
}

/** Measures one rate and appends the result to `steps`. */
async function runStep(
  measure: (rate: number) => Promise<Summary>,
  rate: number,
  { objectiveMs }: RampOptions,
  steps: Summary[],
): Promise<"met" | "slowTail" | "overloaded"> {
  if (rate < minRate)
    throw new Error(`p99 exceeds ${objectiveMs} ms even at ${Math.round(rate)} requests/s; raise --node-cpu`);
  const step = await measure(Math.round(rate));
  // Only a step at a lower rate shows the latency without a backlog.
  const lighter = steps.filter(({ offered }) => offered < step.offered);
  const baseMs = lighter.length === 0 ? 0 : Math.min(...lighter.map(({ p50Ms }) => p50Ms));
  steps.push(step);
  if (step.errorShare > maxErrorShare || step.p50Ms > objectiveMs || isQueueGrowing(step, rate, baseMs))
    return "overloaded";
  return step.overallP99Ms <= objectiveMs ? "met" : "slowTail";
}

/**
 * In a short step, a growing queue shows in the goodput before its delay exceeds the objective. So does a pause at the
 * end of the step, but that leaves the median latency near `baseMs`, which it has without a backlog.
 */
function isQueueGrowing({ goodput, p50Ms }: Summary, rate: number, baseMs: number): boolean {
  const deficit = 1 - goodput / rate;
  return deficit > 0.04 && p50Ms - baseMs > deficit * minMidStepMs;
}
