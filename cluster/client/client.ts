// The client object, built on any transport that can send a request.

import { Admin } from "./admin.js";
import type { Call, Fields } from "./call.js";
import { Cluster } from "./cluster.js";
import { checkTableName } from "./options.js";
import { createRowTurns } from "./row-turns.js";
import { Table } from "./table.js";
import type { Deadline, Key } from "./table-types.js";
import {
  type RangeCheck,
  runTransaction,
  type Transaction,
  type TransactionStep,
  type TransactOptions,
  transact,
} from "./transaction.js";
import type { TypedTable } from "./typed-table.js";

/** A connection to a cluster, with a built-in router. */
export interface Client {
  /** Returns a handle for a table. Its existence is checked only when it is used. */
  table<Doc extends object = Fields>(name: string): Table<Doc>;
  /** Returns a handle whose keys, paths, filters, patches and changes are checked by the compiler. */
  table<Doc extends object, K extends Key>(name: string): TypedTable<Doc, K>;
  /** Writes rows of any tables atomically. A failed step throws `CONFLICT`, `EXISTS` or `NOT_FOUND` and aborts all. */
  transact(ops: readonly (TransactionStep | RangeCheck)[], options?: TransactOptions): Promise<void>;
  /**
   * Runs a function as a transaction and returns its result. Its reads and writes take effect atomically at one
   * instant. After a conflict the function runs again, so it should have no side effects. It takes no `requestId`.
   */
  transact<T>(work: (tx: Transaction) => Promise<T> | T, options?: Deadline): Promise<T>;
  /** Administrative operations. */
  readonly admin: Admin;
  /** Information about the cluster. */
  readonly cluster: Cluster;
  /**
   * Closes the connection. Writes in flight fail with `UNKNOWN_OUTCOME` and their `requestId`, and unsent requests with
   * `UNAVAILABLE`, so await important calls first. May be called more than once.
   */
  close(): Promise<void>;
  /** The same as `close`: `await using db = await connect(url)`. */
  [Symbol.asyncDispose](): Promise<void>;
}

export function createClient(call: Call, close: () => Promise<void>): Client {
  const turns = createRowTurns();
  return {
    table<Doc extends object>(table: string): Table<Doc> & TypedTable<Doc, Key> {
      checkTableName(table);
      return new Table<Doc>(call, table) as Table<Doc> & TypedTable<Doc, Key>;
    },
    transact<T>(
      work: readonly (TransactionStep | RangeCheck)[] | ((tx: Transaction) => Promise<T> | T),
      options = {},
    ): Promise<T> {
      if (typeof work === "function") return runTransaction(call, work, options, turns);
      return transact(call, work, options) as Promise<T>;
    },
    admin: new Admin(call),
    cluster: new Cluster(call),
    close,
    [Symbol.asyncDispose]: close,
  };
}
