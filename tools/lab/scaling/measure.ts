// Measures the throughput, traffic and placement of one cluster size on a fresh cluster.

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import type { Client } from "../../../cluster/client/index.js";
import { loopback } from "../../../cluster/nats-server/config.js";
import { until } from "../../../cluster/nats-server/until.js";
import { Testbed, tableName } from "../capacity/testbed.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { reportingSteal } from "../live/machine-speed.js";
import { deliveredBytes, specOf } from "../live/nats-admin.js";
import { namedProcessesOf } from "../live/processes.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import type { Clients } from "../load/processes.js";
import { type SecondStats, sum, summarize } from "../load/statistics.js";
import { mixes, type Workload } from "../load/workloads.js";

export interface ScalingOptions {
  readonly grown?: true;
  readonly trafficOnly?: true;
  readonly nodeCpu: number;
  readonly cpuPeriod?: number;
  /** Per node. */
  readonly callers: number;
  readonly seconds: number;
  /** Seconds per node. */
  readonly warmUp: number;
}

export interface Throughput {
  readonly perSecond: number;
  /** Average cores in use, or idle. */
  readonly cores: Readonly<Record<"nodes" | "nats" | "client" | "idle", number>>;
}

export interface Measurement {
  readonly nodes: number;
  /** Absent if only traffic is measured. */
  readonly gets: Throughput | undefined;
  readonly puts: Throughput;
  /** Includes the warm-up. */
  readonly errors: Readonly<Record<string, number>>;
  /** Bytes that nodes received per byte written. */
  readonly amplification: number;
  readonly messagesPerWrite: number;
  readonly layout: Layout;
  readonly incidents: readonly string[];
}

/** The size of the cluster on which a table is created before it grows. */
export const initialNodes = 3;
const rowBytes = 1000;
/** Batch sizes and send windows adapt to a new load for about this long. */
const transientMs = 2000;
/** Followers have caught up when nodes receive less than this in a poll, as a share of what the load sent. */
const quietShare = 0.005;

export async function measure(cleanup: Cleanup, nodes: number, options: ScalingOptions): Promise<Measurement> {
  const { grown, trafficOnly, nodeCpu, cpuPeriod, callers, seconds, warmUp } = options;
  const added = grown ? Array.from({ length: nodes - initialNodes }, (_, at) => `n${initialNodes + at + 1}`) : [];
  const quota = trafficOnly ? {} : { nodeCpu: [nodeCpu], cpuPeriod, isWeighted: true };
  const testbed = await Testbed.start(cleanup, { nodes, isolation: "processes", drained: added, ...quota });
  const { cluster, client } = testbed;
  await client.admin.setPolicy({ mode: "static" });
  for (const node of added) await client.admin.undrain(node);
  printProgress(`  placement settled after ${((await settle(client)) / 1000).toFixed(1)} s`);

  const load = await testbed.generator();
  const read = (): Promise<Counters> => readCounters(cluster, load);
  const results: SecondStats[] = [];
  const run = async <T>(workload: Workload, work: () => Promise<T>): Promise<T> => {
    const [stats, result] = await load.during(workload, { callers: callers * nodes }, work);
    results.push(...stats);
    return result;
  };
  let gets: Throughput | undefined;
  if (!trafficOnly) {
    // Without quotas the machine limits the total rate, so each node gets the same number of requests at every size.
    await run(mixes.write, () => sleep(600 * warmUp * nodes));
    await run(mixes.read, () => sleep(400 * warmUp * nodes));
    await cluster.limitNodes();
    gets = await run(mixes.read, () => throughputOf(read, seconds));
  }
  const before = await read();
  const puts = await run(mixes.write, () => throughputOf(read, seconds));
  const after = await countersAtRest(read, before);
  const writes = after.succeeded;
  return {
    nodes,
    gets,
    puts,
    errors: summarize(results).errors,
    amplification: (after.receivedBytes - before.receivedBytes) / (writes * rowBytes),
    messagesPerWrite: (after.messages - before.messages) / writes,
    layout: await readLayout(client),
    incidents: (await client.cluster.incidents()).map(({ node, what, note }) => `${node} ${what} ${note}`),
  };
}

async function throughputOf(read: () => Promise<Counters>, seconds: number): Promise<Throughput> {
  await sleep(transientMs);
  const before = await read();
  await reportingSteal(() => sleep(1000 * seconds));
  const after = await read();
  const elapsedMs = after.atMs - before.atMs;
  const rate = (name: keyof Counters): number => (after[name] - before[name]) / elapsedMs;
  return {
    perSecond: 1000 * rate("succeeded"),
    cores: { nodes: rate("nodesCpuMs"), nats: rate("natsCpuMs"), client: rate("clientCpuMs"), idle: rate("idleMs") },
  };
}

/** Waits for followers to catch up, so that all the traffic of the writes since `start` is counted. */
async function countersAtRest(read: () => Promise<Counters>, start: Counters): Promise<Counters> {
  let last = await read();
  const isQuiet = async (): Promise<boolean> => {
    const previous = last.receivedBytes;
    await sleep(300);
    last = await read();
    return last.receivedBytes - previous <= quietShare * (last.receivedBytes - start.receivedBytes);
  };
  if (!(await until(isQuiet, 20_000, 0))) printProgress("  the nodes were still receiving data 20 s after the load");
  return last;
}

/** Cumulative counters of the machine, the nodes and NATS. Linux only (/proc). */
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
async function readCounters(cluster: TrialCluster, load: Clients): Promise<Counters> {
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

export interface Layout {
  /** Counts per node. */
  readonly replicas: readonly number[];
  readonly primaries: readonly number[];
  /** Distinct sets of nodes that hold a fragment. */
  readonly sets: number;
  /** For each node, the number of sets in which it is a primary. */
  readonly setsLed: readonly number[];
}

/** Longer than the leader waits before it fills a node that has just started. */
const quietMs = 4000;
const settleLimitMs = 120_000;

/** Returns the time until the last change of placement. */
async function settle(client: Client): Promise<number> {
  const startMs = performance.now();
  let last = { placement: "", atMs: startMs };
  const isQuiet = async (): Promise<boolean> => {
    const [fragments, moves] = await Promise.all([client.cluster.fragments(tableName), client.cluster.moves()]);
    const placement = JSON.stringify(fragments);
    if (moves.length > 0 || placement !== last.placement) last = { placement, atMs: performance.now() };
    return performance.now() - last.atMs >= quietMs;
  };
  if (!(await until(isQuiet, settleLimitMs, 250)))
    throw new Error(`fragments were still moving after ${settleLimitMs / 1000} s`);
  return last.atMs - startMs;
}

async function readLayout(client: Client): Promise<Layout> {
  const [{ nodes }, fragments] = await Promise.all([client.cluster.nodes(), client.cluster.fragments(tableName)]);
  const setsOf = (some: typeof fragments): number =>
    new Set(some.map(({ replicas }) => String(replicas.map(({ node }) => node).sort()))).size;
  return {
    replicas: nodes.map(({ replicas }) => replicas),
    primaries: nodes.map(({ primaries }) => primaries),
    sets: setsOf(fragments),
    setsLed: nodes.map(({ id }) => setsOf(fragments.filter(({ primary }) => primary === id))),
  };
}
