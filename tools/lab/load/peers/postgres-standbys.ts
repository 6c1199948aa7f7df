// Benchmark adapter for PostgreSQL with two standbys. A commit waits until the primary and one standby have synced it.

import { Pool } from "pg";
import { until } from "../../../../cluster/nats-server/until.js";
import { type Cleanup, createCleanup } from "../../live/cleanup.js";
import { processTreeOf } from "../../live/processes.js";
import type { Doc } from "../dataset.js";
import { batchingCaller, maxBatch } from "./batches.js";
import type { Caller, Peer, PeerAddress, RunningPeer } from "./peer.js";
import { documentTable, postgresHost, postgresMissing, postgresUser, startPostgres } from "./postgres.js";

const readyMs = 30_000;
/** A standby must allow as many connections as its primary. */
const common = ["max_connections=1000"];
const settings = [
  ...common,
  `listen_addresses=${postgresHost}`,
  "fsync=on",
  "synchronous_commit=on",
  "synchronous_standby_names=ANY 1 (*)",
  // Otherwise the checkpoint for the second standby can remove WAL that the first still needs.
  "wal_keep_size=256MB",
];

export function postgresPeer(name: string): Peer {
  const says = `jsonb, prepared statements, batches of up to ${maxBatch}, ${poolSize} connections, two standbys with ANY 1`;
  return { name, says, missing: postgresMissing, start };
}

async function start(parent: Cleanup): Promise<RunningPeer> {
  const cleanup = createCleanup();
  parent.later(cleanup.all);
  const primary = await startPostgres(cleanup, { settings });
  const servers = [primary];
  while (servers.length < 3) servers.push(await startPostgres(cleanup, { settings: common, standbyOf: primary }));
  const inQuorum = "select count(*) from pg_stat_replication where state = 'streaming' and sync_state = 'quorum'";
  if (!(await until(async () => Number(await primary.ask(inQuorum)) === 2, readyMs, 100)))
    throw new Error(`the PostgreSQL standbys were not synchronous within ${readyMs / 1000} s`);
  return {
    address: await documentTable(primary, "docs"),
    family: async () => (await Promise.all(servers.map(({ pid }) => processTreeOf(pid)))).flat(),
    stop: cleanup.all,
  };
}

const poolSize = 32;

/** Sends the generator's requests to PostgreSQL as prepared statements. Each batch of puts is one transaction. */
export function postgresCaller({ port, password, table }: Extract<PeerAddress, { kind: "postgres" }>): Caller {
  const server = { host: postgresHost, port, user: postgresUser, password, database: "postgres" };
  // Idle connections stay open, because the CPU time of a backend is lost when it exits.
  const pool = new Pool({ ...server, max: poolSize, idleTimeoutMillis: 0 });
  const selectOne = { name: "get", text: `select key, doc from ${table} where key = $1` };
  const selectMany = { name: "getMany", text: `select key, doc from ${table} where key = any($1)` };
  const upsert = (rows: string): string =>
    `insert into ${table} ${rows} on conflict (key) do update set doc = excluded.doc`;
  const upsertOne = { name: "put", text: upsert("values ($1, $2)") };
  const upsertMany = { name: "putMany", text: upsert("select r->>0, r->1 from jsonb_array_elements($1) r") };
  return batchingCaller({
    async read(keys) {
      const query = keys.length === 1 ? { ...selectOne, values: [keys[0]] } : { ...selectMany, values: [keys] };
      const { rows } = await pool.query<{ key: string; doc: Doc }, unknown[]>(query);
      return new Map(rows.map(({ key, doc }) => [key, doc]));
    },
    write: (rows) =>
      pool.query<never, unknown[]>(
        rows.length === 1 ? { ...upsertOne, values: rows.flat() } : { ...upsertMany, values: [JSON.stringify(rows)] },
      ),
    close: () => pool.end(),
  });
}
