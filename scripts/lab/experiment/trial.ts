// Runs one policy on a fresh cluster of CPU-limited nodes. The cluster is told neither its capacity nor the quota.

import { until } from "../../../cluster/nats-server/until.js";
import { groupOf } from "../../../src/load/group.js";
import { document, fragments, rows, Testbed, tableName } from "../capacity/testbed.js";
import type { Cleanup } from "../live/cleanup.js";
import { withSpeed } from "../live/machine-speed.js";
import { reportingSteal } from "../live/steal.js";
import type { Clients } from "../load/processes.js";
import { mixed } from "../load/workloads.js";
import { playTrace } from "../replay/harness.js";
import { policyAt, sampleMsAt, scalingHorizon } from "../replay/options.js";
import { MarkerRows } from "./marker-rows.js";
import { ResizeLog } from "./resizes.js";
import type { Observed, Policy } from "./score.js";
import type { Periods, Workload } from "./workload.js";

export interface TrialOptions extends Periods {
  /** The size of the static cluster. */
  readonly nodes: number;
  readonly nodeCpu: number;
  readonly latencyObjective: number;
  /** Rows in addition to those that the load uses. */
  readonly rows: number;
  /** The peak load as a fraction of the static cluster's capacity. */
  readonly fill: number;
  /** Requests per second. */
  readonly nodeCapacity: number;
  /** Leaves V8's optimizing compiler on. */
  readonly optimize: boolean;
  /** Scaling policies may exceed the static cluster by this many nodes. */
  readonly extraNodes: number;
  /** The utilization that the reactive policy aims for. */
  readonly reactiveTarget: number;
}

export const minNodes = 3;
/** Every run starts with the static cluster. Scaling policies may then remove all nodes but these. */
const lowerBound = { minNodes, keep: "n1,n2,n3" };
/** Without quotas, until V8 has compiled the hot code. */
const compilation = { rate: 8000, seconds: 30 };
const baselineCompilation = { rate: 2000, seconds: 3 };
/** At the peak load per node. A cluster with weeks of history has had busy hours to measure its capacity in. */
const busySeconds = 20;
const markersPerPoll = 8;
const electionTimeoutMs = 30_000;

/** Starts a cluster of `nodes`, and applies the quotas once it has its data and its code is compiled. */
export async function startLimited(
  cleanup: Cleanup,
  nodes: number | string,
  options: Omit<TrialOptions, "nodeCapacity">,
): Promise<{ testbed: Testbed; markers: MarkerRows; generator: Clients }> {
  const { nodeCpu, latencyObjective, speed, optimize, reactiveTarget: targetShare } = options;
  const sampleMs = sampleMsAt(speed);
  const testbed = await Testbed.start(cleanup, {
    ...{ nodes, nodeCpu: [nodeCpu], isWeighted: true },
    ...(optimize ? {} : { preloadedModule: new URL("./no-optimizer.js", import.meta.url) }),
    more: ["--sample-interval", `${sampleMs}ms`, "--latency-objective", `${latencyObjective}ms`],
  });
  const scaling = typeof nodes === "number" ? {} : { scaling: { horizonMs: scalingHorizon(sampleMs), targetShare } };
  await testbed.client.admin.setPolicy({ ...policyAt(sampleMs), ...scaling, mode: "static" });
  const markers = new MarkerRows(testbed.client);
  await markers.preload(options.rows);
  const generator = await testbed.generator();
  await generator.run(mixed, optimize ? compilation : baselineCompilation);
  await testbed.cluster.limitNodes();
  return { testbed, markers, generator };
}

export async function runPolicy(
  cleanup: Cleanup,
  policy: Policy,
  workload: Workload,
  options: TrialOptions,
): Promise<Observed> {
  const { speed, pastDays, fill, nodeCapacity, nodes } = options;
  const sampleMs = sampleMsAt(speed);
  const range = policy === "static" ? nodes : `${nodes}..${nodes + options.extraNodes}`;
  const { testbed, markers, generator } = await startLimited(cleanup, range, options);
  const { cluster, client } = testbed;
  await generator.run(mixed, { rate: Math.round(nodes * nodeCapacity * fill), seconds: busySeconds });

  const ids = (await client.cluster.fragments(tableName)).map(({ id }) => id);
  const log = new ResizeLog(testbed);
  const writes: Promise<void>[] = [];
  const { result, beganAtMs } = await playTrace({
    ...{ ...workload, cluster, client, sampleMs, speed, seed: 1, fragments: ids, pollMs: 500 },
    pastMs: (pastDays * 86_400_000) / speed,
    group: groupOf(cluster.login.user, {}),
    policy: { mode: policy, ...(policy === "static" ? {} : { scaling: lowerBound }) },
    // Reading the history saturates a small machine, which must not cause a scale-out.
    staticMs: 1000 * workload.warmSeconds,
    afterSetUp: () => replaceLeader(testbed),
    load: () => withSpeed(() => reportingSteal(() => generator.run(mixed, ...workload.steps))),
    async observe(beganAtMs) {
      if (await log.poll(beganAtMs)) writes.push(...Array.from({ length: markersPerPoll }, () => markers.add()));
    },
  });
  const { result: seconds, speed: machineSpeed } = result;
  await Promise.all(writes);
  await cluster.limitNodes([1]);
  const replicaBytes = ((rows + options.rows) * document.value.length) / fragments;
  return {
    seconds: seconds.slice(workload.warmSeconds),
    nodes: workload.steps.map((_, second) => log.nodes[second] ?? log.nodes.at(-1) ?? 0).slice(workload.warmSeconds),
    movedBytes: log.copiesSince(beganAtMs + 1000 * workload.warmSeconds) * replicaBytes,
    lost: await markers.countLost(),
    machineSpeed,
    calibration: log.calibration(),
  };
}

/** The leader's scaler would remember the load of the set-up as a peak. */
async function replaceLeader({ cluster, client }: Testbed): Promise<void> {
  const leadership = async () => (await client.cluster.nodes().catch(() => undefined))?.partitions[0];
  const before = await leadership();
  if (before === undefined || !(await cluster.signal(before.leader, "SIGKILL"))) throw new Error("there is no leader");
  const isReplaced = async (): Promise<boolean> => ((await leadership())?.term ?? 0) > before.term;
  if (!(await until(isReplaced, electionTimeoutMs, 200))) throw new Error("no new leader was elected");
}
