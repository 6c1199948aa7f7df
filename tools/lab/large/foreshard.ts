// Three limited nodes, to which the autoscaler may add a fourth. NATS and the other hosts have no limits.

import { join } from "node:path";
import type { Client } from "../../../cluster/client/index.js";
import { allocatedBytes } from "../live/disk-usage.js";
import { Heartbeats } from "../live/heartbeats.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import { cpuMsBetween, endedChildrenCpuMs, mainThreadFaultsOf } from "../live/processes.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { probedKeys, probes } from "../load/workloads.js";
import { indexed, type Open, restoredTable, type Subject, tables } from "./subject.js";

export interface Foreshard extends Subject {
  readonly cluster: TrialCluster;
  readonly client: Client;
  cpuMsOf(work: () => Promise<unknown>): Promise<number>;
  nodePids(): Promise<readonly number[]>;
  /** The size of each node's rows, by its name. */
  rowBytes(): ReadonlyMap<string, number>;
  setNodeRange(minNodes: number, maxNodes: number): Promise<unknown>;
}

const servers = 3;
const deadlineMs = 60_000;

export const openForeshard: Open<Foreshard> = async (cleanup, options, restore) => {
  const more = options.start.match(/\S+/g) ?? [];
  const cluster = await TrialCluster.prepare(cleanup, {
    nodes: `${servers}..${servers + 1}`,
    natsServers: options.natsServers,
    more,
    ...nodeLimitsOf(options),
  });
  const { dataDir, limiter } = cluster;
  if (limiter === undefined) throw new Error("the nodes have no limits");
  await restore?.(dataDir);
  await cluster.start();
  const client = await cluster.client(cleanup);
  const { admin } = client;
  const heartbeats = await Heartbeats.watch(cleanup, cluster);
  const index = (field: string) =>
    admin.createIndex({ table: tables.large, name: `by-${field.toLowerCase()}`, fields: field });
  const setNodeRange = (minNodes: number, maxNodes: number) => admin.setPolicy({ scaling: { minNodes, maxNodes } });
  const nodePids = async () => (await cluster.parts()).flatMap(({ name, pid }) => (/^n\d+$/.test(name) ? pid : []));
  await setNodeRange(servers, servers);
  if (restore === undefined) {
    for (const name of Object.values(tables)) await admin.createTable({ name, deadlineMs });
    await index(indexed.first);
  }
  return {
    ...{ cluster, client, dataDir, limiter, servers, nodePids, setNodeRange },
    // Single gets of whole rows would exhaust a small machine's CPU first.
    flood: { workload: probes, keys: probedKeys },
    addressOf: async (table) => ({ kind: "library", login: cluster.login, table }),
    lineOf: (id, doc) => JSON.stringify({ id, ...doc }),
    async empty() {
      await admin.dropTable(tables.large, { force: true });
      await admin.createTable({ name: tables.large, deadlineMs });
      await index(indexed.first);
    },
    bulkLoad: (file) => cluster.command("import", tables.large, file, "--key", "id", "--drop-key"),
    storedBytes: async () => (await allocatedBytes(join(dataDir, "nodes"))) / servers,
    async sumOfTotals() {
      const aggregates = [{ fn: "sum", field: "total", as: "sum" }] as const;
      return Number((await client.table(tables.large).aggregate({ aggregates })).groups[0]?.sum);
    },
    buildIndex: () => index(indexed.later),
    backUp: (folder) => cluster.command("backup", "--out", folder, "--tables", tables.large),
    restore: (folder) => cluster.command("restore", "--from", folder, "--as", `${tables.large}=${restoredTable}`),
    async dropRestored() {
      const rows = await client.table(restoredTable).count();
      await admin.dropTable(restoredTable, { force: true });
      return rows;
    },
    async cpuMsOf(work) {
      const [processes, commandsMs] = [await cluster.family(), endedChildrenCpuMs()];
      await work();
      return cpuMsBetween(processes, await cluster.family()) + endedChildrenCpuMs() - commandsMs;
    },
    stop: () => cluster.stop(),
    rowBytes: () => new Map([...heartbeats.disks].map(([node, { space }]) => [node, space?.rowBytes ?? 0])),
    loopFaults: async () => new Map((await nodePids()).map((pid) => [pid, mainThreadFaultsOf(pid)])),
    checkLeases: () => heartbeats.checkLeases(client),
  };
};
