// A node's load and capacity as sent in heartbeats. Nodes of 0.1 and 0.2 omit the optional fields.

import * as z from "zod";
import { usableDiskShare } from "./disk-capacity.js";
import { pressureSchema } from "./pressure.js";
import { maxShedShare } from "./saturation.js";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);
const positive = amount.positive();

export const nodeCapacitySchema = z.object({
  /** Queries per second in the last interval, including rejected ones. */
  qps: amount,
  /** Queries per second of the current operation mix that the node sustains within the latency objective. */
  capacityQps: positive,
  /** Capacity without the current slowdown; absent if there is none. */
  wellQps: positive.optional(),
  /** A summary of `source` for readers of 0.1 and 0.2. */
  basis: z.enum(["configured", "learned", "assumed"]),
  /** Work per second in the last interval: served, applied as a follower, and rejected. */
  work: amount.optional(),
  /** Sustainable work per second. Absent if the capacity is configured in queries per second. */
  capacityWork: positive.optional(),
  /** Set if the disk allows less than the CPU, and therefore determines the capacity. */
  isDiskBound: z.boolean().optional(),
  source: z
    .enum(["configured", "assumed", "peers", "stored", "extrapolated", "saturation"])
    .optional()
    .catch(undefined),
  /** The true capacity is expected between the estimate divided and multiplied by this factor. */
  uncertainty: positive.optional(),
  /** The estimated capacity per core, which new nodes use as their initial estimate. */
  workPerCore: positive.optional(),
  /** A machine id, equal for nodes that run on the same operating system kernel. */
  machine: z.string().max(256).optional(),
  /** The cores of that machine. Absent before 0.5. */
  machineCores: positive.optional(),
  /** The CPU quota in cores at the time of the heartbeat. The other figures change only with each sample. */
  cpuLimit: positive.optional(),
  pressure: pressureSchema.optional(),
  /** The fraction of the maximum concurrent moves that the current request latency allows. Absent before 0.4. */
  movePace: positive.max(1).optional(),
});

export type NodeCapacity = Readonly<z.output<typeof nodeCapacitySchema>>;

/** Demand divided by capacity. */
export function utilizationOf({ work, capacityWork, qps, capacityQps }: NodeCapacity): number {
  return work !== undefined && capacityWork !== undefined ? work / capacityWork : qps / capacityQps;
}

export function isShedding({ pressure, qps }: NodeCapacity): boolean {
  return (pressure?.shedQps ?? 0) > maxShedShare * qps;
}

/** The work per second that a typical disk sustains with the cluster's mix of requests; infinite if none is known. */
export function diskCapacityOf(reports: readonly NodeCapacity[]): number {
  const limits = reports.flatMap(({ pressure }) => pressure?.disk?.readLimit ?? []).sort((a, b) => a - b);
  const limit = limits[limits.length >> 1] ?? 0;
  const share = usableDiskShare(limit, reports.find(({ pressure }) => pressure)?.pressure?.objectiveMs ?? 0);
  let [servedWork, reads] = [0, 0];
  for (const { work = 0, capacityWork = 0, pressure } of reports) {
    servedWork += Math.min(work, capacityWork / share);
    reads += pressure?.disk?.readsPerSecond ?? 0;
  }
  return (share * limit * servedWork) / reads || Number.POSITIVE_INFINITY;
}

/** A node that hardly reads its disk, such as a new one, would do so if it took load from the others. */
export function withDiskCapacity<R extends NodeCapacity>(report: R, diskWork: number): R {
  const { capacityWork = 0, capacityQps, wellQps, isDiskBound } = report;
  if (isDiskBound === true || capacityWork <= diskWork) return report;
  const share = diskWork / capacityWork;
  return {
    ...report,
    isDiskBound: true,
    capacityWork: diskWork,
    capacityQps: share * capacityQps,
    wellQps: wellQps && share * wellQps,
  };
}

/** Information about the other nodes, sent by the leader. */
export const peerCapacitySchema = z.object({
  /** Median capacity per core of the nodes that have measured it, if there are any. */
  workPerCore: positive.optional(),
  /** The uncertainty of that estimate. */
  uncertainty: positive.optional(),
  /** Median work per query of the nodes that serve queries, if there are any. */
  workPerQuery: positive.optional(),
  /** Nodes on the same machine, including this one. */
  nodesOnMachine: positive,
});

export type PeerCapacity = Readonly<z.output<typeof peerCapacitySchema>>;

export function peerCapacityOf(own: NodeCapacity, all: readonly NodeCapacity[]): PeerCapacity {
  const measured = all
    .filter(({ source }) => source === "saturation" || source === "extrapolated" || source === "stored")
    .flatMap(({ workPerCore, uncertainty }) => (workPerCore === undefined ? [] : { workPerCore, uncertainty }))
    .sort((a, b) => a.workPerCore - b.workPerCore);
  const prices = all
    .flatMap(({ qps, capacityWork, capacityQps }) => (qps > 0 && capacityWork ? capacityWork / capacityQps : []))
    .sort((a, b) => a - b);
  return {
    ...measured[(measured.length - 1) >> 1],
    workPerQuery: prices[(prices.length - 1) >> 1],
    nodesOnMachine: Math.max(1, all.filter(({ machine }) => machine === own.machine).length),
  };
}
