// Distributes measured load in proportion to capacity. It relieves nodes that are smaller than others, even at moderate
// load, and saturated nodes, although a copy briefly adds to their load.
// - Equal nodes that are not saturated are left to the other rules.
// - A destination ends up less utilized than the source was, by a margin, so transfers cannot oscillate.
//   Because estimates fluctuate, reversing a recent transfer needs a wider margin.
// - Handovers come first, because they copy no data.

import type { PlanBuilder } from "./builder.js";
import { bytesOf, capacityOf, type LoadModel, mayTakeLoad } from "./load-model.js";
import { isClearlyAbove, reliefOf } from "./noise.js";
import { handOversOf, type Option } from "./options.js";
import { busiestFragments, meanUtilization, transferLoad, worsensForecast } from "./reactive.js";
import { emptiestFirst, findMove, isReversal, utilization } from "./transfer-order.js";

/** A node counts as small below this fraction of the largest capacity. */
const smallShare = 0.8;
/** A small node is relieved from this fraction of `floorShare` on, because estimates at low load can be too high. */
const floorFactor = 0.5;
/** Fraction of the policy's cooldown that applies to handovers. */
const handoverCooldown = 0.1;
const maxTransfersPerNode = 32;
const maxDestinations = 4;

export function balanceByCapacity(builder: PlanBuilder): void {
  const { model, policy } = builder;
  if (model.input.isMeasured !== true || policy.mode === "static") return;
  const { hotExcess, calmExcess, floorShare } = policy.reactive;
  const open = model.nodes.flatMap((_, node) => (mayTakeLoad(model, node) ? [node] : []));
  const mean = meanUtilization(model);
  const small = policy.consolidation.act ? 0 : smallCapacity(model);
  const threshold = Math.max(floorFactor * floorShare, (1 + hotExcess) * mean);
  const sources = new Set(
    open.filter(
      (node) =>
        model.nodes[node]?.defersRelief !== true &&
        (model.nodes[node]?.isSaturated === true || capacityOf(model, node) < small) &&
        utilization(model, node) > threshold,
    ),
  );
  for (let left = sources.size * maxTransfersPerNode; left > 0 && sources.size > 0; left--) {
    const from = [...sources].reduce((a, b) => (utilization(model, b) > utilization(model, a) ? b : a));
    const isHot = utilization(model, from) > (1 + calmExcess) * mean && isClearlyAbove(model, from, mean);
    const option = isHot ? choose(builder, from, open, mean) : undefined;
    if (option === undefined) sources.delete(from);
    else transferLoad(builder, option, mean);
  }
}

/** The capacity below which a node counts as small. */
export function smallCapacity(model: LoadModel): number {
  return (
    smallShare * Math.max(...model.nodes.map((_, node) => (mayTakeLoad(model, node) ? capacityOf(model, node) : 0)))
  );
}

function choose(builder: PlanBuilder, from: number, open: readonly number[], mean: number): Option | undefined {
  const { model, policy } = builder;
  const byUtilization = (a: number, b: number): number => utilization(model, a) - utilization(model, b) || a - b;
  const helps = (option: Option): boolean => isUseful(builder, option, mean);
  const fragments = busiestFragments(model, from, 0);
  const placedBefore = (cooldownMs: number): number[] =>
    fragments.filter((at) => model.nowMs - (model.fragments[at]?.placedMs ?? Number.NEGATIVE_INFINITY) >= cooldownMs);
  const handovers = placedBefore(handoverCooldown * policy.coolDownMs).flatMap((at) => handOversOf(model, at, from));
  const handover = emptiestFirst(model, handovers).find(helps);
  if (handover !== undefined) return handover;
  // A join may have moved all of a saturated node's fragments, which must not delay its relief.
  const movable =
    model.nodes[from]?.isSaturated === true
      ? placedBefore(policy.coolDownMs)
      : fragments.filter((fragment) => builder.mayNotMove(fragment, "present") === undefined);
  return findMove(builder, movable, from, [...open].sort(byUtilization).slice(0, maxDestinations), helps);
}

function isUseful({ model, policy, moveBudget }: PlanBuilder, option: Option, mean: number): boolean {
  const { kind, fragment, from, to } = option;
  const isLarger = capacityOf(model, from) < smallShare * capacityOf(model, to);
  if (model.nodes[to]?.isSaturated === true && !isLarger) return false;
  if (isReversal(model, option)) return false;
  const relief = reliefOf(model, option);
  if (relief === 0) return false;
  const after = utilization(model, to) + relief / capacityOf(model, to);
  if (after >= utilization(model, from) - policy.reactive.calmExcess * mean) return false;
  const usesForecast = policy.mode !== "reactive" && model.nodes[from]?.isSaturated !== true;
  if (usesForecast && worsensForecast(model, option)) return false;
  // A fragment that exceeds the budget of a round could otherwise never leave a saturated node.
  const isExempt = model.nodes[from]?.isSaturated === true && moveBudget.isUntouched();
  return moveBudget.lacks(isExempt ? 0 : bytesOf(model, fragment), kind !== "handOver", [from, to]) === undefined;
}
