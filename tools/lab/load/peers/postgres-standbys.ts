// Benchmark adapter for PostgreSQL with two standbys. A commit waits until the primary and one standby have synced it.

import { until } from "../../../../cluster/nats-server/until.js";
import { type Cleanup, createCleanup } from "../../live/cleanup.js";
import { processTreeOf } from "../../live/processes.js";
import { maxBatch } from "./batches.js";
import type { Peer, RunningPeer } from "./peer.js";
import { documentTable, postgresHost, postgresMissing, startPostgres } from "./postgres.js";
import { poolSize } from "./postgres-client.js";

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
