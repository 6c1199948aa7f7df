// Cumulative counters of the machine, the nodes and NATS. Linux only (/proc).

import { readFileSync } from "node:fs";
import * as z from "zod";
import { loopback } from "../../../cluster/nats-server/config.js";
import { deliveredBytes, specOf } from "../live/nats-admin.js";
import { namedProcessesOf } from "../live/processes.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import type { Clients } from "../load/processes.js";
import { sum } from "../load/statistics.js";

export interface Counters {
  readonly atMs: number;
  /** CPU time of the whole machine that nothing used. */
  readonly idleMs: number;
  readonly nodesCpuMs: number;
  readonly natsCpuMs: number;
  readonly clientCpuMs: number;
  /** Requests of the current run. */
  readonly succeeded: number;
  /** Payload bytes that NATS has delivered to the nodes. */
  readonly receivedBytes: number;
  /** Messages that NATS has received and delivered. */
  readonly messages: number;
}

const tickMs = 10;
const serverCounters = z.object({ in_msgs: z.number(), out_msgs: z.number() });

/** Requires one NATS server, and a process for each node. */
export async function readCounters(cluster: TrialCluster, load: Clients): Promise<Counters> {
  const { monitorPort } = await specOf(cluster, "nats-0");
  const server = serverCounters.parse(await (await fetch(`http://${loopback}:${monitorPort}/varz`)).json());
  const family = await cluster.family();
  const named = namedProcessesOf(family);
  const pidsOf = (pattern: RegExp): number[] => named.filter(({ name }) => pattern.test(name)).map(({ pid }) => pid);
  const cpuMsOf = (pids: readonly number[]): number => sum(family.map((p) => (pids.includes(p.pid) ? p.cpuMs : 0)));
  const nodes = pidsOf(/^n\d+$/);
  const [idle = 0, ioWait = 0] = readFileSync("/proc/stat", "utf8").split(/\s+/, 6).slice(4).map(Number);
  return {
    atMs: performance.now(),
    idleMs: (idle + ioWait) * tickMs,
    nodesCpuMs: cpuMsOf(nodes),
    natsCpuMs: cpuMsOf(pidsOf(/^nats-/)),
    clientCpuMs: sum((await load.family()).map(({ cpuMs }) => cpuMs)),
    succeeded: await load.succeeded(),
    receivedBytes: await deliveredBytes(cluster, /^n\d+$/),
    messages: server.in_msgs + server.out_msgs,
  };
}
