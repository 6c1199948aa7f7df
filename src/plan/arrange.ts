// Moves replicas ahead of the next day, so that handovers alone can balance it. Fragments that peak at different times
// end up on the same nodes. The horizon is a day, so this also starts the copies that take too long for `predict.ts`.
// - Nothing is copied if handovers suffice, or if the overload is within noise.
// - A move lowers the day's total overload, so an unchanged forecast cannot make moves oscillate.
// - A copy starts only while both of its nodes have room for it, and takes at most half of the concurrent moves.

import { formatDuration } from "../text/duration.js";
import type { PlanBuilder } from "./builder.js";
import { StepBalance } from "./day-balance.js";
import { bytesOf, capacityOf, type LoadModel, mayTakeLoad, placesOf, weightOf, weightOn } from "./load-model.js";
import type { DayLoads } from "./loads.js";
import { noiseShare } from "./noise.js";
import { excessPerStep, moveOf, type Option } from "./options.js";
import { type Price, priceOf } from "./price.js";
import { worsensForecast } from "./reactive.js";
import { utilization } from "./transfer-order.js";

const sourcesTried = 3;
const fragmentsTried = 6;
const destinationsTried = 3;
/** The forecast has neither bursts nor errors, so it must stay within this part of `fullShare`. */
const headroom = 0.9;
/** Placement refills a node that has less than half of the mean number of replicas. */
const minReplicaShare = 0.6;
/** The policy's gains are in steps of the long horizon, of which a step of the day has this many. */
const gainsPerStep = 6;
const gib = 2 ** 30;

interface Hotspot {
  readonly node: number;
  readonly worst: StepBalance;
}

interface Candidate extends Hotspot {
  readonly option: Option;
  readonly price: Price;
  readonly gain: number;
}

export function arrangeForDay(builder: PlanBuilder): void {
  const { model, policy } = builder;
  const day = isQuiet(builder) ? model.input.loads.day?.() : undefined;
  if (day === undefined) return;
  const steps = balancesOf(builder, day);
  const worth = ({ gain, price }: Candidate): number => gain / price.lastsMs;
  const chosen = hotspotsOf(model, steps)
    .flatMap((hotspot) => optionsFor(builder, hotspot).map((option) => weigh(builder, day, steps, hotspot, option)))
    .filter(({ gain, price }) => gain >= Math.max(policy.minimumGain, (policy.minimumGainPerGib * price.bytes) / gib))
    .sort((a, b) => worth(b) - worth(a) || Number(a.option.role) - Number(b.option.role))
    .find((candidate) => mayStart(builder, day, steps, candidate));
  if (chosen === undefined) return;
  const { node, worst, option, price, gain } = chosen;
  const deadlineMs = beginOf(model, day, worst.step);
  const percent = (of: number): string => `${Math.round(100 * worst.utilization(of))} %`;
  const when = deadlineMs === 0 ? "at this time of day" : `in ${formatDuration(deadlineMs)}`;
  const why = `${model.nodes[node]?.id} is expected at ${percent(node)} of its capacity ${when}, which handovers alone cannot prevent; ${model.nodes[option.to]?.id} is at ${percent(option.to)} then, and can take over this fragment`;
  const times = { startMs: 0, deadlineMs, isLate: deadlineMs < price.lastsMs };
  builder.act(option, { price, times, gain, riskBefore: 0, riskAfter: 0, riskTo: 0 }, "forecast", why);
}

/** Whether the nodes are settled, and enough copies are left for urgent needs. */
function isQuiet({ model, policy, moveBudget }: PlanBuilder): boolean {
  const copies = model.nodes.reduce((sum, _, node) => sum + moveBudget.copiesAt(node), 0) / 2;
  const isKnown = model.held.every((held, node) => held.length === 0 || capacityOf(model, node) > 0);
  return isKnown && !policy.consolidation.act && copies < policy.budget.concurrentMoves / 2;
}

function balancesOf({ model, policy }: PlanBuilder, day: DayLoads): StepBalance[] {
  const replicas = model.fragments.map((_, at) => {
    const places = placesOf(model, at);
    return {
      places,
      primaryShare: weightOf(model, at, 0, places.length),
      followerShare: weightOf(model, at, 1, places.length),
    };
  });
  const capacities = model.held.map((held, node) =>
    held.length > 0 || mayTakeLoad(model, node) ? capacityOf(model, node) : 0,
  );
  const steps = Array.from(
    { length: day.steps },
    (_, step) => new StepBalance(day, step, replicas, capacities, headroom * policy.fullShare),
  );
  // Where the load needs more nodes and will get them, the present placement does not matter.
  const mayGrow = (policy.scaling?.mostNodes ?? 0) > capacities.filter(Boolean).length;
  return steps.filter(({ meanUtilization }) => !mayGrow || meanUtilization <= policy.fullShare);
}

function hotspotsOf(model: LoadModel, steps: readonly StepBalance[]): Hotspot[] {
  if (steps.length === 0) return [];
  return model.nodes
    .map((_, node) => ({ node, worst: steps.reduce((a, b) => (b.excess(node) > a.excess(node) ? b : a)) }))
    .filter(({ node, worst }) => worst.excess(node) > noiseShare)
    .sort((a, b) => b.worst.excess(b.node) - a.worst.excess(a.node))
    .slice(0, sourcesTried);
}

/** Any replica of a busy fragment may move: the new one can take the primary role when it is needed. */
function optionsFor(builder: PlanBuilder, { node, worst }: Hotspot): Option[] {
  const { model } = builder;
  const open = [...model.nodes.keys()].filter((to) => mayTakeLoad(model, to));
  const emptiest = open.sort((a, b) => worst.utilization(a) - worst.utilization(b));
  const minReplicas = (minReplicaShare * model.held.reduce((sum, { length }) => sum + length, 0)) / open.length;
  const movesOf = (fragment: number, from: number): Option[] => {
    const moves: Option[] = [];
    for (const to of emptiest) {
      const move = moveOf(model, fragment, from, to);
      if (move !== undefined && moves.push(move) >= destinationsTried) break;
    }
    return moves;
  };
  return (model.held[node] ?? [])
    .filter((fragment) => builder.mayNotMove(fragment, "forecast") === undefined)
    .sort((a, b) => worst.loadOn(b, node) - worst.loadOn(a, node))
    .slice(0, fragmentsTried)
    .flatMap((fragment) =>
      placesOf(model, fragment)
        .filter((from) => (model.held[from]?.length ?? 0) - 1 >= Math.floor(minReplicas))
        .flatMap((from) => movesOf(fragment, from)),
    );
}

/** Relief counts once the copy is complete. Harm counts at any time, because it recurs on the following day. */
function weigh(
  { model, policy }: PlanBuilder,
  day: DayLoads,
  steps: readonly StepBalance[],
  hotspot: Hotspot,
  option: Option,
): Candidate {
  const price = priceOf(option.strategy, bytesOf(model, option.fragment), policy);
  // A longer copy serves the following days, which are assumed to be similar.
  const doneMs = Math.min(price.lastsMs, (day.steps * day.stepMs) / 2);
  let relief = 0;
  for (const balance of steps) {
    const gain = balance.gainOf(option.fragment, option.next);
    relief += beginOf(model, day, balance.step) >= doneMs ? gain : Math.min(0, gain);
  }
  return { ...hotspot, option, price, gain: relief > noiseShare ? (gainsPerStep * relief) / excessPerStep : 0 };
}

function mayStart(
  { model, policy, moveBudget }: PlanBuilder,
  day: DayLoads,
  steps: readonly StepBalance[],
  { option, price }: Candidate,
): boolean {
  const { fragment, from, to } = option;
  // A copy of many hours cannot avoid every peak, and is paced by latency.
  const quietMs = Math.min(price.lastsMs, (day.steps * day.stepMs) / 4);
  const during = steps.filter(({ step }) => beginOf(model, day, step) < quietMs);
  const added = (model.input.loads.now(fragment) * weightOn(model, fragment, from)) / capacityOf(model, to);
  const hasRoom = (node: number, more: number): boolean =>
    model.nodes[node]?.isSaturated !== true &&
    Math.max(utilization(model, node) + more, ...during.map((balance) => balance.utilization(node))) +
      (1 + moveBudget.copiesAt(node)) * price.capacityShare <=
      policy.fullShare;
  if (!hasRoom(from, 0) || !hasRoom(to, added)) return false;
  return moveBudget.lacks(price.bytes, true, [from, to]) === undefined && !worsensForecast(model, option);
}

/** Time until a step of the day begins. */
function beginOf({ nowMs }: LoadModel, { stepMs }: DayLoads, step: number): number {
  return Math.max(0, step * stepMs - (nowMs % stepMs));
}
