// Sends the generator's requests to PostgreSQL as prepared statements. Like Foreshard's library, it combines the gets
// of one turn of the event loop; otherwise the peak would measure the driver. Each put is its own transaction.

import { Pool } from "pg";
import type { Doc } from "../dataset.js";
import type { Caller, PeerAddress } from "./peer.js";
import { postgresHost, postgresUser } from "./postgres.js";

interface Batch {
  readonly keys: string[];
  readonly found: Promise<ReadonlyMap<string, Doc>>;
}

export const poolSize = 32;
export const maxBatch = 32;

export function postgresCaller({ port, password, table }: Extract<PeerAddress, { kind: "postgres" }>): Caller {
  const server = { host: postgresHost, port, user: postgresUser, password, database: "postgres" };
  // Idle connections stay open, because the CPU time of a backend is lost when it exits.
  const pool = new Pool({ ...server, max: poolSize, idleTimeoutMillis: 0 });
  const selectOne = { name: "get", text: `select key, doc from ${table} where key = $1` };
  const selectMany = { name: "getMany", text: `select key, doc from ${table} where key = any($1)` };
  const upsert = `insert into ${table} values ($1, $2) on conflict (key) do update set doc = excluded.doc`;
  let open: Batch | undefined;

  async function read(keys: readonly string[]): Promise<ReadonlyMap<string, Doc>> {
    await new Promise((resolve) => process.nextTick(resolve));
    if (open?.keys === keys) open = undefined;
    const query = keys.length === 1 ? { ...selectOne, values: [keys[0]] } : { ...selectMany, values: [keys] };
    const { rows } = await pool.query<{ key: string; doc: Doc }, unknown[]>(query);
    return new Map(rows.map(({ key, doc }) => [key, doc]));
  }
  return {
    get(key) {
      if (open === undefined || open.keys.length === maxBatch) {
        const keys: string[] = [];
        open = { keys, found: read(keys) };
      }
      open.keys.push(key);
      return open.found.then((found) => found.get(key));
    },
    put: (key, doc) => pool.query({ name: "put", text: upsert, values: [key, doc] }),
    close: () => pool.end(),
  };
}
