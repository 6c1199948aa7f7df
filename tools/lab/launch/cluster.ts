// Starts the cluster of a launch and fills its table.

import { randomBytes } from "node:crypto";
import type { Client, Key } from "../../../cluster/client/index.js";
import { streams } from "../../../src/base/names/subjects.js";
import { transfer } from "../large/subject.js";
import type { Cleanup } from "../live/cleanup.js";
import { withStreams } from "../live/nats-admin.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { type Doc, datasetOf } from "../load/dataset.js";
import { fill } from "../load/fill.js";
import { type Conditions, rowBytes, rowsOf, tableName, tenants } from "./conditions.js";

const setUpDeadlineMs = 60_000;

export interface LaunchCluster {
  readonly cluster: TrialCluster;
  readonly client: Client;
}

/** Converts a generated key, such as `t05/user0000000012`, to the table's. */
export function tableKey({ layout }: Conditions, key: string): Key {
  return layout === "range" ? key : [key.slice(0, key.indexOf("/")), Number(/\d+$/.exec(key)?.[0])];
}

/** Nodes with limits start on a copy of `loadedFolder`, with empty caches. */
export async function startLaunchCluster(
  cleanup: Cleanup,
  conditions: Conditions,
  loadedFolder?: string,
): Promise<LaunchCluster> {
  const { nodes, startOptions, limits, policy } = conditions;
  const cluster = await TrialCluster.prepare(cleanup, { ...limits, nodes, more: startOptions });
  if (loadedFolder !== undefined) await transfer("copy", loadedFolder, cluster.dataDir);
  await cluster.start();
  const client = await cluster.client(cleanup);
  if (loadedFolder === undefined) await load(client, conditions);
  else await client.admin.setPolicy({ splits: true });
  if (policy !== undefined) await client.admin.setPolicy(policy);
  return { cluster, client };
}

/** Loads the table without limits, and returns the stopped cluster's data folder. Each tenant still has one fragment. */
export async function loadFolder(cleanup: Cleanup, conditions: Conditions): Promise<string> {
  const cluster = await TrialCluster.run(cleanup, { nodes: conditions.nodes });
  const client = await cluster.client(cleanup);
  await client.admin.setPolicy({ splits: false });
  await load(client, conditions);
  await client.close();
  // The forecaster would take the import for the tenant's usual load.
  await withStreams(cluster, (manager) => manager.streams.purge(streams.load));
  await cluster.stop();
  return cluster.dataDir;
}

async function load(client: Client, conditions: Conditions): Promise<void> {
  const layouts = {
    range: {
      partitioning: "range",
      key: "string",
      tenantKey: "prefix:/",
      splitAt: tenants.slice(1).map((one) => `${one}/`),
    },
    hash: { key: { partition: "string", sort: "number" }, tenantKey: "partition" },
  } as const;
  await client.admin.createTable({ name: tableName, ...layouts[conditions.layout], deadlineMs: setUpDeadlineMs });
  for (const tenant of tenants) {
    const rows = rowsOf(conditions, tenant);
    const { keyOf } = datasetOf({ rows, documents: rowBytes, keyPrefix: `${tenant}/` });
    await fill(client.table<Doc>(tableName), {
      ...{ rows, rowBytes, fragments: 1, writers: 4 },
      keyOf: (row) => tableKey(conditions, keyOf(row)),
      // Random text, so that compression does not shrink the tenant to a fraction.
      docOf: () => ({ value: randomBytes(0.75 * rowBytes).toString("base64") }),
    });
  }
}
