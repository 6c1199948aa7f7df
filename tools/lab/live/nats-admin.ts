// Administers a test cluster's NATS servers directly, using the credentials in its data folder.

import { open, readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { connect, type JetStreamManager, type NatsConnection, type StreamInfo } from "nats";
import * as z from "zod";
import { loopback, type ServerSpec } from "../../../cluster/nats-server/config.js";
import { type Credentials, loadCredentials } from "../../../cluster/nats-server/credentials.js";
import { transferLeadership } from "../../../cluster/nats-server/leadership.js";
import { until } from "../../../cluster/nats-server/until.js";
import { streams } from "../../../src/base/names/subjects.js";
import type { TrialCluster } from "./trial-cluster.js";

const logPrefix = streams.log(0).slice(0, -1);
const electionLimitMs = 30_000;
const connectionList = z.object({
  connections: z.array(z.object({ name: z.string().default(""), out_bytes: z.number() })),
});
const serverConfig = z.object({ server_name: z.string(), listen: z.string(), http: z.string() });

async function credentialsOf(cluster: TrialCluster): Promise<Credentials> {
  const found = await loadCredentials(cluster.dataDir);
  if (!found.ok) throw new Error(found.fault.message);
  return found.value;
}

/** Runs `work` with a JetStream manager, as the cluster's internal user. */
export async function withStreams<T>(
  cluster: TrialCluster,
  work: (manager: JetStreamManager) => Promise<T>,
): Promise<T> {
  const nats = await connectCore(cluster);
  try {
    return await work(await nats.jetstreamManager({ timeout: 5_000 }));
  } finally {
    await nats.close();
  }
}

export async function streamInfos(manager: JetStreamManager): Promise<readonly StreamInfo[]> {
  const infos: StreamInfo[] = [];
  for await (const info of manager.streams.list()) infos.push(info);
  return infos;
}

export function isLog(stream: string): boolean {
  return stream.startsWith(logPrefix);
}

/** The server that leads the most streams, as `nats-1`. After a crash, JetStream's API may recover later than the logs. */
export async function busiestServer(cluster: TrialCluster): Promise<string> {
  let infos: readonly StreamInfo[] = [];
  await until(
    async () => {
      infos = await withStreams(cluster, streamInfos).catch(() => []);
      return infos.length > 0;
    },
    electionLimitMs,
    250,
  );
  const counts = new Map<string, number>();
  for (const { cluster: group } of infos)
    if (group?.leader !== undefined) counts.set(group.leader, (counts.get(group.leader) ?? 0) + 1);
  const [busiest] = [...counts].sort(([, a], [, b]) => b - a);
  if (busiest === undefined) throw new Error("JetStream lists no stream with a leader");
  return busiest[0];
}

/** Transfers leadership away from `server`, as the engine does before stopping it. */
export async function handOver(cluster: TrialCluster, server: string): Promise<void> {
  const { natsServers } = cluster.ready;
  const servers = natsServers.map(({ port }) => `${loopback}:${port}`);
  await transferLeadership(await specOf(cluster, server), servers, await credentialsOf(cluster));
}

/** The block files of a stream on one server (by its index), largest first. */
export async function blockFiles(cluster: TrialCluster, stream: string, server = 0): Promise<readonly string[]> {
  const folder = join(
    cluster.dataDir,
    "nats",
    String(server),
    "jetstream",
    "jetstream",
    "CORE",
    "streams",
    stream,
    "msgs",
  );
  const names = (await readdir(folder)).filter((name) => name.endsWith(".blk"));
  const sized = await Promise.all(names.map(async (name) => ({ name, bytes: (await stat(join(folder, name))).size })));
  return sized.sort((a, b) => b.bytes - a.bytes).map(({ name }) => join(folder, name));
}

export async function connectCore(cluster: TrialCluster): Promise<NatsConnection> {
  const { user, pass, inboxPrefix } = (await credentialsOf(cluster)).core;
  const servers = cluster.ready.natsServers.map(({ port }) => `${loopback}:${port}`);
  return connect({ servers, user, pass, inboxPrefix, name: "foreshard-trial-operator" });
}

export async function specOf(cluster: TrialCluster, server: string): Promise<ServerSpec> {
  const folder = join(cluster.dataDir, "nats", server.replace("nats-", ""));
  const { server_name, listen, http } = serverConfig.parse(
    JSON.parse(await readFile(join(folder, "nats-server.conf"), "utf8")),
  );
  const credentials = await credentialsOf(cluster);
  const ports = { port: portOf(listen), monitorPort: portOf(http) };
  const accounts = { credentials, seats: [], streamImports: "all" } as const;
  return { name: server_name, ...ports, ...accounts, folder, durability: "always", maxFileBytes: 0 };
}

/** The payload bytes that the first server has delivered to the connections with a matching name. */
export async function deliveredBytes(cluster: TrialCluster, names: RegExp): Promise<number> {
  const { monitorPort } = await specOf(cluster, "nats-0");
  const { connections } = connectionList.parse(await (await fetch(`http://${loopback}:${monitorPort}/connz`)).json());
  const matching = connections.filter(({ name }) => names.test(name));
  if (matching.length === 0) throw new Error(`no connection to NATS has a name like ${names}`);
  return matching.reduce((sum, connection) => sum + connection.out_bytes, 0);
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

/** The largest log stream, or undefined if all are empty. */
export async function fullestLog(cluster: TrialCluster): Promise<string | undefined> {
  const infos = await withStreams(cluster, streamInfos);
  const logs = infos.filter(({ config, state }) => isLog(config.name) && state.messages > 0);
  return logs.sort((a, b) => b.state.bytes - a.state.bytes)[0]?.config.name;
}

/** Flips the given bit at each byte offset. */
export async function flipBits(path: string, places: readonly number[], bit: number): Promise<void> {
  const file = await open(path, "r+");
  try {
    for (const at of places) {
      const { buffer } = await file.read(Buffer.alloc(1), 0, 1, at);
      await file.write(Buffer.from([(buffer[0] ?? 0) ^ (1 << (bit & 7))]), 0, 1, at);
    }
    await file.sync();
  } finally {
    await file.close();
  }
}
