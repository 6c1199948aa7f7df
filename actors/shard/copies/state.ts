// State of transfers between replicas: full copies, and the setup and row fetches of copy-on-write moves.

import type { CopyChunk, FileOffer, PeerRequest, PullRange, WindowSlice } from "../../../src/api/protocol/peer.js";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Effects, ReplyTo, Ticket } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import type { KeySorter } from "../../../src/base/kernel/key-sorter.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { ChunkContents } from "../../../src/data/fragment/chunk-reader.js";
import { type CopyBounds, type CopyRate, createCopyRate } from "../../../src/data/fragment/copy-rate.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import type { Assembly } from "../../../src/data/fragment/window-transfer.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import type { HistoryWalk } from "../../../src/replication/tracking/history-walk.js";
import type { WithChecks } from "../checks/index.js";
import type { WithReshape } from "../reshape/index.js";
import type { WithUpkeep } from "../upkeep/index.js";

export const $copies = Symbol("copies");
export const $pulls = Symbol("pulls");

export interface WithCopies extends WithUpkeep, WithReshape, WithChecks {
  readonly [$copies]: Copies;
  readonly [$pulls]: Pulls;
  readonly waiters: RowWaiters;
}

/** The operations that wait for the missing rows of a copy-on-write move. They stay in their owners' queues. */
export interface RowWaiters {
  /** The rows that queued gets and writes need, whether they are missing or not. */
  positions(): Iterable<Position>;
  /** What remains of each blocked scan. */
  scans(): Iterable<{ readonly id: number; readonly range: PositionRange; readonly reverse: boolean }>;
  /** Rejects the operations that lack a row, and all blocked scans. */
  reject(why: Fault): Effects;
}

export interface Copies {
  /** The transfer to this replica. At most one of the three is set, and a change of mode ends it. */
  search: SourceSearch | undefined;
  copy: CopyRun | undefined;
  attach: AttachRun | undefined;
  /** A copy was abandoned and is waiting for disk space. */
  awaitsDiskSpace: boolean;
  /** Chunks received from other replicas since the replica was emptied. */
  copiedChunks: number;
  /** The last failure of the current copy. */
  copyFailure: { readonly why: string; readonly warnAtMs: number } | undefined;
  /** Outgoing copies by session, least recently used first. */
  readonly copySessions: Map<string, CopySession>;
}

export function createCopies(): Copies {
  return {
    search: undefined,
    copy: undefined,
    attach: undefined,
    awaitsDiskSpace: false,
    copiedChunks: 0,
    copyFailure: undefined,
    copySessions: new Map(),
  };
}

/** What an event has done to the transfer to this replica. */
export interface TransferStep {
  readonly kind: "more" | "done" | "failed";
  readonly effects: Effects;
}

/** The destination's state of a running copy. */
export interface CopyRun extends Assembly {
  readonly source: NodeId;
  /** Identifies this destination's chunk numbering to the source. */
  readonly session: string;
  /** Outstanding chunks with their advance charge to the rate limit, chunks to retry, and out-of-order chunks. */
  readonly flights: Map<Ticket, { readonly chunk: number; readonly askedAtMs: number }>;
  readonly retries: Set<number>;
  readonly arrived: Map<number, CopyChunk>;
  /** Where chunk `nextTake` begins. */
  cursor: Bytes;
  nextAsk: number;
  nextTake: number;
  /** Number of the final chunk, once it has arrived. */
  last: number | undefined;
  tries: number;
  /** Bytes transferred by an earlier, interrupted copy. */
  readonly bytesBefore: number;
  /** The source's range, once known. */
  range: PositionRange | undefined;
  readonly pace: CopyRate;
  /** Records that the source wrote since the first chunk. */
  lagLsn: number;
  totalRows: number;
  totalBytes: number;
  readonly startedAtMs: number;
  /** Commits so far: chunks, pages of history and batches of index entries. */
  taken: number;
  readonly durable: CopyDurable;
  /** Set while the store may have rows beyond the cursor. */
  delta: Delta | undefined;
  /** The local rows may be wrong, so all of them are compared. */
  isSuspect: boolean;
  /** No chunk is requested while this is set. */
  history: HistoryFetch | undefined;
  /** No chunk is requested while this is set either. */
  files: FileFetch | undefined;
}

export interface FileFetch {
  readonly name: string;
  /** Of the outstanding request or slice, or 0. */
  ticket: Ticket;
  offer: FileOffer | undefined;
  /** The earliest time for the next slice. */
  dueMs: number;
  /** The commit that adds the files has been issued. */
  isAttached: boolean;
}

export interface HistoryFetch {
  readonly walk: HistoryWalk;
  ticket: Ticket;
  peer: NodeId;
  /** The peers that do not have the next page. */
  lacking: readonly NodeId[];
}

/** The ranges in which only some positions have changed. */
export interface Changes {
  readonly ranges: readonly PositionRange[];
  readonly positions: KeySorter;
  /** Taken from `positions`, but not yet passed by the cursor. */
  next: Position[];
  rowsPerRequest: number;
  /** The rows that the whole copy handles, if no other range remains. */
  readonly totalRows: number | undefined;
}

/** What the next chunk may cover: the rows up to and including `until`, or only those at `positions`. */
export interface Stretch {
  readonly until: Position | null;
  readonly positions?: readonly Position[];
  /** A lower limit than usual on the local rows. */
  readonly maxRows?: number;
}

export interface Delta {
  /** The size of the local rows, if they are those of an outdated replica. */
  readonly localBytes: number | undefined;
  /** The local rows whose fingerprints were sent with the outstanding request. */
  offered: readonly StoreEntry[];
  /** The loading of the local rows after `cursor`. */
  load?: { readonly cursor: Bytes; readonly stretch: Stretch; isDone: boolean } | undefined;
  changes?: Changes | undefined;
  /** A damaged local row has been reported. */
  isDamaged: boolean;
}

/** How much of a copy is on disk. */
interface CopyDurable {
  ticket: Ticket;
  /** Chunks on disk once `ticket` completes; `taken` counts those on disk now. */
  reaches: number;
  taken: number;
}

export type CopyRequest = Extract<PeerRequest, { kind: "copy" }>;

export interface WaitingRequest {
  readonly request: CopyRequest;
  readonly from: ReplyTo;
  /** Set if the chunk was not cached. */
  load?: "running" | "done";
}

/** The source's state of a running copy. */
export interface CopySession {
  readonly startCursors: Map<number, Bytes>;
  /** Unanswered requests, in order of arrival. */
  readonly waiting: WaitingRequest[];
  ahead: ReadAhead | undefined;
  /** No worker thread is used before this time. */
  onLoopUntilMs: number;
}

/** The state of the source's replica when a chunk was read. */
export type ChunkOrigin = Pick<CopyChunk, "rows" | "bytes" | "shape" | "lsn" | "seq" | "epoch" | "hash" | "stampMs">;

export interface ReadChunk extends ChunkContents {
  readonly origin: ChunkOrigin;
}

export interface ReadAhead {
  readonly range: PositionRange;
  /** Where the first of `chunks` begins. */
  cursor: Bytes;
  readonly chunks: ReadChunk[];
  /** The job that reads the chunks after those. */
  job: { readonly ticket: Ticket; readonly origin: ChunkOrigin; readonly startedAtMs: number } | undefined;
  /** When the requests that wait for the job are sent back or, without one, the chunks are discarded. */
  dueAtMs: number;
}

/** A transfer of request ids and the log position to the destination of a copy-on-write move. */
export interface AttachRun extends Assembly {
  readonly source: NodeId;
  after: Bytes;
  ticket: Ticket;
  tries: number;
  start: WindowSlice | undefined;
}

/** One request for missing rows. */
export interface PullRun {
  readonly source: NodeId;
  readonly positions: readonly Position[];
  readonly range: PullRange | undefined;
  /** The scan that waits for the range; 0 = none. */
  readonly slice: number;
  readonly background: boolean;
}

/** Row fetches during a copy-on-write move. They are not persisted: a restart resumes from the missing ranges. */
export interface Pulls {
  readonly runs: Map<Ticket, PullRun>;
  /** A request began waiting for rows in this step. */
  wanted: boolean;
  /** Rate limit of background pulls. */
  readonly pace: CopyRate;
  /** Round-robin index of the current source, incremented after each failure. */
  turn: number;
  /** Start of the current series of failed pulls, or undefined if the last pull succeeded. */
  failingSinceMs: number | undefined;
  why: string;
  backgroundArmed: boolean;
  retryArmed: boolean;
  rows: number;
  bytes: number;
  startedAtMs: number;
}

export interface SourceSearch {
  /** Peers that have not replied yet. */
  readonly asked: Map<Ticket, NodeId>;
  /** CPU use of each peer that is eligible as a source. */
  readonly offers: Map<NodeId, number>;
}

export function createPulls(bounds: CopyBounds): Pulls {
  return {
    pace: createCopyRate(bounds, bounds.floorBytesPerS),
    runs: new Map(),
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
