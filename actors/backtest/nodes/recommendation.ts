// Derives one recommendation from a study.
// - A history that is too short or incomplete never leads to fewer nodes, or to scaling.
// - The rivals are never recommended, because their settings were chosen in hindsight.

import { dayMs } from "../../../src/base/text/time-zone.js";
import { cheapestFixedSize, fixedRun } from "./hindsight.js";
import { allowedViolations } from "./model.js";
import { minDays, overloadShareOf, type Study } from "./study.js";

export interface Recommendation {
  /** `undecided`: the history does not allow a judgment. */
  readonly kind: "predictive" | "fixed" | "undecided";
  readonly minNodes: number;
  readonly maxNodes: number;
  readonly text: string;
}

/** A smaller saving is within the error of the model. */
const minSaving = 0.05;
/** A few weeks contain only a few overloaded steps, so their number may exceed the budget by this factor. */
const budgetTolerance = 2;
const maxUnknownShare = 0.1;

/** `unknownShare` is the share of the load that was not recorded. */
export function recommend(
  { scenario, fixedNodes, fixed, predictive }: Pick<Study, "scenario" | "fixedNodes" | "fixed" | "predictive">,
  unknownShare: number,
): Recommendation {
  const { initialNodes, least, most, budget, load, stepMs } = scenario;
  const hold = (kind: Recommendation["kind"], nodes: number, why: string): Recommendation => {
    const advice =
      nodes === initialNodes ? `Stay at ${counted(nodes)}` : `Run ${counted(nodes)} instead of ${initialNodes}`;
    return { kind, minNodes: nodes, maxNodes: nodes, text: `${advice}: ${why}.` };
  };
  const doubt = doubtOf((load.length * stepMs) / dayMs, unknownShare);
  if (doubt !== undefined && fixedNodes > initialNodes)
    return hold("undecided", fixedNodes, `fewer were not enough, and ${doubt}`);
  if (doubt !== undefined) return hold("undecided", initialNodes, doubt);
  const overload = overloadShareOf(predictive);
  const overloaded = `overloaded ${percent(overload)} of the time, against a budget of ${percent(budget)}`;
  const rival = fixedRun(scenario, cheapestFixedSize(scenario, predictive.violations));
  const saving = 1 - predictive.nodeHours / Math.min(fixed.nodeHours, rival.nodeHours);
  if (saving >= minSaving && overload <= budgetTolerance * budget) {
    const saved = percent(1 - predictive.nodeHours / fixed.nodeHours);
    const text = `Scale predictively between ${least} and ${most} nodes: that took ${saved} fewer node-hours than a fixed cluster of ${fixedNodes}, and was ${overloaded}.`;
    return { kind: "predictive", minNodes: least, maxNodes: most, text };
  }
  // A smaller cluster must also hold the peaks of the learning period.
  const whole = { ...scenario, learningSteps: 0 };
  const nodes = Math.max(fixedNodes, Math.min(initialNodes, cheapestFixedSize(whole, allowedViolations(whole))));
  if (saving >= minSaving) return hold("fixed", nodes, `predictive scaling was ${overloaded}`);
  const result = saving > 0 ? `saved only ${percent(saving)}` : "saved nothing";
  return hold("fixed", nodes, `predictive scaling ${result} against the cheapest fixed cluster`);
}

function doubtOf(days: number, unknownShare: number): string | undefined {
  if (days < minDays)
    return `${Math.floor(10 * days) / 10} days of history are too short to judge scaling, which takes ${minDays} days`;
  if (unknownShare > maxUnknownShare)
    return `about ${percent(unknownShare)} of the load was not recorded, which is too much to judge scaling. If the gaps had no load, add --gaps zero`;
  return undefined;
}

function counted(nodes: number): string {
  return nodes === 1 ? "1 node" : `${nodes} nodes`;
}

/** With two significant digits. */
export function percent(share: number): string {
  return `${Number((100 * share).toPrecision(2))} %`;
}
