// One PostgreSQL server with the limits of one node. It syncs its log before it replies, and has no standby.

import { NodeLimiter } from "../live/node-limits.js";
import { runProgram } from "../live/processes.js";
import { documentTable, postgresHost, postgresProgram, startPostgres } from "../load/peers/postgres.js";
import { gets } from "../load/workloads.js";
import { indexed, type Open, tables } from "./subject.js";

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
  };
};
