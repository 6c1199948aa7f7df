// Runs one policy of the scaling experiment. Every run starts with the cheapest fixed cluster.

import { until } from "../../../cluster/nats-server/until.js";
import { streams } from "../../../src/base/names/subjects.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import { groupOf } from "../../../src/prediction/load/group.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { withSpeed } from "../live/machine-speed.js";
import { withStreams } from "../live/nats-admin.js";
import { reportingSteal } from "../live/steal.js";
import { playTrace } from "../replay/harness.js";
import { sampleMsAt } from "../replay/speed.js";
import { type Conditions, minNodes, type Setup } from "./conditions.js";
import { LimitedCluster, tableName } from "./limited-cluster.js";
import { MarkerRows } from "./marker-rows.js";
import { ResizeLog } from "./resizes.js";
import type { Observed, Policy } from "./score.js";
import type { Workload } from "./workload.js";

const markersPerSecond = 2;
const electionTimeoutMs = 30_000;

export async function runPolicy(
  cleanup: Cleanup,
  folder: string,
  policy: Policy,
  workload: Workload,
  conditions: Conditions,
  { speed, fixedNodes, peakQps, nodeBytes }: Setup,
): Promise<Observed> {
  const limited = await LimitedCluster.start(cleanup, folder, conditions, speed);
  const { cluster, client, mix } = limited;
  const generator = await limited.generator();
  await limited.resize(fixedNodes);
  // A cluster with weeks of history has had busy hours to fill its caches and measure its capacity.
  await generator.run(mix, { rate: peakQps, seconds: (policy === "static" ? 3 : 1) * conditions.trialSeconds });

  const ids = (await client.cluster.fragments(tableName)).map(({ id }) => id);
  const [log, markers] = [new ResizeLog(limited), new MarkerRows(client.table(tableName))];
  const writes: Promise<void>[] = [];
  const scaling = {
    minNodes,
    maxNodes: conditions.nodes + conditions.extraNodes,
    targetShare: conditions.reactiveTarget,
  };
  // The bounds are set before the history is read, because the controller replays it under them.
  if (policy !== "static") await client.admin.setPolicy({ mode: "static", scaling });
  const { result, beganAtMs } = await playTrace({
    ...{ ...workload, cluster, client, sampleMs: sampleMsAt(speed), speed, seed: 1, fragments: ids, pollMs: 500 },
    pastMs: policy === "predictive" ? (conditions.pastDays * dayMs) / speed : 0,
    group: groupOf(cluster.login.user, {}),
    // The fixed cluster balances its load too.
    policy: { mode: policy === "static" ? "reactive" : policy },
    // Reading the history saturates a small machine, which must not cause a scale-out.
    staticMs: 1000 * workload.warmSeconds,
    afterSetUp: () => replaceLeader(limited).then(() => forgetEarlierRuns(limited)),
    load: () => withSpeed(() => reportingSteal(() => generator.run(mix, ...workload.steps))),
    async observe(beganAtMs) {
      if (await log.poll(beganAtMs)) writes.push(...Array.from({ length: markersPerSecond }, () => markers.add()));
    },
  });
  await Promise.all(writes);
  const oomKills = cluster.limiter?.usage().oomKills ?? 0;
  if (oomKills > 0) printProgress(`  ${oomKills} nodes ran out of memory; raise --node-memory`);
  const replicaBytes = (nodeBytes * fixedNodes) / (minNodes * ids.length);
  return {
    seconds: result.result.slice(workload.warmSeconds),
    nodes: workload.steps.map((_, second) => log.nodes[second] ?? log.nodes.at(-1) ?? 0).slice(workload.warmSeconds),
    movedBytes: log.copiesSince(beganAtMs + 1000 * workload.warmSeconds) * replicaBytes,
    lost: await markers.countLost(),
    machineSpeed: result.speed,
    calibration: log.calibration(),
  };
}

/** Deletes the roll-ups of their load. The forecaster would write them again, so it is paused until it is restarted. */
async function forgetEarlierRuns({ cluster }: LimitedCluster): Promise<void> {
  await cluster.signal("f1", "SIGSTOP");
  await withStreams(cluster, async (manager) => {
    const { config } = await manager.streams.info(streams.history);
    await manager.streams.delete(streams.history);
    await manager.streams.add(config);
  });
}

/** The leader's scaler would remember the load of the set-up as a peak. */
async function replaceLeader({ cluster, client }: LimitedCluster): Promise<void> {
  const leadership = async () => (await client.cluster.nodes().catch(() => undefined))?.partitions[0];
  const before = await leadership();
  if (before === undefined || !(await cluster.signal(before.leader, "SIGKILL"))) throw new Error("there is no leader");
  const isReplaced = async (): Promise<boolean> => ((await leadership())?.term ?? 0) > before.term;
  if (!(await until(isReplaced, electionTimeoutMs, 200))) throw new Error("no new leader was elected");
}
