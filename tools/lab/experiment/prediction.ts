// Backtests the day of the scaling experiment: predicts its runs, and chooses the settings of the reactive rival.

import {
  defaultStepMs,
  type NodeRun,
  type Scaler,
  type Scenario,
  simulate,
} from "../../../actors/backtest/nodes/model.js";
import { predictiveScaler } from "../../../actors/backtest/nodes/predictive.js";
import { resizeLasting } from "../../../actors/backtest/nodes/resize-cost.js";
import { kubernetesScaler, reactiveFullShare } from "../../../actors/backtest/nodes/rivals.js";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import { defaultOverloadBudget } from "../../../src/prediction/scaling/settings.js";
import type { TargetOptions } from "../../../src/prediction/scaling/target.js";
import { type Day, maxNodes, minNodes, nodeCapacity, speed } from "./day.js";

export interface Predicted {
  readonly nodeHours: number;
  readonly violatedShare: number;
}

/** Whole fragments cannot be spread evenly, so the rest of a node's capacity is lost. */
export const usableQps = reactiveFullShare * nodeCapacity;
export const decisionMs = 60_000;

/** `resizeMs` is in real time. */
function scenarioOf(day: Day, resizeMs: number, startMs: number, stepMs: number): Scenario {
  return {
    ...{ startMs, stepMs, budget: defaultOverloadBudget, least: minNodes, most: maxNodes },
    initialNodes: day.fixedNodes,
    learningSteps: Math.round((day.fromMs - startMs) / stepMs),
    resize: { ...resizeLasting(speed * resizeMs), copyShare: 0 },
    load: Float64Array.from(
      { length: Math.round((day.toMs - startMs) / stepMs) },
      (_, step) => day.rateAt(startMs + (step + 0.5) * stepMs) / usableQps,
    ),
  };
}

function predictedOf({ nodeHours, violations, nodes }: NodeRun): Predicted {
  return { nodeHours, violatedShare: violations / nodes.length };
}

export function predictPredictive(day: Day, resizeMs: number): Predicted {
  const scenario = scenarioOf(day, resizeMs, 0, defaultStepMs);
  const own = predictiveScaler({ ...scenario, resize: resizeLasting(speed * resizeMs) });
  const scaler: Scaler = (seen) => {
    const wanted = own({ ...seen, load: (seen.load * reactiveFullShare) / defaultPolicy().fullShare });
    return seen.step + 1 < scenario.learningSteps ? day.fixedNodes : wanted;
  };
  return predictedOf(simulate(scenario, scaler));
}

/** The reactive scaler with the least overload among those that cost at most `nodeHours`, tuned on the day itself. */
export function rivalFor(
  day: Day,
  resizeMs: number,
  nodeHours: number,
): Predicted & { readonly options: TargetOptions } {
  const scenario = scenarioOf(day, resizeMs, day.fromMs, decisionMs);
  const tried = rivalOptions(day).map((options) => ({
    options,
    ...predictedOf(simulate(scenario, kubernetesScaler(options))),
  }));
  const excess = (one: Predicted): number => Math.max(0, one.nodeHours - nodeHours);
  return tried.reduce((best, one) =>
    (excess(one) - excess(best) || one.violatedShare - best.violatedShare || best.nodeHours - one.nodeHours) < 0
      ? one
      : best,
  );
}

function rivalOptions({ fixedNodes }: Day): TargetOptions[] {
  const targets = Array.from({ length: 15 }, (_, at) => (30 + 5 * at) / 100);
  return Array.from({ length: fixedNodes - minNodes + 1 }, (_, at) => minNodes + at).flatMap((least) =>
    [5, 30, 60, 120, 360].flatMap((minutes) =>
      [0.1, 0].flatMap((tolerance) =>
        targets.map((target) => ({ target, tolerance, stabilisationMs: 60_000 * minutes, least, most: maxNodes })),
      ),
    ),
  );
}
