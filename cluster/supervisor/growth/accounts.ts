// Connects to the accounts that have streams, as users that may copy them.

import type { Result } from "../../../src/base/kernel/fault.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { loadCredentials } from "../../nats-server/credentials.js";
import { replicateStreams } from "../../nats-server/stream-transfer.js";
import { FaultError } from "../../platform/fault-error.js";
import { type Connection, openConnection } from "../../runtime/connection.js";
import type { NatsAddress } from "../../runtime/nats-address.js";

export interface Accounts {
  /** The cluster's own streams. */
  readonly core: Connection;
  /** Published changes. */
  readonly changes: Connection;
}

export interface AccountSource {
  readonly dataDir: string;
  readonly access: EngineAccess;
  /** Replaces the servers of `access`. */
  readonly servers?: readonly string[];
  /** Closes the connections early. */
  readonly signal?: AbortSignal;
}

export async function withAccounts<T>(source: AccountSource, work: (accounts: Accounts) => Promise<T>): Promise<T> {
  const { dataDir, access, servers = access.publisher.servers, signal } = source;
  const opened: Connection[] = [];
  const close = () => Promise.all(opened.map((connection) => connection.close()));
  async function open(login: Partial<NatsAddress>): Promise<Connection> {
    const address = { ...access.publisher, ...login, servers };
    const options = { address, name: "foreshard-growth", waitOnFirstConnect: false, retryTimeoutsMs: 5000 };
    const connection = unwrap(await openConnection(options));
    opened.push(connection);
    signal?.throwIfAborted();
    return connection;
  }
  signal?.addEventListener("abort", close);
  try {
    return await work({ core: await open(unwrap(await loadCredentials(dataDir)).core), changes: await open({}) });
  } finally {
    signal?.removeEventListener("abort", close);
    await close();
  }
}

export async function replicateAll({ core, changes }: Accounts): Promise<void> {
  await replicateStreams(changes);
  await replicateStreams(core);
}

export function unwrap<T>(result: Result<T>): T {
  if (result.ok) return result.value;
  throw new FaultError(result.fault);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
