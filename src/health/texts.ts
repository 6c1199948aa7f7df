// The wording of the health verdict, and the remedy for each bottleneck. Texts have no final full stop.

import type { Pressure } from "../load/pressure.js";
import type { Bottleneck, HealthVerdict, NodeHealth } from "./report.js";
import type { HotKey, SaturatedSender } from "./signals.js";

interface Advice {
  readonly addNodes: HealthVerdict["addNodes"];
  readonly effectOfNodes: string;
  readonly action: string;
}

const helps = { addNodes: "yes", effectOfNodes: "More nodes would help" } as const;
const doesNotHelp = { addNodes: "no", effectOfNodes: "More nodes would not help" } as const;

export const adviceFor: Readonly<Record<Bottleneck, Advice>> = {
  cpu: { ...helps, action: "Add nodes, or raise their CPU limit if it is below one core" },
  limit: { ...helps, action: "Add nodes, or raise --capacity" },
  machine: {
    addNodes: "elsewhere",
    effectOfNodes: "More nodes on the same machine would not help",
    action: "Add nodes on another machine, raise the container's CPU limit, or move other processes away",
  },
  disk: {
    addNodes: "elsewhere",
    effectOfNodes: "More nodes on the same disk would not help",
    action: "Free space if the disk is full; otherwise use a faster disk, or add nodes on other disks",
  },
  nats: { ...doesNotHelp, action: "Check the disks, CPU and network of the NATS servers, or write in batches" },
  hotKey: {
    addNodes: "no",
    effectOfNodes: "More nodes would not help, because a key cannot be split",
    action: "Find the key with foreshard hot; cache it, read it from followers, or spread its writes over several keys",
  },
  router: { ...doesNotHelp, action: "Start more routers (--routers), or use the client library" },
  client: { ...doesNotHelp, action: "Give the application more CPU, or run it in more processes" },
};

export const imbalanceAdvice: Advice = {
  addNodes: "no",
  effectOfNodes: "More nodes are not needed, because other nodes have spare capacity",
  action: "Check that foreshard plan moves load to them, or use foreshard move and foreshard split",
};

const maxNames = 6;

export function summaryOf(bottleneck: Bottleneck, affected: readonly string[]): string {
  const more = affected.length > maxNames ? ` and ${affected.length - maxNames} more` : "";
  const names = `${affected.slice(0, maxNames).join(", ")}${more}`;
  return {
    cpu: `CPU is saturated on ${names}`,
    limit: `Demand exceeds the configured capacity of ${names}`,
    machine: `The machine's shared CPU is saturated for ${names}`,
    disk: `The disk limits writes on ${names}`,
    nats: `NATS is too slow to store the writes of ${names}`,
    hotKey: `A hot key saturates ${names}`,
    router: affected.length === 1 ? `Router ${names} is saturated` : `Routers ${names} are saturated`,
    client: `Client processes are saturated (group ${names})`,
  }[bottleneck];
}

export function healthySummary(nodes: readonly NodeHealth[]): string {
  const [busiest] = nodes.filter(({ source }) => source !== "assumed").sort((a, b) => b.utilization - a.utilization);
  if (busiest === undefined || busiest.utilization < 0.01) return "No bottleneck";
  if (busiest.utilization > 1)
    return `No sustained saturation so far, but ${busiest.id} is above its estimated capacity`;
  return `No bottleneck; the busiest node, ${busiest.id}, is at ${percent(busiest.utilization)} of its capacity`;
}

interface Measurements {
  readonly pressure?: Pressure | undefined;
  readonly hotKey?: HotKey | undefined;
  readonly diskFull?: boolean;
}

export function nodeEvidence(bottleneck: Bottleneck, { pressure, hotKey, diskFull }: Measurements): string {
  if (diskFull === true || pressure === undefined) return "the disk is full, so writes are rejected";
  const { cpuUsed, cpuAvailable, latencyMs, objectiveMs, queueMs, shedQps, appendMs, saturatedMs } = pressure;
  return [
    `saturated for ${Math.round(saturatedMs / 1000)} s`,
    ...(bottleneck === "hotKey" && hotKey !== undefined
      ? [`one key in ${hotKey.table}/${hotKey.fragment} causes ${percent(hotKey.share)} of the load`]
      : []),
    ...(bottleneck === "nats" ? [`log appends take ${Math.round(appendMs)} ms`] : []),
    `CPU ${cpuUsed.toFixed(2)} of ${cpuAvailable.toFixed(2)} cores`,
    `p99 ${Math.round(latencyMs)} ms (objective ${objectiveMs} ms)`,
    `queueing ${Math.round(queueMs)} ms`,
    `${Math.round(shedQps)} queries/s shed`,
  ].join(", ");
}

export function senderEvidence({ kind, name, shedQps }: SaturatedSender): string {
  return `${kind === "client" ? "group" : kind} ${name}: ${Math.round(shedQps)} queries/s shed because its own process is overloaded`;
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}
