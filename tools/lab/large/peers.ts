// The other stores in the benchmark of large tables. Each is one server with the limits of one node, and no replica.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { NodeLimiter } from "../live/node-limits.js";
import { runProgram } from "../live/processes.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { connectMongo, mongoDatabase, mongodArguments, mongoMissing, mongoUrl } from "../load/peers/mongodb.js";
import { documentTable, postgresHost, postgresProgram, startPostgres } from "../load/peers/postgres.js";
import { startServers } from "../load/peers/server.js";
import { gets } from "../load/workloads.js";
import { indexed, type Open, tables } from "./subject.js";

const restoredDatabase = "restored";

/** PostgreSQL syncs its log before it replies. */
export const openPostgres: Open = async (cleanup, options, restore) => {
  const limiter = new NodeLimiter(cleanup, 1, options);
  const buffersMiB = Math.ceil(options.nodeMemory / 4);
  const server = await startPostgres(cleanup, {
    settings: [`listen_addresses=${postgresHost}`, `shared_buffers=${buffersMiB}MB`, "max_wal_size=4GB"],
    restore,
    beforeStart: (pid) => limiter.groups.add("n1", pid),
  });
  limiter.limitCpu();
  const { ask, connection, dataDir, stop } = server;
  const index = (field: string) => ask(`create index concurrently on ${tables.large} ((doc->>'${field}'))`);
  await documentTable(server, tables.large);
  if (restore === undefined) await index(indexed.first);
  return {
    dataDir,
    limiter,
    servers: 1,
    stop,
    // Unused keys would be answered from the primary key's index, which fits in memory.
    flood: { workload: gets, keys: 1 },
    addressOf: (table) => documentTable(server, table),
    lineOf: (key, doc) => `${key}\t${JSON.stringify(doc)}`,
    empty: () => ask(`truncate ${tables.large}`),
    bulkLoad: (file) => ask(`\\copy ${tables.large} from '${file}'`),
    storedBytes: async () => Number(await ask(`select pg_total_relation_size('${tables.large}')`)),
    sumOfTotals: async () => Number(await ask(`select sum((doc->'total')::bigint) from ${tables.large}`)),
    buildIndex: () => index(indexed.later),
    backUp: (folder) =>
      runProgram(cleanup, postgresProgram("pg_dump"), [
        ...connection,
        "-Fd",
        "-Z1",
        "-t",
        tables.large,
        "-f",
        folder,
        "postgres",
      ]),
    async restore(folder) {
      await ask(`create database ${restoredDatabase}`);
      await runProgram(cleanup, postgresProgram("pg_restore"), [...connection, "-j2", "-d", restoredDatabase, folder]);
    },
    async dropRestored() {
      const count = ["-Atc", `select count(*) from ${tables.large}`, restoredDatabase];
      const rows = Number(await runProgram(cleanup, postgresProgram("psql"), [...connection, ...count]));
      await ask(`drop database ${restoredDatabase}`);
      return rows;
    },
  };
};

export function mongoOrToolsMissing(): Promise<string | undefined> {
  return mongoMissing(["mongod", "mongoimport", "mongodump", "mongorestore"]);
}

/** MongoDB syncs its journal before it replies. */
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
    empty: () => orders.drop().then(() => index(indexed.first)),
    bulkLoad: (file) =>
      runTool("mongoimport", "--file", file, "--numInsertionWorkers", "4", "--writeConcern", "{w: 1, j: true}"),
    async storedBytes() {
      await checkpoint();
      return (await orders.aggregate([{ $collStats: { storageStats: {} } }]).next())?.storageStats.totalSize;
    },
    sumOfTotals: async () => (await orders.aggregate([{ $group: { _id: null, sum: { $sum: "$total" } } }]).next())?.sum,
    buildIndex: () => index(indexed.later),
    backUp: (folder) => runTool("mongodump", "--gzip", "--out", folder),
    restore: (folder) =>
      runProgram(cleanup, "mongorestore", [
        ...["--uri", mongoUrl(port), "--gzip", "--writeConcern", "{w: 1, j: true}", "--dir", folder],
        ...["--nsFrom", `${mongoDatabase}.*`, "--nsTo", `${restoredDatabase}.*`],
      ]),
    async dropRestored() {
      const rows = await client.db(restoredDatabase).collection(tables.large).estimatedDocumentCount();
      await client.db(restoredDatabase).dropDatabase();
      return rows;
    },
    stop: () => checkpoint().then(server.stop),
  };
};
