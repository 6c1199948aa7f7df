// Measures the throughput, traffic and placement of one cluster size on a fresh cluster.

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "nats";
import { until } from "../../../cluster/nats-server/until.js";
import { tableName } from "../capacity/requests.js";
import { Testbed } from "../capacity/testbed.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { undisturbed } from "../live/steal.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { BatchedGets } from "./batched-gets.js";
import { ClosedLoop, type Operation, Tally } from "./closed-loop.js";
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
  readonly batchedGets: Throughput | undefined;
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
  const { cluster, client } = await Testbed.start(cleanup, { nodes, isolation: "processes", drained: added, ...quota });
  await client.admin.setPolicy({ mode: "static" });
  for (const node of added) await client.admin.undrain(node);
  printProgress(`  placement settled after ${((await settle(client)) / 1000).toFixed(1)} s`);

  const tally = new Tally();
  const load = new ClosedLoop(client, callers * nodes, tally);
  const run = (operation: Operation): Promise<Throughput> =>
    load.during(operation, () => throughputOf(cluster, tally, seconds));
  let gets: Throughput | undefined;
  let batchedGets: Throughput | undefined;
  if (!trafficOnly) {
    // Without quotas the machine limits the total rate, so each node gets the same number of requests at every size.
    await load.during("put", () => sleep(600 * warmUp * nodes));
    await load.during("get", () => sleep(400 * warmUp * nodes));
    await cluster.limitNodes();
    gets = await run("get");
    const nats = await connect({ ...cluster.login, servers: [...cluster.login.servers] });
    cleanup.later(() => nats.close());
    const batched = new BatchedGets(nats, await client.cluster.fragments(tableName), callers * nodes, tally);
    batchedGets = await batched.during(() => throughputOf(cluster, tally, seconds));
  }
  const [before, succeededBefore] = [await readCounters(cluster), tally.succeeded];
  const puts = await run("put");
  const writes = tally.succeeded - succeededBefore;
  const after = await countersAtRest(cluster, before);
  return {
    nodes,
    gets,
    batchedGets,
    puts,
    errors: tally.errors,
    amplification: (after.receivedBytes - before.receivedBytes) / (writes * rowBytes),
    messagesPerWrite: (after.messages - before.messages) / writes,
    layout: await readLayout(client),
    incidents: (await client.cluster.incidents()).map(({ node, what, note }) => `${node} ${what} ${note}`),
  };
}

async function throughputOf(cluster: TrialCluster, tally: Tally, seconds: number): Promise<Throughput> {
  await sleep(transientMs);
  return undisturbed(() => sampleThroughput(cluster, tally, seconds));
}

async function sampleThroughput(cluster: TrialCluster, tally: Tally, seconds: number): Promise<Throughput> {
  const [before, succeededBefore] = [await readCounters(cluster), tally.succeeded];
  await sleep(1000 * seconds);
  const after = await readCounters(cluster);
  const elapsedMs = after.atMs - before.atMs;
  const rate = (name: keyof Counters): number => (after[name] - before[name]) / elapsedMs;
  return {
    perSecond: (1000 * (tally.succeeded - succeededBefore)) / elapsedMs,
    cores: { nodes: rate("nodesCpuMs"), nats: rate("natsCpuMs"), client: rate("clientCpuMs"), idle: rate("idleMs") },
  };
}

/** Waits for followers to catch up, so that all the traffic of the writes since `start` is counted. */
async function countersAtRest(cluster: TrialCluster, start: Counters): Promise<Counters> {
  let last = await readCounters(cluster);
  const isQuiet = async (): Promise<boolean> => {
    const previous = last.receivedBytes;
    await sleep(300);
    last = await readCounters(cluster);
    return last.receivedBytes - previous <= quietShare * (last.receivedBytes - start.receivedBytes);
  };
  if (!(await until(isQuiet, 20_000, 0))) printProgress("  the nodes were still receiving data 20 s after the load");
  return last;
}
