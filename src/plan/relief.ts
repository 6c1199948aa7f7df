// Chooses the hand-over or replica move that relieves a node best. The expected overload that an action prevents, while
// the fragment then stays in place, must outweigh its cost: bytes, capacity on both nodes, and the change itself.
// - The destination stays within the stricter risk bound until the fragment may move again; or takes on at most half
//   the source's risk; or, if no destination qualifies, the total excess load falls.
// - Actions that cannot start are not evaluated.
// - A move that would finish late, or overload either node while copying, uses copy-on-write.

import type { PlanBuilder } from "./builder.js";
import { copyOverheadOf } from "./copy-overhead.js";
import { changesBy, type LoadModel, limitOf, mayTakeLoad, summaryOf, weightOn } from "./load-model.js";
import { chanceText } from "./number-text.js";
import { type EvaluatedOption, handOversOf, moveOf, type Option, weigh, weighExcess } from "./options.js";
import { largest, mayExceedWith } from "./risk.js";
import { usesKnownSet } from "./transfer-order.js";

const fragmentsTried = 12;
const fragmentsEvened = 6;
const receiversTried = 4;
const calmTried = 2;
const rejectionsPerNode = 4;
const gib = 2 ** 30;

/**
 * Returns the best admissible option of the cheapest kind that has one. If none keeps its destination within the risk
 * bound, returns the one with the greatest gain.
 */
export function choose(builder: PlanBuilder, node: number, risks: Float64Array): EvaluatedOption | undefined {
  const tried = movable(builder, hottest(builder.model, node, risks, builder.policy.risk));
  const handOvers = tried.flatMap((fragment) => handOversOf(builder.model, fragment, node));
  const handOver = best(builder, handOvers, risks, false);
  if (handOver?.fits === true) return handOver;
  const moves = movesFrom(builder, node, tried, risks);
  const move = best(builder, moves, risks, false);
  if (move?.fits === true || (move !== undefined && handOver === undefined)) return move;
  if (handOver !== undefined) return move !== undefined && isBetter(builder, move, handOver) ? move : handOver;
  const some = new Set(tried.slice(0, fragmentsEvened));
  const few = ({ fragment }: Option): boolean => some.has(fragment);
  return best(builder, handOvers.filter(few), risks, true) ?? best(builder, moves.filter(few), risks, true);
}

function movable(builder: PlanBuilder, fragments: readonly number[]): number[] {
  let rejected = 0;
  const found: number[] = [];
  for (const fragment of fragments) {
    if (found.length >= fragmentsTried) break;
    const why = builder.mayNotMove(fragment, "forecast");
    if (why === undefined) found.push(fragment);
    else if (rejected++ < rejectionsPerNode) builder.refuse(fragment, why);
  }
  return found;
}

function movesFrom(builder: PlanBuilder, node: number, fragments: readonly number[], risks: Float64Array): Option[] {
  const why = builder.moveBudget.lacks(0, true, [node]);
  const [first] = fragments;
  if (why !== undefined) {
    if (first !== undefined) builder.refuse(first, why);
    return [];
  }
  const receivers = roomiest(builder, node, risks);
  return fragments.flatMap((fragment) => movesOf(builder.model, fragment, node, receivers));
}

/**
 * Lists moves to the first few destinations that are certainly safe, which are interchangeable and need no sampling. If
 * there are none, lists moves to all destinations.
 */
function movesOf(model: LoadModel, fragment: number, from: number, receivers: readonly number[]): Option[] {
  const options = receivers.flatMap((to) => moveOf(model, fragment, from, to) ?? []);
  const calm: Option[] = [];
  for (const option of options) {
    if (calm.length >= calmTried) break;
    const isCalm = changesBy(model, fragment, option.next).every(
      ({ node, delta }) => delta <= 0 || !mayExceedWith(model, node, fragment, delta),
    );
    if (isCalm) calm.push(option);
  }
  return calm.length > 0 ? calm : options;
}

/** Returns the best admissible option. With `evens`, no destination is safe and a lower total excess suffices. */
export function best(
  builder: PlanBuilder,
  options: readonly Option[],
  risks: Float64Array,
  evens: boolean,
): EvaluatedOption | undefined {
  const { model, policy } = builder;
  const weighed = options
    .map((option) => {
      const one = inTime(builder, option, risks);
      return evens ? weighExcess(model, one) : one;
    })
    .sort((a, b) => (isBetter(builder, a, b) ? -1 : isBetter(builder, b, a) ? 1 : 0));
  let rejected = 0;
  for (const one of weighed) {
    const why = rejectionReason(builder, one);
    if (why === undefined) {
      const strained = copyOverheadOf(model, builder.moveBudget, one);
      if (strained === undefined) return one;
      const atOnce = roleFirst(one.option);
      if (atOnce !== undefined) {
        const other = weigh(model, atOnce, risks, policy);
        if (
          rejectionReason(builder, other) === undefined &&
          copyOverheadOf(model, builder.moveBudget, other) === undefined
        )
          return other;
      }
      if (!evens && rejected++ < rejectionsPerNode)
        builder.reject(
          one.option,
          `the copy would cause ${strained.harm.toFixed(2)} expected steps of overload on nearly full nodes, and prevent only ${strained.averted.toFixed(2)} later`,
        );
    } else if (!evens && rejected++ < rejectionsPerNode) builder.reject(one.option, why);
  }
  return undefined;
}

function roleFirst(option: Option): Option | undefined {
  return option.kind === "moveReplica" && option.role && option.strategy !== "copy-on-write"
    ? { ...option, strategy: "copy-on-write" }
    : undefined;
}

function inTime({ model, policy }: PlanBuilder, option: Option, risks: Float64Array): EvaluatedOption {
  const usual = weigh(model, option, risks, policy);
  const atOnce = usual.times.isLate ? roleFirst(option) : undefined;
  return atOnce === undefined ? usual : weigh(model, atOnce, risks, policy);
}

/** Maximum risk of a destination above the risk bound, as a fraction of the source's risk. */
const maxRiskRatio = 0.5;

function rejectionReason({ policy, moveBudget, model }: PlanBuilder, weighed: EvaluatedOption): string | undefined {
  const { option, price, gain, fits, riskBefore, riskTo } = weighed;
  const receiver = model.nodes[option.to]?.id ?? "";
  if (!fits && riskTo > maxRiskRatio * riskBefore)
    return `${receiver} would exceed its own capacity with probability ${chanceText(riskTo)}`;
  if (gain < policy.minimumGain)
    return `it prevents only ${gain.toFixed(2)} expected steps of overload; minimumGain is ${policy.minimumGain}`;
  if ((gain * gib) / Math.max(1, price.bytes) < policy.minimumGainPerGib)
    return `it copies ${(price.bytes / gib).toFixed(1)} GiB to prevent ${gain.toFixed(2)} expected steps of overload, which is below minimumGainPerGib`;
  if (weighed.times.startMs > 0) return undefined;
  return moveBudget.lacks(price.bytes, option.kind !== "handOver", [option.from, option.to]);
}

/**
 * Order of preference: a safe destination; when consolidating, a non-empty destination; sufficient relief; more gain
 * relative to the bytes copied; lower risk at the destination; a replica set that is already in use.
 */
function isBetter({ model, policy }: PlanBuilder, one: EvaluatedOption, other: EvaluatedOption): boolean {
  const isEnough = ({ riskAfter }: EvaluatedOption): boolean => riskAfter <= policy.risk * policy.calmShare;
  const isNeeded = ({ option }: EvaluatedOption): boolean => (model.held[option.to]?.length ?? 0) > 0;
  if (one.fits !== other.fits) return one.fits;
  if (policy.consolidation.act && isNeeded(one) !== isNeeded(other)) return isNeeded(one);
  if (isEnough(one) !== isEnough(other)) return isEnough(one);
  const worth = ({ gain, price }: EvaluatedOption): number => gain / (1 + price.bytes / gib);
  const difference = worth(one) - worth(other);
  if (Math.abs(difference) > 1e-9) return difference > 0;
  if (one.riskTo !== other.riskTo) return one.riskTo < other.riskTo;
  return usesKnownSet(model, one.option) && !usesKnownSet(model, other.option);
}

/** The node's fragments, by descending load in the steps at risk. */
export function hottest(model: LoadModel, node: number, risks: Float64Array, bound: number): number[] {
  const critical = criticalSteps(risks, bound);
  const weights = (model.held[node] ?? []).map((fragment) => {
    const { upper } = summaryOf(model, fragment);
    const load = critical.reduce((sum, step) => sum + (upper[step] ?? 0), 0);
    return { fragment, load: load * weightOn(model, fragment, node) };
  });
  return weights
    .filter(({ fragment, load }) => load > 0 && model.busy[fragment] === 0)
    .sort((a, b) => b.load - a.load || a.fragment - b.fragment)
    .map(({ fragment }) => fragment);
}

export function criticalSteps(risks: Float64Array, bound: number): number[] {
  const steps: number[] = [];
  const least = Math.min(bound, largest(risks) / 2);
  risks.forEach((risk, step) => {
    if (risk > least) steps.push(step);
  });
  return steps;
}

/** Nodes with the most headroom in the steps at risk. When consolidating, only the first empty node is considered. */
export function roomiest({ model, policy }: PlanBuilder, from: number, risks: Float64Array): number[] {
  const { steps, upper } = model;
  const critical = criticalSteps(risks, policy.risk);
  const found: { node: number; room: number }[] = [];
  let empty = 0;
  for (let node = 0; node < model.nodes.length; node++) {
    if (node === from || !mayTakeLoad(model, node)) continue;
    if (policy.consolidation.act && model.held[node]?.length === 0 && empty++ > 0) continue;
    const capacity = limitOf(model, node);
    let room = Number.POSITIVE_INFINITY;
    for (const step of critical) room = Math.min(room, capacity - (upper[node * steps + step] ?? 0));
    const least = found.length < receiversTried ? Number.NEGATIVE_INFINITY : (found.at(-1)?.room ?? 0);
    if (room <= least) continue;
    if (found.length >= receiversTried) found.pop();
    const at = found.findIndex((other) => other.room < room);
    found.splice(at < 0 ? found.length : at, 0, { node, room });
  }
  return found.map(({ node }) => node);
}
