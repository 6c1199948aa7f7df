// Derives one recommendation from a study.
// - A history that is too short or incomplete never leads to fewer nodes, or to scaling.
// - The rivals are never recommended, because their settings were chosen in hindsight. It says when one would do.

import { dayMs } from "../../../src/base/text/time-zone.js";
import { sizeText } from "../../../src/control/storage/texts.js";
import { keepsBudget, minSaving } from "../../../src/prediction/scaling/usage.js";
import { cheapestFixedSize, fixedRun } from "./hindsight.js";
import { allowedViolations, type NodeRun } from "./model.js";
import { minDays, overloadShareOf, type Study } from "./study.js";

export interface Recommendation {
  /** `undecided`: the history does not allow a judgment. */
  readonly kind: "predictive" | "fixed" | "undecided";
  readonly minNodes: number;
  readonly maxNodes: number;
  readonly text: string;
}

const maxUnknownShare = 0.1;

type Rivals = Readonly<Record<"timetable" | "kubernetes", { readonly run: NodeRun }>>;
type Results = Pick<Study, "scenario" | "fixedNodes" | "fixed" | "predictive" | "held"> & Rivals;

/** `unknownShare` is the share of the load that was not recorded, and `bytes` the size of all replicas. */
export function recommend(
  results: Results,
  { unknownShare, bytes }: { readonly unknownShare: number; readonly bytes: number },
): Recommendation {
  const { scenario, fixedNodes, fixed, predictive, held } = results;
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
  const best = bestRivalOf(results);
  if (saving >= minSaving && keepsBudget(overload, overloadShareOf(held), budget)) {
    const againstFixed = `${compared(predictive, fixed)} than a fixed cluster of ${fixedNodes}`;
    const isClose = best !== undefined && predictive.nodeHours > (1 - minSaving) * best.run.nodeHours;
    const took =
      best === undefined
        ? `that took ${againstFixed}, which was the best alternative`
        : `that took ${compared(predictive, best.run)} than the best alternative, ${best.name}, and ${againstFixed}`;
    const text = [
      `Scale predictively between ${least} and ${most} nodes: ${took}.`,
      ...(isClose ? [`So ${best.name} would do, if you can tune it as well as hindsight did.`] : []),
      `Prediction was ${overloaded}, and moved ${sizeText(predictive.copiedShare * bytes)}.`,
    ].join(" ");
    return { kind: "predictive", minNodes: least, maxNodes: most, text };
  }
  // A smaller cluster must also hold the peaks of the learning period.
  const whole = { ...scenario, learningSteps: 0 };
  const nodes = Math.max(fixedNodes, Math.min(initialNodes, cheapestFixedSize(whole, allowedViolations(whole))));
  const result = saving > 0 ? `saved only ${percent(saving)}` : "saved nothing";
  const why = saving >= minSaving ? `was ${overloaded}` : `${result} against the cheapest fixed cluster`;
  const other = best === undefined ? "" : `; tuned in hindsight, ${best.name} took ${compared(best.run, fixed)}`;
  return hold("fixed", nodes, `predictive scaling ${why}${other}`);
}

/** The cheaper rival, if it kept the budget and clearly beat the fixed cluster. */
function bestRivalOf({ scenario, fixed, timetable, kubernetes }: Results) {
  return [
    { name: "plain reacting", run: kubernetes.run },
    { name: "a timetable", run: timetable.run },
  ]
    .filter(({ run }) => run.violations <= allowedViolations(scenario))
    .filter(({ run }) => run.nodeHours <= (1 - minSaving) * fixed.nodeHours)
    .sort((one, other) => one.run.nodeHours - other.run.nodeHours)[0];
}

function compared({ nodeHours }: NodeRun, other: NodeRun): string {
  const share = nodeHours / other.nodeHours - 1;
  return `${percent(Math.abs(share))} ${share > 0 ? "more" : "fewer"} node-hours`;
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
