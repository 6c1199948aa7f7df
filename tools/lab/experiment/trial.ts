// Runs one policy of the scaling experiment. Every run starts with the cheapest fixed cluster.

import { FaultError, type MoveInfo, type Table } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { streams } from "../../../src/base/names/subjects.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import { capacityUncertainty } from "../../../src/control/plan/capacities.js";
import { groupOf } from "../../../src/prediction/load/group.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { reportingSteal, withSpeed } from "../live/machine-speed.js";
import { withStreams } from "../live/nats-admin.js";
import { sum } from "../load/statistics.js";
import { playTrace } from "../replay/harness.js";
import { sampleMsAt } from "../replay/speed.js";
import { type Conditions, minNodes, type Setup } from "./conditions.js";
import { LimitedCluster, tableName } from "./limited-cluster.js";
import type { Calibration, Observed, Policy } from "./score.js";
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

const readers = 8;
const deadlineMs = 30_000;

/** Rows that are written once during a run, and show afterwards whether a write was lost. */
class MarkerRows {
  private readonly acknowledged: string[] = [];

  constructor(private readonly table: Table) {}

  /** A write that fails is not expected later. */
  async add(): Promise<void> {
    const key = crypto.randomUUID();
    try {
      await this.table.put(key, { marker: key });
      this.acknowledged.push(key);
    } catch (error) {
      if (!(error instanceof FaultError)) throw error;
    }
  }

  /** The number of acknowledged rows that are missing or changed. */
  async countLost(): Promise<number> {
    if (this.acknowledged.length === 0) throw new Error("no write was acknowledged during the run");
    let lost = 0;
    await forEachOf(this.acknowledged.length, readers, async (at) => {
      const key = this.acknowledged[at] ?? "";
      if ((await this.table.get(key, { deadlineMs }))?.doc.marker !== key) lost++;
    });
    return lost;
  }
}

/** Records the node processes, their capacity estimates and the moves of a running cluster. */
class ResizeLog {
  /** Node processes in each second. */
  readonly nodes: number[] = [];
  private readonly copies = new Map<number, MoveInfo>();
  private readonly starts: { readonly node: string; readonly atMs: number }[] = [];
  private readonly estimates: { readonly qps: number; readonly uncertainty: number }[] = [];
  private running: readonly string[] | undefined;

  constructor(private readonly limited: LimitedCluster) {}

  /** Returns false if the current second has been recorded already. */
  async poll(beganAtMs: number): Promise<boolean> {
    const { client, heartbeats } = this.limited;
    const isDue = (): boolean => this.nodes.length <= (Date.now() - beganAtMs) / 1000;
    if (!isDue()) return false;
    const running = await this.limited.running();
    for (const node of running)
      if (this.running?.includes(node) === false) this.starts.push({ node, atMs: Date.now() });
    if (running.length !== this.running?.length) {
      const [plan] = await client.cluster.plan().catch(() => []);
      printProgress(`  ${this.nodes.length} s: ${running.length} nodes; ${plan?.scaling?.why ?? ""}`);
    }
    this.running = running;
    while (isDue()) this.nodes.push(running.length);
    const reports = running.flatMap((node) => heartbeats.reports.get(node) ?? []);
    const qps = meanOf(reports.map(({ capacityQps }) => capacityQps));
    if (qps !== undefined) this.estimates.push({ qps, uncertainty: capacityUncertainty(reports) });
    // A poll that fails under overload is made up for by the next, because finished moves remain listed.
    for (const move of await client.cluster.moves(true).catch(() => []))
      if (move.strategy !== "leader-only") this.copies.set(move.move, move);
    return true;
  }

  copiesSince(sinceMs: number): number {
    return [...this.copies.values()].filter(({ startedMs }) => startedMs >= sinceMs).length;
  }

  calibration(): Calibration {
    const moves = [...this.copies.values()].flatMap(({ cause, endedMs, ...move }) =>
      (cause === "join" || cause === "drain") && endedMs !== undefined ? { ...move, endedMs } : [],
    );
    const waits = this.starts.flatMap(({ node, atMs }) => {
      const first = moves.find(({ to, startedMs }) => to === node && startedMs > atMs);
      return first === undefined ? [] : first.startedMs - atMs;
    });
    return {
      estimatedQps: meanOf(this.estimates.map(({ qps }) => qps)) ?? 0,
      uncertainty: meanOf(this.estimates.map(({ uncertainty }) => uncertainty)) ?? 1,
      startMs: meanOf(waits),
      copyMs: meanOf(moves.map(({ startedMs, endedMs }) => endedMs - startedMs)),
    };
  }
}

function meanOf(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : sum(values) / values.length;
}
