// Types for a shard's queued and running operations and its watchers.

import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, StoreRead, Ticket } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { AbsorbedFragment } from "../../src/control/ledger/reshape.js";
import type { JournalBuffer } from "../../src/data/fragment/journal.js";
import type { FragmentRecord } from "../../src/data/fragment/record.js";
import type { ShortHash } from "../../src/data/fragment/short-hash.js";
import type { Found } from "../../src/data/indexes/lookup.js";
import type { OrderWalk } from "../../src/data/indexes/order-walk.js";
import type { Lookup } from "../../src/data/indexes/plan.js";
import type { Groups } from "../../src/data/query/aggregate.js";
import type { Budget } from "../../src/data/query/budget.js";
import type { Change, Op, OpResult, ScanOp } from "../../src/data/query/exec.js";
import type { FieldExtract } from "../../src/data/query/extract.js";
import type { Projection } from "../../src/data/query/projection.js";
import type { Filter, Order, Place } from "../../src/data/query/query.js";
import type { TenantTest } from "../../src/data/query/tenant-filter.js";
import type { TopRows } from "../../src/data/query/top-rows.js";
import type { KeyedTable } from "../../src/data/table/key.js";
import type { Position, PositionRange } from "../../src/data/table/table.js";
import type { TenantTable } from "../../src/data/table/tenant.js";
import type { SequenceSearch } from "../../src/replication/log/sequence-search.js";
import type { Grant } from "../../src/replication/log/shared-writer.js";
import type { GrowthGuard } from "./growth.js";

/** The position of a result in the node's reply. */
export interface Slot {
  readonly job: number;
  readonly part: number;
  readonly index: number;
}

export interface LoadPurpose {
  /** `replication`: log records, commits and other work that was already admitted and that others wait for. */
  readonly lane: "request" | "replication" | "background";
  /** The operation that waits. A load without one is never rejected. */
  readonly slot?: Slot | undefined;
  /** Background work that spreads the fragment's load. */
  readonly isRelief?: boolean | undefined;
}

/** Work that waits for the disk; see `loading.ts`. */
export interface Load {
  readonly stages: Iterator<readonly StoreRead[]>;
  readonly purpose: LoadPurpose;
  /** `fault` is set if the operation must be rejected instead. */
  resume(context: Context, fault: Fault | undefined): Effects;
}

export interface LoadRequest extends LoadPurpose {
  readonly kind: "load";
  readonly fragment: FragmentId;
  readonly ticket: Ticket;
  readonly reads: readonly StoreRead[];
}

export interface Loaded {
  readonly kind: "loaded";
  readonly ticket: Ticket;
  readonly fault?: Fault | undefined;
}

export interface WriteJob {
  readonly slot: Slot;
  readonly op: Extract<Op, { op: "write" }>;
  readonly deadlineAtMs: number;
  readonly bytes: number;
  /** Set while the rows are being loaded from the disk. */
  isLoading?: boolean;
  /** Set while waiting for a lock; see `lockTimeoutMs`. */
  timeoutAtMs?: number;
  /** The write was in a record that the log may have lost after a replica applied it. */
  inDoubt?: true;
}

export interface ReadJob {
  readonly slot: Slot;
  readonly op: Extract<Op, { op: "get" | "scan" | "aggregate" }>;
  readonly deadlineAtMs: number;
  /** The latest cluster time that the requester has seen. */
  readonly seenMs: number;
  timeoutAtMs?: number;
  /** Set if the primary had no lease: the first record that can confirm this read; see `read-confirmation.ts`. */
  confirmation?: { readonly lsn: number; readonly arrivedAtMs: number } | undefined;
  /** The row of a get was loaded from the disk. It is read even if it has been evicted again. */
  isLoaded?: boolean;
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

export interface Watcher {
  readonly slot: Slot;
  readonly table: KeyedTable & TenantTable;
  readonly limit: number;
  readonly filter: Filter | undefined;
  /** Merged fragments whose logs the watcher has read completely. */
  readonly ended: readonly FragmentId[];
  /** Set if the watcher reads the log of a fragment that was merged into this one. */
  readonly merged: AbsorbedFragment | undefined;
  /** Set if the watcher reads the journal instead of changes. */
  readonly journal: JournalBuffer | undefined;
  readonly sinceMs: number;
  untilMs: number;
  afterLsn: number;
  afterSeq: number;
  /** The hashes at `afterLsn` and at the ends of the `ended` logs, where the watcher knows them. */
  afterHash: ShortHash | undefined;
  readonly endedHashes: readonly (ShortHash | undefined)[];
  search: SequenceSearch;
  /** The outstanding log read for changes that are no longer cached. */
  ticket: Ticket;
  /** Consecutive reads that did not find the next record. */
  misses: number;
  readonly found: Change[];
  foundBytes: number;
}

/**
 * The last record on the fragment's own subject, if it says that the log continues on the node's shared subject; see
 * `sharing.ts`.
 */
export interface OwnAnchor {
  readonly grant: Grant;
  readonly seq: number;
  readonly lsn: number;
  readonly expiresAtMs: number;
}

export interface Flight {
  readonly record: FragmentRecord;
  readonly bytes: Bytes;
  readonly answers: readonly Done[];
  readonly jobs: readonly WriteJob[];
  /** The storage that the record charges to quotas. */
  readonly growth?: GrowthGuard | undefined;
  /** Set if the record announces that the fragment's log continues on the node's shared subject. */
  readonly grant?: Grant | undefined;
  /** If this record was submitted to the node's shared subject, the earlier record that points readers there. */
  readonly behind?: OwnAnchor | undefined;
  /** If the record was submitted to the fragment's own subject: its fence, and its sequence once it is stored. */
  expectedSeq?: number;
  storedSeq?: number;
  /** The log read by which a primary without a lease checks that no successor had opened before the append. */
  confirmTicket?: Ticket;
}

export interface Done {
  readonly slot: Slot;
  readonly result: OpResult;
}

/** Receives the work that only a shard can measure; see `src/prediction/load/work.ts`. */
export interface WorkSink {
  /** Called for each batch of rows, so that long and failed scans count too. */
  examined(slot: Slot, work: number, rows: number): void;
  ranIntoList?(slot: Slot): void;
  applied(fragment: FragmentId, work: number, isPrimary: boolean): void;
}
