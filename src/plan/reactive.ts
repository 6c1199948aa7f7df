// Relieves currently overloaded nodes using thresholds with hysteresis, like CockroachDB's store rebalancer and TiKV's
// hot region scheduler. Primary roles move before replicas, always to the least utilised node. Forecasts are used only
// to avoid known peaks.
// - Every transfer lowers the higher utilization of its two nodes, so transfers cannot oscillate.
// - Nothing moves below the thresholds, or for a benefit that is within noise.
// - The budget and cool-downs are respected.

import type { PlanBuilder } from "./builder.js";
import {
  bytesOf,
  capacityOf,
  changesBy,
  hasTrustedForecast,
  type LoadModel,
  mayTakeLoad,
  weightOn,
} from "./load-model.js";
import { isClearlyAbove, reliefOf } from "./noise.js";
import { loadText } from "./number-text.js";
import { handOversOf, type Option } from "./options.js";
import { priceOf } from "./price.js";
import { excessOf, excessWith, mayExceed, mayExceedWith } from "./risk.js";
import { emptiestFirst, findMove, isReversal, utilization } from "./transfer-order.js";

const fragmentsTried = 32;
const receiversTried = 4;
const transfersPerNode = 16;
/** Minimum relief, as a fraction of node capacity. Few copies run at once, so smaller ones would block useful ones. */
const minRelief = 0.02;
/** Smaller increases are rounding errors. */
const growthEpsilon = 1e-6;
/** A node whose forecast tail stays within this fraction of its limit also has room for unexpected bursts. */
const burstSafeShare = 0.6;
/** As a fraction of `overloadShare`. */
const nearlyFullShare = 0.9;

export interface ReactiveRules {
  /** Skip relief that a trusted forecast shows to be useless, and do not increase the forecast excess load. */
  readonly usesForecast: boolean;
  /** Relieve only nodes above the absolute overload threshold, and only down to that threshold. */
  readonly isUrgent?: boolean;
  /** Hedge against unexpected load: rebalance nodes with little headroom over their forecast, if that is harmless. */
  readonly insures?: boolean;
}

export function react(builder: PlanBuilder, { usesForecast, isUrgent = false, insures = false }: ReactiveRules): void {
  const { model, policy } = builder;
  const open = model.nodes.flatMap(({ isOpen }, node) => (isOpen && capacityOf(model, node) > 0 ? [node] : []));
  if (open.length === 0) return;
  const mean = meanUtilization(model);
  const { hotExcess, calmExcess, floorShare, overloadShare } = policy.reactive;
  const hot = isUrgent ? overloadShare : Math.min(overloadShare, Math.max(floorShare, (1 + hotExcess) * mean));
  const target = Math.max((1 + calmExcess) * mean, isUrgent ? overloadShare : floorShare);
  const hotNodes = model.nodes
    .map((_, node) => node)
    .filter((node) => utilization(model, node) > hot)
    .filter((node) => !usesForecast || isSafeByForecast(model, node, overloadShare) === insures)
    .filter((node) => !insures || mayExceed(model, node, burstSafeShare))
    .sort((a, b) => utilization(model, b) - utilization(model, a) || a - b);
  if (mean > overloadShare && hotNodes.length > 0) reportAllOverloaded(builder, mean);
  for (const node of hotNodes.filter((at) => model.nodes[at]?.defersRelief !== true))
    relieve(builder, node, { mean, target, open, usesForecast, isUrgent, insures });
}

function reportAllOverloaded(builder: PlanBuilder, mean: number): void {
  const text = `the cluster is at ${Math.round(mean * 100)} % of its total capacity; moving data cannot help, add nodes`;
  if (!builder.findings.some(({ kind }) => kind === "allOverloaded"))
    builder.addFinding({ kind: "allOverloaded", node: "", fragment: -1, text });
}

/** Whether a trusted forecast's tail stays below the node's limit, and the current load does not contradict it. */
function isSafeByForecast(model: LoadModel, node: number, overloadShare: number): boolean {
  return hasTrustedForecast(model, node) && !mayExceed(model, node) && utilization(model, node) <= overloadShare;
}

/** Total load divided by total capacity, over the nodes that can take load. */
export function meanUtilization(model: LoadModel): number {
  let [load, capacity] = [0, 0];
  for (let node = 0; node < model.nodes.length; node++) {
    if (!mayTakeLoad(model, node)) continue;
    load += model.now[node] ?? 0;
    capacity += capacityOf(model, node);
  }
  return capacity === 0 ? 0 : load / capacity;
}

interface Goal extends Required<ReactiveRules> {
  readonly mean: number;
  readonly target: number;
  readonly open: readonly number[];
}

function relieve(builder: PlanBuilder, node: number, goal: Goal): void {
  const { model } = builder;
  for (let done = 0; done < transfersPerNode && utilization(model, node) > goal.target; done++) {
    // An imbalance beyond the thresholds counts even at low load, because it grows with the load.
    const option = isClearlyAbove(model, node, goal.mean, 0) ? choose(builder, node, goal) : undefined;
    if (option === undefined) return;
    transferLoad(builder, goal.usesForecast ? withFastestStrategy(builder, option) : option, goal.mean);
  }
}

function choose(builder: PlanBuilder, node: number, goal: Goal): Option | undefined {
  const { model } = builder;
  const tried = busiestFragments(model, node, goal.usesForecast ? minRelief * capacityOf(model, node) : 0);
  // Until a node is nearly full, handovers must do: an imbalance often ends before a copy does.
  const isNearlyFull = utilization(model, node) > nearlyFullShare * builder.policy.reactive.overloadShare;
  const copyable = tried.filter((fragment) => !goal.usesForecast || isNearlyFull || model.copies[fragment] === 1);
  const receivers = [...goal.open].sort((a, b) => utilization(model, a) - utilization(model, b) || a - b);
  return (
    tried.flatMap((fragment) => emptiestFirst(model, handOversOf(model, fragment, node))).find(admissible) ??
    findMove(builder, copyable, node, receivers.slice(0, receiversTried), admissible)
  );

  function admissible(option: Option): boolean {
    const why = builder.mayNotMove(option.fragment, "present") ?? rejectionReason(builder, option, goal);
    if (why !== undefined) builder.reject(option, why);
    return why === undefined;
  }
}

/** Uses copy-on-write for a node that is already full: the primary role moves first, the rows follow. */
function withFastestStrategy({ model, policy }: PlanBuilder, option: Option): Option {
  const isFull = utilization(model, option.from) > policy.reactive.overloadShare;
  return isFull && option.kind === "moveReplica" && option.role ? { ...option, strategy: "copy-on-write" } : option;
}

/** Fragments by descending load, to minimise the number of transfers. */
export function busiestFragments(model: LoadModel, node: number, minLoad: number): number[] {
  const { loads } = model.input;
  return (model.held[node] ?? [])
    .map((fragment) => ({ fragment, load: loads.now(fragment) * weightOn(model, fragment, node) }))
    .filter(({ fragment, load }) => load > minLoad && model.busy[fragment] === 0)
    .sort((a, b) => b.load - a.load || a.fragment - b.fragment)
    .slice(0, fragmentsTried)
    .map(({ fragment }) => fragment);
}

function rejectionReason(
  builder: PlanBuilder,
  option: Option,
  { target, mean, usesForecast, isUrgent, insures }: Goal,
): string | undefined {
  const { model, policy } = builder;
  const now = model.input.loads.now(option.fragment);
  // Clients hold back requests for a saturated node, so its measured load may be too low.
  if (model.nodes[option.to]?.isSaturated === true) return `${model.nodes[option.to]?.id} is saturated`;
  if (isReversal(model, option))
    return `load was recently moved off ${model.nodes[option.to]?.id}, and the difference is too small to move it back`;
  const before = utilization(model, option.from);
  const changes = changesBy(model, option.fragment, option.next);
  // If all replicas serve reads equally, a hand-over moves no load.
  if (reliefOf(model, option) === 0) return `it would not reduce the load on ${model.nodes[option.from]?.id}`;
  for (const { node, delta } of changes) {
    if (delta <= 0) continue;
    const capacity = capacityOf(model, node);
    const after = ((model.now[node] ?? 0) + delta * now) / Math.max(capacity, 1e-9);
    const isBetter = after < before - policy.reactive.hotExcess * mean;
    if (capacity === 0 || !isBetter || after > Math.max(target, before - (now * delta) / capacity))
      return `${model.nodes[node]?.id} would become as busy as the source`;
  }
  if (insures && mayOverloadDestination(model, option))
    return `${model.nodes[option.to]?.id} needs that capacity for its own forecast load`;
  if (usesForecast && copyOverloads(builder, option)) return "the copy would overload its source or destination";
  if (usesForecast && !isUrgent && worsensForecast(model, option))
    return `${model.nodes[option.to]?.id} needs that capacity for its own forecast load`;
  const bytes = option.kind === "handOver" ? 0 : bytesOf(model, option.fragment);
  return builder.moveBudget.lacks(bytes, option.kind !== "handOver", [option.from, option.to]);
}

/** Margin for load fluctuation within a window. */
const fluctuationMargin = 0.98;

/** Whether the source or destination would be full during the copy, and fuller than without it. */
function copyOverloads(builder: PlanBuilder, option: Option): boolean {
  const { model, policy, moveBudget } = builder;
  if (option.kind === "handOver") return false;
  const { fragment, from, to, next } = option;
  const isAtOnce = withFastestStrategy(builder, option).strategy === "copy-on-write";
  const now = model.input.loads.now(fragment);
  const changes = changesBy(model, fragment, next);
  return [from, to].some((node) => {
    const others = moveBudget.copiesAt(node) * policy.prices.copyShare;
    const before = utilization(model, node) + others;
    const delta = isAtOnce ? (changes.find((change) => change.node === node)?.delta ?? 0) : 0;
    const meanwhile = before + policy.prices.copyShare + (delta * now) / capacityOf(model, node);
    return meanwhile > fluctuationMargin && meanwhile > before;
  });
}

/** Whether the destination's forecast load might exceed its limit. */
function mayOverloadDestination(model: LoadModel, { fragment, next }: Option): boolean {
  return changesBy(model, fragment, next).some(
    ({ node, delta }) => delta > 0 && mayExceedWith(model, node, fragment, delta),
  );
}

export function worsensForecast(model: LoadModel, option: Option): boolean {
  return excessGrowth(model, option) > growthEpsilon;
}

/** Increase in the forecast excess load, summed over nodes and steps. */
function excessGrowth(model: LoadModel, { fragment, next }: Option): number {
  const changes = changesBy(model, fragment, next);
  if (changes.every(({ node, delta }) => delta <= 0 || !mayExceedWith(model, node, fragment, delta))) return 0;
  const sumOf = (steps: Float64Array): number => steps.reduce((sum, excess) => sum + excess, 0);
  return changes.reduce(
    (sum, { node, delta }) => sum + sumOf(excessWith(model, node, fragment, delta)) - sumOf(excessOf(model, node)),
    0,
  );
}

export function transferLoad(builder: PlanBuilder, option: Option, mean: number): void {
  const { model, policy } = builder;
  const price = priceOf(option.strategy, option.kind === "handOver" ? 0 : bytesOf(model, option.fragment), policy);
  const percent = (node: number): string => `${Math.round(utilization(model, node) * 100)} %`;
  const id = (node: number): string => model.nodes[node]?.id ?? "";
  const load = model.input.loads.now(option.fragment) * weightOn(model, option.fragment, option.from);
  const before = percent(option.from);
  builder.relocate(option.fragment, option.next);
  const why = `${id(option.from)} is at ${before} of its capacity and the mean is ${Math.round(mean * 100)} %; moving ${loadText(load)} queries/s to ${id(option.to)} leaves them at ${percent(option.from)} and ${percent(option.to)}`;
  const times = { startMs: 0, deadlineMs: 0, isLate: false };
  builder.act(option, { price, times, gain: 0, riskBefore: 0, riskAfter: 0, riskTo: 0 }, "present", why);
}
