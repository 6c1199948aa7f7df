// Lists and evaluates the actions that take a fragment's load off a node: a hand-over, a replica move or an added
// replica. Nothing is applied here.
// - Two replicas of a fragment never end up on one node, nor in one zone if they are in different zones now.

import { type Policy, predictiveCooldownMs } from "../config/policy.js";
import type { Strategy } from "../ledger/move.js";
import { bytesOf, changesBy, type LoadModel, mayTakeLoad, placesOf, primaryOf } from "./load-model.js";
import { firstStepAfter, overlaps, type Price, priceOf, type Timetable, timetable } from "./price.js";
import { excessOf, excessWith, largest, mayExceed, mayExceedWith, riskOf, riskWith } from "./risk.js";

export interface Option {
  readonly kind: "handOver" | "moveReplica" | "addReplica";
  readonly fragment: number;
  readonly from: number;
  readonly to: number;
  readonly next: readonly number[];
  readonly strategy: Strategy;
  readonly role: boolean;
}

/** Possible hand-overs of the primary role to existing replicas. */
export function handOversOf(model: LoadModel, fragment: number, from: number): Option[] {
  if (primaryOf(model, fragment) !== from) return [];
  const places = placesOf(model, fragment);
  return places.slice(1).flatMap((to) => {
    if (!mayTakeLoad(model, to) || shareBottleneck(model, from, to)) return [];
    const next = [to, ...places.filter((node) => node !== to)];
    return [{ kind: "handOver" as const, fragment, from, to, next, strategy: "leader-only" as const, role: true }];
  });
}

/** Moves the replica on `from` to `to`, together with the primary role if it has it. */
export function moveOf(model: LoadModel, fragment: number, from: number, to: number): Option | undefined {
  const places = placesOf(model, fragment);
  if (shareBottleneck(model, from, to) || !mayTake(model, fragment, from, to)) return undefined;
  const role = places[0] === from;
  const next = places.map((node) => (node === from ? to : node));
  return { kind: "moveReplica", fragment, from, to, next, strategy: "log-shipping", role };
}

export function copyOf(model: LoadModel, fragment: number, from: number, to: number): Option | undefined {
  const places = placesOf(model, fragment);
  if (shareBottleneck(model, from, to) || !mayTake(model, fragment, undefined, to)) return undefined;
  return { kind: "addReplica", fragment, from, to, next: [...places, to], strategy: "log-shipping", role: false };
}

/** Moving load within an exhausted machine frees no CPU. */
function shareBottleneck({ nodes }: LoadModel, from: number, to: number): boolean {
  const machine = nodes[from]?.exhaustedMachine;
  return machine !== undefined && machine === nodes[to]?.exhaustedMachine;
}

function mayTake(model: LoadModel, fragment: number, from: number | undefined, to: number): boolean {
  const { nodes, fragments, input } = model;
  const places = placesOf(model, fragment);
  if (!mayTakeLoad(model, to) || places.includes(to)) return false;
  if (input.mayCopy?.(fragments[fragment]?.id ?? -1, nodes[from ?? -1]?.id, nodes[to]?.id ?? "") === false)
    return false;
  const zoneOf = (node: number | undefined): string => (node === undefined ? "" : (nodes[node]?.zone ?? ""));
  const zone = zoneOf(to);
  if (zone === "" || (from !== undefined && zoneOf(from) === zone)) return true;
  return !places.some((node) => node !== from && zoneOf(node) === zone);
}

export interface EvaluatedOption {
  readonly option: Option;
  readonly price: Price;
  readonly times: Timetable;
  /** Time from the start of the action until the source's load drops. */
  readonly relievedMs: number;
  readonly gain: number;
  readonly riskBefore: number;
  readonly riskAfter: number;
  readonly riskTo: number;
  /** The destination stays within the stricter (`calmShare`) risk bound until the fragment may move again. */
  readonly fits: boolean;
}

/** Discount on the destination's risk once the fragment may move again, since a later plan can still avert it. */
const laterShare = 0.5;

/** Evaluates an option, given the source node's risk per step. */
export function weigh(model: LoadModel, option: Option, before: Float64Array, policy: Policy): EvaluatedOption {
  const { fragment, from, to, next } = option;
  const bound = policy.risk * policy.calmShare;
  const price = priceOf(option.strategy, bytesOf(model, fragment), policy);
  const first = before.findIndex((risk) => risk > policy.risk);
  const times = timetable(model, [from, to], Math.max(0, first), price.lastsMs, policy);
  const relievedMs = option.strategy === "copy-on-write" ? policy.prices.handOverMs * 2 : price.lastsMs;
  const done = firstStepAfter(model.input.grid, times.startMs + relievedMs);
  const held = firstStepAfter(
    model.input.grid,
    Math.max(times.deadlineMs, times.startMs + relievedMs) + predictiveCooldownMs(policy),
  );
  let gain = -whileCopying(model, { option, price, times }, riskOf);
  let after: Float64Array = before;
  let riskTo = 0;
  let fits = true;
  for (const { node, delta } of changesBy(model, fragment, next)) {
    if (node === from) {
      after = riskWith(model, node, fragment, delta);
      gain += sumFrom(before, done) - sumFrom(after, done);
    } else if (delta > 0 && mayExceedWith(model, node, fragment, delta)) {
      const more = riskWith(model, node, fragment, delta);
      const own = riskOf(model, node);
      riskTo = Math.max(riskTo, largest(more.subarray(0, held)));
      if (riskTo > bound) fits = false;
      gain -= Math.max(0, sumBetween(more, done, held) - sumBetween(own, done, held));
      gain -= laterShare * Math.max(0, sumFrom(more, Math.max(done, held)) - sumFrom(own, Math.max(done, held)));
    }
  }
  return {
    option,
    price,
    times,
    relievedMs,
    gain,
    riskBefore: largest(before),
    riskAfter: largest(after),
    riskTo,
    fits,
  };
}

/** An expected excess of this fraction of capacity for one step is equivalent to one step of certain overload. */
export const excessPerStep = 0.2;

/**
 * Re-evaluates an option for the case that no destination stays within the risk bound. The gain is the reduction in
 * total excess load, in expected steps of overload. That total only decreases, so moves cannot oscillate.
 */
export function weighExcess(model: LoadModel, weighed: EvaluatedOption): EvaluatedOption {
  const { option, times, relievedMs } = weighed;
  const done = firstStepAfter(model.input.grid, times.startMs + relievedMs);
  let gain = 0;
  for (const { node, delta } of changesBy(model, option.fragment, option.next)) {
    if (delta > 0 && !mayExceedWith(model, node, option.fragment, delta)) continue;
    gain += sumFrom(excessOf(model, node), done) - sumFrom(excessWith(model, node, option.fragment, delta), done);
  }
  gain -= whileCopying(model, weighed, excessOf);
  return { ...weighed, gain: gain / excessPerStep, fits: true };
}

/** Risk (or excess) that the copy adds on source and destination while it runs. */
function whileCopying(
  model: LoadModel,
  { option, price, times }: Pick<EvaluatedOption, "option" | "price" | "times">,
  measure: (model: LoadModel, node: number, room?: number) => Float64Array,
): number {
  if (price.capacityShare === 0) return 0;
  const room = 1 - price.capacityShare;
  const shares = overlaps(model.input.grid, times.startMs, times.startMs + price.lastsMs);
  return [option.from, option.to].reduce((sum, node) => {
    if (!mayExceed(model, node, room)) return sum;
    const calm = measure(model, node);
    const copying = measure(model, node, room);
    return shares.reduce((total, share, step) => total + share * ((copying[step] ?? 0) - (calm[step] ?? 0)), sum);
  }, 0);
}

function sumFrom(values: Float64Array, first: number): number {
  let sum = 0;
  for (let at = first; at < values.length; at++) sum += values[at] ?? 0;
  return sum;
}
function sumBetween(values: Float64Array, first: number, end: number): number {
  return sumFrom(values.subarray(0, end), first);
}
