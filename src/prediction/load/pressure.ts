// A node's evidence of saturation in its last sample interval, as sent in heartbeats.

import * as z from "zod";
import { diskLoadSchema } from "./disk.js";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

export const pressureSchema = z.object({
  /** How long the node has been shedding demand or missing its latency objective under load; 0 if it is not. */
  saturatedMs: amount,
  /**
   * The resource that is exhausted, while saturated. `cpu`: the node's own quota or thread. `machine`: CPU that it
   * shares with others. `nats`: log appends are slow. `limit`: the configured capacity.
   */
  bottleneck: z.enum(["cpu", "machine", "disk", "nats", "limit"]).optional().catch(undefined),
  objectiveMs: amount,
  /** p99 of queueing and service time, without scans, aggregates and watches. */
  latencyMs: amount,
  /** p99 of the wait for admission, here and in clients and routers. */
  queueMs: amount,
  /** Queries per second that this node, or a client on its behalf, rejected for lack of capacity. */
  shedQps: amount,
  /** CPU use, in cores. Batching lets a node that uses all of its CPU still take more load. */
  cpuUsed: amount,
  cpuAvailable: amount,
  /** The control group's CPU quota in cores, if there is one. */
  cpuLimit: amount.optional(),
  /** Mean duration of a log append. */
  appendMs: amount,
  /** Attempts per second that failed for a reason other than overload. This and `disk` are absent before 0.4. */
  failedQps: amount.optional(),
  disk: diskLoadSchema.optional(),
});

export type Pressure = Readonly<z.output<typeof pressureSchema>>;
export type CpuPressure = Pick<Pressure, "cpuUsed" | "cpuAvailable" | "cpuLimit">;

export function missesObjective({ latencyMs, queueMs, objectiveMs }: Pressure): boolean {
  return Math.max(latencyMs, queueMs) > objectiveMs;
}

const smallQuotaCores = 0.3;

/** Whether a CPU quota is so small that one garbage collection can last as long as a lease. */
export function isSmallQuota(cores: number | undefined): boolean {
  return cores !== undefined && cores < smallQuotaCores;
}

/** Whether the node exhausts a small quota. */
export function mayStall(cpu: CpuPressure | undefined): boolean {
  return cpu !== undefined && isSmallQuota(cpu.cpuLimit) && isShortOfCpu(cpu);
}

/** Whether the node uses nearly all the CPU that it can get. It need not be saturated. */
export function isShortOfCpu({ cpuUsed, cpuAvailable }: CpuPressure): boolean {
  return cpuUsed >= 0.8 * cpuAvailable;
}
