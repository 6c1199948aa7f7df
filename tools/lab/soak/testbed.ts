// The long-lived parts of a soak run: the cluster, and a client with a table of fixed size.

import { join } from "node:path";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Cleanup } from "../live/cleanup.js";
import { evict, filesUnder } from "../live/disk-usage.js";
import { leaderNames } from "../live/locations.js";
import type { NamedProcess } from "../live/processes.js";
import { openQueryClient, type QueryClient } from "../live/query-client.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { Clients } from "../load/processes.js";

export interface Testbed {
  readonly cluster: TrialCluster;
  readonly db: Client;
  readonly queryClient: QueryClient;
  readonly steadyClient: Clients;
  /** One process of each kind, which is never killed, so that restarts cannot hide its leaks. */
  readonly survivors: readonly NamedProcess[];
}

export const permanentNodes: readonly string[] = ["n1", "n2", "n3", "n4"];
/** Large rows and few log streams make the log reach its retention limit within ten minutes. */
export const steady = { table: "steady", rows: 500, valueBytes: 8000, perSecond: 100 } as const;
const logGroups = 2;
const startMs = 60_000;

export async function openTestbed(cleanup: Cleanup): Promise<Testbed> {
  const cluster = await TrialCluster.run(cleanup, {
    nodes: `${permanentNodes.length}..${permanentNodes.length + 1}`,
    natsServers: 3,
    isolation: "processes",
    more: ["--routers", "2", "--log-groups", String(logGroups)],
    // V8 resizes a larger young generation by more than the growth that the check allows.
    inheritedOptions: ["--max-semi-space-size=4"],
    preloadedModule: new URL("collect-garbage.js", import.meta.url),
  });
  const db = await cluster.client(cleanup);
  const queryClient = await openQueryClient(cluster.login);
  cleanup.later(() => queryClient.close());
  await db.admin.createTable({ name: steady.table, fragments: 8, deadlineMs: startMs });
  const address = { kind: "library", login: cluster.login, table: steady.table } as const;
  const steadyClient = await Clients.start(cleanup, address, {
    rows: steady.rows,
    documents: steady.valueBytes,
    isVerified: true,
  });
  await steadyClient.load();
  const survivors = [
    { name: "supervisor", pid: cluster.pid },
    ...(await awaitProcesses(cluster, ["nats-0", "n1", "r1", "f1", ...(await leaderNames(queryClient))])),
    ...steadyClient.pids.map((pid) => ({ name: "client", pid })),
  ];
  return { cluster, db, queryClient, steadyClient, survivors };
}

/** Hosts and NATS servers, by name. */
export async function processesOf(cluster: TrialCluster): Promise<readonly NamedProcess[]> {
  return (await cluster.parts()).toSorted((a, b) => a.name.localeCompare(b.name));
}

async function awaitProcesses(cluster: TrialCluster, names: readonly string[]): Promise<readonly NamedProcess[]> {
  const running = async (): Promise<NamedProcess[]> =>
    (await processesOf(cluster)).filter(({ name }) => names.includes(name));
  if (!(await until(async () => (await running()).length === names.length, startMs, 500)))
    throw new Error(`not all of ${names.join(", ")} have started`);
  return running();
}

/**
 * Drops the nodes' stores from the page cache, so that a soak run covers uncached reads. A node's first such reads
 * start threads. If they came late in the run, that would look like a leak.
 */
export async function evictStores(dataDir: string): Promise<void> {
  const files = (await filesUnder(join(dataDir, "nodes"))).filter(({ path }) => /\.(sst|blob)$/.test(path));
  // A compaction or the removal of a node may have deleted the file.
  for (const { path } of files) await evict(path).catch(() => undefined);
}
