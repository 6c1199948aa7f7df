// Runs one host: its connection, store, effect handlers and actors.
// - A failed start leaves nothing open.
// - Shutdown runs only once; `failed` resolves only after everything is closed.
// - After an actor crash, a store failure or permanent loss of the connection, the host stops and reports the reason.
//   Restarting it is up to the caller.

import { randomInt, randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Message } from "../../src/base/kernel/context.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { createBoundary } from "../platform/boundary.js";
import { loadHash } from "../platform/hash.js";
import type { Log } from "../platform/log.js";
import { memoryError, memoryLimitMiB, planMemory } from "../platform/memory.js";
import { type ThreadAccount, ThreadAccounts } from "../platform/thread-accounts.js";
import { type Connection, openClientsConnection, openConnection } from "../runtime/connection.js";
import type { FileTransfers } from "../runtime/files/transfers.js";
import { type OpenGauges, openGauges } from "../runtime/gauges.js";
import type { RequestCounts } from "../runtime/requests.js";
import { openResourceGauge } from "../runtime/resource-gauge.js";
import type { StreamsOptions } from "../runtime/streams.js";
import { type Arrivals, executeArrivals, routeArrivals } from "../runtime/tracing/arrivals.js";
import { openExporter } from "../runtime/tracing/exporter.js";
import { registeredProvider, tracingOf } from "../runtime/tracing/tracing.js";
import { readerMetadata } from "../runtime/versions.js";
import { createWorld, type HostWorld } from "../runtime/world.js";
import type { NodeStore, StoreStats } from "../store/store.js";
import { type OpenLog, openLog } from "./log.js";
import { type Compose, type Composition, type RolePorts, roles, type Service } from "./roles.js";
import type { HostSpec } from "./spec.js";

export interface HostStats {
  readonly id: string;
  readonly role: HostSpec["role"];
  readonly actors: number;
  readonly messagesWaiting: number;
  readonly requestsUnderWay: number;
  readonly storeWaitingBytes: number;
  readonly follows: number;
  readonly consumersMade: number;
  readonly requests: RequestCounts;
  /** Number of errors caught in callbacks. Each is a non-fatal bug. */
  readonly errorsCaught: number;
  readonly connected: boolean;
  readonly rssBytes: number;
  readonly heapBytes: number;
  /** Event loop delay since the last call: p99 and maximum. Zero for nodes, which report it in load samples. */
  readonly loopDelayMs: number;
  readonly loopDelayMaxMs: number;
  /** Only for nodes. */
  readonly store?: StoreStats & { readonly freePages: 0; readonly readers: 0 };
}

export interface Host {
  stats(): HostStats;
  /**
   * Stops gracefully and flushes pending writes. With `leaving`, the actors first get up to `leaveLimitMs` to stop,
   * during which a node hands over its primaries.
   */
  stop(leaving: boolean): Promise<void>;
  /** Stops abruptly, without notifying peers or flushing writes. */
  crash(): Promise<void>;
  /** Resolves with the reason once a failed host has closed everything; never after a requested stop. */
  readonly failed: Promise<string>;
}

/** Messages from the host that every top-level actor handles. */
type Lifecycle =
  | (Message & { readonly kind: "start" })
  | (Message & { readonly kind: "stop"; readonly leave: boolean; readonly withinMs: number });

const stopPollMs = 20;
const stopLimitMs = 1000;
const reconnectLimitMs = 30_000;
const threadAccounts = new ThreadAccounts();

export async function startHost(planned: HostSpec, compose: Compose = roles[planned.role]): Promise<Result<Host>> {
  // A host in a control group of its own may have less memory than the supervisor planned with.
  const [limitMiB, alone] = [memoryLimitMiB(), { nodes: 1, routers: 0, natsServers: 0 }];
  const shortage = planned.role === "node" ? memoryError(limitMiB, alone) : undefined;
  if (shortage !== undefined) return fail("CONFIG", shortage);
  const own = planMemory(limitMiB, alone);
  const spec = {
    ...planned,
    ...((planned.bufferBytes ?? 0) > own.bufferBytes && { bufferBytes: own.bufferBytes }),
    ...((planned.storeBytes ?? 0) > own.storeBytes && { storeBytes: own.storeBytes }),
  };
  const log = openLog(
    { level: spec.logLevel ?? "info", ...(spec.logToFile ? { file: join(spec.dataDir, "host.log") } : {}) },
    { host: spec.id, role: spec.role },
  );
  const started = await openAndRun(spec, compose, log);
  if (!started.ok) log.close();
  return started;
}

async function openAndRun(spec: HostSpec, compose: Compose, log: OpenLog): Promise<Result<Host>> {
  const boundary = createBoundary(log);
  const address = spec.nats;
  const connection = await openConnection({ address, name: spec.id, waitOnFirstConnect: false, boundary });
  if (!connection.ok) return connection;
  const traces = await openHostTraces(spec, log);
  if (!traces.ok) {
    await connection.value.close();
    return traces;
  }
  const store = await storeOf(spec, log);
  if (!store.ok) {
    await traces.value.close();
    await connection.value.close();
    return store;
  }
  const clients =
    spec.role === "router" ? await openClientsConnection(connection.value, address, spec.id) : ok(undefined);
  if (!clients.ok) {
    await traces.value.close();
    await connection.value.close();
    return clients;
  }
  const account = threadAccounts.open();
  const gauges = openGauges(account);
  const open = { log, account, connection: connection.value, store: store.value, gauges, traces: traces.value };
  return ok(await run(spec, compose, { ...open, clients: clients.value }));
}

/** The store module is loaded only for nodes. */
async function storeOf(spec: HostSpec, log: Log): Promise<Result<NodeStore | undefined>> {
  if (spec.role !== "node") return ok(undefined);
  const { openStore } = await import("../store/store.js");
  const { backgroundMiBPerSecond: rate, bufferBytes, storeBytes, mayRollBack } = spec;
  const backgroundBytesPerSecond = rate === undefined ? undefined : rate * 2 ** 20;
  return openStore(join(spec.dataDir, "store"), randomUUID, {
    log,
    mayRollBack,
    bufferBytes,
    storeBytes,
    backgroundBytesPerSecond,
  });
}

async function transfersOf({ id, nats }: HostSpec, store: NodeStore | undefined): Promise<FileTransfers | undefined> {
  if (store?.files === undefined) return undefined;
  const { FileTransfers } = await import("../runtime/files/transfers.js");
  return new FileTransfers(store, store.files, { node: id, address: nats });
}

interface Open {
  readonly log: OpenLog;
  readonly account: ThreadAccount;
  readonly connection: Connection;
  /** Only for routers. */
  readonly clients: Connection | undefined;
  readonly store: NodeStore | undefined;
  readonly gauges: OpenGauges;
  readonly traces: HostTraces;
}

async function run(spec: HostSpec, compose: Compose, open: Open): Promise<Host> {
  const { log, connection, clients, store } = open;
  const served = clients ?? connection;
  const end = createEnd(
    open,
    () => service,
    () => world,
  );
  let service: Service | undefined;
  const world: HostWorld = createWorld({
    hostName: `${spec.id}-${spec.incarnation}`,
    consumerMetadata: readerMetadata(spec.id, spec.supervisorVersion),
    connection,
    clients,
    store,
    transfers: await transfersOf(spec, store),
    streams: streamsOf(spec),
    times: { appendTimeoutMs: spec.timing.appendTimeoutMs, readTimeoutMs: spec.timing.askTimeoutMs },
    random: seededRandom(randomInt(2 ** 32)),
    log,
    onTurn: open.account.charge,
    arrivals: open.traces.arrivals,
    onCrash(actor, error) {
      log("error", "actorCrashed", {
        actor,
        error: error instanceof Error ? (error.stack ?? error.message) : String(error),
      });
      end.fail(`the actor ${actor} failed`);
    },
  });
  store?.onFailure((fault) => end.fail(fault.message));
  store?.onSpace((isFull) => log("warn", isFull ? "diskFull" : "diskRecovered", { dataDir: spec.dataDir }));
  for (const each of [connection, clients])
    void each?.closed.then((why) => end.fail(`the connection to NATS was closed: ${why ?? "no reason given"}`));

  try {
    const composition = await compose(spec, await portsOf(open, world));
    for (const { id, actor } of composition.actors) world.kernel.spawn(id, actor);
    for (const handle of composition.doors) world.requests.openEndpoint(handle);
    service = composition.serve?.({ connection: served, inbox: world.inbox, requests: world.requests, log });
    if (service !== undefined) world.requests.onReply(service.replied);
    // The subscriptions must reach the server before the actors announce themselves.
    await flushAcrossReconnects(served);
    broadcast(world, composition, { kind: "start" });
    return hostOf(spec, open, world, composition, end);
  } catch (error) {
    await end.close(false);
    throw error;
  }
}

/** A server that reloads its configuration may close a connection just after accepting its login. */
async function flushAcrossReconnects({ nats }: Connection): Promise<void> {
  const endMs = performance.now() + reconnectLimitMs;
  for (;;) {
    try {
      return await nats.flush();
    } catch (error) {
      if (nats.isClosed() || performance.now() >= endMs) throw error;
    }
  }
}

async function portsOf({ store, gauges, account }: Open, { counts }: HostWorld): Promise<RolePorts> {
  return {
    hash: await loadHash(),
    store: store?.store,
    storeId: store?.storeId ?? "",
    bootCount: store?.bootCount ?? 0,
    gauges,
    resources: store === undefined ? undefined : openResourceGauge(counts, account, store.store),
  };
}

function streamsOf(spec: HostSpec): StreamsOptions {
  const { role, partitions, logGroups, streamReplicas, loadHistoryDays } = spec;
  return {
    partitions,
    logGroups,
    replicas: streamReplicas,
    ...(loadHistoryDays === undefined ? {} : { loadHistoryDays }),
    restoresMetadata: role === "control",
  };
}

/** The single shutdown path. */
interface End {
  readonly failed: Promise<string>;
  fail(why: string): void;
  /** Closes only the client-facing service. */
  closeService(): Promise<void>;
  close(flush: boolean): Promise<void>;
}

function createEnd(
  { log, account, connection, clients, store, gauges, traces }: Open,
  service: () => Service | undefined,
  world: () => HostWorld,
): End {
  let ending: Promise<void> | undefined;
  const { promise: failed, resolve: settle } = Promise.withResolvers<string>();

  async function closeAll(flush: boolean): Promise<void> {
    void service()?.close();
    gauges.close();
    account.close();
    await world().close();
    await traces.close();
    await clients?.close();
    await connection.close();
    await store?.close(flush);
    log.close();
  }
  function close(flush: boolean): Promise<void> {
    ending ??= closeAll(flush);
    return ending;
  }
  return {
    failed,
    close,
    async closeService() {
      await service()?.close();
      await (clients ?? connection).nats.flush().catch(() => undefined);
    },
    fail(why) {
      if (ending !== undefined) return;
      log("error", "hostFailed", { why });
      void close(false).then(() => settle(why));
    },
  };
}

function broadcast(world: HostWorld, { actors }: Composition, message: Lifecycle): void {
  for (const { id } of actors) if (world.kernel.has(id)) world.kernel.deliver(id, message);
}

function hostOf(spec: HostSpec, open: Open, world: HostWorld, composition: Composition, end: End): Host {
  const served = open.clients ?? open.connection;
  const alive = (): boolean => composition.actors.some(({ id }) => world.kernel.has(id));
  return {
    stats: () => statsOf(spec, open, world),
    async stop(leaving) {
      const limit = performance.now() + (leaving ? spec.leaveLimitMs : stopLimitMs);
      // Stop accepting requests, but still handle those that the server has already sent.
      if (leaving && served.isUp()) await end.closeService();
      // A node records a clean stop in its store.
      const isNotified = leaving || spec.role === "node";
      if (isNotified) broadcast(world, composition, { kind: "stop", leave: leaving, withinMs: spec.leaveLimitMs });
      while (isNotified && alive() && performance.now() < limit) await pause(stopPollMs);
      await end.close(true);
    },
    crash: () => end.close(false),
    failed: end.failed,
  };
}

function statsOf(spec: HostSpec, { connection, clients, store, gauges }: Open, world: HostWorld): HostStats {
  const { waiting, actors } = world.kernel.load();
  const memory = process.memoryUsage();
  // Reading resets the gauges, which would disturb a node's own sampling.
  const late = spec.role === "node" ? gauges.lastDelay() : gauges.read();
  return {
    id: spec.id,
    role: spec.role,
    actors,
    messagesWaiting: waiting,
    requestsUnderWay: world.inbox.waiting(),
    storeWaitingBytes: store?.waitingBytes() ?? 0,
    follows: world.tails.count(),
    consumersMade: world.tails.made(),
    requests: world.requests.counts(),
    errorsCaught: connection.boundary.caught(),
    connected: connection.isUp() && clients?.isUp() !== false,
    rssBytes: memory.rss,
    heapBytes: memory.heapUsed,
    loopDelayMs: late.loopDelayMs,
    loopDelayMaxMs: late.loopDelayMaxMs,
    // Release 0.4 requires the two counts of LMDB.
    ...(store === undefined ? {} : { store: { ...store.figures(), freePages: 0, readers: 0 } }),
  };
}

// Sets up tracing for a host: whether it is enabled, where spans go, and which requests become spans.

interface HostTraces {
  /** Undefined if tracing is disabled. */
  readonly arrivals: Arrivals | undefined;
  close(): Promise<void>;
}

/** Exports to the configured URL, or else to a provider registered in this thread (`node --import` reaches all). */
async function openHostTraces(spec: HostSpec, log: Log): Promise<Result<HostTraces>> {
  const { role, id, version, traces: url } = spec;
  const arrivalsOf = role === "router" ? routeArrivals : role === "node" ? executeArrivals : undefined;
  if (arrivalsOf === undefined) return ok(noTraces);
  const exporter = url === undefined ? undefined : await openExporter({ url, id, version, log });
  if (exporter !== undefined && !exporter.ok) return exporter;
  const provider = exporter?.value.provider ?? registeredProvider();
  if (provider === undefined) return ok(noTraces);
  return ok({
    arrivals: arrivalsOf(tracingOf(provider), id),
    close: async () => exporter?.value.close(),
  });
}

const noTraces: HostTraces = { arrivals: undefined, close: async () => undefined };
