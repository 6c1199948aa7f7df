// Runs one policy on a fresh cluster with rate-limited nodes, using the same history and queries as other policies.
// - Scoring starts after `warmMs`, which lets the forecaster read the history.
// - All started processes have stopped when the run returns or throws.
// - Initial rows are loaded under `static`, and the resulting load samples are purged because they are not demand.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Client,
  connect,
  type ForecastResult,
  type FragmentInfo,
  type MoveInfo,
  type PlanInfo,
} from "../../../cluster/client/index.js";
import type { PolicyMode } from "../../../src/config/policy.js";
import { streams } from "../../../src/names/subjects.js";
import { type Cleanup, createCleanup } from "../live/cleanup.js";
import { withStreams } from "../live/nats-admin.js";
import { type NodeLimits, nodeLimitsOf } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { backfill } from "./backfill.js";
import { Callers, keysPerFragment, regionsOf, replayTable, rowOf, userOf } from "./callers.js";
import type { Demand } from "./demand.js";
import { Meter, windowMs } from "./meter.js";

export interface TrialOptions extends NodeLimits {
  readonly demand: Demand;
  /** The node count, or the maximum with autoscaling. */
  readonly nodes: number;
  /** The minimum with autoscaling. If absent, the count is fixed. */
  readonly minNodes?: number | undefined;
  readonly replicas: number;
  /** Capacity of one node, in queries per second. */
  readonly ceiling: number;
  readonly writeShare: number;
  /** Number of rows per fragment, and the size of each row. */
  readonly rows: number;
  readonly rowBytes: number;
  /** Maximum copy rate, in MiB/s. */
  readonly copyRate: number;
  readonly seed: number;
  /** Speed-up factor relative to the trace. */
  readonly speed: number;
  readonly sampleMs: number;
  /** Time in the trace at which the queries begin. */
  readonly fromMs: number;
  /** Lengths of the history, warm-up and measurement periods, in real time. */
  readonly pastMs: number;
  readonly warmMs: number;
  readonly judgedMs: number;
  /** Policy fields other than the mode. */
  readonly policy: Readonly<Record<string, unknown>>;
  /** Address of the dashboard: `HOST:PORT`, or `off`. */
  readonly page: string;
}

/** A snapshot of a running replay. */
export interface Snapshot {
  /** Time since the load started. */
  readonly elapsedMs: number;
  readonly beganAtMs: number;
  readonly plan: PlanInfo | undefined;
  readonly moves: readonly MoveInfo[];
  readonly forecast: ForecastResult | undefined;
  /** The long-horizon forecast. */
  readonly farForecast: ForecastResult | undefined;
  /** Offered queries per second on each node's primaries. */
  readonly loads: ReadonlyMap<string, number>;
  /** Billable nodes, including those that are starting or draining. */
  readonly running: number;
  readonly meter: Meter;
  readonly pageUrl: string | undefined;
  /** Fragment ids, in the order of the query streams. */
  readonly fragments: readonly number[];
}

export interface TrialResult {
  readonly mode: PolicyMode;
  readonly meter: Meter;
  readonly beganAtMs: number;
  /** Finished and active moves. */
  readonly moves: readonly MoveInfo[];
  readonly snapshots: readonly Snapshot[];
  /** Fractions of one core during the measurement period. */
  readonly forecasterCpu: number;
  readonly leaderCpu: number;
  /** Untrusted and total series at the start of the measurement period. */
  readonly doubted: number;
  readonly series: number;
}

/** Number of load samples in one step of the short-horizon forecast. */
export const slotSamples = 6;
const pollIntervalMs = 1000;
/** Sample intervals to wait until the nodes have reported all earlier load. */
export const samplesUntilReported = 4;

/** `look` receives a snapshot every second and returns whether to continue. */
export async function runPolicy(
  mode: PolicyMode,
  options: TrialOptions,
  outer: Cleanup,
  look: (snapshot: Snapshot) => boolean,
): Promise<TrialResult> {
  const cleanup = createCleanup();
  const undo = outer.later(() => cleanup.all());
  try {
    return await run(mode, options, cleanup, look);
  } finally {
    await undo();
  }
}

async function run(
  mode: PolicyMode,
  options: TrialOptions,
  cleanup: Cleanup,
  look: (snapshot: Snapshot) => boolean,
): Promise<TrialResult> {
  const cluster = await start(mode, options, cleanup);
  const client = await cluster.client(cleanup);
  await client.admin.setPolicy({ mode: "static" });
  const fragments = await prepare(client, cluster.ready.natsUrl, options);
  const meter = new Meter(Math.ceil((options.warmMs + options.judgedMs) / windowMs));
  const { natsUrl, pageUrl } = cluster.ready;
  const callers = await Callers.open({ ...options, natsUrl, meter });
  cleanup.later(() => callers.close());
  await sleep(samplesUntilReported * options.sampleMs);
  await withStreams(cluster, (manager) => manager.streams.purge(streams.load));
  const slotMs = slotSamples * options.sampleMs;
  // Start on the boundary of a forecast step; a partial step would under-report the load.
  await sleep(slotMs - (Date.now() % slotMs));
  callers.start();
  const beganAtMs = Date.now();
  await backfill({ ...options, cluster, fragments, beginsAtMs: beganAtMs, lengthMs: options.pastMs, slotMs });
  await cluster.signal("f1", "SIGKILL");
  await client.admin.setPolicy({ ...options.policy, mode });

  const snapshots: Snapshot[] = [];
  async function watch(untilMs: number): Promise<boolean> {
    while (callers.elapsedMs() < untilMs) {
      await sleep(Math.max(1, Math.min(pollIntervalMs, untilMs - callers.elapsedMs())));
      const [plans, moves, forecast, farForecast, placed, { nodes }] = await Promise.all([
        client.cluster.plan().catch(() => []),
        client.cluster.moves(true).catch(() => []),
        client.cluster.forecast({ table: replayTable }).catch(() => undefined),
        client.cluster.forecast({ table: replayTable, horizon: "long" }).catch(() => undefined),
        client.cluster.fragments(replayTable).catch(() => []),
        client.cluster.nodes().catch(() => ({ nodes: [] })),
      ]);
      const elapsedMs = callers.elapsedMs();
      const up = nodes.flatMap(({ id, state }) => (state === "up" ? [id] : []));
      const loads = loadsAt(options, up, fragments, placed, elapsedMs);
      const running = up.length || (snapshots.at(-1)?.running ?? options.nodes);
      const known = { plan: plans[0], moves, forecast, farForecast, loads, running, meter, pageUrl, fragments };
      const last = { elapsedMs, beganAtMs, ...known };
      snapshots.push(last);
      if (!look(last)) return false;
    }
    return true;
  }
  const shouldContinue = await watch(options.warmMs);
  const atBegin = snapshots.at(-1)?.plan;
  const before = await cpuOf(cluster);
  if (shouldContinue) await watch(options.warmMs + options.judgedMs);
  const after = await cpuOf(cluster);
  const moves = await client.cluster.moves(true);
  await callers.close();
  await client.close();
  await cluster.stop();
  const share = (name: string): number => ((after.get(name) ?? 0) - (before.get(name) ?? 0)) / options.judgedMs;
  const [doubted, series] = [atBegin?.doubted?.length ?? 0, atBegin?.series ?? 0];
  return {
    mode,
    meter,
    beganAtMs,
    moves,
    snapshots,
    forecasterCpu: share("f1"),
    leaderCpu: share("c1"),
    doubted,
    series,
  };
}

function loadsAt(
  { demand, fromMs, speed }: TrialOptions,
  nodes: readonly string[],
  fragments: readonly number[],
  placed: readonly FragmentInfo[],
  elapsedMs: number,
): ReadonlyMap<string, number> {
  const loads = new Map(nodes.map((node) => [node, 0]));
  const primaries = new Map(placed.map(({ id, primary }) => [id, primary]));
  for (const stream of demand.streams) {
    const node = primaries.get(fragments[stream.fragment] ?? -1);
    if (node !== undefined) loads.set(node, (loads.get(node) ?? 0) + demand.rate(stream, fromMs + elapsedMs * speed));
  }
  return loads;
}

/** CPU time by process name. */
async function cpuOf(cluster: TrialCluster): Promise<ReadonlyMap<string, number>> {
  const family = await cluster.family();
  const parts = await cluster.parts();
  return new Map(parts.map(({ name, pid }) => [name, family.find((line) => line.pid === pid)?.cpuMs ?? 0]));
}

async function start(mode: PolicyMode, trial: TrialOptions, cleanup: Cleanup): Promise<TrialCluster> {
  const { minNodes, replicas, ceiling, sampleMs, demand, page } = trial;
  // The static policy cannot scale, so it always runs the maximum.
  const nodes = minNodes === undefined || mode === "static" ? trial.nodes : `${minNodes}..${trial.nodes}`;
  const cluster = await TrialCluster.prepare(cleanup, { nodes, isolation: "processes", ...nodeLimitsOf(trial) });
  const users = regionsOf(demand).map(({ user, pass }) => ({
    user,
    pass,
    group: user,
    publish: ["foreshard.query.>"],
  }));
  const config = join(cluster.folder, "users.json");
  await writeFile(config, JSON.stringify({ users }), { mode: 0o600 });
  const options = {
    config,
    replicas,
    ...(trial.nodeCpu === undefined ? { capacity: ceiling } : {}),
    control: 1,
    page,
    "copy-floor": Math.min(2, trial.copyRate),
    "copy-ceiling": trial.copyRate,
    "sample-interval": `${sampleMs}ms`,
    durability: "interval",
    "log-groups": 4,
  };
  await cluster.start({ more: Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]) });
  return cluster;
}

/** Creates the table and loads each group's rows as that group. Returns the fragment ids in key order. */
async function prepare(
  client: Client,
  natsUrl: string,
  { demand: { streams }, replicas, rows, rowBytes }: TrialOptions,
): Promise<number[]> {
  const splitAt = streams.slice(1).map((_, at) => [(at + 1) * keysPerFragment]);
  await client.admin.createTable({ name: replayTable, partitioning: "range", key: "number", splitAt, replicas });
  for (const { user, pass } of regionsOf({ streams })) {
    const region = await connect({ servers: natsUrl.replace(/\/\/[^@]*@/, "//"), user, pass });
    for (const stream of streams) if (userOf(stream) === user) await writeRows(region, stream.fragment, rows, rowBytes);
    await region.close();
  }
  const fragments = await client.cluster.fragments(replayTable);
  const begins = (key: unknown): number => (Array.isArray(key) ? Number(key[0]) : key === null ? -1 : Number(key));
  return [...fragments].sort((a, b) => begins(a.from) - begins(b.from)).map(({ id }) => id);
}

const rowsPerBatch = 250;

async function writeRows(client: Client, fragment: number, rows: number, rowBytes: number): Promise<void> {
  const table = client.table(replayTable);
  for (let from = 0; from < rows; from += rowsPerBatch) {
    const ops = Array.from({ length: Math.min(rowsPerBatch, rows - from) }, (_, at) => {
      const key = fragment * keysPerFragment + from + at;
      return { op: "put", key, doc: rowOf(key, rowBytes) } as const;
    });
    await table.batch(ops, { deadlineMs: 20_000 });
  }
}
