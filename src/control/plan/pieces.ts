// Decides which fragments to cut, and into how many pieces, by searching for a layout with ever smaller ones.
// - Nothing is cut if whole fragments can be placed, unless `splitShare` is set.
// - Cutting stops when the pieces fit, or when smaller ones would gain little.

import { predictiveCooldownMs, splitThresholds } from "../../base/config/policy.js";
import { Budget } from "./budget.js";
import { type Cuts, LoadModel, type Part } from "./load-model.js";
import { type Need, nearlyShedding } from "./need.js";
import { Objective } from "./objective.js";
import { present } from "./periods.js";
import { Search } from "./search.js";

/** The largest load of a piece, as a share of an average node's capacity, in the order in which they are tried. */
const pieceShares = [0.4, 0.25, 0.15];
/** Where declared load will fall is a guess, and a wrong one costs less with smaller pieces. */
const declaredPieceShare = 0.25;
/** A fragment is cut only if it exceeds a piece by this factor, so that a piece is not cut again for noise. */
const minOversize = 1.25;
/** Smaller pieces must remove this share of the remaining cost. */
const minImprovement = 0.2;
/** A piece is sized for its mean load plus this many spreads, which is about the 90th percentile. */
const sizedSpreads = 2;
export const maxPieces = 32;
const maxCutFragments = 32;

export interface Layout {
  readonly search: Search;
  /** For each fragment that is cut, the need that it serves. Absent if it only exceeds `splitShare`. */
  readonly reasons: ReadonlyMap<number, Need>;
}

/** A fragment's primary has `need`, and whole fragments leave the need `left` on a node that holds it. */
interface Suspect {
  readonly need: Need;
  readonly left: Need;
}

/** `start` is the cluster as it is, and stays so. */
export function findLayout(start: LoadModel): Layout {
  const { input, policy, outlook } = start;
  const searchWith = (cuts: Cuts): Search =>
    new Search(new Objective(new LoadModel(input, policy, outlook, cuts))).run();
  const costOf = (search: Search): number =>
    search.cost() + policy.minimumGain * (search.objective.model.parts.length - start.parts.length);
  const needs = new Search(new Objective(start)).needs();
  const required = aboveSplitShare(start, needs);
  let best: Layout = { search: searchWith(required.cuts), reasons: required.reasons };
  const suspects = policy.splits ? suspectsOf(start, needs, best.search) : new Map<Part, Suspect>();
  let pieces = [...required.cuts.values()].reduce((sum, count) => sum + count, 0);
  for (const pieceShare of pieceShares) {
    const [cuts, reasons] = [new Map(required.cuts), new Map(required.reasons)];
    for (const [part, { need, left }] of suspects) {
      const count = pieceShare >= minPieceShare(best.search, left) ? piecesOf(start, part, need, pieceShare) : 1;
      if (count <= (cuts.get(part.at) ?? 1) || cuts.size >= maxCutFragments) continue;
      cuts.set(part.at, count);
      reasons.set(part.at, need);
    }
    const total = [...cuts.values()].reduce((sum, count) => sum + count, 0);
    if (total <= pieces) continue;
    pieces = total;
    const search = searchWith(cuts);
    if (costOf(best.search) - costOf(search) > minImprovement * costOf(best.search)) best = { search, reasons };
    if (!best.search.needs().some(({ isOverload }) => isOverload)) break;
  }
  return best;
}

/** Why the fragment cannot be split or merged now, or undefined if it can. */
export function obstacleToCut({ input, policy }: LoadModel, part: Part, isUrgent: boolean): string | undefined {
  if (!policy.splits) return "splits are disabled by the policy";
  if (part.isBusy) return "the fragment is moving, or is not serving";
  const agoMs = input.nowMs - (part.fragment.cutMs ?? -Infinity);
  if (isUrgent || agoMs >= policy.splitCoolDownMs) return undefined;
  return `it was split or merged ${Math.round(Math.max(0, agoMs) / 1000)} s ago; the cooldown is ${Math.round(policy.splitCoolDownMs / 1000)} s`;
}

function mayCut(model: LoadModel, part: Part, isUrgent: boolean): boolean {
  return part.fragment.splitObstacle === undefined && obstacleToCut(model, part, isUrgent) === undefined;
}

/** Whether the need rests on the forecast of a new piece, whose history is only a share of its parent's. */
function isInherited({ periods, input, policy }: LoadModel, { fragment }: Part, { worst }: Need): boolean {
  return (
    periods[worst]?.kind === "forecast" && input.nowMs - (fragment.cutMs ?? -Infinity) < predictiveCooldownMs(policy)
  );
}

/** The fragments that are, or were, on a node that moving whole fragments does not relieve. The busiest come first. */
function suspectsOf(start: LoadModel, needs: readonly Need[], whole: Search): Map<Part, Suspect> {
  const suspects = new Map<Part, Suspect>();
  const before = new Map(needs.map((need) => [need.node, need]));
  for (const left of whole.needs()) {
    if (start.input.isResizing === true && !left.isUrgent) continue;
    const planned = [...whole.objective.model.heldBy(left.node)].flatMap(
      ({ fragment }) => start.partOf(fragment.id) ?? [],
    );
    for (const part of [...planned, ...start.heldBy(left.node)]) {
      const need = before.get(part.home[0] ?? -1) ?? left;
      if (mayCut(start, part, need.isUrgent) && !isInherited(start, part, need)) suspects.set(part, { need, left });
    }
  }
  const loadOf = ([part, { need }]: readonly [Part, Suspect]): number => start.meanOf(part, need.worst);
  return new Map([...suspects].sort((a, b) => loadOf(b) - loadOf(a)));
}

/** Small pieces are worth it only against avoidable shedding, and only once the node's other fragments are free to move. */
function minPieceShare({ objective: { model } }: Search, { node, worst, utilization }: Need): number {
  const [coarse = 1, medium = 1] = pieceShares;
  const isHopeless = (model.meanUtilizations[worst] ?? 0) > 1;
  if (isHopeless || utilization <= model.limitIn(worst) || [...model.heldBy(node)].some(({ isBusy }) => isBusy))
    return coarse;
  const mayShed = (one: number): boolean => model.risk(one, worst, nearlyShedding(model, one)) > model.policy.risk;
  return model.open.some(mayShed) ? 0 : medium;
}

function piecesOf(model: LoadModel, part: Part, { worst }: Need, maxShare: number): number {
  const mayFit = (model.meanUtilizations[worst] ?? 0) <= model.policy.fullShare;
  const isGuess =
    mayFit && model.periods[worst]?.kind === "declared" && model.meanOf(part, worst) > 2 * model.meanOf(part, present);
  const pieceShare = isGuess ? Math.min(maxShare, declaredPieceShare) : maxShare;
  const capacity = model.open.reduce((sum, node) => sum + model.capacityOf(node), 0) / model.open.length;
  // In an overloaded cluster, pieces only have to be small beside a node's load.
  const size = pieceShare * capacity * Math.max(1, model.meanUtilizations[worst] ?? 0);
  const load = model.meanOf(part, worst) + sizedSpreads * model.spreadOf(part, worst);
  const byLoad = load > minOversize * size ? load / size : 1;
  // A round could never move a larger piece.
  const byBytes = load > size / 2 ? part.bytes / new Budget(model).maxBytes : 1;
  return Math.min(maxPieces, Math.ceil(Math.max(byLoad, byBytes < Infinity ? byBytes : 1)));
}

/** The fragments whose load exceeds `splitShare` now, or at a peak that puts their primary at risk. */
function aboveSplitShare(model: LoadModel, needs: readonly Need[]) {
  const [cuts, reasons] = [new Map<number, number>(), new Map<number, Need>()];
  const overloads = new Map(needs.flatMap((need) => (need.isOverload ? [[need.node, need]] : [])));
  for (const part of model.policy.splitShare === undefined ? [] : model.parts) {
    const [primary = -1] = part.home;
    const threshold = splitThresholds(model.policy).split * model.capacityOf(primary);
    const need = overloads.get(primary);
    const countIn = (period: number): number =>
      Math.ceil((model.meanOf(part, period) * model.weightOn(part, primary)) / threshold - 1e-6);
    const pieces = Math.max(countIn(present), countIn(need?.worst ?? present));
    if (!(threshold > 0 && pieces > 1) || cuts.size >= maxCutFragments || !mayCut(model, part, need?.isUrgent === true))
      continue;
    cuts.set(part.at, Math.min(maxPieces, pieces));
    if (need !== undefined) reasons.set(part.at, need);
  }
  return { cuts, reasons };
}
