// A cluster with a hash-partitioned table on three nodes, and a fourth node that joins and leaves it.

import type { Client, NodeInfo } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { compareBytes } from "../../../src/kernel/bytes.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { positionOf } from "../../../src/table/key.js";
import { document, tableName } from "../capacity/testbed.js";
import type { Cleanup } from "../live/cleanup.js";
import { median } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { deliveredBytes } from "../live/nats-admin.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { fill } from "../load/fill.js";
import { keyOf } from "../load/keys.js";
import { Clients } from "../load/processes.js";

export interface TableSize {
  readonly rows: number;
  readonly fragments: number;
}

export interface Share {
  readonly replicas: number;
  readonly primaries: number;
}

export interface Joined {
  /** The node holds its share, and no move is running. */
  readonly hasShare: boolean;
  readonly seconds: number;
  readonly held: Share;
  /** Size of the documents in the node's replicas. */
  readonly heldBytes: number;
  /** All messages that NATS delivered to the node meanwhile. */
  readonly receivedBytes: number;
}

const nodes = 4;
const replicas = 3;
const joiner = "n4";
const rowBytes = 1000;
const timeoutMs = 120_000;
const pollMs = 200;
const deadlineMs = 30_000;
const writers = 16;

export class JoinTrial {
  private constructor(
    private readonly cleanup: Cleanup,
    private readonly cluster: TrialCluster,
    private readonly client: Client,
    private readonly size: TableSize,
  ) {}

  static async start(cleanup: Cleanup, size: TableSize): Promise<JoinTrial> {
    const cluster = await TrialCluster.run(cleanup, { nodes, isolation: "processes" });
    const trial = new JoinTrial(cleanup, cluster, await cluster.client(cleanup), size);
    await trial.drain();
    await trial.load();
    return trial;
  }

  /** An even share of each node, rounded down. */
  get share(): Share {
    const { fragments } = this.size;
    return { replicas: Math.floor((fragments * replicas) / nodes), primaries: Math.floor(fragments / nodes) };
  }

  generator(): Promise<Clients> {
    const { login } = this.cluster;
    const options = { rows: this.size.rows, documents: document.value.length, deadlineMs: 5000 };
    return Clients.start(this.cleanup, { kind: "library", login, table: tableName }, options);
  }

  /** Undrains the fourth node and waits until it has its share. */
  async join(): Promise<Joined> {
    const [startMs, receivedBefore] = [performance.now(), await this.bytesReceived()];
    await this.client.admin.undrain(joiner);
    const hasShare = await until(() => this.hasShare(), timeoutMs, pollMs);
    const seconds = (performance.now() - startMs) / 1000;
    const held = await this.held();
    const heldBytes = (held.replicas / this.size.fragments) * this.size.rows * rowBytes;
    return { hasShare, seconds, held, heldBytes, receivedBytes: (await this.bytesReceived()) - receivedBefore };
  }

  async drain(): Promise<void> {
    await this.client.admin.drain(joiner);
    const isEmpty = async (): Promise<boolean> => (await this.held()).replicas === 0 && !(await this.isMoving());
    if (!(await until(isEmpty, timeoutMs, pollMs))) throw new Error(`${joiner} was not drained in time`);
  }

  /** Kills the fourth node and waits for its next process, which has only what is on the disk. */
  async restart(): Promise<void> {
    const isUp = async (): Promise<boolean> => (await this.node())?.state === "up";
    await this.cluster.whileDown(joiner, async () => {
      await until(async () => !(await isUp()), timeoutMs, pollMs);
    });
    if (!(await until(isUp, timeoutMs, pollMs))) throw new Error(`${joiner} did not restart`);
  }

  /** The fragments with a replica on the fourth node. */
  async fragments(): Promise<readonly number[]> {
    const all = await this.client.cluster.fragments(tableName);
    return all.filter(({ replicas }) => replicas.some(({ node }) => node === joiner)).map(({ id }) => id);
  }

  /** Overwrites this share of the rows, chosen at random. */
  async changeRows(share: number): Promise<void> {
    const random = seededRandom(1);
    const chosen = new Set<number>();
    while (chosen.size < this.size.rows * share) chosen.add(random.below(this.size.rows));
    const keys = [...chosen].map(keyOf);
    const table = this.client.table(tableName);
    await forEachOf(keys.length, writers, async (at) => {
      await table.put(keys[at] ?? "", { ...document, revision: 1 }, { deadlineMs });
    });
  }

  /** The median duration of each phase of the finished moves, as text. */
  async phaseTimes(): Promise<string> {
    const seconds = new Map<string, number[]>();
    for (const { phases } of await this.client.cluster.moves(true))
      for (const [at, { phase, atMs }] of phases.entries()) {
        const endMs = phases[at + 1]?.atMs;
        if (endMs !== undefined) seconds.set(phase, [...(seconds.get(phase) ?? []), (endMs - atMs) / 1000]);
      }
    return [...seconds].map(([phase, all]) => `${phase} ${median(all)?.toFixed(1)}`).join(", ");
  }

  async incidents(): Promise<readonly string[]> {
    return (await this.client.cluster.incidents()).map(({ node, what, note }) => `${node} ${what}: ${note}`);
  }

  /** Loads the rows in the order of their hashes, so that nearly every batch goes to a single fragment. */
  private async load(): Promise<void> {
    const { rows, fragments } = this.size;
    const hash = await loadHash();
    const keyed = { partitioning: "hash", key: { partition: "string" } } as const;
    const sorted = Array.from({ length: rows }, (_, row) => {
      const position = positionOf(keyed, [keyOf(row)], hash);
      if (!position.ok) throw new Error(position.fault.message);
      return { row, position: position.value };
    }).sort((a, b) => compareBytes(a.position, b.position));
    await this.client.admin.createTable({ name: tableName, key: "string", fragments, replicas, deadlineMs });
    const keyAt = (at: number): string => keyOf(sorted[at]?.row ?? 0);
    await fill(this.client.table(tableName), { rows, fragments, rowBytes, keyOf: keyAt, docOf: () => document });
  }

  private async hasShare(): Promise<boolean> {
    const { replicas, primaries } = await this.held();
    return replicas >= this.share.replicas && primaries >= this.share.primaries && !(await this.isMoving());
  }

  private async isMoving(): Promise<boolean> {
    return (await this.client.cluster.moves()).length > 0;
  }

  private async node(): Promise<NodeInfo | undefined> {
    return (await this.client.cluster.nodes()).nodes.find(({ id }) => id === joiner);
  }

  private async held(): Promise<Share> {
    const node = await this.node();
    return { replicas: node?.replicas ?? 0, primaries: node?.primaries ?? 0 };
  }

  private bytesReceived(): Promise<number> {
    return deliveredBytes(this.cluster, new RegExp(`^${joiner}$`));
  }
}
