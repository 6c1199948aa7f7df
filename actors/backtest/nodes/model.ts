// Replays a cluster's total load against a policy that chooses the node count. Load is spread evenly over the nodes.
// - A policy sees the load of completed steps only.
// - A step is overloaded if, at any time in it, the load or the data exceeds what the serving nodes can hold.

import { nodesForData } from "../../../src/control/storage/node-count.js";
import { diskShares } from "../../../src/control/storage/tuning.js";
import { Fleet } from "./fleet.js";
import type { ResizeCost } from "./resize-cost.js";

/** What a policy may know in advance. */
export interface Conditions {
  readonly stepMs: number;
  /** When step 0 begins. */
  readonly startMs: number;
  readonly least: number;
  readonly most: number;
  /** The share of steps that may be overloaded. */
  readonly budget: number;
  readonly resize: ResizeCost;
}

export interface Scenario extends Conditions {
  /** The load in each step, in units of one node's usable capacity. */
  readonly load: Float64Array;
  /** The size of all replicas in each step, in units of one node's disk. Default: disks never fill. */
  readonly stored?: Float64Array | undefined;
  /** The nodes that this data needs, with reserves. */
  readonly storageNodes?: Float64Array | undefined;
  /** The share of a node's whole capacity that is usable. Default: all. */
  readonly fullShare?: number;
  readonly initialNodes: number;
  /** The steps before this one are not scored. */
  readonly learningSteps: number;
}

export interface Observation {
  /** The step that has just ended. */
  readonly step: number;
  readonly nowMs: number;
  /** The load of that step. */
  readonly load: number;
  readonly ordered: number;
  readonly serving: number;
  readonly isResizing: boolean;
  readonly isOverloaded: boolean;
  /** The nodes that the data needs, with reserves. */
  readonly storageNodes: number;
}

/** Returns the wanted node count. It is called at the end of each step, and may keep state for one run. */
export type Scaler = (seen: Observation) => number;

/** The scored steps of a run. */
export interface NodeRun {
  /** The mean number of billed nodes in each step. */
  readonly nodes: Float32Array;
  readonly nodeHours: number;
  /** Overloaded steps. */
  readonly violations: number;
  readonly resizes: number;
  /** The data copied, as a multiple of all stored data. */
  readonly copiedShare: number;
}

export const hourMs = 3_600_000;
export const defaultStepMs = 300_000;
/** Absorbs rounding errors when a load equals a capacity. */
export const epsilon = 1e-9;

/** Stops early, with an incomplete result, once there are more than `maxViolations`. */
export function simulate(scenario: Scenario, scaler: Scaler, maxViolations = Number.POSITIVE_INFINITY): NodeRun {
  const { load, stored, stepMs, learningSteps, least, most } = scenario;
  const fleet = new Fleet(scenario.initialNodes, scenario.resize);
  const nodes = new Float32Array(load.length - learningSteps);
  let [violations, resizes, copiedShare] = [0, 0, 0];
  for (let step = 0; step < load.length && violations <= maxViolations; step++) {
    const period = fleet.advance(stepMs);
    const isOverloaded = (load[step] ?? 0) > period.capacity + epsilon || (stored?.[step] ?? 0) > period.serving;
    const answer = scaler({
      step,
      nowMs: scenario.startMs + (step + 1) * stepMs,
      load: load[step] ?? 0,
      ordered: fleet.ordered,
      serving: fleet.serving,
      isResizing: fleet.isResizing,
      isOverloaded,
      storageNodes: scenario.storageNodes?.[step] ?? 0,
    });
    if (!Number.isInteger(answer)) throw new Error(`the policy asked for ${answer} nodes in step ${step}`);
    const wanted = Math.min(most, Math.max(least, answer));
    if (step >= learningSteps) {
      nodes[step - learningSteps] = period.billed;
      copiedShare += period.copiedShare;
      if (isOverloaded) violations++;
      if (wanted !== fleet.ordered) resizes++;
    }
    fleet.order(wanted);
  }
  return { nodes, nodeHours: nodeHoursOf(nodes, stepMs), violations, resizes, copiedShare };
}

/** For `Scenario.storageNodes`, by the leader's rule. */
export function storageNodesOf(stored: Float64Array, replicas: number): Float64Array {
  return stored.map((disks) => nodesForData({ nodeBytes: [], newNodeBytes: diskShares.planned, replicas }, disks));
}

export function nodeHoursOf(nodes: Float32Array, stepMs: number): number {
  let sum = 0;
  for (let step = 0; step < nodes.length; step++) sum += nodes[step] ?? 0;
  return (sum * stepMs) / hourMs;
}

/** The overloaded steps that the budget allows. */
export function allowedViolations({
  load,
  learningSteps,
  budget,
}: Pick<Scenario, "load" | "learningSteps" | "budget">): number {
  return Math.floor((load.length - learningSteps) * budget + epsilon);
}

/** The lowest capacity that the load exceeds in at most `violations` steps. */
export function peakOf(load: Float64Array, violations: number): number {
  return load.toSorted().at(-1 - violations) ?? 0;
}

export function conditionsOf({ stepMs, startMs, least, most, budget, resize }: Conditions): Conditions {
  return { stepMs, startMs, least, most, budget, resize };
}
