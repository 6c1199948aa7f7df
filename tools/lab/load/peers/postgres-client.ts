// Sends the generator's requests to PostgreSQL as prepared statements. Each batch of puts is one transaction.

import { Pool } from "pg";
import type { Doc } from "../dataset.js";
import { batchingCaller } from "./batches.js";
import type { Caller, PeerAddress } from "./peer.js";
import { postgresHost, postgresUser } from "./postgres.js";

export const poolSize = 32;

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
