// Observes a running cluster through subscriptions and on-demand polling.
// - All viewers share one connection.
// - Without viewers, nothing is polled.
// - Every request has a timeout, so none blocks the others.

import type { OperationName } from "../../../src/api/protocol/operations.js";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import { type FragmentId, type NodeId, partitionOfFragment } from "../../../src/base/names/subjects.js";
import { unavailableFragments } from "../../../src/control/health/cluster.js";
import type { HealthReport } from "../../../src/control/health/report.js";
import { assessHealth } from "../../../src/control/health/verdict.js";
import type { HorizonName } from "../../../src/prediction/forecast/horizons.js";
import type { Boundary } from "../../platform/boundary.js";
import { askCluster } from "../../runtime/ask-cluster.js";
import { type Connection, openConnection } from "../../runtime/connection.js";
import { openInbox } from "../../runtime/inbox.js";
import type { NatsAddress } from "../../runtime/nats-address.js";
import { collectorTuning } from "../tuning.js";
import { createFragmentHistory, type FragmentHistory } from "./fragment-history.js";
import { type HostStatistics, hostStatistics, type RouterCount, routerCounts } from "./host-stats.js";
import { type JetStreamPoller, pollJetStream } from "./jetstream-stats.js";
import { type Band, createNodeForecasts, type Drawn, type NodeForecasts } from "./node-forecasts.js";
import { createStatePoller, type StatePoller } from "./poller.js";
import { createReplicas, type Replicas } from "./replicas.js";
import { openSubscriptions } from "./subscriptions.js";
import { createTraffic, type Traffic } from "./traffic.js";

export interface MonitorPorts {
  readonly boundary: Boundary;
  readonly keeper: NatsAddress;
  /** Statistics of the hosts that this process supervises. */
  stats(limitMs: number): Promise<ReadonlyMap<string, Result<unknown>>>;
  hosts(): readonly {
    readonly id: string;
    readonly role: string;
    readonly pid: number;
    readonly isGivenUp?: boolean;
  }[];
}

export interface ClusterMonitor {
  readonly traffic: Traffic;
  readonly replicas: Replicas;
  readonly nodeForecasts: NodeForecasts;
  readonly poller: StatePoller;
  readonly engine: JetStreamPoller;
  readonly eventLog: EventLog;
  readonly capacityHistory: CapacityHistory;
  readonly fragmentHistory: FragmentHistory;
  /** Computed from observed heartbeats, so it is current even if routers are too busy to reply. */
  health(): HealthReport;
  /** Refreshes data older than about a second. Resolves when all requests have completed or failed. */
  refresh(): Promise<void>;
  /** The value is undefined for a host that did not reply. */
  figures(): ReadonlyMap<string, HostStatistics | undefined>;
  roles(): ReadonlyMap<string, string>;
  routers(): readonly RouterCount[];
  bands(horizon: HorizonName): ReadonlyMap<NodeId, Band>;
  /** Forecast of the total load. */
  allNodes(horizon: HorizonName): Band | undefined;
  /** Milliseconds since the last observed lease renewal, by partition. */
  leaseAges(): ReadonlyMap<number, number>;
  /** Moves that ended while this monitor listened, by strategy and outcome. */
  endedMoves(): ReadonlyMap<string, number>;
  unreadable(): number;
  /** Errors that callbacks of this process threw. */
  errorsCaught(): number;
  isConnected(): boolean;
  /** Sends a one-off request. Returns `{fault}` if it is rejected, or undefined if there is no reply. */
  ask(op: OperationName, body?: object): Promise<unknown>;
  close(): Promise<void>;
}

export async function openClusterMonitor(ports: MonitorPorts): Promise<Result<ClusterMonitor>> {
  const connection = await openConnection({
    address: ports.keeper,
    name: "foreshard-lookout",
    waitOnFirstConnect: false,
    boundary: ports.boundary,
  });
  return connection.ok ? ok(createMonitor(connection.value, ports)) : connection;
}

function createMonitor(connection: Connection, ports: MonitorPorts): ClusterMonitor {
  const traffic = createTraffic();
  const nodeForecasts = createNodeForecasts();
  const eventLog = createEventLog();
  const inbox = openInbox(connection);
  const poller = createStatePoller(inbox);
  const replicas = createReplicas((node, fragment) => {
    const copies = poller.views().get(partitionOfFragment(fragment))?.fragments.get(fragment)?.replicas;
    return copies?.some((copy) => copy.node === node) ?? false;
  });
  const capacityHistory = createCapacityHistory();
  const fragmentHistory = createFragmentHistory();
  const engine = pollJetStream(inbox);
  const leases = new Map<number, number>();
  /** Strategies of the moves in progress; a cluster has few at a time. */
  const begun = new Map<string, string>();
  const ended = new Map<string, number>();
  const bands = new Map<HorizonName, Drawn>();
  let figures: ReadonlyMap<string, HostStatistics | undefined> = new Map();
  let routers: readonly RouterCount[] = [];
  let hostsAtMs = Number.NEGATIVE_INFINITY;
  let drawn = "";
  let nextAggregateMs = Number.NEGATIVE_INFINITY;
  let round: Promise<void> | undefined;

  const subscriptions = openSubscriptions(connection, {
    sample(sample) {
      if (traffic.take(sample)) fragmentHistory.take(sample);
      capacityHistory.record((sample.interval + 1) * sample.intervalMs, () =>
        health().nodes.reduce((sum, { capacityQps }) => sum + capacityQps, 0),
      );
    },
    news: (news) => nodeForecasts.take(news, performance.now()),
    heartbeat: (heartbeat) => replicas.take(heartbeat, performance.now()),
    lease: (partition) => leases.set(partition, performance.now()),
    move(event) {
      const text = moveText(event);
      if (text !== undefined) eventLog.note("move", text);
      if (event.kind === "moveStarted") noteStart(event);
      if (event.kind === "moveEnded") countEnd(event);
    },
  });

  function health(): HealthReport {
    const known = poller.views().get(0)?.nodes;
    return assessHealth(
      [...replicas.nodes()].flatMap(([id, { heardAtMs, power, signals, diskFull = false }]) =>
        power === undefined || performance.now() - heardAtMs > collectorTuning.maxHeartbeatAgeMs
          ? []
          : { ...power, ...signals, id, diskFull, draining: known?.get(id)?.draining === true },
      ),
      [...poller.views().values()].reduce((sum, view) => sum + unavailableFragments(view), 0),
    );
  }

  function noteStart({ partition, move }: Readonly<Record<string, unknown>>): void {
    const { id, strategy }: Readonly<Record<string, unknown>> = typeof move === "object" ? { ...move } : {};
    begun.set(`${partition} ${id}`, String(strategy));
  }
  function countEnd({ partition, move, outcome }: Readonly<Record<string, unknown>>): void {
    const strategy = begun.get(`${partition} ${move}`) ?? "unknown";
    begun.delete(`${partition} ${move}`);
    const key = `${strategy} ${outcome}`;
    ended.set(key, (ended.get(key) ?? 0) + 1);
  }

  async function pollHosts(): Promise<void> {
    if (performance.now() - hostsAtMs < collectorTuning.hostsFreshMs) return;
    hostsAtMs = performance.now();
    const own = ports.hosts().filter(({ role }) => role === "router");
    const [stats, counts] = await Promise.all([
      ports.stats(collectorTuning.statsTimeoutMs),
      routerCounts(
        connection,
        own.map(({ id }) => id),
      ),
    ]);
    figures = hostStatistics(stats);
    routers = counts;
  }

  /** Recomputes the node forecasts if fragment forecasts or primaries have changed. */
  async function draw(): Promise<void> {
    const seqs = (poller.partitions() ?? []).map(({ seq }) => seq).join(" ");
    const now = `${nodeForecasts.version()} ${seqs}`;
    const startedMs = performance.now();
    if (now === drawn || startedMs < nextAggregateMs) return;
    drawn = now;
    const led = primariesByNode(poller);
    for (const horizon of ["short", "long"] as const)
      bands.set(horizon, await nodeForecasts.draw(horizon, led, replicas.capacityOf));
    const tookMs = performance.now() - startedMs;
    nextAggregateMs =
      performance.now() +
      Math.min(
        collectorTuning.maxPauseMs,
        Math.max(collectorTuning.aggregateIntervalMs, collectorTuning.pauseFactor * tookMs),
      );
  }

  async function run(): Promise<void> {
    if (!connection.isUp()) return;
    await Promise.all([poller.refresh(), engine.refresh(), pollHosts()]);
    await draw();
  }

  return {
    traffic,
    replicas,
    nodeForecasts,
    poller,
    engine,
    eventLog,
    capacityHistory,
    fragmentHistory,
    health,
    refresh() {
      round ??= run()
        .catch(() => undefined)
        .finally(() => {
          round = undefined;
        });
      return round;
    },
    figures: () => figures,
    roles: () => new Map(ports.hosts().map(({ id, role }) => [id, role])),
    routers: () => routers,
    bands: (horizon) => bands.get(horizon)?.nodes ?? new Map(),
    allNodes: (horizon) => bands.get(horizon)?.all,
    leaseAges: () => new Map([...leases].map(([partition, atMs]) => [partition, performance.now() - atMs])),
    endedMoves: () => ended,
    unreadable: () => subscriptions.unreadable(),
    errorsCaught: () => ports.boundary.caught(),
    isConnected: () => connection.isUp(),
    ask: (op, body) => askCluster(inbox, op, body),
    async close() {
      subscriptions.close();
      inbox.close();
      await connection.close();
    },
  };
}

function primariesByNode(poller: StatePoller): Map<NodeId, FragmentId[]> {
  const led = new Map<NodeId, FragmentId[]>();
  for (const view of poller.views().values()) {
    for (const { id, primary } of view.fragments.values()) {
      const own = led.get(primary);
      if (own === undefined) led.set(primary, [id]);
      else own.push(id);
    }
  }
  return led;
}

function moveText(event: Readonly<Record<string, unknown>>): string | undefined {
  switch (event.kind) {
    case "moveStarted": {
      const move = event.move;
      if (typeof move !== "object" || move === null) return undefined;
      const { id, fragment, from, to, strategy, cause }: Readonly<Record<string, unknown>> = { ...move };
      return `move ${id}: fragment ${fragment} from ${from} to ${to} (${strategy}, ${cause})`;
    }
    case "policyChosen":
      return String(event.why);
    case "moveAdvanced":
      return `move ${event.move}: ${event.phase}${event.note === "" ? "" : `, ${event.note}`}`;
    case "moveEnded":
      return `move ${event.move}: ${event.outcome}${event.why === "" ? "" : `, ${event.why}`}`;
    case "nodesWanted":
      return `target node count: ${event.nodes}, ${event.why}`;
    default:
      return undefined;
  }
}

// A bounded log of recent events for operators, oldest first: crashes, restarts, moves, leader changes, incidents.

interface Happening {
  readonly atMs: number;
  readonly kind: "notice" | "move" | "leader" | "incident";
  readonly text: string;
}

interface EventLog {
  note(kind: Happening["kind"], text: string, atMs?: number): void;
  all(): readonly Happening[];
}

const maxEvents = 200;
const maxTextLength = 300;

function createEventLog(): EventLog {
  let all: readonly Happening[] = [];
  return {
    note(kind, text, atMs = Date.now()) {
      all = [...all, { atMs, kind, text: text.slice(0, maxTextLength) }].slice(-maxEvents);
    },
    all: () => all,
  };
}

// Records the cluster's total capacity for a day, so that a new estimate does not redraw the past.

interface CapacityHistory {
  /** Calls `capacityQps` at most once per step. */
  record(atMs: number, capacityQps: () => number): void;
  /** The mean capacity in each of `length` steps; null where none was recorded. */
  series(fromMs: number, stepMs: number, length: number): (number | null)[];
}

const resolutionMs = 5_000;
const retentionMs = 24 * 3_600_000;

export function createCapacityHistory(): CapacityHistory {
  const points = new Map<number, number>();
  return {
    record(atMs, capacityQps) {
      const startMs = Math.floor(atMs / resolutionMs) * resolutionMs;
      if (points.has(startMs)) return;
      const capacity = capacityQps();
      if (capacity > 0) points.set(startMs, capacity);
      for (const oldestMs of points.keys()) {
        if (Math.abs(atMs - oldestMs) <= retentionMs) break;
        points.delete(oldestMs);
      }
    },
    series(fromMs, stepMs, length) {
      const steps = Array.from({ length }, () => ({ sum: 0, count: 0 }));
      for (const [atMs, capacity] of points) {
        const step = steps[Math.floor((atMs - fromMs) / stepMs)];
        if (step === undefined) continue;
        step.sum += capacity;
        step.count++;
      }
      return steps.map(({ sum, count }) => (count === 0 ? null : Math.round(sum / count)));
    },
  };
}
