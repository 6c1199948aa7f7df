// Predicts the runs of the scaling experiment with the backtest, from the measurements of its trial.

import { defaultStepMs, hourMs, type Scaler, type Scenario, simulate } from "../../../actors/backtest/nodes/model.js";
import { predictiveScaler } from "../../../actors/backtest/nodes/predictive.js";
import { resizeLasting } from "../../../actors/backtest/nodes/resize-cost.js";
import { defaultKubernetes } from "../../../actors/backtest/nodes/rivals.js";
import { overloadShareOf } from "../../../actors/backtest/nodes/study.js";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import { defaultOverloadBudget } from "../../../src/prediction/scaling/settings.js";
import { sum } from "../load/statistics.js";
import { type Conditions, minNodes, type Setup } from "./conditions.js";
import { type Policy, type Prediction, policies } from "./score.js";
import type { Workload } from "./workload.js";

export function predict({ name, demand, fromMs }: Workload, conditions: Conditions, setup: Setup): Prediction[] {
  const { nodes, extraNodes, pastDays, warmHours, hours, reactiveTarget } = conditions;
  const { fixedNodes, estimatedQps, speed, scaleInMs, scaleOutMs } = setup;
  const capacity = Math.max(setup.nodeCapacity, setup.peakQps / fixedNodes);
  const stepsOf = (count: number): number => Math.ceil((count * hourMs) / defaultStepMs);
  const startMs = fromMs - pastDays * 24 * hourMs;
  const learningSteps = stepsOf(24 * pastDays + warmHours);
  const moveMs = speed * Math.min(scaleInMs, scaleOutMs);
  const scenario: Scenario = {
    ...{ startMs, learningSteps, stepMs: defaultStepMs, budget: defaultOverloadBudget },
    ...{ least: minNodes, most: nodes + extraNodes, initialNodes: fixedNodes },
    resize: { ...resizeLasting(moveMs), startMs: speed * scaleOutMs - moveMs },
    load: Float64Array.from(
      { length: learningSteps + stepsOf(hours) },
      (_, step) =>
        sum(demand.streams.map((one) => demand.rate(one, startMs + (step + 0.5) * defaultStepMs))) / capacity,
    ),
  };
  // As in a run, a policy goes by the nodes' own estimate, and takes over from the fixed cluster.
  const live =
    (scaler: Scaler, nodeQps: number): Scaler =>
    (seen) => {
      const wanted = scaler({ ...seen, load: (seen.load * capacity) / nodeQps });
      return seen.step + 1 < learningSteps ? fixedNodes : wanted;
    };
  const scalers: Readonly<Record<Policy, Scaler>> = {
    static: () => fixedNodes,
    reactive: live(defaultKubernetes(scenario).scalerAt(reactiveTarget), estimatedQps),
    predictive: live(predictiveScaler(scenario), estimatedQps * defaultPolicy().fullShare),
  };
  return policies.map((policy) => {
    const run = simulate(scenario, scalers[policy]);
    return { trace: name, policy, nodeHours: run.nodeHours, violatedShare: overloadShareOf(run) };
  });
}
