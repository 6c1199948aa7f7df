// Runs one policy on a fresh cluster of CPU-limited nodes. The cluster is told neither its capacity nor the quota.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import { groupOf } from "../../../src/load/group.js";
import { streams } from "../../../src/names/subjects.js";
import { document, tableName } from "../capacity/requests.js";
import { observing } from "../capacity/suite.js";
import { fragments, rows, Testbed } from "../capacity/testbed.js";
import type { Cleanup } from "../live/cleanup.js";
import { withStreams } from "../live/nats-admin.js";
import { reportingSteal } from "../live/steal.js";
import { backfill } from "../replay/backfill.js";
import { policyAt, sampleMsAt, scalingHorizon } from "../replay/options.js";
import { samplesUntilReported, slotSamples } from "../replay/trial.js";
import { MarkerRows } from "./marker-rows.js";
import type { Observed, Policy } from "./score.js";
import type { Periods, Workload } from "./workload.js";

export interface TrialOptions extends Periods {
  /** The size of the static cluster. */
  readonly nodes: number;
  readonly nodeCpu: number;
  readonly latencyObjective: number;
  /** Rows in addition to those that the load uses. */
  readonly rows: number;
}

export const minNodes = 3;
/** Scaling policies may exceed the static cluster by this many nodes. */
const extraNodes = 2;
/** Without quotas, until V8 has compiled the hot code. */
const compilation = { rate: 8000, seconds: 30 };
const markersPerPoll = 8;
const electionTimeoutMs = 30_000;

export async function runPolicy(
  cleanup: Cleanup,
  policy: Policy,
  workload: Workload,
  options: TrialOptions,
): Promise<Observed> {
  const { nodeCpu, latencyObjective, speed, pastDays } = options;
  const sampleMs = sampleMsAt(speed);
  const testbed = await Testbed.start(cleanup, {
    nodes: policy === "static" ? options.nodes : `${minNodes}..${options.nodes + extraNodes}`,
    nodeCpu: [nodeCpu],
    isWeighted: true,
    more: ["--sample-interval", `${sampleMs}ms`, "--latency-objective", `${latencyObjective}ms`],
  });
  const { cluster, client } = testbed;
  const scaling = policy === "static" ? {} : { scaling: { horizonMs: scalingHorizon(sampleMs) } };
  await client.admin.setPolicy({ ...policyAt(sampleMs), ...scaling, mode: "static" });
  const markers = new MarkerRows(client);
  await markers.preload(options.rows);
  const generator = await testbed.generator();
  await generator.run("mixed", compilation);
  await cluster.limitNodes();

  await sleep(samplesUntilReported * sampleMs);
  await replaceLeader(testbed);
  await withStreams(cluster, (manager) => manager.streams.purge(streams.load));
  const ids = (await client.cluster.fragments(tableName)).map(({ id }) => id);
  const slotMs = slotSamples * sampleMs;
  // A partial step of the forecast would under-report the load.
  await sleep(slotMs - (Date.now() % slotMs));
  const beginsAtMs = Date.now();
  const load = generator.run("mixed", ...workload.steps);
  const history = { beginsAtMs, slotMs, speed, lengthMs: (pastDays * 86_400_000) / speed, seed: 1 };
  await backfill({ ...workload, ...history, cluster, fragments: ids, group: groupOf(cluster.login.user, {}) });
  // The forecaster reads the history when it starts.
  await cluster.signal("f1", "SIGKILL");
  await client.admin.setPolicy({ mode: policy });

  const nodes: number[] = [];
  const copies = new Set<number>();
  const writes: Promise<void>[] = [];
  const seconds = await reportingSteal(() =>
    observing(load, async () => {
      if (nodes.length > (Date.now() - beginsAtMs) / 1000) return;
      const running = (await cluster.parts()).filter(({ name }) => /^n\d+$/.test(name)).length;
      while (nodes.length <= (Date.now() - beginsAtMs) / 1000) nodes.push(running);
      writes.push(...Array.from({ length: markersPerPoll }, () => markers.add()));
      // A poll that fails under overload is made up for by the next, because finished moves remain listed.
      for (const move of await client.cluster.moves(true).catch(() => []))
        if (move.strategy !== "leader-only" && move.startedMs >= beginsAtMs + 1000 * workload.warmSeconds)
          copies.add(move.move);
    }),
  );
  await Promise.all(writes);
  await cluster.limitNodes([1]);
  const replicaBytes = ((rows + options.rows) * document.text.length) / fragments;
  return {
    seconds: seconds.slice(workload.warmSeconds),
    nodes: workload.steps.map((_, second) => nodes[second] ?? nodes.at(-1) ?? 0).slice(workload.warmSeconds),
    movedBytes: copies.size * replicaBytes,
    lost: await markers.countLost(),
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
