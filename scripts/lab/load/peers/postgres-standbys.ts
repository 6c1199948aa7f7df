// Benchmark adapter for PostgreSQL with two standbys. A commit waits until the primary and one standby have synced it.

import { randomUUID } from "node:crypto";
import { Pool } from "pg";
import { until } from "../../../../cluster/nats-server/until.js";
import { type Cleanup, createCleanup } from "../../live/cleanup.js";
import { processTreeOf } from "../../live/processes.js";
import { type Caller, type Peer, type PeerAddress, pointCaller, pointwise, type RunningPeer } from "./peer.js";
import { postgresMissing, postgresUser, startPostgres } from "./postgres.js";

const host = "127.0.0.1";
const poolSize = 32;
const readyMs = 30_000;
const settings = [
  `listen_addresses=${host}`,
  "fsync=on",
  "synchronous_commit=on",
  "synchronous_standby_names=ANY 1 (*)",
  // Otherwise the checkpoint for the second standby can remove WAL that the first still needs.
  "wal_keep_size=256MB",
];
const select = "select doc from docs where key = $1";
const upsert = "insert into docs values ($1, $2) on conflict (key) do update set doc = excluded.doc";

export function postgresPeer(name: string): Peer {
  const says = `jsonb, prepared statements, ${poolSize} connections, two standbys with ANY 1`;
  return { name, says, offers: pointwise, missing: postgresMissing, start };
}

async function start(parent: Cleanup): Promise<RunningPeer> {
  const cleanup = createCleanup();
  parent.later(cleanup.all);
  const primary = await startPostgres(cleanup, { settings });
  const servers = [primary];
  while (servers.length < 3) servers.push(await startPostgres(cleanup, { standbyOf: primary }));
  const inQuorum = "select count(*) from pg_stat_replication where state = 'streaming' and sync_state = 'quorum'";
  if (!(await until(async () => Number(await primary.ask(inQuorum)) === 2, readyMs, 100)))
    throw new Error(`the PostgreSQL standbys were not synchronous within ${readyMs / 1000} s`);
  const password = randomUUID();
  await primary.ask(`alter role ${postgresUser} password '${password}'`);
  await primary.ask("create table docs (key text primary key, doc jsonb not null)");
  return {
    address: { kind: "postgres", port: primary.port, password },
    family: async () => (await Promise.all(servers.map(({ pid }) => processTreeOf(pid)))).flat(),
    stop: cleanup.all,
  };
}

export function postgresCaller({ port, password }: Extract<PeerAddress, { kind: "postgres" }>): Caller {
  // Idle connections stay open, because the CPU time of a backend is lost when it exits.
  const pool = new Pool({
    host,
    port,
    user: postgresUser,
    password,
    database: "postgres",
    max: poolSize,
    idleTimeoutMillis: 0,
  });
  return pointCaller({
    async get(key) {
      const { rows } = await pool.query<{ doc: { value: string } }>({ name: "get", text: select, values: [key] });
      return rows[0]?.doc.value;
    },
    put: (key, value) => pool.query({ name: "put", text: upsert, values: [key, { value }] }),
    close: () => pool.end(),
  });
}
