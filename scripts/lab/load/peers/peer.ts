// Interfaces for starting and accessing a benchmarked system. Clients run in separate processes, which receive the
// address and open their own connections.

import type { Cleanup } from "../../live/cleanup.js";
import type { ProcessInfo } from "../../live/processes.js";
import type { Login } from "../../live/query-client.js";
import type { Operation } from "../workloads.js";

/** Connection details of a benchmarked system, sent to client processes as JSON. */
export type PeerAddress =
  /** `raw`: without the client library, through a router of the cluster. `build`: whose library to use. */
  | {
      readonly kind: "foreshard";
      readonly url: string;
      readonly table: string;
      readonly raw?: RawAccess;
      readonly build?: string | undefined;
    }
  /** `replicas`: how many replicas must acknowledge each write. */
  | { readonly kind: "redis"; readonly port: number; readonly replicas?: number }
  | { readonly kind: "postgres"; readonly port: number; readonly password: string }
  | { readonly kind: "etcd"; readonly port: number }
  | { readonly kind: "jetstream"; readonly url: string }
  | { readonly kind: "echo"; readonly url: string };

export interface RawAccess extends Login {
  /** Deadline of each request. */
  readonly deadlineMs: number;
}

/** The request received no reply. */
export class NoAnswer extends Error {}

export interface RunningPeer {
  readonly address: PeerAddress;
  /** The system's current server processes. */
  family(): Promise<readonly ProcessInfo[]>;
  stop(): Promise<unknown>;
}

export interface Peer {
  readonly name: string;
  readonly says: string;
  readonly offers: readonly Operation[];
  /** Describes a missing prerequisite, if any. */
  missing(): Promise<string | undefined>;
  start(cleanup: Cleanup): Promise<RunningPeer>;
}

/** One connection of a caller process. Values are ASCII text of one length. */
export interface Caller {
  get(key: string): Promise<string | undefined>;
  put(key: string, value: string): Promise<unknown>;
  insert(key: string, value: string): Promise<unknown>;
  /** Scans from `key` and returns the number of rows received. */
  scan(key: string, rows: number): Promise<number>;
  /** Reads a run of consecutive keys and returns the number of rows received. */
  rows(keys: readonly string[]): Promise<number>;
  /** Writes two rows atomically. Absent if unsupported. */
  putTwo?(keys: readonly [string, string], value: string): Promise<unknown>;
  close(): Promise<unknown>;
}

/** Completes an adapter that has only gets and puts. */
export function pointCaller(caller: Pick<Caller, "get" | "put" | "close">): Caller {
  const unsupported = (): Promise<never> => Promise.reject(new Error("this adapter supports only gets and puts"));
  return { ...caller, insert: caller.put, scan: unsupported, rows: unsupported };
}

export const pointwise: readonly Operation[] = ["get", "put", "insert", "readModifyWrite"];
export const everything: readonly Operation[] = ["get", "put", "insert", "scan", "rows", "readModifyWrite"];
