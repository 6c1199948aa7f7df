// Words the reasons for a plan's actions, and what it could not do.

import { splitThresholds } from "../../base/config/policy.js";
import type { Finding, Rejected } from "./action.js";
import type { LoadModel, Part } from "./load-model.js";
import type { Need } from "./need.js";
import { chanceText, loadText, percent } from "./number-text.js";
import { present } from "./periods.js";
import { obstacleToCut } from "./pieces.js";
import type { Choice, Search } from "./search.js";

const maxReported = 50;
/** Ends the reason of a move that a cooldown would have prevented. */
export const waivedText = "cooldown waived";

/** `start` is the cluster before the plan, and `model` after it. */
export function moveReason(start: LoadModel, model: LoadModel, part: Part, { why: need }: Choice, to: number): string {
  if (typeof need === "string") return need;
  const { node, worst } = need;
  const load = model.meanOf(part, worst) * (model.weightOn(part, node, part.home) - model.weightOn(part, node));
  const agoMs = start.input.nowMs - (part.fragment.movedMs ?? -Infinity);
  const waived = agoMs < start.policy.coolDownMs ? ` (${waivedText})` : "";
  const after = (at: number): string => `${model.idOf(at)} at ${percent(model.utilization(at, worst))}`;
  return `${needText(start, need)}${waived}; ${loadText(Math.max(0, load))} queries/s move, and the plan leaves ${after(node)} and ${after(to)}`;
}

export function cutReason(start: LoadModel, part: Part, pieces: number, need: Need | undefined): string {
  if (need !== undefined)
    return `${needText(start, need)}; this fragment has ${loadText(start.meanOf(part, need.worst))} queries/s, so it is cut into ${pieces} pieces`;
  const [primary = -1] = part.home;
  const { split } = splitThresholds(start.policy);
  const threshold = split * start.capacityOf(primary);
  const load = loadText(start.meanOf(part, present) * start.weightOn(part, primary));
  return `the fragment's load is ${load} queries/s, above the split threshold of ${loadText(threshold)} (${percent(split)} of ${start.idOf(primary)})`;
}

function needText(model: LoadModel, need: Need): string {
  const { node, first, worst, isOverload, risk } = need;
  const [id, utilization] = [model.idOf(node), percent(need.utilization)];
  const mean = percent(model.meanUtilizations[worst] ?? 0);
  const { kind, name } = model.periods[worst] ?? {};
  if (worst === present) return `${id} is at ${utilization} of its capacity and the mean is ${mean}`;
  if (kind === "recurring") return `${id} would be at ${utilization} of its capacity at the next recurring peak`;
  if (kind === "declared" || !isOverload)
    return `${id} would be at ${utilization} of its capacity from ${whenText(model, worst)}, for ${name}`;
  const limit = loadText(model.limitIn(worst) * model.capacityOf(node));
  return `${id} would exceed ${limit} queries/s from ${whenText(model, first)} with a probability of up to ${chanceText(risk)}`;
}

export function rejectedOf({ refusals, objective: { model } }: Search): Rejected[] {
  return [...refusals.values()]
    .flat()
    .slice(0, maxReported)
    .map(({ part, from, next, why }) => {
      const added = next?.find((node) => !part.places.includes(node));
      const copy = next !== undefined && next.length > part.places.length ? "addReplica" : "moveReplica";
      const what = next !== undefined && added === undefined ? "handOver" : copy;
      return { fragment: part.fragment.id, from: model.idOf(from), to: model.idOf(added ?? next?.[0]), what, why };
    });
}

/** The overload that remains after the plan, and the nodes that could not be planned for. */
export function findingsOf(start: LoadModel, search: Search): Finding[] {
  const { model } = search.objective;
  const unknown = model.nodes.flatMap(({ id }, node): Finding[] => {
    if (model.capacityOf(node) > 0 || model.heldBy(node).size === 0) return [];
    const text = `the capacity of ${id} is unknown, so no load is moved to or from it; check that the node is up`;
    return [{ kind: "noCapacity", node: id, fragment: -1, text }];
  });
  const full = start.periods.findIndex(
    ({ kind }, period) =>
      kind !== "past" && kind !== "recurring" && (start.meanUtilizations[period] ?? 0) > start.fullShareIn(period),
  );
  const left = search
    .needs()
    .filter(({ isOverload }) => isOverload)
    .map((need) => findingFor(model, need))
    .filter(({ kind }) => full < 0 || kind === "cannotSplit");
  return [...unknown, ...(full < 0 ? [] : [allOverloaded(start, full)]), ...left].slice(0, maxReported);
}

function allOverloaded(model: LoadModel, period: number): Finding {
  const capacity = model.open.reduce((sum, node) => sum + model.capacityOf(node), 0);
  const mean = model.meanUtilizations[period] ?? 0;
  const facts =
    period === present
      ? `the cluster is at ${percent(mean)} of its total capacity`
      : `all available nodes will exceed their capacity from ${whenText(model, period)}: demand is about ${loadText(mean * capacity)} queries/s and capacity is ${loadText(model.fullShareIn(period) * capacity)}`;
  return { kind: "allOverloaded", node: "", fragment: -1, text: `${facts}; moving data cannot help, add nodes` };
}

function findingFor(model: LoadModel, { node, first, worst, isUrgent }: Need): Finding {
  const id = model.idOf(node);
  const loadOf = (part: Part): number => model.meanOf(part, worst) * model.weightOn(part, node);
  const largest = [...model.heldBy(node)].reduce((a, b) => (loadOf(b) > loadOf(a) ? b : a));
  const roomOf = (at: number): number => model.limitIn(worst) * model.capacityOf(at) - model.loadOn(at, worst);
  const isTooLarge = model.open.every((other) => other === node || roomOf(other) < loadOf(largest));
  if (!isTooLarge || 2 * loadOf(largest) < model.loadOn(node, worst)) {
    const text = `${id} will exceed ${percent(model.limitIn(first))} of its capacity from ${whenText(model, first)} with a probability of up to ${chanceText(model.highestRisk(node))}, and no permitted action reduces that enough; foreshard plan lists the rejected actions`;
    return { kind: "nowhere", node: id, fragment: -1, text };
  }
  const { table, id: fragment, splitObstacle } = largest.fragment;
  const why =
    splitObstacle ?? obstacleToCut(model, largest, isUrgent) ?? "its pieces would not fit on the nodes either";
  return {
    ...{ kind: splitObstacle === undefined ? "tooHot" : "cannotSplit", node: id, fragment },
    text: `fragment ${table === undefined ? "" : `${table}/`}${fragment} needs ${loadText(loadOf(largest))} queries/s, more than any node has free; ${why}. Admission control throttles its clients`,
  };
}

/** The start of a period as "now", or as a time of day (UTC) with the date if that is over a day ahead. */
function whenText({ periods, input }: LoadModel, period: number): string {
  const { kind, beginMs = 0 } = periods[period] ?? {};
  if (kind === "recurring") return "the next recurring peak";
  if (beginMs <= 0) return "now";
  return new Date(input.nowMs + beginMs)
    .toISOString()
    .slice(beginMs < 86_400_000 ? 11 : 0, 19)
    .replace("T", " ");
}
