// Plans load-based splits and merges. A fragment that uses a large share of a node is split at its load median, and
// halves that have cooled down are merged. A gap between the two thresholds prevents oscillation, as in CockroachDB and
// TiKV.
// - With measured capacity and no explicit `splitShare`, a fragment is split only to enable a move: it must be a large
//   part of its node's load, and another node must be less utilized. Splits cost CPU, and make write batches smaller.
// - A load between the thresholds changes nothing.
// - Only co-located fragments that the planner split are merged; a merge never copies rows.
// - A fragment is split or merged at most once per cool-down.

import { splitThresholds } from "../config/policy.js";
import type { PlanBuilder } from "./builder.js";
import { capacityOf, type LoadModel, mayTakeLoad, placesOf, primaryOf, summaryOf, weightOn } from "./load-model.js";
import { loadText } from "./number-text.js";
import { beginOf } from "./price.js";
import { meanUtilization } from "./reactive.js";
import { largest, mayExceed, mayExceedWith } from "./risk.js";
import { utilization } from "./transfer-order.js";

const cutsPerRound = 32;
const measuredCutsPerRound = 2;
/** Fragments below this fraction of their node's load are small enough to balance with. */
const coarseShare = 0.25;

export interface CutRules {
  /** Use forecasts too: split for the forecast load of nodes at risk, and do not merge ahead of a peak. */
  readonly usesForecast: boolean;
  /**
   * Split only fragments that are still below the threshold. Those already above it get the chance to move whole,
   * because a split fragment cannot move until the next round.
   */
  readonly isAhead?: boolean;
}

export function splitLarge(builder: PlanBuilder, { usesForecast, isAhead = false }: CutRules): void {
  const { model, policy } = builder;
  if (!policy.splits) return;
  const { split } = splitThresholds(policy);
  const onlyForMoves = model.input.isMeasured === true && policy.splitShare === undefined;
  if (onlyForMoves && model.input.isResizing === true) return;
  const mean = meanUtilization(model);
  let left = cutsLeft(builder);
  for (let node = 0; node < model.nodes.length && left > 0; node++) {
    if (capacityOf(model, node) === 0) continue;
    const threshold = split * capacityOf(model, node);
    const looksAhead = usesForecast && mayExceed(model, node);
    if (isAhead && !looksAhead) continue;
    for (const fragment of model.held[node] ?? []) {
      if (left === 0) break;
      if (primaryOf(model, fragment) !== node || model.fragments[fragment]?.isSplittable === false) continue;
      const share = weightOn(model, fragment, node);
      const now = share * model.input.loads.now(fragment);
      const later = looksAhead ? share * largest(summaryOf(model, fragment).mean) : 0;
      if (
        Math.max(now, later) <= threshold ||
        (isAhead && now > threshold) ||
        builder.mayNotCut(fragment) !== undefined
      )
        continue;
      if (onlyForMoves && !enablesMove(builder, node, now, later, mean)) continue;
      const why = `the fragment's load is ${loadText(Math.max(now, later))} queries/s${later > now ? " at its peak" : ""}, above the split threshold of ${loadText(threshold)} (${Math.round(split * 100)} % of ${model.nodes[node]?.id})`;
      const step = later > now ? firstAbove(model, fragment, threshold / share) : 0;
      builder.split(fragment, node, 0, beginOf(model.input.grid, step), later > now ? "forecast" : "present", why);
      left--;
    }
  }
}

function cutsLeft({ model, actions }: PlanBuilder): number {
  if (model.input.isMeasured !== true) return cutsPerRound;
  return Math.max(0, measuredCutsPerRound - actions.filter(({ kind }) => kind === "split" || kind === "merge").length);
}

/** `now` and `peak` are the fragment's current and forecast load on the node. */
function enablesMove({ model, policy }: PlanBuilder, node: number, now: number, peak: number, mean: number): boolean {
  const { hotExcess, floorShare } = policy.reactive;
  const isHot = utilization(model, node) > Math.max(floorShare, (1 + hotExcess) * mean);
  if (isHot && now > coarseShare * (model.now[node] ?? 0)) return true;
  const nodePeak = largest(model.mean.subarray(node * model.steps, (node + 1) * model.steps));
  if (peak <= coarseShare * nodePeak) return false;
  return model.nodes.some((_, other) => mayTakeLoad(model, other) && !mayExceed(model, other));
}

function firstAbove(model: LoadModel, fragment: number, load: number): number {
  return Math.max(
    0,
    summaryOf(model, fragment).mean.findIndex((mean) => mean > load),
  );
}

export function mergeCold(builder: PlanBuilder, { usesForecast }: CutRules): void {
  const { model, policy } = builder;
  const { join } = splitThresholds(policy);
  let left = policy.splits ? cutsLeft(builder) : 0;
  model.fragments.forEach(({ next }, fragment) => {
    const right = next === undefined ? undefined : model.fragmentAt.get(next);
    if (right === undefined || left === 0) return;
    if (builder.mayNotCut(fragment) !== undefined || builder.mayNotCut(right) !== undefined) return;
    if (!areColocated(model, fragment, right)) return;
    const node = primaryOf(model, fragment);
    if (mayExceedWith(model, node, right, 1 - weightOn(model, right, node))) return;
    const threshold = join * capacityOf(model, node);
    const load = loadOf(model, fragment, usesForecast) + loadOf(model, right, usesForecast);
    if (load >= threshold) return;
    const why = `the two halves total ${loadText(load)} queries/s, below the merge threshold of ${loadText(threshold)} (${Math.round(join * 100)} % of ${model.nodes[node]?.id})`;
    builder.join(fragment, right, node, why);
    left--;
  });
}

function areColocated(model: LoadModel, one: number, other: number): boolean {
  if (model.copies[one] !== model.copies[other]) return false;
  const places = placesOf(model, other);
  return placesOf(model, one).every((node) => places.includes(node));
}

function loadOf(model: LoadModel, fragment: number, foresees: boolean): number {
  const now = model.input.loads.now(fragment);
  return foresees ? Math.max(now, largest(summaryOf(model, fragment).mean)) : now;
}
