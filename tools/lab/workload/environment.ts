// What the combined workload needs from the cluster under test, simulated or real.

import type { Call } from "../../../cluster/client/call.js";
import type { AddUserOptions, Client, Key } from "../../../cluster/client/index.js";
import type { Doc } from "./model.js";

export interface Session {
  readonly client: Client;
  /** Ends the client as abruptly as the environment allows. */
  exit(): Promise<void>;
}

export interface TenantSession extends Session {
  /** The id of its credential. */
  readonly id: string;
}

export interface FeedEntry {
  readonly key: Key;
  readonly version: number;
  readonly doc: Doc | null;
}

export interface Environment {
  /** Max difference between this process's clock and the cluster's. */
  readonly skewMs: number;
  /** How long a request can stay in a frozen process or a broken link and still be executed. */
  readonly maxDelayMs: number;
  /** Mean pause between two requests of a caller. */
  readonly thinkMs: number;
  /** Mean pause between two actions of an operator. */
  readonly operatorMs: number;
  /** The nodes that the operator may drain, if an autoscaler adds and removes others. */
  readonly permanentNodes?: readonly string[];
  /** Max size of a transaction. */
  readonly batchBytes: number;
  /** Faults may remove log records, so a change feed may end with `TRIMMED`. */
  readonly losesLog: boolean;
  /** Tables beside the workload's that are filled with files, which leaves them a gap in a continuous backup. */
  readonly loadedTables?: RegExp;
  /** Sends one plain NATS request with operator permissions. */
  readonly request: Call;
  addUser(user: AddUserOptions): Promise<void>;
  /** Opens a client. `library` routes requests itself; `plain` sends each request once to the cluster's routers. */
  connect(kind: "library" | "plain", user?: string): Promise<Session>;
  /** Issues a tenant credential, and opens the client library with it. */
  connectTenant(tenant: string, ttlMs?: number): Promise<TenantSession>;
  backup(name: string, tables: readonly string[], since: string | undefined): Promise<void>;
  /** Starts or resumes a continuous backup of all tables, which appends to `warnings`. `stop` throws if it has failed. */
  backUpContinuously(name: string, warnings: string[]): { stop(isAbrupt: boolean): Promise<void> };
  backupFolder(name: string): string;
  /** Checks the backup, then restores these tables under new names. */
  restore(name: string, newNames: ReadonlyMap<string, string>, atMs?: number): Promise<void>;
  /** Publishes a table's changes, and returns a function that reads the stream from its beginning. */
  publish(table: string): Promise<() => Promise<readonly FeedEntry[]>>;
  log(line: () => string): void;
}
