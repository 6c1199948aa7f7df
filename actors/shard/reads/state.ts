// The state of a replica's queued reads and running scans.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Found } from "../../../src/data/indexes/lookup.js";
import type { OrderWalk } from "../../../src/data/indexes/order-walk.js";
import type { Lookup } from "../../../src/data/indexes/plan.js";
import type { Groups } from "../../../src/data/query/aggregate.js";
import type { Budget } from "../../../src/data/query/budget.js";
import type { ScanOp } from "../../../src/data/query/exec.js";
import type { FieldExtract } from "../../../src/data/query/extract.js";
import type { Projection } from "../../../src/data/query/projection.js";
import type { Order, Place } from "../../../src/data/query/query.js";
import type { TenantTest } from "../../../src/data/query/tenant-filter.js";
import type { TopRows } from "../../../src/data/query/top-rows.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import type { WithCopies } from "../copies/index.js";
import type { ReadJob } from "../core/messages.js";

export const $reads = Symbol("reads");
export const $freshness = Symbol("freshness");

export interface WithReads extends WithCopies {
  readonly [$reads]: Reads;
  readonly [$freshness]: Freshness;
}

export interface Reads {
  /** Reads that wait for the primary to open, a lock, a missing row or proof of freshness. */
  readonly queue: ReadJob[];
  /** Running scans and aggregates, by id. */
  readonly scans: Map<number, SliceJob>;
  /** Scans that wait for a lock or for missing rows. */
  readonly blocked: Set<number>;
  /** The last record that proved this replica to be primary, and whether a read waits for another. */
  confirmedLsn: number;
  isConfirmationAwaited: boolean;
}

export function createReads(): Reads {
  return { queue: [], scans: new Map(), blocked: new Set(), confirmedLsn: 0, isConfirmationAwaited: false };
}

/** Removes and returns the matching queued reads. */
export function takeReads({ queue }: Reads, isTaken: (job: ReadJob) => boolean): readonly ReadJob[] {
  const taken: ReadJob[] = [];
  for (const job of queue.splice(0)) (isTaken(job) ? taken : queue).push(job);
  return taken;
}

/** What a follower knows about its staleness, for bounded reads. */
export interface Freshness {
  /** The rows were current at this time of the host's clock. */
  atMs: number;
  /** The outstanding request for the primary's LSN. */
  request: { readonly askedAtMs: number } | undefined;
  /** The primary's reply. Once this LSN is applied, the replica is fresh as of the request. */
  target: { readonly lsn: number; readonly askedAtMs: number } | undefined;
  /** After a read timed out waiting for this follower, others that would wait go to the primary until this time. */
  rejectsUntilMs: number;
}

export function createFreshness(): Freshness {
  const never = Number.NEGATIVE_INFINITY;
  return { atMs: never, request: undefined, target: undefined, rejectsUntilMs: never };
}

/** How a read uses indexes: see `indexed-read.ts`. */
export interface IndexedRead {
  readonly lookups: readonly Lookup[];
  /** Rows found by range lookups, or undefined before the lookups have run. */
  gathered: readonly Position[] | undefined;
  /** The range that `gathered` covers, which a lock may cut short. */
  gatheredIn: PositionRange | undefined;
  /** What the read plan found. It saves a second lookup, but only if the batch runs in the same step. */
  planned: { readonly gathered: readonly Position[] | undefined; readonly found: Found | undefined } | undefined;
  /** Full batches read through the index, counted in order to try a sequential scan periodically. */
  slices: number;
  /** The read is currently scanning sequentially. */
  isSequential: boolean;
}

/** A scan in the order of a field: see `ordered-read.ts`. */
export interface OrderedRead {
  readonly op: ScanOp;
  readonly order: Order;
  readonly top: TopRows;
  readonly projection: Projection | undefined;
  /** Undefined if no index has this order, or it has been read. */
  search: IndexSearch | undefined;
  /** How far the walk had come when it last had no pending rows. */
  walked: Place | undefined;
  isReportDue: boolean;
  /** Only rows without a sortable value remain to be found. */
  hasAllValues: boolean;
}

export interface IndexSearch {
  readonly walk: OrderWalk;
  /** Rows that were written, locked or not cached during the walk, by position. */
  readonly pending: Map<string, Position>;
  /** The rows that the sweep has been allowed to read. */
  sweptRows: number;
  /** Set when the walk is over. Without a frontier, it has found all matching rows. */
  end: { readonly frontier: Place | undefined } | undefined;
}

/** The state of a scan or aggregate between two batches of rows. */
export interface SliceJob extends ReadJob {
  readonly op: Extract<ReadJob["op"], { op: "scan" | "aggregate" }>;
  /** When the read replies with its progress, so that a timeout does not discard it. */
  readonly reportAtMs: number;
  from: Position;
  to: Position | undefined;
  rows: { position: Position; version: number; document: Bytes }[];
  bytes: number;
  groups: Groups | undefined;
  /** Extracts only the fields that the query needs. */
  readonly extract: FieldExtract;
  /** Undefined if the filter names no tenant. */
  readonly isOwn: TenantTest | undefined;
  rowsSeen: number;
  /** The next batch of rows is being loaded from the disk. */
  isLoading: boolean;
  /** The work of the current or last batch of rows. */
  budget: Budget;
  /** The read waits for the end of its table's pause. */
  isPaused: boolean;
  /** Rejected rows that are still to be checked for a list on the filter's paths. */
  rowsToSample: number;
  runsIntoList: boolean;
  /** Batches of rows read so far. */
  slices: number;
  /** Index entries read in the order of a field. */
  entriesSeen: number;
  readonly indexesUsed: Set<string>;
  readonly ordered: OrderedRead | undefined;
  /** Undefined if the read uses no index. */
  indexed: IndexedRead | undefined;
}
