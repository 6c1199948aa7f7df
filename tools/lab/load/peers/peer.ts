// Interfaces for starting and accessing a benchmarked system. Clients run in separate processes, which receive the
// address and open their own connections.

import type { Cleanup } from "../../live/cleanup.js";
import type { ProcessInfo } from "../../live/processes.js";
import type { Login } from "../../live/query-client.js";
import type { Doc } from "../dataset.js";

/** Connection details of a benchmarked system, sent to client processes as JSON. */
export type PeerAddress =
  | ForeshardAddress
  | { readonly kind: "postgres"; readonly port: number; readonly password: string; readonly table: string }
  | { readonly kind: "mongodb"; readonly port: number; readonly table: string }
  | { readonly kind: "etcd"; readonly port: number }
  | { readonly kind: "jetstream"; readonly url: string };

export const paths = ["library", "router"] as const;
export type Path = (typeof paths)[number];

export interface ForeshardAddress {
  readonly kind: Path;
  readonly login: Login;
  readonly table: string;
  /** The folder of the build whose library is used. Default: this build. */
  readonly build?: string | undefined;
}

/** Has no stack trace, which would cost more than the request. */
export class RequestFailure implements Error {
  readonly name = "RequestFailure";

  constructor(
    readonly code: string,
    readonly message: string,
  ) {}

  toString(): string {
    return `${this.code}: ${this.message}`;
  }
}

export interface RunningPeer {
  readonly address: PeerAddress;
  /** The system's current server processes. */
  family(): Promise<readonly ProcessInfo[]>;
  stop(): Promise<unknown>;
}

export interface Peer {
  readonly name: string;
  readonly says: string;
  /** Describes a missing prerequisite, if any. */
  missing(): Promise<string | undefined>;
  start(cleanup: Cleanup): Promise<RunningPeer>;
}

/** One connection of the generator. Operations that a system lacks are absent. */
export interface Caller<Value = Doc> {
  get(key: string): Promise<Value | undefined>;
  put(key: string, value: Value): Promise<unknown>;
  /** Reads one field of each row from any replica, and returns the number of rows found. */
  probe?(keys: readonly string[]): Promise<number>;
  /** Default: `put`. */
  insert?(key: string, value: Value): Promise<unknown>;
  range?(query: { from: string; to: string; limit: number }): Promise<unknown>;
  aggregate?(query: {
    from: string;
    to: string;
    aggregates: readonly { fn: "sum"; field: string }[];
  }): Promise<unknown>;
  close(): Promise<unknown>;
}

/** Adapts a store of strings, which keeps only the text field of each document. */
export function textCaller(store: Caller<string>): Caller {
  return {
    ...store,
    get: (key) => store.get(key).then((value) => (value === undefined ? undefined : { value })),
    put: (key, { value }) => store.put(key, String(value)),
    insert: (key, { value }) => (store.insert ?? store.put)(key, String(value)),
  };
}
