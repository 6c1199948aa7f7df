// Moves replicas ahead of the next day, so that handovers alone can balance it. Fragments that peak at different times
// end up on the same nodes. The horizon is a day, so this also starts the copies that take too long for the search.
// - Nothing is copied if handovers suffice, or if the overload is within noise.
// - A move lowers the day's total overload by more than it raises the objective, so moves cannot oscillate.
// - A copy starts only while both of its nodes have room for it, and takes at most half of the concurrent moves.

import { formatDuration } from "../../base/text/duration.js";
import { Budget } from "./budget.js";
import { StepBalance } from "./day-balance.js";
import type { LoadModel, Part } from "./load-model.js";
import type { DayLoads } from "./loads.js";
import { noiseShare } from "./need.js";
import { percent } from "./number-text.js";
import { countGain, excessPerStep } from "./objective.js";
import { present } from "./periods.js";
import { priceOf } from "./price.js";
import type { Search } from "./search.js";

const sourcesTried = 3;
const fragmentsTried = 6;
const destinationsTried = 3;
/** The forecast has neither bursts nor errors, so it must stay within this part of `fullShare`. */
const headroom = 0.9;
/** Placement refills a node that has less than half of the mean number of replicas. */
const minReplicaShare = 0.6;
/** The objective counts steps of the long horizon, of which a step of the day has this many. */
const gainsPerStep = 6;

interface Candidate {
  /** The node to relieve, and its worst step. */
  readonly node: number;
  readonly worst: StepBalance;
  readonly part: Part;
  readonly from: number;
  readonly to: number;
  readonly next: readonly number[];
  readonly lastsMs: number;
}

export function arrangeForDay(search: Search): void {
  const { objective } = search;
  const { model } = objective;
  const budget = new Budget(model);
  const day = isQuiet(search, budget) ? model.input.loads.day?.() : undefined;
  if (day === undefined) return;
  const steps = balancesOf(model, day);
  const chosen = hotspotsOf(model, steps)
    .flatMap(({ node, worst }) => candidatesFor(search, node, worst))
    .map((one) => ({ ...one, gain: gainOf(model, day, steps, one) }))
    .filter(({ gain, part, next }) => gain >= objective.priceOf(part, next))
    .sort((a, b) => b.gain / b.lastsMs - a.gain / a.lastsMs || leads(a) - leads(b))
    .find(
      (one) =>
        hasRoom(model, budget, day, steps, one) &&
        budget.obstacleTo(one.part, one.from) === undefined &&
        objective.loadChange(one.part, one.next) <= countGain(model.policy),
    );
  if (chosen === undefined) return;
  const { node, worst, part, to, next, gain } = chosen;
  const aheadMs = beginOf(model, day, worst.step);
  const when = aheadMs === 0 ? "at this time of day" : `in ${formatDuration(aheadMs)}`;
  const why = `${model.idOf(node)} is expected at ${percent(worst.utilization(node))} of its capacity ${when}, which handovers alone cannot prevent; ${model.idOf(to)} is at ${percent(worst.utilization(to))} then, and can take over this fragment`;
  search.choose(part, next, { node, deadlineMs: aheadMs, isUrgent: false, cause: "forecast", gain, why });
}

function leads({ part, from }: Candidate): number {
  return Number(part.places[0] === from);
}

/** Whether the nodes are settled, and enough copies are left for urgent needs. */
function isQuiet({ objective: { model }, choices }: Search, budget: Budget): boolean {
  const { policy, held, cuts } = model;
  const planned = [...choices.keys()].filter(({ places, home }) => places.some((node) => !home.includes(node)));
  const isKnown = held.every(({ size }, node) => size === 0 || model.capacityOf(node) > 0);
  const hasCopiesLeft = budget.copiesAt() + planned.length < policy.budget.concurrentMoves / 2;
  return isKnown && hasCopiesLeft && cuts.size === 0 && !policy.consolidation.act;
}

function balancesOf(model: LoadModel, day: DayLoads): StepBalance[] {
  const { policy } = model;
  const replicas = model.parts.map((part) => ({
    places: part.places,
    primaryShare: model.weightOn(part, part.places[0] ?? -1),
    followerShare: model.weightOn(part, part.places[1] ?? -1),
  }));
  const capacities = model.held.map(({ size }, node) => (size > 0 || model.isOpen(node) ? model.capacityOf(node) : 0));
  const steps = Array.from(
    { length: day.steps },
    (_, step) => new StepBalance(day, step, replicas, capacities, headroom * policy.fullShare),
  );
  // Where the load needs more nodes and will get them, the present placement does not matter.
  const mayGrow = (policy.scaling?.mostNodes ?? 0) > capacities.filter(Boolean).length;
  return steps.filter(({ meanUtilization }) => !mayGrow || meanUtilization <= policy.fullShare);
}

function hotspotsOf(model: LoadModel, steps: readonly StepBalance[]): Pick<Candidate, "node" | "worst">[] {
  if (steps.length === 0) return [];
  return model.nodes
    .map((_, node) => ({ node, worst: steps.reduce((a, b) => (b.excess(node) > a.excess(node) ? b : a)) }))
    .filter(({ node, worst }) => worst.excess(node) > noiseShare)
    .sort((a, b) => b.worst.excess(b.node) - a.worst.excess(a.node))
    .slice(0, sourcesTried);
}

/** Any replica of a busy fragment may move: the new one can take the primary role when it is needed. */
function candidatesFor(search: Search, node: number, worst: StepBalance): Candidate[] {
  const { model } = search.objective;
  const emptiest = [...model.open].sort((a, b) => worst.utilization(a) - worst.utilization(b));
  const minReplicas = (minReplicaShare * model.held.reduce((sum, { size }) => sum + size, 0)) / emptiest.length;
  const movesOf = (part: Part, from: number): Candidate[] => {
    const { lastsMs } = priceOf("log-shipping", part.bytes, model.policy);
    return emptiest
      .filter((to) => model.mayTake(part, from, to))
      .slice(0, destinationsTried)
      .map((to) => ({
        node,
        worst,
        part,
        from,
        to,
        lastsMs,
        next: part.places.map((one) => (one === from ? to : one)),
      }));
  };
  return [...model.heldBy(node)]
    .filter((part) => !search.choices.has(part) && !search.obstacleTo(part, { cause: "forecast", isUrgent: false }))
    .sort((a, b) => worst.loadOn(b.at, node) - worst.loadOn(a.at, node) || a.at - b.at)
    .slice(0, fragmentsTried)
    .flatMap((part) =>
      part.places
        .filter((from) => model.heldBy(from).size - 1 >= Math.floor(minReplicas))
        .flatMap((from) => movesOf(part, from)),
    );
}

/** Relief counts once the copy is complete. Harm counts at any time, because it recurs on the following day. */
function gainOf(model: LoadModel, day: DayLoads, steps: readonly StepBalance[], one: Candidate): number {
  // A longer copy serves the following days, which are assumed to be similar.
  const doneMs = Math.min(one.lastsMs, (day.steps * day.stepMs) / 2);
  let relief = 0;
  for (const balance of steps) {
    const gain = balance.gainOf(one.part.at, one.next);
    relief += beginOf(model, day, balance.step) >= doneMs ? gain : Math.min(0, gain);
  }
  return relief > noiseShare ? (gainsPerStep * relief) / excessPerStep : 0;
}

function hasRoom(model: LoadModel, budget: Budget, day: DayLoads, steps: readonly StepBalance[], one: Candidate) {
  const { part, from, to, lastsMs } = one;
  const { prices, fullShare } = model.policy;
  // A copy of many hours cannot avoid every peak, and is paced by latency.
  const quietMs = Math.min(lastsMs, (day.steps * day.stepMs) / 4);
  const during = steps.filter(({ step }) => beginOf(model, day, step) < quietMs);
  const added = (model.meanOf(part, present) * model.weightOn(part, from)) / model.capacityOf(to);
  const fits = (node: number, more: number): boolean =>
    model.nodes[node]?.isSaturated !== true &&
    Math.max(model.utilization(node, present) + more, ...during.map((balance) => balance.utilization(node))) +
      (1 + budget.copiesAt(node)) * prices.copyShare <=
      fullShare;
  return fits(from, 0) && fits(to, added);
}

/** Time until a step of the day begins. */
function beginOf({ input }: LoadModel, { stepMs }: DayLoads, step: number): number {
  return Math.max(0, step * stepMs - (input.nowMs % stepMs));
}
