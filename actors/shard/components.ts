// The components of a shard's state and their initial values. `lifecycle.ts` defines when each field is reset.

import type { Verified } from "../../src/api/protocol/fields.js";
import { limits } from "../../src/base/config/limits.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, LogRecord, Ticket } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { type CopyBounds, createCopyRate } from "../../src/data/fragment/copy-rate.js";
import type { FragmentRecord } from "../../src/data/fragment/record.js";
import { Reservations } from "../../src/data/fragment/reservations.js";
import type { Position } from "../../src/data/table/table.js";
import type { Comparison, DigestRun, Repair, ScrubRun } from "./check-runs.js";
import type { Claims } from "./claim-runs.js";
import type { CopySession, Pulls } from "./copy-runs.js";
import type { Flight, Load, OwnAnchor, ReadJob, SliceJob, Watcher, WriteJob } from "./jobs.js";
import type { Locks } from "./lock-table.js";
import { SizedQueue } from "./sized-queue.js";
import { WriteThrottle } from "./write-throttle.js";

export interface Components {
  /** Writes that wait for the next record. */
  readonly writes: SizedQueue<WriteJob>;
  readonly appends: Appends;
  readonly reads: Reads;
  readonly loading: Loading;
  readonly freshness: Freshness;
  readonly replication: Replication;
  readonly pulls: Pulls;
  readonly feed: Feed;
  readonly checks: Checks;
  readonly reshaping: Reshaping;
  readonly ttl: TtlScan;
  readonly indexing: Indexing;
  /** The primary's work on unique indexes that span fragments. */
  readonly claims: Claims;
  readonly locks: Locks;
  recount: Recount | undefined;
}

/** A primary's appends to the log; see `flight.ts`. */
export interface Appends {
  flight: Flight | undefined;
  anchor: OwnAnchor | undefined;
  /** The stream or its disk is full. Writes are rejected until the record in flight is stored. */
  logFull: boolean;
  /** Maximum record size, reduced below `limits.recordBytes` if NATS rejects a record as too large. */
  recordBytes: number;
  /** The timestamp of the last record that this shard built, and the host time at which it did. */
  builtStampMs: number;
  builtAtMs: number;
  wantCheckpoint: boolean;
  /** The primary opened on an empty subject and has not held a lease since; see `log-move.ts`. */
  awaitsLease: boolean;
  /** The last record that proved this replica to be primary, and whether a read waits for another. */
  confirmedLsn: number;
  isConfirmationAwaited: boolean;
  readonly throttle: WriteThrottle;
  /** Outstanding requests for the followers' positions. */
  readonly polls: Map<Ticket, NodeId>;
  /** By request id, oldest first. */
  readonly rejections: Map<string, CostlyRejection>;
}

/** See `costly-rejections.ts`. */
interface CostlyRejection {
  readonly fault: Fault;
  /** Compared by identity. It includes the table's schema and indexes. */
  readonly assignment: object;
  readonly inputs: bigint;
}

export interface Reads {
  /** Reads that wait for the primary to open, a lock, a missing row or proof of freshness. */
  readonly queue: ReadJob[];
  /** Running scans and aggregates, by id. */
  readonly scans: Map<number, SliceJob>;
}

/** Work that waits for the disk. */
export interface Loading {
  readonly loads: Map<Ticket, Load>;
  readonly deliveries: SizedQueue<Delivery>;
}

/** A message of the log subscription; see `deliveries.ts`. */
export interface Delivery {
  readonly record: LogRecord | undefined;
  readonly bytes: number;
  status: "new" | "loading" | "ready";
  handle(context: Context): Effects;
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

/** Progress of applying the log, and copies from or to this replica. */
export interface Replication {
  /** Delivered records that cannot be applied yet. */
  readonly buffer: SizedQueue<BufferedRecord>;
  /** A message to apply more of the buffer is pending. */
  isDraining: boolean;
  /** Host time when the last record was applied. */
  stampedAtMs: number;
  /** Records up to this stream sequence are on disk. */
  durableSeq: number;
  /** The replica met an undecodable record while at this LSN, and is closed until it advances. */
  blockedAtLsn: number | undefined;
  /** A copy was abandoned and is waiting for disk space. */
  awaitsDiskSpace: boolean;
  /** Chunks received from other replicas since the replica was emptied. */
  copiedChunks: number;
  /** The last failure of the current copy. */
  copyFailure: { readonly why: string; readonly warnAtMs: number } | undefined;
  /** Outgoing copies by session, least recently used first. */
  readonly copySessions: Map<string, CopySession>;
  readonly loopLag: LoopLag;
}

/** The change feed; see `changes.ts`. */
export interface Feed {
  /** The latest consecutive records, kept while the replica is watched or only partially copied. */
  readonly recent: SizedQueue<FragmentRecordAt>;
  watchedAtMs: number;
  readonly watchers: Set<Watcher>;
}

/** Replica comparison, repair and log scrubbing. */
export interface Checks {
  wantVerify: boolean;
  /** The latest `verify` record that compared only the source and destination of a move. */
  paired: { readonly move: number; readonly lsn: number } | undefined;
  /** The last move whose source and destination had different digests. */
  mismatchedMove: number | undefined;
  /** This replica's digests as of the last `verify` record. */
  digest: DigestRun | undefined;
  /** The primary's running comparison of replicas. */
  comparison: Comparison | undefined;
  /** The result of the primary's last comparison. */
  verified: Verified | undefined;
  /** Set if this replica is known to differ from the majority. */
  damage: Repair | undefined;
  scrub: ScrubRun | undefined;
  /** Sequences of damaged records that were already reported. */
  readonly scrubbed: Set<number>;
}

/** Splits and merges in progress; see `reshape.ts`. */
export interface Reshaping {
  /** The search for a split key, and the count of the rows after it. */
  splitCount: SplitCount | undefined;
  /** The loading of request ids before a split into `other` or a merge with it. */
  windowLoad: { readonly other: FragmentId; isDone: boolean } | undefined;
  /** Why the split into `child` was rejected. */
  refusal: { readonly child: FragmentId; readonly why: string } | undefined;
  /** The share of the load that the last split gave to its child. */
  upperLoad: { readonly child: FragmentId; readonly share: number } | undefined;
  /** The right fragment of a merge, which must stop accepting records before the merge can be applied. */
  awaited: { readonly right: FragmentId; lsn: number; sinceMs: number } | undefined;
}

/** State of the deletion of expired rows; see `ttl.ts`. */
export interface TtlScan {
  /** Cluster time of the next possible expiry, or Infinity. */
  dueMs: number;
  /** Scan position, or undefined if no scan is running. */
  cursor: Position | undefined;
  /** The earliest expiry that the current scan has seen. */
  aheadMs: number;
  /** Positions that wait to be deleted. */
  found: Position[];
  /** Earliest start of the next scan and of the next deletions, on the host's monotonic clock. */
  restUntilMs: number;
  deleteAtMs: number;
  /** When the timer fires, or Infinity if it is not set. */
  wakeAtMs: number;
  /** The store's flag for tables with TTL rows is set. */
  isMarked: boolean;
}

/** Work on the indexes of a replica: see `indexes.ts`. */
export interface Indexing {
  isArmed: boolean;
  /** The commit that must reach the disk before more rows are indexed. */
  ticket: Ticket;
  /** Batches of rows indexed since the last wait for the disk. */
  slices: number;
  /** Rows written in this step, which are not visible in the store yet. */
  readonly written: Map<string, Bytes | undefined>;
  /** Rows read by the batch in flight, cached until it is applied. */
  readonly read: Map<string, Bytes | undefined>;
  /** The scan for orphaned index entries: its position, and the value of `hasOrphansKey` when it started. */
  sweep: { cursor: Bytes; readonly mark: number | undefined } | undefined;
  /** Rows scanned by the current build. */
  rows: number;
  /** Descriptions of uniqueness violations, by index. */
  readonly duplicates: Map<number, string>;
}

/** A primary's count of its rows below `cursor`, or of all rows once `cursor` is undefined; see `recount.ts`. */
export interface Recount {
  cursor: Position | undefined;
  rows: number;
  bytes: number;
  isArmed: boolean;
}

/** Counts the rows and bytes that a split will give away. Concurrent writes below `cursor` adjust the count. */
export interface SplitCount {
  readonly child: FragmentId;
  /** The split key. It is undefined during the search for the median, which is `left` bytes ahead. */
  at: Position | undefined;
  left: number;
  cursor: Position;
  rows: number;
  bytes: number;
  done: boolean;
}

export interface FragmentRecordAt {
  readonly record: FragmentRecord;
  readonly seq: number;
  readonly bytes: number;
}

export interface BufferedRecord {
  readonly before: number;
  readonly lsn: number;
  readonly log: LogRecord;
  readonly bytes: number;
}

export interface LoopLag {
  dueAtMs: number;
  lateMs: number;
  untilMs: number;
  armed: boolean;
}

export function createComponents(bounds: CopyBounds): Components {
  return {
    writes: new SizedQueue(),
    appends: {
      flight: undefined,
      anchor: undefined,
      logFull: false,
      recordBytes: limits.recordBytes,
      builtStampMs: Number.NaN,
      builtAtMs: 0,
      wantCheckpoint: false,
      awaitsLease: false,
      confirmedLsn: 0,
      isConfirmationAwaited: false,
      throttle: new WriteThrottle(),
      polls: new Map(),
      rejections: new Map(),
    },
    reads: { queue: [], scans: new Map() },
    loading: { loads: new Map(), deliveries: new SizedQueue() },
    freshness: {
      atMs: Number.NEGATIVE_INFINITY,
      request: undefined,
      target: undefined,
      rejectsUntilMs: Number.NEGATIVE_INFINITY,
    },
    replication: {
      buffer: new SizedQueue(),
      isDraining: false,
      stampedAtMs: 0,
      durableSeq: 0,
      blockedAtLsn: undefined,
      awaitsDiskSpace: false,
      copiedChunks: 0,
      copyFailure: undefined,
      copySessions: new Map(),
      loopLag: { dueAtMs: 0, lateMs: 0, untilMs: 0, armed: false },
    },
    pulls: createPulls(bounds),
    feed: { recent: new SizedQueue(), watchedAtMs: Number.NEGATIVE_INFINITY, watchers: new Set() },
    checks: {
      wantVerify: false,
      paired: undefined,
      mismatchedMove: undefined,
      digest: undefined,
      comparison: undefined,
      verified: undefined,
      damage: undefined,
      scrub: undefined,
      scrubbed: new Set(),
    },
    reshaping: {
      splitCount: undefined,
      windowLoad: undefined,
      refusal: undefined,
      upperLoad: undefined,
      awaited: undefined,
    },
    ttl: createTtlScan(),
    indexing: createIndexing(),
    claims: { runs: new Map(), expired: [], ticket: 0, asked: undefined, isArmed: false, notBeforeMs: 0 },
    locks: {
      ...{ entries: new Map(), rows: new Map(), released: false, isArmed: false },
      ...{ reservations: new Reservations(), reservationsDueMs: Number.POSITIVE_INFINITY, picked: new Map() },
    },
    recount: undefined,
  };
}

function createTtlScan(): TtlScan {
  return {
    dueMs: Number.POSITIVE_INFINITY,
    cursor: undefined,
    aheadMs: Number.POSITIVE_INFINITY,
    found: [],
    restUntilMs: 0,
    deleteAtMs: 0,
    wakeAtMs: Number.POSITIVE_INFINITY,
    isMarked: false,
  };
}

function createIndexing(): Indexing {
  return {
    isArmed: false,
    ticket: 0,
    slices: 0,
    written: new Map(),
    read: new Map(),
    sweep: undefined,
    rows: 0,
    duplicates: new Map(),
  };
}

function createPulls(bounds: CopyBounds): Pulls {
  return {
    pace: createCopyRate(bounds, 0),
    runs: new Map(),
    slices: new Set(),
    wanted: false,
    turn: 0,
    failingSinceMs: undefined,
    why: "",
    backgroundArmed: false,
    retryArmed: false,
    rows: 0,
    bytes: 0,
    startedAtMs: 0,
  };
}
