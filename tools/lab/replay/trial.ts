// Runs one policy on a fresh cluster with rate-limited nodes, using the same history and queries as other policies.
// - Scoring starts after `warmMs`, which lets the forecaster read the history.
// - All started processes have stopped when the run returns or throws.
// - The load is open-loop and rejected queries are not retried, so a slow cluster receives as many as a fast one.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client, ForecastResult, FragmentInfo, MoveInfo, PlanInfo } from "../../../cluster/client/index.js";
import type { PolicyMode } from "../../../src/base/config/policy.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { type NodeLimits, nodeLimitsOf } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { type DatasetOptions, datasetOf } from "../load/dataset.js";
import { fill } from "../load/fill.js";
import { Generator } from "../load/generator.js";
import { connectLibrary } from "../load/peers/library.js";
import type { ForeshardAddress } from "../load/peers/peer.js";
import { routerCaller } from "../load/peers/router.js";
import { Recorder } from "../load/statistics.js";
import { arrivalsOf, type Demand, userOf } from "./demand.js";
import { playTrace } from "./harness.js";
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
}

/** A snapshot of a running replay. */
export interface Snapshot {
  /** Time since the load started. */
  readonly elapsedMs: number;
  readonly beganAtMs: number;
  readonly plan: PlanInfo | undefined;
  readonly moves: readonly MoveInfo[];
  readonly forecast: ForecastResult | undefined;
  /** Offered queries per second on each node's primaries. */
  readonly loads: ReadonlyMap<string, number>;
  /** Billable nodes, including those that are starting or draining. */
  readonly running: number;
  readonly meter: Meter;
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

const replayTable = "replay";
const deadlineMs = 2000;

/** `look` receives a snapshot every second. */
export async function runPolicy(
  mode: PolicyMode,
  options: TrialOptions,
  outer: Cleanup,
  look: (snapshot: Snapshot) => void,
): Promise<TrialResult> {
  return withCleanup(outer, (cleanup) => run(mode, options, cleanup, look));
}

async function run(
  mode: PolicyMode,
  options: TrialOptions,
  cleanup: Cleanup,
  look: (snapshot: Snapshot) => void,
): Promise<TrialResult> {
  const cluster = await start(mode, options, cleanup);
  const client = await cluster.client(cleanup);
  await client.admin.setPolicy({ mode: "static" });
  const fragments = await prepare(client, cluster, options);
  const { meter, load } = await openLoad(cleanup, cluster, options);
  const snapshots: Snapshot[] = [];
  let before = await cpuOf(cluster);
  let atBegin: PlanInfo | undefined;
  async function observe(beganAtMs: number): Promise<void> {
    const [[plan], moves, forecast, placed, { nodes }] = await Promise.all([
      client.cluster.plan().catch(() => []),
      client.cluster.moves(true).catch(() => []),
      client.cluster.forecast({ table: replayTable }).catch(() => undefined),
      client.cluster.fragments(replayTable).catch(() => []),
      client.cluster.nodes().catch(() => ({ nodes: [] })),
    ]);
    const elapsedMs = Date.now() - beganAtMs;
    const up = nodes.flatMap(({ id, state }) => (state === "up" ? [id] : []));
    const loads = loadsAt(options, up, fragments, placed, elapsedMs);
    const running = up.length || (snapshots.at(-1)?.running ?? options.nodes);
    const snapshot = { elapsedMs, beganAtMs, plan, moves, forecast, loads, running, meter };
    snapshots.push(snapshot);
    if (elapsedMs <= options.warmMs) [before, atBegin] = [await cpuOf(cluster), plan];
    look(snapshot);
  }
  const schedule = { policy: { ...options.policy, mode }, staticMs: 0, pollMs: windowMs };
  const { beganAtMs } = await playTrace({ ...options, ...schedule, cluster, client, fragments, load, observe });
  await observe(beganAtMs);
  const after = await cpuOf(cluster);
  const moves = await client.cluster.moves(true);
  const share = (name: string): number => ((after.get(name) ?? 0) - (before.get(name) ?? 0)) / options.judgedMs;
  const forecasts = { doubted: atBegin?.doubted?.length ?? 0, series: atBegin?.series ?? 0 };
  return { mode, meter, beganAtMs, moves, snapshots, forecasterCpu: share("f1"), leaderCpu: share("c1"), ...forecasts };
}

/** One generator for each stream of the demand, which sends through the routers as its region's user. */
async function openLoad(cleanup: Cleanup, cluster: TrialCluster, options: TrialOptions) {
  const { demand, fromMs, speed, seed, writeShare, warmMs, judgedMs } = options;
  const workload = { name: "replay", mix: { get: 1 - writeShare, put: writeShare }, distribution: "uniform" } as const;
  const seconds = Math.ceil((warmMs + judgedMs) / 1000);
  let recorder = new Recorder(0);
  const sources = await Promise.all(
    demand.streams.map(async (stream, at) => {
      const caller = await routerCaller(addressOf(cluster, userOf(stream)), deadlineMs);
      const rows = { ...rowsOf(stream.fragment, options), seed: seed + at };
      const generator = new Generator([caller], rows, (answer) => recorder.record(answer));
      cleanup.later(caller.close);
      cleanup.later(() => generator.stop());
      const rateAt = (ms: number): number => demand.rate(stream, fromMs + ms * speed);
      return { generator, arrivals: arrivalsOf(rateAt, 1000 * seconds, seededRandom(seed).fork(`arrivals ${at}`)) };
    }),
  );
  return {
    meter: new Meter(() => recorder.until(recorder.startMs + 1000 * seconds)),
    load(): Promise<unknown> {
      recorder = new Recorder(performance.now());
      return Promise.all(sources.map(({ generator, arrivals }) => generator.run(workload, { arrivals, seconds })));
    },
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
  const { minNodes, replicas, ceiling, sampleMs, demand } = trial;
  // The static policy cannot scale, so it always runs the maximum.
  const nodes = minNodes === undefined || mode === "static" ? trial.nodes : `${minNodes}..${trial.nodes}`;
  const cluster = await TrialCluster.prepare(cleanup, { nodes, isolation: "processes", ...nodeLimitsOf(trial) });
  const users = usersOf(demand).map((user) => ({
    user,
    pass: passOf(user),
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
async function prepare(client: Client, cluster: TrialCluster, options: TrialOptions): Promise<number[]> {
  const { demand, replicas, rows, rowBytes } = options;
  const splitAt = demand.streams.slice(1).map(({ fragment }) => rowsOf(fragment, options).keyPrefix);
  await client.admin.createTable({ name: replayTable, partitioning: "range", key: "string", splitAt, replicas });
  for (const user of usersOf(demand)) {
    const region = await connectLibrary(addressOf(cluster, user));
    for (const { fragment } of demand.streams.filter((stream) => userOf(stream) === user))
      await fill(region.table(replayTable), {
        ...datasetOf(rowsOf(fragment, options)),
        rows,
        rowBytes,
        fragments: 1,
        writers: 1,
      });
    await region.close();
  }
  const fragments = await client.cluster.fragments(replayTable);
  return fragments.toSorted((a, b) => String(a.from ?? "").localeCompare(String(b.from ?? ""))).map(({ id }) => id);
}

function rowsOf(fragment: number, { rows, rowBytes }: TrialOptions): Required<DatasetOptions> {
  return { rows, documents: rowBytes, keyPrefix: `${String(fragment).padStart(6, "0")}/` };
}

const usersOf = ({ streams }: Demand): string[] => [...new Set(streams.map(userOf))];
const passOf = (user: string): string => `password-of-${user}`;

function addressOf({ login: { servers } }: TrialCluster, user: string): ForeshardAddress {
  return {
    kind: "router",
    table: replayTable,
    login: { servers, user, pass: passOf(user), inboxPrefix: `_INBOX_${user}` },
  };
}
