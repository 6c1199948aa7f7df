// The wording of the health verdict, and the remedy for each bottleneck. Texts have no final full stop.

import type { Pressure } from "../../prediction/load/pressure.js";
import type { Bottleneck, DiskHealth, HealthVerdict, NodeHealth } from "./report.js";
import type { HotKey, SaturatedSender } from "./signals.js";

/** A bottleneck, with the ways in which a disk or key can be one. Plain `disk` concerns writes. */
export type Limit = Bottleneck | "diskReads" | "diskBackground" | "diskStalled" | "hotTail";

interface Advice {
  readonly addNodes: HealthVerdict["addNodes"];
  readonly effectOfNodes: string;
  readonly action: string;
}

const helps = { addNodes: "yes", effectOfNodes: "More nodes would help" } as const;
const doesNotHelp = { addNodes: "no", effectOfNodes: "More nodes would not help" } as const;

export const adviceFor: Readonly<Record<Limit, Advice>> = {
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
  diskReads: {
    ...helps,
    action: "Add nodes with their own disks, give the nodes more memory for caching, or raise the disks' read limit",
  },
  diskBackground: { ...doesNotHelp, action: "Wait for that work to end, or lower --background-io and --copy-ceiling" },
  diskStalled: {
    ...doesNotHelp,
    action: "Check the disk and the kernel's log; primaries move to other replicas meanwhile",
  },
  nats: { ...doesNotHelp, action: "Check the disks, CPU and network of the NATS servers, or write in batches" },
  hotKey: {
    addNodes: "no",
    effectOfNodes: "More nodes would not help, because a key cannot be split",
    action: "Find the key with foreshard hot; cache it, read it from followers, or spread its writes over several keys",
  },
  hotTail: {
    addNodes: "no",
    effectOfNodes: "More nodes would not help, because all new keys fall into one range",
    action: "Put a hash prefix before the key, such as a device id modulo 16, or use a hash table",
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

export function summaryOf(limit: Limit, affected: readonly string[]): string {
  const more = affected.length > maxNames ? ` and ${affected.length - maxNames} more` : "";
  const names = `${affected.slice(0, maxNames).join(", ")}${more}`;
  return {
    cpu: `CPU is saturated on ${names}`,
    limit: `Demand exceeds the configured capacity of ${names}`,
    machine: `The machine's shared CPU is saturated for ${names}`,
    disk: `The disk limits writes on ${names}`,
    diskReads: `Uncached reads saturate the ${affected.length === 1 ? "disk" : "disks"} of ${names}`,
    diskBackground: `Background work saturates the disk on ${names}`,
    diskStalled: `The disk is stalled on ${names}`,
    nats: `NATS is too slow to store the writes of ${names}`,
    hotKey: `A hot key saturates ${names}`,
    hotTail: `Writes to a key that grows with time saturate ${names}`,
    router: affected.length === 1 ? `Router ${names} is saturated` : `Routers ${names} are saturated`,
    client: `Client processes are saturated (group ${names})`,
  }[limit];
}

export function healthySummary(nodes: readonly NodeHealth[]): string {
  const [busiest] = nodes.filter(({ source }) => source !== "assumed").sort((a, b) => b.utilization - a.utilization);
  if (busiest === undefined || busiest.utilization < 0.01) return "No bottleneck";
  if (busiest.utilization > 1)
    return `No sustained saturation so far, but ${busiest.id} is above its estimated capacity`;
  const whose = busiest.limitedBy === "disk" ? "its disk's" : "its";
  return `No bottleneck; the busiest node, ${busiest.id}, is at ${percent(busiest.utilization)} of ${whose} capacity`;
}

interface Measurements {
  readonly pressure?: Pressure | undefined;
  readonly hotKey?: HotKey | undefined;
  readonly diskFull?: boolean;
  readonly diskStalledMs?: number | undefined;
}

export function nodeEvidence(
  bottleneck: Bottleneck,
  { pressure, hotKey, diskFull, diskStalledMs }: Measurements,
): string {
  if (diskStalledMs !== undefined) return stallText(diskStalledMs);
  if (diskFull === true || pressure === undefined) return "the disk is full, so writes are rejected";
  const { cpuUsed, cpuAvailable, latencyMs, objectiveMs, queueMs, shedQps, appendMs, saturatedMs } = pressure;
  return [
    `saturated for ${Math.round(saturatedMs / 1000)} s`,
    ...(bottleneck === "hotKey" && hotKey !== undefined
      ? [
          `${hotKey.isTail ? "the growing key" : "one key"} in ${hotKey.table}/${hotKey.fragment} causes ${percent(hotKey.share)} of the load`,
        ]
      : []),
    ...(bottleneck === "nats" ? [`log appends take ${Math.round(appendMs)} ms`] : []),
    ...(bottleneck === "disk" && pressure.disk !== undefined ? [diskText(pressure.disk)] : []),
    `CPU ${cpuUsed.toFixed(2)} of ${cpuAvailable.toFixed(2)} cores`,
    `p99 ${Math.round(latencyMs)} ms (objective ${objectiveMs} ms)`,
    `queueing ${Math.round(queueMs)} ms`,
    `${Math.round(shedQps)} queries/s shed`,
  ].join(", ");
}

export function stallText(stalledMs: number): string {
  return `the disk has not completed a pending read or write for ${Math.round(stalledMs / 1000)} s`;
}

export function diskText(disk: DiskHealth): string {
  const { readsPerSecond, readMs, writtenBytesPerSecond, cacheHitRate, ioWait, writeStall } = disk;
  return [
    `${Math.round(readsPerSecond)} disk reads/s taking ${Math.round(readMs)} ms`,
    `${Math.round(writtenBytesPerSecond / 2 ** 20)} MiB/s written`,
    `cache hit rate ${percent(cacheHitRate)}`,
    `I/O wait ${percent(ioWait)}`,
    ...(writeStall === undefined ? [] : [`writes wait for compactions ${percent(writeStall)} of the time`]),
  ].join(", ");
}

export function senderEvidence({ kind, name, shedQps }: SaturatedSender): string {
  return `${kind === "client" ? "group" : kind} ${name}: ${Math.round(shedQps)} queries/s shed because its own process is overloaded`;
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}
