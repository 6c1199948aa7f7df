// Decides whether the cluster is saturated, what the bottleneck is, and whether another node would help.
// - The scaler and all tools use this function on the same heartbeats, so they agree.
// - Only observed saturation counts. A capacity estimate alone never causes a warning.

import {
  diskCapacityOf,
  type NodeCapacity,
  utilizationOf,
  withDiskCapacity,
} from "../../prediction/load/capacity-report.js";
import type { Bottleneck, HealthReport, HealthVerdict, NodeHealth } from "./report.js";
import { type HealthSignals, minHotKeyShare } from "./signals.js";
import { sum, symptomsOf } from "./symptoms.js";
import {
  adviceFor,
  healthySummary,
  imbalanceAdvice,
  type Limit,
  nodeEvidence,
  senderEvidence,
  summaryOf,
} from "./texts.js";

export interface NodeSignals extends NodeCapacity, Partial<HealthSignals> {
  readonly id: string;
  readonly draining?: boolean;
  readonly diskFull?: boolean;
}

/** Continuous saturation counts from the second sample. The margin allows for timer jitter. */
const sustainedSamples = 1.5;
/** Utilization up to which a node can take over load from another. */
const targetUtilization = 0.8;
/** Unless a node is saturated, shedding a smaller fraction of the cluster's demand causes no warning. */
const minShedShare = 0.02;
/** A node with less than this fraction of a hot key's queries is taken to be saturated as its follower. */
const maxFollowerShare = 0.05;
const defaultUncertainty = 2;
const maxEvidence = 8;

/** `nodes` are those that are up, with the figures of their last heartbeat. `unavailable` counts fragments. */
export function assessHealth(nodes: readonly NodeSignals[], unavailable = 0): HealthReport {
  const sorted = [...nodes].sort((a, b) => a.id.length - b.id.length || (a.id < b.id ? -1 : 1));
  const assessed = withHotKeyFollowers(sorted.map((node) => ({ node, bottleneck: bottleneckOf(node) })));
  const lines = assessed.map(({ node, bottleneck }) => nodeHealth(node, bottleneck));
  const causes = [...nodeCauses(assessed), ...senderCauses(sorted)].sort(
    (a, b) => precedenceOf(b) - precedenceOf(a) || b.shedQps - a.shedQps || b.affected.length - a.affected.length,
  );
  const [main] = causes;
  if (main === undefined) return { verdict: unsaturatedVerdict(sorted, lines, unavailable), nodes: lines };
  const { bottleneck, limit, affected } = main;
  // Nodes that lack capacity need relief even if more demand is lost at another bottleneck.
  const shortage = causes.find((cause) => adviceFor[cause.limit].addNodes === "yes");
  const isUneven = shortage !== undefined && othersHaveRoom(assessed);
  const advice = main === shortage && isUneven ? imbalanceAdvice : adviceFor[limit];
  const alsoShort = shortage !== undefined && advice.addNodes !== "yes" && !isUneven && bottleneck !== "machine";
  const verdict: HealthVerdict = {
    state: "saturated",
    bottleneck,
    affected,
    addNodes: alsoShort ? "yes" : advice.addNodes,
    summary: summaryOf(limit, affected),
    evidence: causes.flatMap(({ evidence }) => evidence).slice(0, maxEvidence),
    remedy: alsoShort
      ? `${advice.action}. Also add nodes: ${summaryOf(shortage.limit, shortage.affected)}`
      : `${advice.effectOfNodes}. ${advice.action}`,
  };
  return { verdict, nodes: lines };
}

/** Whether the cluster is saturated or has an unexplained problem. Either rules out fewer nodes. */
export function isTroubled({ state, remedy }: Pick<HealthVerdict, "state" | "remedy">): boolean {
  return state === "saturated" || remedy !== "";
}

export function unknownVerdict(summary: string): HealthVerdict {
  return { state: "unknown", bottleneck: null, affected: [], addNodes: "no", summary, evidence: [], remedy: "" };
}

/** For a health request that timed out or was slow: a router with a long backlog also reports its overload late. */
export function delayedVerdict(delayMs: number): HealthVerdict {
  return {
    ...unknownVerdict(`The health request waited ${Math.round(delayMs / 1000)} s, so the load is uncertain`),
    remedy: "A router may be saturated, or the leader unavailable. Check their CPU use, or start more routers",
  };
}

function unsaturatedVerdict(
  nodes: readonly NodeSignals[],
  lines: readonly NodeHealth[],
  unavailable: number,
): HealthVerdict {
  const symptoms = symptomsOf(nodes, unavailable, minShedQpsOf(nodes));
  if (symptoms !== undefined) return { ...unknownVerdict(""), ...symptoms };
  return nodes.some(({ pressure }) => pressure !== undefined)
    ? { ...unknownVerdict(healthySummary(lines)), state: "ok" }
    : unknownVerdict("No node has reported load measurements yet");
}

interface Assessed {
  readonly node: NodeSignals;
  readonly bottleneck: Bottleneck | null;
}

interface Cause {
  readonly bottleneck: Bottleneck;
  readonly limit: Limit;
  readonly affected: readonly string[];
  readonly shedQps: number;
  readonly evidence: readonly string[];
}

function bottleneckOf(node: NodeSignals): Bottleneck | null {
  const { saturation, hotKey, diskFull, intervalMs = 0 } = node;
  if (diskFull === true || node.diskStalledMs !== undefined) return "disk";
  const isContinuous = (node.pressure?.saturatedMs ?? 0) > sustainedSamples * intervalMs;
  const pressure = isContinuous ? node.pressure : saturation;
  if (pressure === undefined) return null;
  const resource = pressure.bottleneck ?? "cpu";
  if (resource === "disk" || resource === "nats" || hotKey === undefined) return resource;
  // A key is the bottleneck if it would fill the node even after all other load had moved away.
  const fillsNode = hotKey.share * Math.max(1, utilizationOf(node)) >= targetUtilization;
  return hotKey.share >= minHotKeyShare && fillsNode ? "hotKey" : resource;
}

/** The writes to a hot key also saturate its followers, which then have few queries of their own to give away. */
function withHotKeyFollowers(assessed: readonly Assessed[]): readonly Assessed[] {
  const hotQps = sum(assessed, ({ node, bottleneck }) => (bottleneck === "hotKey" ? node.qps : 0));
  return assessed.map(({ node, bottleneck }) => {
    const isFollower = (bottleneck === "cpu" || bottleneck === "machine") && node.qps < maxFollowerShare * hotQps;
    return { node, bottleneck: isFollower ? "hotKey" : bottleneck };
  });
}

function nodeCauses(assessed: readonly Assessed[]): Cause[] {
  const byLimit = new Map<Limit, Cause>();
  const hasHotTail = assessed.some(({ node, bottleneck }) => bottleneck === "hotKey" && node.hotKey?.isTail);
  for (const { node, bottleneck } of assessed) {
    if (bottleneck === null) continue;
    const pressure = node.saturation ?? node.pressure;
    const isTail = bottleneck === "hotKey" && (node.hotKey === undefined ? hasHotTail : node.hotKey.isTail);
    const limit = bottleneck === "disk" ? diskLimitOf({ ...node, pressure }) : isTail ? "hotTail" : bottleneck;
    const { affected = [], shedQps = 0, evidence = [] } = byLimit.get(limit) ?? {};
    byLimit.set(limit, {
      bottleneck,
      limit,
      affected: [...affected, node.id],
      shedQps: shedQps + (pressure?.shedQps ?? 0),
      evidence: [...evidence, `${node.id}: ${nodeEvidence(bottleneck, { ...node, pressure })}`],
    });
  }
  return [...byLimit.values()];
}

function diskLimitOf({ diskStalledMs, diskFull, pressure }: NodeSignals): Limit {
  if (diskStalledMs !== undefined) return "diskStalled";
  const cause = diskFull === true ? undefined : pressure?.disk?.exhaustedBy;
  return cause === "reads" ? "diskReads" : cause === "background" ? "diskBackground" : "disk";
}

/** Requests that wait for a disk pile up in clients and routers, so those do not take the blame. */
function precedenceOf({ limit }: Cause): number {
  return limit === "diskStalled" ? 2 : Number(limit === "diskReads");
}

function minShedQpsOf(nodes: readonly NodeSignals[]): number {
  return Math.max(1, minShedShare * sum(nodes, ({ qps }) => qps));
}

function senderCauses(nodes: readonly NodeSignals[]): Cause[] {
  const minShedQps = minShedQpsOf(nodes);
  return (["router", "client"] as const).flatMap((kind) => {
    const shed = new Map<string, number>();
    for (const sender of nodes.flatMap(({ senders }) => senders ?? []))
      if (sender.kind === kind) shed.set(sender.name, (shed.get(sender.name) ?? 0) + sender.shedQps);
    const senders = [...shed].map(([name, shedQps]) => ({ kind, name, shedQps })).sort((a, b) => b.shedQps - a.shedQps);
    const shedQps = sum(senders, (sender) => sender.shedQps);
    if (shedQps < minShedQps) return [];
    return {
      bottleneck: kind,
      limit: kind,
      affected: senders.map(({ name }) => name),
      shedQps,
      evidence: senders.map(senderEvidence),
    };
  });
}

/** Whether the unsaturated nodes could take the excess load even at the low end of their capacity estimates. */
function othersHaveRoom(assessed: readonly Assessed[]): boolean {
  const inWork = assessed.every(({ node }) => node.capacityWork !== undefined);
  const diskWork = diskCapacityOf(assessed.map(({ node }) => node));
  const spare = sum(assessed, ({ node: reported, bottleneck }) => {
    const node = withDiskCapacity(reported, diskWork);
    const capacity = (inWork ? node.capacityWork : undefined) ?? node.capacityQps;
    const utilization = utilizationOf(node);
    if (bottleneck === "hotKey") return 0;
    if (node.draining === true) return -capacity * utilization;
    if (bottleneck !== null || (node.pressure?.saturatedMs ?? 0) > 0)
      return capacity * (targetUtilization - Math.max(1, utilization));
    const uncertainty = node.uncertainty ?? (node.basis === "configured" ? 1 : defaultUncertainty);
    return capacity * Math.max(0, targetUtilization / uncertainty - utilization);
  });
  return spare > 0;
}

function nodeHealth(node: NodeSignals, bottleneck: Bottleneck | null): NodeHealth {
  const { id, qps, capacityQps, basis, uncertainty, work, capacityWork, pressure } = node;
  const line: NodeHealth = {
    id,
    bottleneck,
    qps,
    capacityQps,
    utilization: utilizationOf(node),
    source: node.source ?? (basis === "learned" ? "extrapolated" : basis),
    ...(uncertainty === undefined ? {} : { uncertainty }),
    ...(work === undefined ? {} : { work }),
    ...(capacityWork === undefined ? {} : { capacityWork, limitedBy: node.isDiskBound ? "disk" : "cpu" }),
  };
  if (pressure === undefined) return line;
  const { cpuUsed, cpuAvailable, queueMs, latencyMs, objectiveMs, shedQps, disk } = pressure;
  return { ...line, cpuUsed, cpuAvailable, queueMs, latencyMs, objectiveMs, shedQps, ...(disk && { disk }) };
}
