// Estimates the nodes needed in each forecast step, from the total load and the average node capacity.

import type { HealthVerdict } from "../health/report.js";
import { isTroubled } from "../health/verdict.js";
import type { LoadModel } from "./load-model.js";
import { beginOf } from "./price.js";

export interface Advice {
  /** Wall clock at which the step begins. */
  readonly atMs: number;
  /** The load quantile whose probability of being exceeded is the policy's `risk`. */
  readonly load: number;
  /** `load` divided by the usable capacity of an average node. */
  readonly nodesNeeded: number;
  readonly nodesThere: number;
  readonly capacityThere: number;
}

/** Returns one entry per step, or none if no capacity is known. Nodes that cannot accept load are not counted. */
export function advise(model: LoadModel): readonly Advice[] {
  const { open, policy, parts } = model;
  const { loads, grid, nowMs } = model.input;
  const capacityThere = open.reduce((sum, node) => sum + model.capacityOf(node), 0) * policy.fullShare;
  if (capacityThere === 0) return [];
  const held = parts.map((part) => ({
    fragment: part.at,
    share: part.places.reduce((sum, node) => sum + model.weightOn(part, node), 0),
  }));
  return Array.from({ length: loads.steps }, (_, step) => {
    const samples = new Float64Array(loads.samples);
    loads.addSteps(held, step, samples);
    const load = Math.max(0, samples.sort()[Math.floor((1 - policy.risk) * loads.samples)] ?? 0);
    const nodesNeeded = (load * open.length) / capacityThere;
    return { atMs: nowMs + beginOf(grid, step), load, nodesNeeded, nodesThere: open.length, capacityThere };
  });
}

/**
 * Advises fewer nodes only if they suffice at the low end of the capacity estimate. Observed trouble overrides the
 * estimate: the advice is then never fewer nodes, and for the present more only if they would help.
 */
export function cautiousAdvice(
  advice: readonly Advice[],
  uncertainty: number,
  verdict: Pick<HealthVerdict, "state" | "addNodes" | "remedy">,
): readonly Advice[] {
  return advice.map((step, at) => {
    const { nodesNeeded: needed, nodesThere: present } = step;
    if (!isTroubled(verdict))
      return { ...step, nodesNeeded: Math.max(needed, Math.min(present, needed * uncertainty)) };
    if (verdict.addNodes !== "no") return { ...step, nodesNeeded: Math.max(needed, present + 1) };
    return { ...step, nodesNeeded: at === 0 ? present : Math.max(needed, present) };
  });
}
