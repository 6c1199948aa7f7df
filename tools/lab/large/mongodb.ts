// One MongoDB server with the limits of one node. It syncs its journal before it replies, and has no secondary.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { NodeLimiter } from "../live/node-limits.js";
import { runProgram } from "../live/processes.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { connectMongo, mongoDatabase, mongodArguments, mongoMissing, mongoUrl } from "../load/peers/mongodb.js";
import { startServers } from "../load/peers/server.js";
import { gets } from "../load/workloads.js";
import { indexed, type Open, tables } from "./subject.js";

export function mongoOrToolsMissing(): Promise<string | undefined> {
  return mongoMissing(["mongod", "mongoimport", "mongodump"]);
}

export const openMongo: Open = async (cleanup, options, restore) => {
  const limiter = new NodeLimiter(cleanup, 1, options);
  const dataDir = join(await temporaryFolder(cleanup), "data");
  await (restore?.(dataDir) ?? mkdir(dataDir));
  // MongoDB's own default, which it would otherwise derive from the machine's memory.
  const cacheGiB = Math.max(0.25, (options.nodeMemory / 1024 - 1) / 2);
  const server = await startServers(
    cleanup,
    "mongod",
    1,
    ({ port }) => [...mongodArguments({ folder: dataDir, port }), "--wiredTigerCacheSizeGB", String(cacheGiB)],
    ({ port }) => port,
    (pid) => limiter.groups.add("n1", pid),
  );
  limiter.limitCpu();
  const port = server.address;
  const client = await connectMongo(port);
  cleanup.later(() => client.close());
  const orders = client.db(mongoDatabase).collection(tables.large);
  const checkpoint = () => client.db("admin").command({ fsync: 1 });
  const index = (field: string) => orders.createIndex({ [field]: 1 });
  const runTool = (program: string, ...args: string[]) =>
    runProgram(cleanup, program, ["--uri", mongoUrl(port), "--db", mongoDatabase, "-c", tables.large, ...args]);
  if (restore === undefined) await index(indexed.first);
  return {
    dataDir,
    limiter,
    servers: 1,
    // Unused keys would be answered from the index of `_id`, which fits in memory.
    flood: { workload: gets, keys: 1 },
    addressOf: async (table) => ({ kind: "mongodb", port, table }),
    lineOf: (_id, doc) => JSON.stringify({ _id, ...doc }),
    bulkLoad: (file) =>
      runTool("mongoimport", "--file", file, "--numInsertionWorkers", "4", "--writeConcern", "{w: 1, j: true}"),
    async storedBytes() {
      await checkpoint();
      return (await orders.aggregate([{ $collStats: { storageStats: {} } }]).next())?.storageStats.totalSize;
    },
    sumOfTotals: async () => (await orders.aggregate([{ $group: { _id: null, sum: { $sum: "$total" } } }]).next())?.sum,
    buildIndex: () => index(indexed.later),
    backUp: (folder) => runTool("mongodump", "--gzip", "--out", folder),
    stop: () => checkpoint().then(server.stop),
  };
};
