// Estimates the nodes needed in each forecast step, from the total load and the average node capacity.

import type { Policy } from "../config/policy.js";
import type { HealthVerdict } from "../health/report.js";
import { isTroubled } from "../health/verdict.js";
import { capacityOf, type LoadModel, matrixOf } from "./load-model.js";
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
export function advise(model: LoadModel, { risk }: Policy): readonly Advice[] {
  const open = model.nodes.flatMap(({ isOpen }, node) => (isOpen && capacityOf(model, node) > 0 ? [node] : []));
  const capacityThere = open.reduce((sum, node) => sum + capacityOf(model, node), 0) * model.input.fullShare;
  if (capacityThere === 0) return [];
  const { steps, samples } = model;
  const total = new Float64Array(steps * samples);
  for (let node = 0; node < model.nodes.length; node++) {
    if ((model.held[node]?.length ?? 0) === 0) continue;
    const matrix = matrixOf(model, node);
    for (let at = 0; at < total.length; at++) total[at] = (total[at] ?? 0) + (matrix[at] ?? 0);
  }
  const each = capacityThere / open.length;
  return Array.from({ length: steps }, (_, step) => {
    const column = total.slice(step * samples, (step + 1) * samples).sort();
    const load = Math.max(0, column[Math.min(samples - 1, Math.floor((1 - risk) * samples))] ?? 0);
    const atMs = model.nowMs + beginOf(model.input.grid, step);
    return { atMs, load, nodesNeeded: load / each, nodesThere: open.length, capacityThere };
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
