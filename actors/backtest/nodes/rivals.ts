// The policies that predictive scaling is compared with: the Kubernetes autoscaler's algorithm and a weekly timetable.
// - Their decisions use past load only, but their settings are tuned in hindsight, which favors them.
// - The tuned reactive rival also decides every minute, on interpolated load, and may fill its nodes further.

import { formatDuration } from "../../../src/base/text/duration.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import {
  defaultTargetOptions,
  type Recommendation,
  type TargetOptions,
  targetNodes,
} from "../../../src/prediction/scaling/target.js";
import { cheapestFixedSize } from "./hindsight.js";
import { allowedViolations, epsilon, hourMs, type NodeRun, type Scaler, type Scenario, simulate } from "./model.js";

/** A policy with all settings fixed but the utilization that it aims for. */
export interface Variant {
  readonly settings: string;
  scalerAt(target: number): Scaler;
}

export interface Tuned {
  readonly variant: Variant;
  readonly target: number;
  readonly run: NodeRun;
  /** The same variant with another target. */
  runAt(target: number): NodeRun;
}

export function withTarget(scenario: Scenario, variant: Variant, target: number): Tuned {
  const runAt = (other: number): NodeRun => simulate(scenario, variant.scalerAt(other));
  return { variant, target, run: runAt(target), runAt };
}

export function kubernetesScaler(options: TargetOptions): Scaler {
  let asked: readonly Recommendation[] = [];
  return ({ load, serving, ordered, nowMs, storageNodes }) => {
    const answer = targetNodes(options, load, serving, ordered, nowMs, asked);
    const latest = answer.asked[answer.asked.length - 1];
    // Only the maximum matters, so recommendations that a later one covers are dropped.
    asked = answer.asked.filter((one) => one === latest || one.nodes > (latest?.nodes ?? 0));
    return Math.max(answer.wanted, storageNodes);
  };
}

export function defaultKubernetes({ least, most }: Scenario): Variant {
  return kubernetesVariant({ ...defaultTargetOptions, least, most });
}

function kubernetesVariant({ tolerance, stabilisationMs, least, most }: Omit<TargetOptions, "target">): Variant {
  return {
    settings: `tolerance ${100 * tolerance} %, scale-in after ${formatDuration(stabilisationMs)}, at least ${least} nodes`,
    scalerAt: (target) => kubernetesScaler({ target, tolerance, stabilisationMs, least, most }),
  };
}

const stabilisationsMs = [defaultTargetOptions.stabilisationMs, hourMs / 2, 2 * hourMs, 6 * hourMs, dayMs];
/** Minimum sizes, from the replica count (0) to the cheapest fixed cluster (1). */
const floorShares = [0, 0.2, 0.45, 0.7, 0.9, 1];

function kubernetesVariants(scenario: Scenario): Variant[] {
  const { least, most } = scenario;
  const fixed = Math.min(most, cheapestFixedSize(scenario, allowedViolations(scenario)));
  const floors = new Set(floorShares.map((share) => Math.round(least + share * (fixed - least))));
  return [...floors].flatMap((floor) =>
    stabilisationsMs.flatMap((stabilisationMs) =>
      [defaultTargetOptions.tolerance, 0].map((tolerance) =>
        kubernetesVariant({ tolerance, stabilisationMs, least: floor, most }),
      ),
    ),
  );
}

/** The share of a node's whole capacity that the tuned reactive rival may use. The rest is lost to imbalance. */
export const reactiveFullShare = 0.95;
const decisionMs = 60_000;

/** The strongest reactive scaler. Its target is a share of `reactiveFullShare`, and its run has the scenario's steps. */
export function tuneReactive(scenario: Scenario): Tuned {
  const { load, stepMs, learningSteps, fullShare = 1 } = scenario;
  const each = Math.max(1, Math.round(stepMs / decisionMs));
  // It remembers a day at most.
  const first = Math.max(0, learningSteps - Math.ceil(dayMs / stepMs));
  const finer = (values: Float64Array, slope: number): Float64Array =>
    Float64Array.from({ length: (values.length - first) * each }, (_, at) => {
      const [step, offset] = [first + Math.floor(at / each), ((at % each) + 0.5) / each - 0.5];
      const value = values[step] ?? 0;
      return value + slope * Math.abs(offset) * ((values[step + Math.sign(offset)] ?? value) - value);
    });
  const fine: Scenario = {
    ...scenario,
    stepMs: stepMs / each,
    learningSteps: (learningSteps - first) * each,
    load: finer(load, 1).map((value) => value * Math.min(1, fullShare / reactiveFullShare)),
    stored: scenario.stored && finer(scenario.stored, 0),
    storageNodes: scenario.storageNodes && finer(scenario.storageNodes, 0),
  };
  const coarser = (run: NodeRun): NodeRun => ({
    ...run,
    violations: Math.floor(run.violations / each),
    nodes: Float32Array.from(
      { length: run.nodes.length / each },
      (_, step) => run.nodes.subarray(step * each, (step + 1) * each).reduce((sum, nodes) => sum + nodes) / each,
    ),
  });
  const tuned = tune(fine, kubernetesVariants(fine));
  return { ...tuned, run: coarser(tuned.run), runAt: (target) => coarser(tuned.runAt(target)) };
}

const timetableSources = [
  { name: "last week's load", daysAgo: [7] },
  { name: "the same weekday in the last three weeks", daysAgo: [7, 14, 21] },
  { name: "the last seven days", daysAgo: [1, 2, 3, 4, 5, 6, 7] },
];
const timetableMarginsMs = [0, hourMs / 2, 2 * hourMs];
/** The utilization above which a timetable adds nodes that it had not planned. */
const backstops = [Number.POSITIVE_INFINITY, 0.9, 0.8, 0.65];

export function timetableVariants(scenario: Scenario): Variant[] {
  const { load, stepMs, resize } = scenario;
  const stepsOf = (ms: number): number => Math.ceil(ms / stepMs);
  const lead = stepsOf(resize.startMs + resize.moveMs);
  const recent = windowMaxima(load, Math.max(lead, stepsOf(hourMs / 2)), 0);
  return timetableSources.flatMap(({ name, daysAgo }) =>
    timetableMarginsMs.flatMap((marginMs) => {
      const lags = daysAgo.map((days) => stepsOf(days * dayMs));
      const margin = stepsOf(marginMs);
      const coming = earlierPeaks(load, lags, margin - 1, 1 + lead + margin);
      // A node stays if it would be needed again before it could drain and return.
      const later = earlierPeaks(load, lags, margin - 1, 1 + lead + margin + stepsOf(resize.moveMs));
      return backstops.map((backstop) => ({
        settings: [
          `from ${name}`,
          ...(marginMs > 0 ? [`${formatDuration(marginMs)} early and late`] : []),
          ...(backstop < 1 ? [`reacting above ${Math.round(100 * backstop)} %`] : []),
        ].join(", "),
        scalerAt:
          (target: number): Scaler =>
          ({ step, ordered, storageNodes }) => {
            const kept = Math.min(ordered, (later[step] ?? 0) / target);
            const planned = step < (lags[0] ?? 0) ? ordered : Math.max(kept, (coming[step] ?? 0) / target);
            return Math.ceil(Math.max(planned, (recent[step] ?? 0) / backstop, storageNodes) - epsilon);
          },
      }));
    }),
  );
}

/** For each step, the highest load around the steps that lie `lags` earlier. It never reads beyond the step itself. */
function earlierPeaks(load: Float64Array, lags: readonly number[], before: number, after: number): Float64Array {
  const maxima = windowMaxima(load, before, Math.min(after, ...lags));
  return load.map((_, step) =>
    lags.reduce((max, lag) => (lag > step ? max : Math.max(max, maxima[step - lag] ?? 0)), 0),
  );
}

function windowMaxima(load: Float64Array, before: number, after: number): Float64Array {
  return load.map((_, step) => {
    const last = Math.min(load.length - 1, step + after);
    let max = 0;
    for (let at = Math.max(0, step - before); at <= last; at++) max = Math.max(max, load[at] ?? 0);
    return max;
  });
}

/** In percent. Above 100, a policy relies on its minimum size or its backstop. */
const targetRange = { low: 10, high: 122, stride: 8 };

/**
 * Finds each variant's highest target within the budget, and returns the cheapest. If none meets the budget, it returns
 * the one with the least overload.
 */
export function tune(scenario: Scenario, variants: readonly Variant[]): Tuned {
  const allowed = allowedViolations(scenario);
  const { low, high, stride } = targetRange;
  let best: Omit<Tuned, "runAt"> | undefined;
  const meets = (variant: Variant, percent: number): boolean => {
    const run = simulate(scenario, variant.scalerAt(percent / 100), allowed);
    if (run.violations > allowed) return false;
    if (best === undefined || run.nodeHours < best.run.nodeHours) best = { variant, target: percent / 100, run };
    return true;
  };
  for (const variant of variants) {
    // A lower target can be worse, because larger resizes take longer. Bisection alone would then miss the best.
    let percent = high;
    while (percent >= low && !meets(variant, percent)) percent -= stride;
    for (let step = stride / 2; step >= 1 && percent >= low; step /= 2)
      if (meets(variant, percent + step)) percent += step;
  }
  if (best !== undefined) return withTarget(scenario, best.variant, best.target);
  return variants
    .map((variant) => withTarget(scenario, variant, low / 100))
    .reduce((one, other) => (other.run.violations < one.run.violations ? other : one));
}
