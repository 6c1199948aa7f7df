// The cluster of the scaling experiment: nodes with limited memory and disk reads, on a table that is built once.
// - All runs use the same data folder in turn, as the days of one cluster would. Each starts with empty caches.
// - The cluster is told the read limit, as for a provisioned volume, but not its capacity.

import { existsSync } from "node:fs";
import { mkdir, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { limits } from "../../../src/base/config/limits.js";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { evictFromPageCache } from "../live/disk-usage.js";
import { printProgress } from "../live/figures.js";
import { Heartbeats } from "../live/heartbeats.js";
import type { NodeLimits } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { Clients } from "../load/processes.js";
import type { Workload } from "../load/workloads.js";
import { policyAt } from "../replay/options.js";
import { sampleMsAt, scalingHorizonAt } from "../replay/speed.js";
import { type Conditions, fragments, minNodes } from "./conditions.js";

export const tableName = "orders";
const setUpDeadlineMs = 60_000;
const resizeTimeoutMs = 1_200_000;
const pollMs = 250;
/** A node has its data when no move runs and it has this share of an even part of the replicas. */
const minFilledShare = 0.75;
const loadCallers = 256;

export class LimitedCluster {
  private constructor(
    private readonly cleanup: Cleanup,
    private readonly conditions: Conditions,
    readonly cluster: TrialCluster,
    readonly client: Client,
    readonly heartbeats: Heartbeats,
  ) {}

  /** Builds the table in `folder`, unless an earlier call has done so. */
  static async start(cleanup: Cleanup, folder: string, conditions: Conditions, speed: number): Promise<LimitedCluster> {
    const { rows, nodes, extraNodes, nodeMemory, nodeReads } = conditions;
    const data = join(folder, `${rows}-rows-${nodes + extraNodes}-nodes`);
    if (!existsSync(`${data}.complete`)) {
      await rm(data, { recursive: true, force: true });
      await mkdir(data, { recursive: true, mode: 0o700 });
      await withCleanup(cleanup, async (own) => (await LimitedCluster.open(own, data, conditions, {}, 10)).build());
      await writeFile(`${data}.complete`, "");
    }
    await evictFromPageCache(data);
    return LimitedCluster.open(cleanup, data, conditions, { nodeMemory, nodeReads }, speed);
  }

  private static async open(
    cleanup: Cleanup,
    data: string,
    conditions: Conditions,
    nodeLimits: NodeLimits,
    speed: number,
  ): Promise<LimitedCluster> {
    const sampleMs = sampleMsAt(speed);
    const cluster = await TrialCluster.prepare(cleanup, {
      ...nodeLimits,
      nodes: `${minNodes}..${conditions.nodes + conditions.extraNodes}`,
      isolation: "processes",
      more: [
        // The default rate suits a disk with many times these reads.
        ...["--scrub-rate", "0"],
        "--sample-interval",
        `${sampleMs}ms`,
        "--latency-objective",
        `${conditions.latencyObjective}ms`,
        ...(nodeLimits.nodeReads === undefined ? [] : ["--disk-reads", `${nodeLimits.nodeReads}`]),
      ],
    });
    await symlink(data, cluster.dataDir);
    await cluster.start();
    cleanup.later(() => cluster.stop());
    const client = await cluster.client(cleanup);
    await client.admin.setPolicy({
      ...policyAt(sampleMs),
      mode: "static",
      scaling: { horizonMs: scalingHorizonAt(speed) },
    });
    return new LimitedCluster(cleanup, conditions, cluster, client, await Heartbeats.watch(cleanup, cluster));
  }

  get mix(): Workload {
    const { writeShare } = this.conditions;
    return { name: "orders", mix: { get: 1 - writeShare, put: writeShare }, distribution: "uniform" };
  }

  generator(deadlineMs: number = limits.defaultDeadlineMs): Promise<Clients> {
    const address = { kind: "library", login: this.cluster.login, table: tableName } as const;
    return Clients.start(this.cleanup, address, { rows: this.conditions.rows, documents: "orders", deadlineMs });
  }

  /** Node processes, including those that are starting or draining. */
  async running(): Promise<string[]> {
    return (await this.cluster.parts()).flatMap(({ name }) => (/^n\d+$/.test(name) ? name : []));
  }

  /** Holds the cluster at `nodes`, and returns the milliseconds that it took to get there. */
  async resize(nodes: number): Promise<number> {
    const startMs = performance.now();
    await this.client.admin.setPolicy({ mode: "reactive", scaling: { minNodes: nodes, maxNodes: nodes } });
    if (!(await until(() => this.hasSettled(nodes).catch(() => false), resizeTimeoutMs, pollMs)))
      throw new Error(`the cluster did not reach ${nodes} nodes; set FORESHARD_KEEP_TRIAL to keep its log`);
    const ms = performance.now() - startMs;
    printProgress(`  ${nodes} nodes after ${(ms / 1000).toFixed(1)} s`);
    return ms;
  }

  private async hasSettled(nodes: number): Promise<boolean> {
    const { cluster } = this.client;
    const holders = (await cluster.nodes()).nodes.filter(({ replicas }) => replicas > 0);
    const mean = holders.reduce((sum, { replicas }) => sum + replicas, 0) / nodes;
    return (
      holders.length === nodes &&
      holders.every(
        ({ state, replicas, primaries }) => state === "up" && primaries > 0 && replicas >= minFilledShare * mean,
      ) &&
      (await cluster.moves()).every(({ cause }) => cause === "plan") &&
      (await this.running()).length === nodes
    );
  }

  /** Grows one node at a time, so that every size has its data parked, as in a cluster that has scaled before. */
  private async build(): Promise<void> {
    const { rows, nodes, extraNodes } = this.conditions;
    printProgress(`building a table of ${rows} rows, without limits`);
    await this.client.admin.setPolicy({ scaling: { minNodes, maxNodes: minNodes } });
    await this.client.admin.createTable({ name: tableName, fragments, deadlineMs: setUpDeadlineMs });
    await (await this.generator(setUpDeadlineMs)).load(loadCallers);
    for (let count = minNodes + 1; count <= nodes + extraNodes; count++) await this.resize(count);
    await this.resize(nodes);
  }
}
