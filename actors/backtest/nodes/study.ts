// Compares predictive scaling with a fixed cluster, a timetable, the Kubernetes algorithm and the optimum, all on the
// same load and at the same overload budget.

import { dayMs } from "../../../src/base/text/time-zone.js";
import { cheapestFixedSize, fixedRun, lowerBoundRun, optimalRun } from "./hindsight.js";
import {
  allowedViolations,
  type Conditions,
  conditionsOf,
  type NodeRun,
  type Scaler,
  type Scenario,
  simulate,
} from "./model.js";
import type { ScalerOptions } from "./predictive.js";
import { defaultKubernetes, type Tuned, timetableVariants, tune, tuneReactive, withTarget } from "./rivals.js";

/** A week and a day, so that every policy has seen each weekday. */
export const learningDays = 8;
/** A shorter history does not support a recommendation. */
export const minDays = learningDays + 2;

export type ScalerFactory = (conditions: Conditions, options?: Pick<ScalerOptions, "isFixed">) => Scaler;

export interface Study {
  readonly scenario: Scenario;
  readonly fixedNodes: number;
  readonly fixed: NodeRun;
  readonly timetable: Tuned;
  /** The Kubernetes algorithm as the reactive mode runs it. */
  readonly reactive: Tuned;
  readonly kubernetes: Tuned;
  readonly predictive: NodeRun;
  /** The size that the controller would hold instead. */
  readonly held: NodeRun;
  readonly optimum: NodeRun;
  readonly lowerBound: NodeRun;
}

/** A history that is too short is scored on its second half. */
export function learningStepsOf(steps: number, stepMs: number): number {
  return steps * stepMs >= minDays * dayMs ? Math.round((learningDays * dayMs) / stepMs) : steps >> 1;
}

export function study(scenario: Scenario, predictive: ScalerFactory, reactiveTarget: number): Study {
  const allowed = allowedViolations(scenario);
  const fixedNodes = cheapestFixedSize(scenario, allowed);
  return {
    scenario,
    fixedNodes,
    fixed: fixedRun(scenario, fixedNodes),
    timetable: tune(scenario, timetableVariants(scenario)),
    reactive: withTarget(scenario, defaultKubernetes(scenario), reactiveTarget),
    kubernetes: tuneReactive(scenario),
    predictive: simulate(scenario, predictive(conditionsOf(scenario))),
    held: simulate(scenario, predictive(conditionsOf(scenario), { isFixed: true })),
    optimum: optimalRun(scenario, allowed),
    lowerBound: lowerBoundRun(scenario),
  };
}

export type Frontiers = Readonly<
  Record<"fixed" | "timetable" | "kubernetes" | "predictive" | "optimum", readonly NodeRun[]>
>;

/** Each policy's result in the study, followed by its results at settings that accept less and more overload. */
export function frontiersOf(result: Study, predictive: ScalerFactory): Frontiers {
  const { scenario, fixedNodes } = result;
  const others = [0.2, 5, 20].map((factor) => ({ ...scenario, budget: Math.min(0.5, factor * scenario.budget) }));
  const around = ({ run, runAt, target }: Tuned): NodeRun[] => [
    run,
    ...[0.9, 1.05, 1.1, 1.2].map((factor) => runAt(factor * target)),
  ];
  const sizes = [fixedNodes, fixedNodes + 1, Math.max(scenario.least, fixedNodes - 1)];
  return {
    fixed: [...new Set(sizes)].map((nodes) => fixedRun(scenario, nodes)),
    timetable: around(result.timetable),
    kubernetes: around(result.kubernetes),
    predictive: [result.predictive, ...others.map((one) => simulate(one, predictive(conditionsOf(one))))],
    optimum: [result.optimum, ...others.map((one) => optimalRun(one, allowedViolations(one)))],
  };
}

export function overloadShareOf({ violations, nodes }: NodeRun): number {
  return violations / nodes.length;
}
