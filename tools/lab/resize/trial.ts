// Resizes a loaded cluster through its autoscaler, so that released nodes stop and later return with their folders.

import type { Client, Table } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { type LargeOptions, type Restore, tables } from "../large/subject.js";
import type { Cleanup } from "../live/cleanup.js";
import { mebibytes, printProgress, secondsText } from "../live/figures.js";
import { type Finding, requirement } from "../live/findings.js";
import { Heartbeats } from "../live/heartbeats.js";
import { forEachOf, observing } from "../live/loops.js";
import { type NodeLimiter, nodeLimitsOf } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { readBackText } from "../load/generator.js";
import { orderKeyOf, orderOf } from "../load/orders.js";
import { Clients } from "../load/processes.js";
import { errorsText, type SecondStats, sum, summarize, summaryText } from "../load/statistics.js";
import { mixed } from "../load/workloads.js";

export const nodeCounts = { small: 3, large: 6 } as const;

export interface ResizeOptions extends LargeOptions {
  readonly changes: number;
  readonly rate: number;
  readonly hotRows: number;
}

export interface Resize {
  readonly ms: number;
  /** By all nodes. Device reads include those of the steady load. */
  readonly rowsRead: number;
  readonly deviceReads: number;
  readonly deviceBytes: number;
  /** The size of the rows on the nodes that were added. */
  readonly addedBytes: number;
  readonly p99Ms: number;
}

const pollMs = 250;
const progressMs = 10_000;
/** A resize has ended when no move has started for this long. The nodes report their counters meanwhile. */
const quietMs = 3000;
/** Every node must have this share of an even part of the replicas. */
const minShare = 0.75;

export class ResizeTrial {
  private readonly seconds: SecondStats[] = [];
  private readonly changes: Changes;

  private constructor(
    private readonly options: ResizeOptions,
    private readonly cluster: TrialCluster,
    private readonly limiter: NodeLimiter,
    private readonly client: Client,
    private readonly heartbeats: Heartbeats,
    private readonly load: Clients,
  ) {
    this.changes = new Changes(client.table(tables.large), options.hotRows, options.rows);
  }

  static async start(cleanup: Cleanup, options: ResizeOptions, restore: Restore): Promise<ResizeTrial> {
    const cluster = await TrialCluster.prepare(cleanup, {
      nodes: `${nodeCounts.small}..${nodeCounts.large}`,
      natsServers: options.natsServers,
      // The scrubber reads every row whether or not the cluster is resized.
      more: ["--scrub-rate", "0", ...(options.start.match(/\S+/g) ?? [])],
      ...nodeLimitsOf(options),
    });
    if (cluster.limiter === undefined) throw new Error("the nodes have no limits");
    await restore(cluster.dataDir);
    await cluster.start();
    const [client, heartbeats] = [await cluster.client(cleanup), await Heartbeats.watch(cleanup, cluster)];
    // Placement evens out the replicas of all tables together, so an empty table would leave the large one uneven.
    await client.admin.dropTable(tables.cached);
    const load = await Clients.start(
      cleanup,
      { kind: "library", login: cluster.login, table: tables.large },
      { rows: options.hotRows, documents: "orders", deadlineMs: 5000, isVerified: true },
    );
    const trial = new ResizeTrial(options, cluster, cluster.limiter, client, heartbeats, load);
    await trial.scaleTo(nodeCounts.small);
    // Reading the hot rows puts them into the caches.
    await load.readBack();
    return trial;
  }

  /** The p99 and the busiest node's utilization, after a warm-up. */
  async steady(): Promise<{ readonly p99Ms: number; readonly utilization: number }> {
    const { rate, seconds } = this.options;
    const measured = (await this.load.run(mixed, { rate, seconds: 2 * seconds })).slice(seconds);
    const { nodes } = await this.client.cluster.health();
    this.seconds.push(...measured);
    printProgress(`  steady: ${summaryText(summarize(measured))}`);
    return { p99Ms: summarize(measured).p99Ms, utilization: Math.max(...nodes.map((node) => node.utilization)) };
  }

  async change(): Promise<void> {
    await this.underLoad(() => this.changes.apply(this.options.changes));
  }

  async resize(count: number): Promise<Resize> {
    const { limiter, heartbeats } = this;
    const [usage, rowsBefore, known] = [limiter.usage(), this.rowsRead(), new Set(heartbeats.disks.keys())];
    const [seconds, ms] = await this.underLoad(() => this.scaleTo(count));
    const load = summarize(seconds.slice(0, Math.ceil(ms / 1000)));
    const resize = {
      ms,
      rowsRead: this.rowsRead() - rowsBefore,
      deviceReads: limiter.usage().reads - usage.reads,
      deviceBytes: limiter.usage().readBytes - usage.readBytes,
      addedBytes: sum([...heartbeats.disks].map(([id, { space }]) => (known.has(id) ? 0 : (space?.rowBytes ?? 0)))),
      p99Ms: load.overallP99Ms,
    };
    const reads = `${resize.rowsRead} rows read, ${resize.deviceReads} device reads of ${mebibytes(resize.deviceBytes)}`;
    printProgress(`  to ${count} nodes in ${secondsText(ms)}: ${reads}; ${summaryText(load)}`);
    return resize;
  }

  async verify(): Promise<Finding[]> {
    const [load, hot, changed] = [summarize(this.seconds), await this.load.readBack(), await this.changes.check()];
    const error = await this.cluster.command("verify", tables.large).then(() => undefined, String);
    const { oomKills } = this.limiter.usage();
    for (const { node, what, note } of await this.client.cluster.incidents())
      printProgress(`  incident: ${node} ${what}: ${note}`);
    return [
      requirement("no request fails", errorsText(load), load.succeeded > 0 && load.failed === 0, load),
      requirement("no write of the steady load is lost", readBackText(hot), hot.lost + hot.unread === 0),
      requirement(
        "no change is lost, and no deleted row returns",
        `${changed.wrong} of ${changed.rows} rows are wrong`,
        changed.rows > 0 && changed.wrong === 0,
      ),
      requirement("foreshard verify passes", error ?? "all replicas agree", error === undefined),
      requirement("no out-of-memory kill", String(oomKills), oomKills === 0),
    ];
  }

  private rowsRead(): number {
    return sum([...this.heartbeats.disks.values()].map(({ rowsRead = Number.NaN }) => rowsRead));
  }

  private async underLoad<T>(work: () => Promise<T>): Promise<[readonly SecondStats[], T]> {
    const result = await this.load.during(mixed, { rate: this.options.rate }, work);
    this.seconds.push(...result[0]);
    return result;
  }

  /** Returns the time until the last replica has moved. It also waits until released nodes have stopped. */
  private async scaleTo(count: number): Promise<number> {
    const { admin, cluster } = this.client;
    const startMs = performance.now();
    let [endMs, state] = [startMs, ""];
    const hasEnded = async (): Promise<boolean> => {
      const [fragments, moves, { nodes }] = await Promise.all([
        cluster.fragments(tables.large),
        cluster.moves(),
        cluster.nodes(),
      ]);
      const holders = fragments.flatMap(({ replicas }) => replicas.map(({ node }) => node));
      const held = [...new Set(holders)].sort().map((node) => holders.filter((one) => one === node).length);
      const isEven = held.length === count && Math.min(...held) >= (minShare * holders.length) / count;
      if (!isEven || moves.some(({ cause }) => cause === "join" || cause === "drain")) endMs = performance.now();
      const oldest = moves
        .slice(0, 1)
        .map((move) => `, ${move.from} to ${move.to} ${move.phase} (${move.waitsFor || move.why})`);
      state = `${nodes.length} nodes with ${held.join(", ")} replicas; ${moves.length} moves${oldest}`;
      return nodes.length === count && performance.now() - endMs >= quietMs;
    };
    await admin.setPolicy({ scaling: { minNodes: count, maxNodes: count } });
    const onError = (error: unknown): boolean => {
      state = String(error);
      return false;
    };
    const ended = until(() => hasEnded().catch(onError), 1000 * this.options.timeout, pollMs);
    if (await observing(ended, (seconds) => printProgress(`  ${seconds.toFixed(0)} s: ${state}`), progressMs))
      return endMs - startMs;
    throw new Error(`not at ${count} nodes within ${this.options.timeout} s: ${state}`);
  }
}

const deletedShare = 0.25;
const callers = 64;
const rowsPerRead = 100;
const deadlineMs = 60_000;

/**
 * Updates and deletes uniformly chosen rows of the large table, and checks later that exactly those changes are there.
 */
class Changes {
  /** The revision of each changed row; undefined if it is deleted. */
  private readonly expected = new Map<number, number | undefined>();
  private readonly random = seededRandom(1);
  private revision = 0;

  /** Only the rows from `first` up to `end` change. */
  constructor(
    private readonly table: Table,
    private readonly first: number,
    private readonly end: number,
  ) {}

  /** Throws if a request fails. */
  async apply(count: number): Promise<void> {
    const { table, random, first, end } = this;
    const chosen = new Set<number>();
    while (chosen.size < count) chosen.add(first + random.below(end - first));
    const [rows, revision] = [[...chosen], ++this.revision];
    await forEachOf(count, callers, (at) => {
      const row = rows[at] ?? first;
      const isDeleted = random.next() < deletedShare;
      this.expected.set(row, isDeleted ? undefined : revision);
      if (isDeleted) return table.delete(orderKeyOf(row), { deadlineMs });
      const doc = { ...orderOf(row, revision), customerId: `c-${revision}-${row}` };
      return table.put(orderKeyOf(row), doc, { deadlineMs });
    });
  }

  async check(): Promise<{ readonly rows: number; readonly wrong: number }> {
    const all = [...this.expected];
    let wrong = 0;
    for (let at = 0; at < all.length; at += rowsPerRead) {
      const part = all.slice(at, at + rowsPerRead);
      const found = await this.table.getMany(
        part.map(([row]) => orderKeyOf(row)),
        { deadlineMs },
      );
      wrong += part.filter(([, revision], index) => found[index]?.doc.revision !== revision).length;
    }
    return { rows: all.length, wrong };
  }
}
