// Starts the cluster's NATS servers or connects to external ones, and turns their events into operator notices.

import { ok, type Result } from "../../src/base/kernel/fault.js";
import { accessToEngine, accessToExternal, accessToFormingCluster, type EngineAccess } from "../nats-server/access.js";
import { type Engine, type EngineOptions, startEngine } from "../nats-server/nats-server.js";
import { tlsFilesOf } from "../nats-server/tls.js";
import type { Log } from "../platform/log.js";
import type { DataDir } from "./data-dir.js";
import type { StartOptions } from "./options.js";
import { natsEnvironmentOf } from "./resource-plan.js";

export interface ClusterWatcher {
  /** Reports start-up progress. */
  onProgress?(step: string): void;
  /** Reports an event for the operator, such as a crash or a restart. */
  onNotice?(notice: string): void;
  /** Reports an unrecoverable failure. */
  onFailed?(why: string): void;
  /** Return true to cancel the start, which then stops waiting and fails. */
  isCancelled?(): boolean;
}

/** `onBegun` is called once the servers are spawned, before they are ready. */
export async function openServers(
  options: StartOptions,
  dataDir: DataDir,
  log: Log,
  watcher: ClusterWatcher,
  onBegun: () => void,
): Promise<Result<EngineAccess>> {
  if (options.nats !== undefined) {
    const tls = await tlsFilesOf(options);
    if (!tls.ok) return tls;
    onBegun();
    watcher.onNotice?.(
      "durability is not checked: to survive a power loss, the NATS servers need sync_interval: always",
    );
    const isCancelled = (): boolean => watcher.isCancelled?.() ?? false;
    const join = options.machine === undefined ? accessToExternal : accessToFormingCluster;
    return join({ url: options.nats, creds: options.creds, tls: tls.value, copies: options.streamCopies, isCancelled });
  }
  const engine = await startManagedServers(options, dataDir, log, watcher, {
    // Spawning is much slower from a process with many threads, so the servers go first.
    onBegun,
  });
  return engine.ok ? ok(accessToEngine(engine.value)) : engine;
}

export async function startManagedServers(
  options: StartOptions,
  { path, facts }: DataDir,
  log: Log,
  watcher: ClusterWatcher,
  more: Pick<EngineOptions, "onBegun" | "isReceiving">,
): Promise<Result<Engine>> {
  const tls = await tlsFilesOf(options);
  if (!tls.ok) return tls;
  return startEngine({
    dataDir: path,
    layout: facts.layout,
    ...(options.port === undefined ? {} : { port: options.port }),
    servers: facts.natsServers,
    environment: natsEnvironmentOf(options, facts.natsServers),
    durability: options.durability,
    ...(options.natsServer === undefined ? {} : { binary: options.natsServer }),
    seats: options.users,
    ...(tls.value === undefined ? {} : { tls: tls.value }),
    ...(options.natsAdvertise.length === 0 ? {} : { advertise: options.natsAdvertise }),
    ...(options.routeAdvertise.length === 0 ? {} : { routeAdvertise: options.routeAdvertise }),
    log(level, event, fields) {
      log(level, event, fields);
      const notice = engineNotice(event, fields);
      if (notice !== undefined) watcher.onNotice?.(notice);
    },
    onFailed: (why) => watcher.onFailed?.(why),
    ...more,
  });
}

function engineNotice(event: string, fields: Readonly<Record<string, unknown>> = {}): string | undefined {
  if (event === "defaultPortTaken") return `port ${fields.port} is taken; using another one`;
  if (event === "natsServerDied") return `nats-server ${fields.server} ${fields.how}; restarting it`;
  if (event === "diskShort")
    return `the disk of ${fields.dataDir} has ${fields.freeMiB} MiB left: writes will fail unless you free some space`;
  if (event === "diskHasRoom") return `the disk of ${fields.dataDir} has free space again`;
  if (event === "natsServerRestarted") return `nats-server ${fields.server} has restarted`;
  if (event === "staleServerEnded") return "stopped a nats-server left over from an earlier run";
  return undefined;
}
