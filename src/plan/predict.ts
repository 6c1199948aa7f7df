// Relieves nodes whose forecast load exceeds their capacity, using the cheapest actions that reduce the risk:
// hand-over, replica move, split or added read replica. Each action is applied to the load model before the next is
// chosen.
// - A destination stays within the stricter (`calmShare`) risk bound until the fragment may move again. Failing that,
//   it may take on at most half the source's risk. Failing that too, the total expected excess must fall, so load only
//   flows from fuller to emptier nodes.
// - If no action helps, none is taken and a finding is reported.
// - An action gains at least `minimumGain`; a copy also gains at least `minimumGainPerGib`.
// - No fragment moves twice within its cool-down.

import type { PlanBuilder } from "./builder.js";
import {
  capacityOf,
  hasTrustedForecast,
  type LoadModel,
  limitOf,
  mayTakeLoad,
  placesOf,
  primaryOf,
  summaryOf,
  weightOn,
} from "./load-model.js";
import { chanceText, loadText, whenText } from "./number-text.js";
import { copyOf, type EvaluatedOption } from "./options.js";
import { beginOf } from "./price.js";
import { best, choose, criticalSteps, hottest, roomiest } from "./relief.js";
import { isAtRisk, largest, mayExceed, quantileAt, riskOf } from "./risk.js";

const actionsPerNode = 16;

interface Hotspot {
  readonly node: number;
  readonly risks: Float64Array;
  readonly first: number;
}

export function predict(builder: PlanBuilder): void {
  const { model, policy } = builder;
  const hotspots: Hotspot[] = [];
  for (let node = 0; node < model.nodes.length; node++) {
    // Nodes without a trusted forecast are left to the reactive planner (I12).
    if (!mayExceed(model, node) || !isAtRisk(model, node, policy.risk) || !hasTrustedForecast(model, node)) continue;
    const risks = riskOf(model, node);
    builder.before.set(node, risks);
    const first = risks.findIndex((risk) => risk > policy.risk);
    if (first >= 0) hotspots.push({ node, risks, first });
  }
  hotspots.sort((a, b) => a.first - b.first || largest(b.risks) - largest(a.risks) || a.node - b.node);
  if (hotspots.length > 0 && allThreatened(model, hotspots)) reportAllOverloaded(builder, hotspots);
  for (const hotspot of hotspots) relieve(builder, hotspot);
}

function allThreatened(model: LoadModel, hotspots: readonly Hotspot[]): boolean {
  const threatened = new Set(hotspots.map(({ node }) => node));
  return model.nodes.every((_, node) => !mayTakeLoad(model, node) || threatened.has(node));
}

function reportAllOverloaded(builder: PlanBuilder, hotspots: readonly Hotspot[]): void {
  const { model, policy } = builder;
  const step = Math.min(...hotspots.map(({ first }) => first));
  let demand = 0;
  let capacity = 0;
  model.nodes.forEach((_, node) => {
    demand += quantileAt(model, node, step, 1 - policy.risk);
    capacity += limitOf(model, node);
  });
  const text = `all available nodes will exceed their capacity from ${whenText(builder, step)}: demand is about ${loadText(demand)} queries/s and capacity is ${loadText(capacity)}; moving data cannot help, add nodes`;
  builder.addFinding({ kind: "allOverloaded", node: "", fragment: -1, text });
}

function relieve(builder: PlanBuilder, hotspot: Hotspot): void {
  const { model, policy } = builder;
  let risks = hotspot.risks;
  let relieved = 0;
  while (relieved < actionsPerNode && largest(risks) > policy.risk * (relieved === 0 ? 1 : policy.calmShare)) {
    const chosen = choose(builder, hotspot.node, risks);
    if (chosen === undefined) break;
    addAction(builder, chosen, risks, hotspot);
    relieved++;
    risks = riskOf(model, hotspot.node);
  }
  if (largest(risks) > policy.risk) lastResorts(builder, hotspot, risks);
}

/** Formats a node's load limit, for example `85 queries/s (85 % of 100)`. */
function limitText(model: LoadModel, node: number): string {
  const { fullShare } = model;
  const limit = `${loadText(limitOf(model, node))} queries/s`;
  return fullShare === 1
    ? limit
    : `${limit} (${Math.round(fullShare * 100)} % of ${loadText(capacityOf(model, node))})`;
}

function addAction(
  builder: PlanBuilder,
  weighed: EvaluatedOption,
  risks: Float64Array,
  { node, first }: Hotspot,
): void {
  builder.noteBefore(weighed.option.to);
  builder.act(weighed.option, weighed, "forecast", reason(builder, weighed, risks, node, first));
}

function reason(
  builder: PlanBuilder,
  weighed: EvaluatedOption,
  risks: Float64Array,
  node: number,
  first: number,
): string {
  const { model, policy } = builder;
  const { option, riskAfter, riskTo } = weighed;
  const id = (at: number): string => model.nodes[at]?.id ?? "";
  const worst = risks.indexOf(largest(risks));
  const load = quantileAt(model, node, worst, 1 - policy.risk);
  const share = weightOn(model, option.fragment, node);
  const own = share * (summaryOf(model, option.fragment).upper[worst] ?? 0);
  return `${id(node)} would exceed ${limitText(model, node)} from ${whenText(builder, first)} with a probability of up to ${chanceText(largest(risks))} (accepted: ${chanceText(policy.risk)}), reaching ${loadText(load)}; moving up to ${loadText(own)} queries/s leaves an overload risk of ${chanceText(riskAfter)} on ${id(node)} and ${chanceText(riskTo)} on ${id(option.to)}`;
}

/** Fallback if nothing can move: splits a fragment too hot for any node, adds a read replica, or reports a finding. */
function lastResorts(builder: PlanBuilder, hotspot: Hotspot, risks: Float64Array): void {
  const { model, policy } = builder;
  const { node, first } = hotspot;
  const id = model.nodes[node]?.id ?? "";
  const [largestOne] = hottest(model, node, risks, policy.risk);
  const tooLarge = largestOne === undefined ? false : fitsNowhere(builder, largestOne, risks);
  if (largestOne === undefined || !tooLarge) {
    const text = `${id} will exceed its capacity from ${whenText(builder, first)} with a probability of up to ${chanceText(largest(risks))}, and no permitted action reduces that enough; foreshard plan lists the rejected actions`;
    builder.addFinding({ kind: "nowhere", node: id, fragment: -1, text });
    return;
  }
  if (split(builder, hotspot, risks, largestOne)) return;
  if (spread(builder, hotspot, risks, largestOne)) return;
  const fragment = model.fragments[largestOne];
  const why =
    fragment?.isSplittable === false
      ? "it cannot be split further: one key has nearly all of its load"
      : policy.splits
        ? (builder.mayNotCut(largestOne) ?? "even half of it would not fit on another node")
        : "splits are disabled by the policy";
  builder.addFinding({
    kind: fragment?.isSplittable === false ? "cannotSplit" : "tooHot",
    node: id,
    fragment: fragment?.id ?? -1,
    text: `fragment ${fragment?.table === undefined ? "" : `${fragment.table}/`}${fragment?.id} needs ${loadText(largest(summaryOf(model, largestOne).upper))} queries/s, more than any node has free; ${why}. Admission control throttles its clients`,
  });
}

function fitsNowhere({ model }: PlanBuilder, fragment: number, risks: Float64Array): boolean {
  const share = weightOn(model, fragment, primaryOf(model, fragment));
  return !hasRoom(model, fragment, share, risks);
}

function hasRoom(model: LoadModel, fragment: number, share: number, risks: Float64Array): boolean {
  const { upper } = summaryOf(model, fragment);
  const critical = criticalSteps(risks, 0);
  return model.nodes.some((_, node) => {
    const capacity = limitOf(model, node);
    if (!mayTakeLoad(model, node) || node === primaryOf(model, fragment)) return false;
    return critical.every(
      (step) => (model.upper[node * model.steps + step] ?? 0) + share * (upper[step] ?? 0) <= capacity,
    );
  });
}

function split(builder: PlanBuilder, { node, first }: Hotspot, risks: Float64Array, fragment: number): boolean {
  const { model, policy } = builder;
  const share = weightOn(model, fragment, node) / 2;
  if (!policy.splits || builder.mayNotCut(fragment) !== undefined) return false;
  if (model.fragments[fragment]?.isSplittable === false || !hasRoom(model, fragment, share, risks)) return false;
  const why = `${model.nodes[node]?.id} would exceed ${limitText(model, node)} from ${whenText(builder, first)} with a probability of up to ${chanceText(largest(risks))}, and this fragment is too busy to fit on another node unless it is split`;
  builder.split(fragment, node, largest(risks), beginOf(model.input.grid, first), "forecast", why);
  return true;
}

function spread(builder: PlanBuilder, { node, first }: Hotspot, risks: Float64Array, fragment: number): boolean {
  const { model, policy } = builder;
  const places = placesOf(model, fragment);
  const { spreadShare = 0 } = model.fragments[fragment] ?? {};
  if (!policy.readReplicas || spreadShare <= 0 || places.length >= policy.mostReplicas) return false;
  if (builder.mayNotMove(fragment, "forecast") !== undefined) return false;
  const receivers = roomiest(builder, node, risks);
  const options = receivers.flatMap((to) => copyOf(model, fragment, node, to) ?? []);
  const chosen = best(builder, options, risks, false);
  if (chosen === undefined) return false;
  addAction(builder, chosen, risks, { node, risks, first });
  return true;
}
