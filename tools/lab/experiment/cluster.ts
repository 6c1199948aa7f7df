// The cluster of the scaling experiment, with a table whose fragments are large enough to move as files.

import { randomBytes } from "node:crypto";
import { createWriteStream } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { TrialCluster, temporaryFolder } from "../live/trial-cluster.js";
import { policyAt } from "../replay/options.js";
import { sampleMsAt, scalingHorizonAt } from "../replay/speed.js";
import { fragments, maxNodes, minNodes, nodeCapacity, speed } from "./day.js";

export const tableName = "items";
export const sampleMs = sampleMsAt(speed);
const deadlineMs = 60_000;
const resizeTimeoutMs = 600_000;
/** A resize has ended if nothing has moved for this long. */
const calmMs = 2000;

export const prefixOf = (fragment: number): string => `${String(fragment).padStart(3, "0")}/`;
/** About 1 kB that does not compress. */
export const newDocument = (): { text: string } => ({ text: randomBytes(750).toString("base64") });

export interface ClusterOptions {
  /** Of each fragment. */
  readonly rows: number;
  readonly isolation: "threads" | "processes";
}

export class ScaledCluster {
  private constructor(
    readonly cluster: TrialCluster,
    readonly client: Client,
    readonly rows: number,
    /** Before any split, in key order. */
    readonly fragmentIds: readonly number[],
  ) {}

  static async start(cleanup: Cleanup, { rows, isolation }: ClusterOptions): Promise<ScaledCluster> {
    const more = ["--capacity", `${nodeCapacity}`, "--sample-interval", `${sampleMs}ms`];
    const cluster = await TrialCluster.run(cleanup, { nodes: `${minNodes}..${maxNodes}`, isolation, more });
    const client = await cluster.client(cleanup);
    const scaling = { horizonMs: scalingHorizonAt(speed) };
    await client.admin.setPolicy({ ...policyAt(sampleMs), splits: true, mode: "static", scaling });
    const splitAt = Array.from({ length: fragments - 1 }, (_, at) => prefixOf(at + 1));
    await client.admin.createTable({ name: tableName, partitioning: "range", key: "string", splitAt, deadlineMs });
    const ids = (await client.cluster.fragments(tableName))
      .toSorted((a, b) => String(a.from ?? "").localeCompare(String(b.from ?? "")))
      .map(({ id }) => id);
    printProgress(`importing ${fragments * rows} rows`);
    const file = join(await temporaryFolder(cleanup), "rows.jsonl");
    await pipeline(linesOf(rows), createWriteStream(file));
    await cluster.command("import", tableName, file, "--key", "id", "--drop-key");
    await rm(file);
    return new ScaledCluster(cluster, client, rows, ids);
  }

  /** The nodes that cost money, including those that have been requested or are draining. */
  async billed(): Promise<{ readonly nodes: number; readonly wanted: number; readonly why: string }> {
    const [{ nodes }, [plan]] = await Promise.all([this.client.cluster.nodes(), this.client.cluster.plan()]);
    const { nodes: wanted = 0, changedWhy = "" } = (plan?.scaling ?? {}) as { nodes?: number; changedWhy?: string };
    return { nodes: Math.max(wanted, nodes.filter(({ state }) => state === "up").length), wanted, why: changedWhy };
  }

  order(nodes: number): Promise<unknown> {
    return this.client.admin.setPolicy({ mode: "reactive", scaling: { minNodes: nodes, maxNodes: nodes } });
  }

  /** Holds the cluster at `nodes`, and returns the milliseconds that it took to get there. */
  async resize(nodes: number): Promise<number> {
    const startMs = performance.now();
    let busyMs = startMs;
    await this.order(nodes);
    const hasEnded = async (): Promise<boolean> => {
      if (!(await this.hasSettled(nodes).catch(() => false))) busyMs = performance.now();
      return performance.now() - busyMs >= calmMs;
    };
    if (!(await until(hasEnded, resizeTimeoutMs, 250)))
      throw new Error(`the cluster did not reach ${nodes} nodes; set FORESHARD_KEEP_TRIAL to keep its log`);
    printProgress(`  ${nodes} nodes after ${((busyMs - startMs) / 1000).toFixed(1)} s`);
    return busyMs - startMs;
  }

  private async hasSettled(count: number): Promise<boolean> {
    const { cluster } = this.client;
    const up = (await cluster.nodes()).nodes.filter(({ state }) => state === "up");
    const moves = await cluster.moves();
    return (
      up.length === count && up.every(({ primaries }) => primaries > 0) && moves.every(({ cause }) => cause === "plan")
    );
  }
}

function* linesOf(rows: number): Iterable<string> {
  for (let fragment = 0; fragment < fragments; fragment++)
    for (let row = 0; row < rows; row++)
      yield `${JSON.stringify({ id: prefixOf(fragment) + row, ...newDocument() })}\n`;
}
