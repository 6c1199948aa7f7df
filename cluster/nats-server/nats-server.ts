// Starts, supervises and stops this machine's managed nats-servers, choosing binary, ports, credentials and disk limits.
// - After a successful start the servers are healthy, have JetStream and run as configured.
// - A failed start leaves no process.
// - The servers listen only on loopback, unless their layout has several machines.

import { realpath, stat } from "node:fs/promises";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { Log } from "../platform/log.js";
import type { TlsPaths } from "../runtime/nats-address.js";
import type { EdgeUser, StreamImports } from "./accounts.js";
import { findBinary, type NatsBinary } from "./binary.js";
import { type Durability, loopback, type ServerSpec } from "./config.js";
import { type Credentials, loadCredentials } from "./credentials.js";
import { type WatchedDisk, watchDisks } from "./disk-watch.js";
import { type StoreDisk, storeDisks } from "./disks.js";
import { type Layout, serversOf, specIn } from "./layout.js";
import { transferLeadership } from "./leadership.js";
import { freePorts, isFree, portError } from "./ports.js";
import { ServerProcess } from "./server-process.js";

export interface EngineOptions {
  /** Must exist and belong to this cluster. */
  readonly dataDir: string;
  /** Client port. Default: 4222 if it is free, otherwise any free port. 0 selects any free port. */
  readonly port?: number;
  /** On this machine. */
  readonly servers: 0 | 1 | 3;
  /** Absent until the cluster has grown. */
  readonly layout?: Layout | undefined;
  readonly durability: Durability;
  /**
   * The first server receives copies of streams, and does not sync each message until `serveOn`. From 2.15,
   * nats-server restores message by message, and aborts a restore that is that slow.
   */
  readonly isReceiving?: boolean;
  /** Path of a nats-server; absent: the newest installed one, else the bundled one. */
  readonly binary?: string;
  /** Server and client certificates; TLS is off without them. */
  readonly tls?: TlsPaths;
  /** The users of the start options. */
  readonly seats?: readonly EdgeUser[];
  /** Default: `all`. */
  readonly streamImports?: StreamImports;
  /** Advertised client address of each server. */
  readonly advertise?: readonly string[];
  /** Advertised route address of each server. */
  readonly routeAdvertise?: readonly string[];
  /** Environment variables of each server. Those of this process take precedence. */
  readonly environment?: Readonly<Record<string, string>>;
  readonly log: Log;
  /** Called when a server has crashed too often to be restarted. */
  readonly onFailed?: (why: string) => void;
  readonly readyMs?: number;
  /** Called once the processes are spawned, before they are ready. */
  readonly onBegun?: () => void;
}

export interface Engine {
  /** `nats://user:password@host:port` of the client user. */
  readonly clientUrl: string;
  /** `host:port` of each server, where others reach it. */
  readonly coreServers: readonly string[];
  readonly credentials: Credentials;
  readonly tls: TlsPaths | undefined;
  readonly version: string;
  readonly isBundled: boolean;
  /** The pid is 0 while a server is down. */
  servers(): readonly { readonly name: string; readonly pid: number; readonly port: number }[];
  /** Restarts a server gracefully, after transferring its stream leaderships. */
  restartServer(index: number): Promise<Result<void>>;
  /** Stops the first server, so that its files are complete and can be synced. */
  suspendReceiver(): Promise<void>;
  /** Starts the first server again, on another client port and with the configured durability. */
  serveOn(port: number): Promise<Result<void>>;
  stop(): Promise<void>;
}

const defaultPort = 4222;
const readyMs = 60_000;

export async function startEngine(options: EngineOptions): Promise<Result<Engine>> {
  const problem = advertiseMistake(options);
  if (problem !== undefined) return fail("CONFIG", problem);
  const dataDir = await realpath(options.dataDir);
  const binary = await findBinary(options.binary);
  if (!binary.ok) return binary;
  const credentials = await loadCredentials(dataDir);
  if (!credentials.ok) return credentials;
  const stores = await storeDisks(dataDir, options.servers);
  if (!stores.ok) return stores;
  const common = { credentials: credentials.value, stores: stores.value };
  // Another process may take a free port before the server binds it; retry with new ports.
  for (let tries = 1; ; tries++) {
    const specs = await specsOf(options, common);
    if (!specs.ok) return specs;
    const started = await startServers(options, specs.value, binary.value);
    if (started.ok) {
      const disks = await disksOf(dataDir, stores.value, started.value);
      const disk = watchDisks(disks, options.log, readyMs);
      return ok(engineOf(started.value, credentials.value, binary.value, disk, options));
    }
    if (tries === 3 || !(await somePortTaken(specs.value))) return started;
    options.log("warn", "portTaken", { tries });
  }
}

function advertiseMistake({ servers, advertise, routeAdvertise }: EngineOptions): string | undefined {
  if (advertise !== undefined && advertise.length !== servers)
    return `natsAdvertise names ${advertise.length} addresses for ${servers} nats-server(s): specify one for each`;
  if (routeAdvertise === undefined || (servers === 3 && routeAdvertise.length === 3)) return undefined;
  return `routeAdvertise names ${routeAdvertise.length} addresses: it requires three nats-servers and one address for each`;
}

interface Common {
  readonly credentials: Credentials;
  readonly stores: readonly StoreDisk[];
}

/** Lists the disks to monitor, each with the servers that use it. The data folder's disk is always included. */
async function disksOf(
  dataDir: string,
  stores: readonly StoreDisk[],
  servers: readonly ServerProcess[],
): Promise<readonly WatchedDisk[]> {
  const main = (await stat(dataDir)).dev;
  const on = (device: number) => servers.filter((_, at) => stores[at]?.device === device);
  const others = stores.filter(
    ({ device }, at) => device !== main && stores.findIndex((s) => s.device === device) === at,
  );
  return [
    { folder: dataDir, servers: on(main) },
    ...others.map(({ folder, device }) => ({ folder, servers: on(device) })),
  ];
}

async function specsOf(options: EngineOptions, common: Common): Promise<Result<ServerSpec[]>> {
  const first = await firstPort(options);
  if (!first.ok) return first;
  const count = options.servers;
  const spare = await freePorts(count * 3, first.value);
  const at = (index: number): number => spare[index] ?? 0;
  const routePorts = Array.from({ length: count }, (_, i) => at(count * 2 + i));
  const routes = options.routeAdvertise ?? routePorts.map((port) => `${loopback}:${port}`);
  const specs = routePorts.map((port, i): ServerSpec => {
    const own = options.routeAdvertise?.[i];
    const others = routes.filter((_, other) => other !== i);
    const clustered = { port, routes: others, ...(own === undefined ? {} : { advertise: own }) };
    const advertise = options.advertise?.[i];
    return {
      name: `nats-${i}`,
      port: i === 0 && first.value !== 0 ? first.value : at(i),
      monitorPort: at(count + i),
      ...(advertise === undefined ? {} : { advertise }),
      ...(count === 1 ? {} : { cluster: clustered }),
      folder: common.stores[i]?.folder ?? "",
      durability: i === 0 && options.isReceiving === true ? "interval" : options.durability,
      maxFileBytes: common.stores[i]?.maxFileBytes ?? 0,
      credentials: common.credentials,
      ...(options.tls === undefined ? {} : { tls: options.tls }),
      seats: options.seats ?? [],
      streamImports: options.streamImports ?? "all",
    };
  });
  const { layout } = options;
  return ok(layout === undefined ? specs : specs.map((spec, index) => specIn(layout, spec, index)));
}

/** 0 selects any free port. */
async function firstPort({ port, log, layout }: EngineOptions): Promise<Result<number>> {
  if (port === 0) return ok(0);
  if (layout?.network !== undefined) return ok(layout.network.port);
  const wanted = port ?? defaultPort;
  const problem = await portError(wanted);
  if (problem === undefined) return ok(wanted);
  if (port !== undefined)
    return fail("ENGINE", `${problem}: choose another with --port, or omit the option to use a free port`, {
      port: wanted,
    });
  log("warn", "defaultPortTaken", { port: wanted });
  return ok(0);
}

async function somePortTaken(specs: readonly ServerSpec[]): Promise<boolean> {
  for (const { port, monitorPort, cluster } of specs) {
    for (const each of [port, monitorPort, ...(cluster === undefined ? [] : [cluster.port])]) {
      if (!(await isFree(each))) return true;
    }
  }
  return false;
}

async function startServers(
  options: EngineOptions,
  specs: readonly ServerSpec[],
  binary: NatsBinary,
): Promise<Result<ServerProcess[]>> {
  const failed = (_name: string, why: string): void => options.onFailed?.(why);
  const servers = specs.map((spec) => new ServerProcess(spec, binary, options.log, failed, options.environment));
  const outcomes = await Promise.all(
    servers.map((server) => server.start(options.readyMs ?? readyMs, options.onBegun)),
  );
  for (const outcome of outcomes) {
    if (outcome.ok) continue;
    await Promise.all(servers.map((server) => server.stop()));
    return outcome;
  }
  return ok(servers);
}

function engineOf(
  processes: readonly ServerProcess[],
  credentials: Credentials,
  binary: NatsBinary,
  diskWatch: { readonly stop: () => void },
  { layout, tls, durability }: EngineOptions,
): Engine {
  const machines = layout?.network && serversOf(layout.network, layout.network.self);
  const own = () => machines ?? processes.map(({ spec }) => `${loopback}:${spec.port}`);
  const coreServers = () => machines ?? processes.map(({ spec }) => spec.advertise ?? `${loopback}:${spec.port}`);
  const { user, pass } = credentials.client;
  const [receiver] = processes;
  const missing = (index: number) => fail("UNKNOWN_NODE", `there is no nats-server ${index}`);
  async function stepDown({ spec }: ServerProcess): Promise<void> {
    if (spec.cluster !== undefined) await transferLeadership(spec, own(), credentials);
  }
  return {
    get clientUrl() {
      return `${tls === undefined ? "nats" : "tls"}://${user}:${pass}@${coreServers()[0]}`;
    },
    get coreServers() {
      return coreServers();
    },
    credentials,
    tls,
    version: binary.version,
    isBundled: binary.isBundled,
    servers: () => processes.map(({ spec, pid }) => ({ name: spec.name, pid, port: spec.port })),
    async restartServer(index) {
      const server = processes[index];
      if (server === undefined) return missing(index);
      await stepDown(server);
      return server.restart(readyMs);
    },
    async suspendReceiver() {
      if (receiver === undefined) return;
      await stepDown(receiver);
      await receiver.suspend();
    },
    serveOn: async (port) => receiver?.restart(readyMs, { port, durability }) ?? missing(0),
    async stop() {
      diskWatch.stop();
      for (const { spec } of processes) if (spec.hasRemotePeers) await transferLeadership(spec, own(), credentials);
      await Promise.all(processes.map((server) => server.stop()));
    },
  };
}

/** A single server on any free port. */
export async function startNatsServer(
  dataDir: string,
  log: Log,
  more: Partial<EngineOptions> = {},
): Promise<Result<Engine>> {
  return startEngine({ port: 0, servers: 1, durability: "always", ...more, dataDir, log });
}
