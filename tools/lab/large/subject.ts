// What the benchmark of large tables needs from a system, and how it reuses a loaded data folder.

import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { promisify } from "node:util";
import type { Cleanup } from "../live/cleanup.js";
import { evictFromPageCache } from "../live/disk-usage.js";
import type { Finding } from "../live/findings.js";
import type { NodeLimiter, NodeLimits } from "../live/node-limits.js";
import type { PeerAddress } from "../load/peers/peer.js";
import type { Workload } from "../load/workloads.js";

export interface LargeOptions extends NodeLimits {
  readonly nodeMemory: number;
  readonly nodeReads: number;
  readonly rows: number;
  /** The rows that are inserted one by one before the bulk load, and again after it. The default is a tenth. */
  readonly inserts?: number;
  readonly callers: number;
  /** The length of a phase of reads, and the time limit of a long operation, in seconds. */
  readonly seconds: number;
  readonly timeout: number;
  readonly natsServers: 1 | 3;
  /** Further options for Foreshard. */
  readonly start: string;
}

export const tables = { large: "orders", cached: "sessions" } as const;
/** The name under which Foreshard restores the large table. */
export const restoredTable = "orders-restored";
/** The field that is indexed while the table loads, and the one whose index is built later. */
export const indexed = { first: "customerId", later: "createdAt" } as const;

/** Puts an existing data folder at the given path. */
export type Restore = (dataDir: string) => Promise<void>;
/** Starts a system under the limits. Without `restore`, its tables are empty. */
export type Open<System = Subject> = (cleanup: Cleanup, options: LargeOptions, restore?: Restore) => Promise<System>;

export interface Subject {
  readonly dataDir: string;
  readonly limiter: NodeLimiter;
  /** The number of servers, each of which has the limits of one node and a copy of the table. */
  readonly servers: number;
  /** The reads of a flood: those that reach the disk with the least CPU, and their number of keys. */
  readonly flood: { readonly workload: Workload; readonly keys: number };
  addressOf(table: string): Promise<PeerAddress>;
  /** A row as a line of a file for `bulkLoad`. */
  lineOf(key: string, doc: object): string;
  /** Deletes all rows of the large table, and keeps its index. */
  empty(): Promise<unknown>;
  bulkLoad(file: string): Promise<unknown>;
  /** Of one copy, with its indexes and without the log. */
  storedBytes(): Promise<number>;
  sumOfTotals(): Promise<number>;
  buildIndex(): Promise<unknown>;
  backUp(folder: string): Promise<unknown>;
  /** Restores the large table with its indexes beside the original. */
  restore(folder: string): Promise<unknown>;
  /** Returns the number of rows that the restored table had. */
  dropRestored(): Promise<number>;
  /** Returns the CPU time of all servers and commands during `work`. */
  cpuMsOf?(work: () => Promise<unknown>): Promise<number>;
  stop(): Promise<unknown>;
  /** The major page faults of each event-loop thread so far, by process id. */
  loopFaults?(): Promise<ReadonlyMap<number, number>>;
  checkLeases?(): Promise<Finding>;
}

const run = promisify(execFile);

/** Also evicts the files from the page cache. */
export async function transfer(how: "copy" | "move", from: string, to: string): Promise<void> {
  await (how === "copy" ? copy(from, to) : run("mv", ["-T", from, to]));
  await evictFromPageCache(to);
}

/** RocksDB never changes its table and blob files, so on one file system they are linked. */
async function copy(from: string, to: string): Promise<unknown> {
  const isLinked = await run("cp", ["-alT", from, to]).then(Boolean, () => false);
  if (!isLinked) return run("cp", ["-aT", "--reflink=auto", from, to]);
  const changeable = [".", "-type", "f", "!", "-name", "*.sst", "!", "-name", "*.blob"];
  const replace = ["cp", "-a", "--reflink=auto", "--remove-destination", "--parents", "-t", resolve(to), "{}", "+"];
  return run("find", [...changeable, "-exec", ...replace], { cwd: from });
}
