// Reports the next day's node counts, and compares actual and replayed use with the cheapest fixed cluster.

import { formatDuration } from "../../base/text/duration.js";
import { daySlots } from "../forecast/horizons.js";
import type { TotalHistory } from "../forecast/total-history.js";
import { nodesFor, resizeMs as resizeMsOf, type ScalingConditions } from "./conditions.js";
import { resizeReason, type ScalingDecision } from "./controller.js";
import { endOf } from "./history-feed.js";
import type { Review } from "./replay.js";
import { slotsPerStep, type TotalForecast } from "./total-forecast.js";
import { cheapestFixed, type Usage } from "./usage.js";

/** A decision of the controller and its basis. */
export interface Sizing {
  readonly atMs: number;
  readonly present: number;
  readonly conditions: ScalingConditions;
  readonly decision: ScalingDecision;
  readonly review: Review | undefined;
  /** Whether the cluster follows the controller. */
  readonly isActive: boolean;
  readonly isResizeMeasured: boolean;
}

interface Resize {
  readonly atMs: number;
  readonly nodes: number;
  readonly why: string;
}

interface Comparison {
  readonly days: number;
  readonly fixed: Usage;
  readonly fixedNodes: number;
}

export interface SizingReport {
  readonly summary: readonly string[];
  readonly isActive: boolean;
  readonly overloadBudget: number;
  readonly resizeMs: number;
  readonly schedule: readonly Resize[];
  readonly forecast?: TotalForecast & { readonly atMs: number; readonly stepMs: number };
  readonly past?: Comparison & { readonly actual: Usage };
  readonly replay?: Comparison & { readonly scaled: Usage; readonly pays: boolean };
}

export function sizingReport(sizing: Sizing, history: TotalHistory, band?: TotalForecast): SizingReport {
  const { conditions, review, isActive } = sizing;
  const schedule = scheduleOf(sizing, history.slotMs);
  const past = pastWeek(history, conditions);
  const replay = review && { ...comparison(review.days, review.fixed), scaled: review.scaled, pays: review.pays };
  const { overloadBudget } = conditions;
  const resizeMs = resizeMsOf(conditions, 1, 2);
  const period = (days: number): string => formatDuration(days * daySlots * history.slotMs);
  const summary = [`${isActive ? "Plan" : "Advice"} for the next ${period(1)}: ${scheduleText(sizing, schedule)}.`];
  if (past !== undefined)
    summary.push(
      `In the last ${period(past.days)}, the cluster used ${usageText(past.actual)}. The cheapest fixed cluster for a budget of ${percent(overloadBudget)}, ${counted(past.fixedNodes)}, would have used ${usageText(past.fixed)}.`,
    );
  if (replay !== undefined) {
    const perDay = replay.scaled.nodeHours / replay.days;
    const saved =
      isActive || past === undefined
        ? ""
        : `, and per day ${difference(perDay, past.actual.nodeHours / past.days)} than this cluster`;
    summary.push(
      `Scaling ${replay.pays ? "pays" : "does not pay"} with resizes of ${formatDuration(resizeMs)} (${sizing.isResizeMeasured ? "measured" : "estimated"}). In a replay of ${period(replay.days)}, it used ${usageText(replay.scaled)}: ${difference(replay.scaled.nodeHours, replay.fixed.nodeHours)} than a fixed cluster of ${counted(replay.fixedNodes)}${saved}.`,
    );
  }
  const forecast = band && { ...band, atMs: endOf(history) * history.slotMs, stepMs: slotsPerStep * history.slotMs };
  const known = { ...(forecast && { forecast }), ...(past && { past }), ...(replay && { replay }) };
  return { summary, isActive, overloadBudget, resizeMs, schedule, ...known };
}

export function scheduleOf({ atMs, present, decision, conditions }: Sizing, slotMs: number): Resize[] {
  const later = decision.plan
    .filter(({ inSlots }) => inSlots > 0)
    .map((one) => ({ atMs: atMs + one.inSlots * slotMs, nodes: one.nodes, why: resizeReason(one, conditions) }));
  const all = [{ atMs, nodes: decision.wanted, why: decision.why }, ...later];
  return all.filter(({ nodes }, at) => nodes !== (all[at - 1]?.nodes ?? present));
}

function scheduleText({ decision }: Sizing, schedule: readonly Resize[]): string {
  const counts = [decision.wanted, ...schedule.map(({ nodes }) => nodes)];
  const [min, max] = [Math.min(...counts), Math.max(...counts)];
  return min === max ? `${counted(max)} (${decision.why})` : `between ${min} and ${max} nodes, following the forecast`;
}

/** Undefined for less than a day. Overload is judged by the present capacity of a node. */
function pastWeek({ loads, nodes, slotMs }: TotalHistory, conditions: ScalingConditions): SizingReport["past"] {
  const needed: number[] = [];
  let [paid, overloaded] = [0, 0];
  for (let at = Math.max(0, loads.length - 7 * daySlots); at < loads.length; at++) {
    const [load = Number.NaN, running = 0] = [loads[at], nodes[at]];
    if (!(Number.isFinite(load) && running > 0)) continue;
    needed.push(nodesFor(conditions, load));
    paid += running;
    if (load > running * conditions.nodeLoad) overloaded++;
  }
  if (needed.length < daySlots) return undefined;
  const fixed = cheapestFixed(Float64Array.from(needed).sort(), conditions.overloadBudget, conditions, slotMs);
  const actual = { nodeHours: (paid * slotMs) / 3_600_000, overloadShare: overloaded / needed.length };
  return { ...comparison(needed.length / daySlots, fixed), actual };
}

function comparison(days: number, { nodes, ...fixed }: Review["fixed"]): Comparison {
  return { days, fixed, fixedNodes: nodes };
}

function usageText({ nodeHours, overloadShare }: Usage): string {
  return `${nodeHours.toFixed(nodeHours < 10 ? 1 : 0)} node-hours with ${percent(overloadShare)} overload`;
}

function difference(value: number, base: number): string {
  return `${Math.round(100 * Math.abs(1 - value / base))} % ${value < base ? "less" : "more"}`;
}

function percent(share: number): string {
  return `${Number((100 * share).toPrecision(2))} %`;
}

function counted(nodes: number): string {
  return nodes === 1 ? "1 node" : `${nodes} nodes`;
}
