// Formats the health report for the dashboard and the command line.

import { formatDuration } from "../../../src/base/text/duration.js";
import type { ExpectedOverload, HealthVerdict, LogCoverage, NodeHealth } from "../../../src/control/health/report.js";
import { diskText } from "../../../src/control/health/texts.js";
import type { PlanInfo } from "../../client/index.js";
import { planSentences } from "./plan.js";

export function verdictLines({ summary, evidence, remedy }: HealthVerdict): string[] {
  return [`${summary}.`, ...evidence.map((line) => `  ${line}`), ...(remedy === "" ? [] : [`${remedy}.`])];
}

export function overloadLines(overloads: readonly ExpectedOverload[] = []): string[] {
  return overloads.flatMap(({ summary, remedy }) => [`Warning: ${summary}.`, `  ${remedy}.`]);
}

/**
 * Summarises the plan, omitting statements that contradict the health verdict or each other. Contradictions arise
 * because the closing forecast may predate an overload, and because the planner asks for more nodes without knowing the
 * bottleneck or that autoscaling will add them.
 */
export function planSummary(plan: PlanInfo, verdict: HealthVerdict): string[] {
  const isSaturated = verdict.state === "saturated";
  const others = (plan.findings ?? []).filter(({ kind }) => kind !== "allOverloaded");
  const isOverloaded = isSaturated || others.length < (plan.findings ?? []).length;
  const isScaling = plan.events?.some(({ state }) => state === "scaling") === true;
  const sentences = [...new Set(planSentences(isSaturated || isScaling ? { ...plan, findings: others } : plan))];
  if (isOverloaded && plan.silence === undefined) sentences.pop();
  return isSaturated ? [`${verdict.summary}.`, ...sentences] : sentences;
}

const sources: Readonly<Record<NodeHealth["source"], string>> = {
  configured: "configured",
  assumed: "not measured yet",
  peers: "taken from other nodes",
  stored: "from before the restart",
  extrapolated: "extrapolated",
  saturation: "measured at saturation",
};

/** The likely range of the capacity in queries per second; empty if the capacity is exact or the range unknown. */
export function capacityRange({ capacityQps, uncertainty = 1 }: NodeHealth): string {
  return uncertainty <= 1 ? "" : `${Math.round(capacityQps / uncertainty)}-${Math.round(capacityQps * uncertainty)}`;
}

export function cpuText({ cpuUsed, cpuAvailable }: NodeHealth): string {
  return cpuUsed === undefined || cpuAvailable === undefined ? "" : `${cpuUsed.toFixed(2)}/${cpuAvailable.toFixed(2)}`;
}

export function nodeDetails(node: NodeHealth): string {
  const { source, work, capacityWork, queueMs, shedQps = 0 } = node;
  const [range, cpu] = [capacityRange(node), cpuText(node)];
  const workLimit = capacityWork === undefined ? "" : ` of ${Math.round(capacityWork)}/s`;
  return [
    `${node.limitedBy === "disk" ? "Disk capacity" : "Capacity"} ${sources[source]}${range === "" ? "" : ` (likely ${range}/s)`}`,
    ...(work === undefined ? [] : [`work ${Math.round(work)}/s${workLimit} with replication`]),
    ...(cpu === "" ? [] : [`CPU ${cpu} cores`]),
    ...(node.disk === undefined ? [] : [diskText(node.disk)]),
    ...(queueMs === undefined ? [] : [`queueing ${Math.round(queueMs)} ms`, `shed ${Math.round(shedQps)}/s`]),
  ].join(" · ");
}

export function logText({ bytes, coveredMs, retentionMs = 0, limitBytes = 0 }: LogCoverage): string {
  const mib = (size: number): string => `${Math.ceil(size / 2 ** 20)} MiB`;
  if (coveredMs === null) return `The log holds ${mib(bytes)}, and has not been trimmed`;
  const text = `The log holds ${mib(bytes)}, and covers the last ${formatDuration(coveredMs)}`;
  return coveredMs >= retentionMs
    ? text
    : `${text} of the ${formatDuration(retentionMs)} in --log-retention; that option and the free disk space allow ${mib(limitBytes)}`;
}
