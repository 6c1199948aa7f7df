// Gives back what no period needs: pieces, read replicas and, under consolidation, whole nodes.
// - The primary, and replicas required by the table or an operator, are never removed.
// - Only co-located fragments that the planner split are merged; a merge never copies rows.
// - No replica leaves a node that is to be emptied unless all of them fit elsewhere.
// - The remaining nodes stay within the stricter risk bound of consolidation, so that nothing is soon needed again.

import { splitThresholds } from "../../base/config/policy.js";
import { type Action, shorten } from "./action.js";
import { Budget } from "./budget.js";
import type { LoadModel, Part } from "./load-model.js";
import { chanceText, loadText, percent } from "./number-text.js";
import { obstacleToCut } from "./pieces.js";
import type { Search } from "./search.js";

const calm = { cause: "calm", isUrgent: false, deadlineMs: 0, gain: 0 } as const;
const maxMerges = 8;
const maxCopies = 2000;
const destinationsTried = 8;

export function mergesOf({ objective: { model }, choices }: Search): Action[] {
  if (model.isAtDeclaredPeak()) return [];
  const { join } = splitThresholds(model.policy);
  const merged = new Set<Part>();
  const isFree = (part: Part): boolean =>
    part.piece === undefined && !merged.has(part) && !choices.has(part) && !obstacleToCut(model, part, false);
  return model.parts.flatMap((left): Action[] => {
    const right = model.partOf(left.fragment.next);
    if (right === undefined || merged.size >= 2 * maxMerges || !isFree(left) || !isFree(right)) return [];
    if (left.home.length !== right.home.length || !left.home.every((node) => right.home.includes(node))) return [];
    const [node = -1] = left.home;
    const [load, threshold] = [model.peakOf(left) + model.peakOf(right), join * model.capacityOf(node)];
    if (load >= threshold) return [];
    merged.add(left).add(right);
    const why = `the two halves total ${loadText(load)} queries/s, below the merge threshold of ${loadText(threshold)} (${percent(join)} of ${model.idOf(node)})`;
    return [
      {
        ...{ kind: "merge", fragment: left.fragment.id, right: right.fragment.id, from: model.idOf(node) },
        ...{ bytes: 0, lastsMs: model.policy.prices.handOverMs, startMs: model.input.nowMs, deadlineMs: 0 },
        ...{ isLate: false, cause: "calm", gain: 0, riskBefore: 0, riskAfter: 0, riskTo: 0, why: shorten(why) },
      },
    ];
  });
}

export function removeSpareReplicas(search: Search): void {
  const { model } = search.objective;
  const { risk } = model.policy.consolidation;
  for (const part of model.parts) {
    const { places, fragment } = part;
    if (!fragment.spare || places.length < 2 || search.choices.has(part) || search.obstacleTo(part, calm)) continue;
    const { node, next, worst } = places
      .slice(1)
      .map((gone) => ({ node: gone, next: places.filter((one) => one !== gone) }))
      .map((option) => ({ ...option, worst: riskWith(model, part, option.next) }))
      .reduce((a, b) => (b.worst < a.worst ? b : a));
    if (worst > risk) continue;
    const why = `the other replicas can serve the forecast load with an overload risk of at most ${chanceText(worst)} (accepted: ${chanceText(risk)}), so the read replica on ${model.idOf(node)} is removed`;
    search.choose(part, next, { ...calm, node, why });
  }
}

/** Empties the least loaded node, so that it can be stopped. */
export function consolidate(search: Search): void {
  const { model } = search.objective;
  const { act, risk, leastNodes } = model.policy.consolidation;
  if (!act || search.choices.size > 0 || model.cuts.size > 0 || model.input.moves.length > 0) return;
  const peakOf = (node: number): number => Math.max(...model.periods.map((_, at) => model.loadOn(node, at)));
  const byPeak = (a: number, b: number): number => peakOf(a) - peakOf(b);
  const [node, ...others] = model.open.filter((one) => model.heldBy(one).size > 0).sort(byPeak);
  if (node === undefined || others.length < leastNodes || model.heldBy(node).size > maxCopies) return;
  if (others.some((one) => model.highestRisk(one) > risk)) return;
  const why = `${model.idOf(node)} is not needed: ${others.length} nodes can serve the forecast load with an overload risk of at most ${chanceText(risk)}; it is being drained so that it can be stopped`;
  const [choice, budget] = [{ ...calm, node, why }, new Budget(model)];
  for (const part of [...model.heldBy(node)]) {
    const next = others
      .sort(byPeak)
      .filter((to) => model.mayTake(part, node, to))
      .slice(0, destinationsTried)
      .map((to) => part.places.map((one) => (one === node ? to : one)))
      .find((places) => riskWith(model, part, places) <= risk);
    if (next === undefined || (search.obstacleTo(part, calm) ?? budget.obstacleTo(part, node)) !== undefined) {
      for (const moved of [...search.choices.keys()]) search.choose(moved, moved.home, choice);
      return;
    }
    search.choose(part, next, choice);
  }
}

/** The highest risk among the nodes that would gain load if the part were on `next`. */
function riskWith(model: LoadModel, part: Part, next: readonly number[]): number {
  const { places } = part;
  const gaining = next.filter((node) => model.weightOn(part, node, next) > model.weightOn(part, node));
  model.place(part, next);
  const worst = Math.max(0, ...gaining.map((node) => model.highestRisk(node)));
  model.place(part, places);
  return worst;
}
