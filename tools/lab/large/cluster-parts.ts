// The parts of the benchmark of large tables that have no counterpart in the other stores.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import { measureRound } from "../comparison/measure.js";
import { prepareSystem } from "../comparison/systems.js";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { mebibytes, percent, printProgress } from "../live/figures.js";
import { type Finding, requirement, target } from "../live/findings.js";
import { anonymousBytesOf } from "../live/processes.js";
import { orderKeyOf } from "../load/orders.js";
import { sum } from "../load/statistics.js";
import { previousCommit } from "../upgrade/release.js";
import { jsonBytesOf } from "./bulk-cost.js";
import { type Foreshard, openForeshard } from "./foreshard.js";
import { loadRows } from "./loading.js";
import { type LargeOptions, tables } from "./subject.js";
import type { LargeTrial } from "./trial.js";

const pollMs = 1000;
const scaleOutSeconds = 180;
/** The part of an even share of the large table's replicas that a new node should get. */
const minJoinedShare = 0.75;
/** A restart is compared with that of a table of `smallShare` of the rows. It ends when `rows` rows can be read. */
const restart = { smallShare: 0.01, maxGrowth: 1.25, rows: 200, deadlineMs: 60_000 };

/** Call at the end of a flood of uncached reads. */
export async function checkHealth({ client }: Foreshard): Promise<Finding[]> {
  const verdict = await client.cluster.health().then(
    (report) => report.verdict,
    (error: unknown) => ({ bottleneck: null, summary: String(error) }),
  );
  return [requirement("health names the disks", verdict.summary, verdict.bottleneck === "disk", verdict)];
}

export function checkScaleOut(trial: LargeTrial<Foreshard>): Promise<Finding[]> {
  const { servers, setNodeRange, nodePids } = trial.subject;
  return trial.flooding(async () => {
    const startMs = performance.now();
    await setNodeRange(servers, servers + 1);
    const limitMs = 1000 * Math.min(scaleOutSeconds, trial.options.timeout);
    // The rate of the flood can be measured only over whole seconds.
    await sleep(2 * pollMs);
    const isAdded = await until(async () => (await nodePids()).length > servers, limitMs, pollMs);
    const measured = `${isAdded ? "within" : "not within"} ${((performance.now() - startMs) / 1000).toFixed(0)} s`;
    return [requirement("a cluster with a node range adds a node", measured, isAdded)];
  });
}

/** The time and the cost include the start of the node. */
export async function checkJoin(trial: LargeTrial<Foreshard>): Promise<Finding[]> {
  const { servers, setNodeRange, client, rowBytes } = trial.subject;
  const replicasPerNode = async (...names: string[]): Promise<number[]> => {
    const fragments = (await Promise.all(names.map((name) => client.cluster.fragments(name)))).flat();
    const holders = fragments.flatMap(({ replicas }) => replicas.map(({ node }) => node));
    return [...new Set(holders)].sort().map((node) => holders.filter((one) => one === node).length);
  };
  let printed = "";
  // The cluster evens out the replicas of all tables together.
  const hasJoined = async (): Promise<boolean> => {
    const counts = await replicasPerNode(...Object.values(tables));
    if (printed !== counts.join()) printProgress(`  replicas per node: ${counts.join(", ")}`);
    printed = counts.join();
    const isEven = counts.length > servers && (counts.at(-1) ?? 0) >= Math.floor(sum(counts) / counts.length);
    return isEven && (await client.cluster.moves()).length === 0;
  };
  const earlier = rowBytes();
  const join = async (): Promise<void> => {
    await setNodeRange(servers + 1, servers + 1);
    if (!(await until(() => hasJoined().catch(() => false), 1000 * trial.options.timeout, pollMs)))
      throw new Error("the new node did not receive its share");
  };
  const findings = await trial.bulk(join, "a first copy", 12, () => {
    const added = sum([...rowBytes()].map(([node, bytes]) => (earlier.has(node) ? 0 : bytes)));
    return (jsonBytesOf(trial.options.rows) * added * servers) / sum([...earlier.values()]);
  });
  const large = await replicasPerNode(tables.large);
  const hasShare = (large[servers] ?? 0) >= (minJoinedShare * sum(large)) / (servers + 1);
  return [...findings, target("the node gets its share of the large table", `${large.join(", ")} replicas`, hasShare)];
}

export async function checkRestart(parent: Cleanup, subject: Foreshard, options: LargeOptions): Promise<Finding[]> {
  const rows = Math.max(restart.rows, Math.ceil(options.rows * restart.smallShare));
  const small = await withCleanup(parent, async (cleanup) => {
    const other = await openForeshard(cleanup, options);
    await loadRows(cleanup, other, { ...options, rows });
    return measureRestart(cleanup, other);
  });
  const large = await measureRestart(parent, subject);
  // The gap between heartbeats was intended.
  await sleep(2 * pollMs).then(subject.checkLeases);
  const compare = (what: string, field: keyof typeof large, text: (value: number) => string): Finding =>
    target(
      `${what} is within ${percent(restart.maxGrowth - 1)} of that with ${rows} rows`,
      `${text(large[field])} against ${text(small[field])}`,
      large[field] <= restart.maxGrowth * small[field],
    );
  return [
    compare("restart time", "ms", (ms) => `${ms.toFixed(0)} ms`),
    compare("a node's heap", "heapBytes", mebibytes),
  ];
}

async function measureRestart(cleanup: Cleanup, { cluster, nodePids }: Foreshard) {
  await cluster.stop();
  const startMs = performance.now();
  await cluster.start();
  const keys = Array.from({ length: restart.rows }, (_, row) => orderKeyOf(row));
  await (await cluster.client(cleanup)).table(tables.large).getMany(keys, { deadlineMs: restart.deadlineMs });
  return { ms: performance.now() - startMs, heapBytes: Math.max(...(await nodePids()).map(anonymousBytesOf)) };
}

/** One round of `bench peers` against the previous release, without limits. */
export async function checkInMemory(cleanup: Cleanup, options: LargeOptions): Promise<Finding[]> {
  const seconds = Math.min(10, options.seconds);
  const phases = { rounds: 1, seconds, warmSeconds: seconds, settleSeconds: 0, idleSeconds: 0, rates: [] };
  const settings = {
    ...phases,
    callers: 128,
    clients: 0,
    rows: 10_000,
    valueBytes: 1000,
    fragments: 16,
    isolation: "processes" as const,
  };
  const measure = async (name: string) => {
    const { peer } = await prepareSystem(name, settings);
    return withCleanup(cleanup, (own) => measureRound(own, peer, settings, 1));
  };
  const rounds = [await measure(`foreshard@${previousCommit}`), await measure("foreshard")];
  return ["peak get", "peak put"].map((phase) => {
    const [before = Number.NaN, now = Number.NaN] = rounds.map((round) => round[phase]?.perSecond);
    const measured = `${now}/s, ${percent(now / before)} of ${before}/s`;
    return target(`${phase}s in memory are 90 % of the previous release's`, measured, now >= 0.9 * before);
  });
}
