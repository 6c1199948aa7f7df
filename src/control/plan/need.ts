// Decides which nodes the planner tries to relieve. The thresholds keep noise from causing actions, and are lower once
// a node's relief has begun.

import type { Action } from "./action.js";
import type { LoadModel } from "./load-model.js";
import type { Objective } from "./objective.js";
import { present } from "./periods.js";

export interface Need {
  readonly node: number;
  /** The earliest period in which the node needs relief, and the one in which it needs most. */
  readonly first: number;
  readonly worst: number;
  /** When `first` begins, relative to now. */
  readonly deadlineMs: number;
  /** False if the node is only busier than the others. */
  readonly isOverload: boolean;
  /** Requests are about to be shed, now or under declared load. No cooldown applies. */
  readonly isUrgent: boolean;
  readonly cause: Action["cause"];
  /** In the worst period, with the steps that were planned before. */
  readonly cost: number;
  readonly utilization: number;
  readonly risk: number;
}

/** Differences in utilization below this are errors of measurement, and have no effect on latency. */
export const noiseShare = 0.03;
/** Of a node's limit. */
export const nearlyFullShare = 0.9;
/** A node whose load is known to stay within this fraction of its limit also has room for unexpected bursts. */
const burstSafeShare = 0.6;
/** Of the random arrivals in one round. There are many rounds, nodes and forecast steps in each peak. */
const familiarDeviations = 3;

export function needOf(objective: Objective, node: number, hasBegun: boolean): Need | undefined {
  const { model } = objective;
  const { risk, calmShare } = model.policy;
  if (model.capacityOf(node) === 0) return undefined;
  const costs = objective.costsOf(node);
  const noise = model.noiseOn(node) / model.capacityOf(node);
  const familiar = familiarUtilization(model, node);
  const periods = model.periods.flatMap(({ kind }, period) => {
    const isFamiliar = (kind === "present" || kind === "forecast") && model.utilization(node, period) < familiar;
    return kind === "past" || isFamiliar || costs[period] === 0 ? [] : period;
  });
  const full = periods.filter(
    (period) => model.risk(node, period, model.limitIn(period) + noise) > (hasBegun ? calmShare * risk : risk),
  );
  const own = full.length > 0 ? full : periods.filter((period) => isUneven(objective, node, period, hasBegun));
  if (own.length === 0) return undefined;
  const beginOf = (period: number): number => model.periods[period]?.beginMs ?? 0;
  const first = own.reduce((a, b) => (beginOf(b) < beginOf(a) ? b : a));
  const worst = own.reduce((a, b) => ((costs[b] ?? 0) > (costs[a] ?? 0) ? b : a));
  // If every node is saturated, no step lowers the shed load, and the estimates of capacity follow the placement.
  const isUrgent =
    model.open.some((other) => model.nodes[other]?.isSaturated !== true) &&
    full.some(
      (period) =>
        (period === present || model.periods[period]?.kind === "declared") &&
        model.utilization(node, period) > nearlyShedding(model, node),
    );
  return {
    ...{ node, first, worst, deadlineMs: beginOf(first), isOverload: full.length > 0, isUrgent },
    cause: first === present ? "present" : "forecast",
    cost: costs[worst] ?? 0,
    utilization: model.utilization(node, worst),
    risk: model.highestRisk(node),
  };
}

/**
 * The utilization up to which a sample or a forecast only repeats a recurring peak that the node can serve. If a round
 * has few requests, the average of that peak is more precise than either.
 */
function familiarUtilization(model: LoadModel, node: number): number {
  const peaks = model.periods.flatMap(({ kind }, period) =>
    kind === "recurring" ? model.utilization(node, period) : [],
  );
  const [known, capacity] = [Math.max(0, ...peaks), model.capacityOf(node)];
  if (known === 0 || known > model.policy.fullShare || model.nodes[node]?.isSaturated === true) return 0;
  const arrivals = (familiarDeviations * Math.sqrt((known * capacity * 1000) / model.policy.roundMs)) / capacity;
  return arrivals > noiseShare ? Math.min(1, known + arrivals) : 0;
}

/** The utilization halfway between full and shedding, at which queues already miss the latency objective. */
export function nearlyShedding(model: LoadModel, node: number): number {
  return (1 + model.policy.fullShare) / 2 + model.noiseOn(node) / model.capacityOf(node);
}

function isUneven(objective: Objective, node: number, period: number, hasBegun: boolean): boolean {
  const { model } = objective;
  const { hotExcess, calmExcess } = model.policy.reactive;
  const [own, mean] = [model.utilization(node, period), model.meanUtilizations[period] ?? 0];
  const arrivals = model.noiseOn(node) / model.capacityOf(node);
  const margin = Math.max((hasBegun ? calmExcess : hotExcess) * mean, noiseShare, arrivals);
  if (own <= objective.levelIn(period) || own - mean <= margin) return false;
  // The layout for declared load stays while it arrives, because the measurements of some fragments lag.
  if (model.isAtDeclaredPeak()) return false;
  // A recurring peak is known only from samples, so it would be evened out anew after each.
  if (model.periods[period]?.kind === "recurring") return own > nearlyFullShare * model.limitIn(period);
  if (period !== present) return own > burstSafeShare * model.limitIn(period);
  return !isSafeByForecast(model, node);
}

/** Whether most of the node's load has a trusted forecast, which leaves room for bursts. */
function isSafeByForecast(model: LoadModel, node: number): boolean {
  const { periods, policy, input } = model;
  if (periods.length === 1 || model.nodes[node]?.isSaturated === true) return false;
  const mayFill = periods.some(
    ({ kind }, period) =>
      (kind === "present" || kind === "forecast") &&
      model.risk(node, period, burstSafeShare * policy.fullShare) > policy.risk,
  );
  if (mayFill) return false;
  let forecast = 0;
  for (const part of model.heldBy(node))
    if (input.loads.isForecast(part.at)) forecast += model.meanOf(part, present) * model.weightOn(part, node);
  return 2 * forecast >= model.loadOn(node, present);
}
