// Measures the throughput, traffic and placement of one cluster size on a fresh cluster.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import { Testbed } from "../capacity/testbed.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { reportingSteal } from "../live/steal.js";
import { type SecondStats, summarize } from "../load/statistics.js";
import { mixes, type Workload } from "../load/workloads.js";
import { type Counters, readCounters } from "./counters.js";
import { type Layout, readLayout, settle } from "./layout.js";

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
