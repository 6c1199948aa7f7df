// Runs a cluster inside an application. One call starts it, and `stop` releases everything it created.
// - A failed start throws and leaves no process, lock or temporary folder behind.
// - Server code is imported on the first start, so applications that only connect do not load it.

import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ConnectOptions } from "../client/address.js";
import { type Client, connect } from "../client/index.js";
import { FaultError } from "../platform/fault-error.js";
import type { RunningCluster } from "../supervisor/running.js";
import type { EmbeddedOptions } from "./options.js";

/** A running cluster inside this program. */
export interface EmbeddedCluster {
  /** `nats://user:password@127.0.0.1:port`, for `connect` or any NATS client. This user has all permissions. */
  readonly url: string;
  /** URL of the dashboard, or undefined if it is disabled. */
  readonly pageUrl: string | undefined;
  /** Absolute path of the data folder. */
  readonly dataDir: string;
  /** Names of the nodes: `n1`, `n2`, … */
  readonly nodes: readonly string[];
  /** Connects as the given user, or by default as the user in `url`. `stop` closes the client. */
  connect(as?: Pick<ConnectOptions, "user" | "pass" | "name" | "deadlineMs">): Promise<Client>;
  /** Simulates a crash of a node, which then restarts automatically. Returns false if there is no such node. */
  kill(node: string): boolean;
  /** Stops the cluster and removes its temporary folder. May be called more than once. */
  stop(): Promise<void>;
  /** The same as `stop`: `await using cluster = await startCluster()`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a local cluster: a NATS server, nodes, a router and a control process. Resolves once it serves queries.
 *
 * @throws FaultError `CONFIG` for an invalid option, `DATA_DIR` or `ALREADY_RUNNING` for an unusable folder, `ENGINE`
 * if nats-server is missing, `UNAVAILABLE` if start-up takes over a minute. A failed start leaves nothing behind.
 */
export async function startCluster(options: EmbeddedOptions = {}): Promise<EmbeddedCluster> {
  const [boot, { startOptionsOf }] = await Promise.all([
    import("../supervisor/cluster.js"),
    import("./start-options.js"),
  ]);
  const folder = options.dataDir === undefined ? await temporaryFolder() : undefined;
  try {
    const chosen = startOptionsOf(options, folder?.path);
    if (!chosen.ok) throw new FaultError(chosen.fault);
    const { onNotice } = options;
    const started = await boot.startCluster(
      chosen.value,
      onNotice === undefined ? {} : { onNotice, onFailed: onNotice },
    );
    if (!started.ok) throw new FaultError(started.fault);
    return embeddedOf(started.value, folder);
  } catch (error) {
    await folder?.remove();
    throw error;
  }
}

function embeddedOf(cluster: RunningCluster, folder: TemporaryFolder | undefined): EmbeddedCluster {
  const clients = new Set<Client>();
  let ended: Promise<void> | undefined;
  const end = async (): Promise<void> => {
    await Promise.all([...clients].map((client) => client.close()));
    await cluster.stop();
    await folder?.remove();
  };
  const stop = (): Promise<void> => {
    ended ??= end();
    return ended;
  };
  return {
    url: cluster.natsUrl,
    pageUrl: cluster.pageUrl,
    dataDir: cluster.dataDir,
    nodes: cluster.nodes().map(({ id }) => id),
    async connect(as = {}) {
      const client = await connect({ ...as, servers: cluster.natsUrl });
      clients.add(client);
      return client;
    },
    kill: (node) => cluster.kill(node),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

interface TemporaryFolder {
  readonly path: string;
  remove(): Promise<void>;
}

/** The folder is removed even if the process exits without stopping the cluster. */
async function temporaryFolder(): Promise<TemporaryFolder> {
  const path = await mkdtemp(join(tmpdir(), "foreshard-embedded-"));
  const atExit = (): void => rmSync(path, { recursive: true, force: true });
  process.once("exit", atExit);
  // The exit handler does not run when a signal kills the process.
  const { removeOnExit } = await import("../nats-server/guard.js");
  const cancelRemoval = removeOnExit(path);
  return {
    path,
    async remove() {
      process.off("exit", atExit);
      cancelRemoval();
      await rm(path, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
    },
  };
}
