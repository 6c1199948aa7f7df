// The state of a replica's role: its way to the end of the log, and from there to serving.

import type { ReplicaPosition } from "../../../src/api/protocol/peer.js";
import { SizedQueue } from "../../../src/base/flow/sized-queue.js";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects, LogRecord, Ticket } from "../../../src/base/kernel/effect.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { RecordKind } from "../../../src/data/fragment/record.js";
import type { SequenceSearch } from "../../../src/replication/log/sequence-search.js";
import { abandonTransfer } from "../copies/index.js";
import type { Assignment } from "../core/messages.js";
import type { ShardConfig } from "../core/shard.js";
import type { WithFeed } from "../feed/index.js";
import type { WithReads } from "../reads/index.js";
import type { WithWrites } from "../writes/index.js";

export const $replication = Symbol("replication");

/** Other owners see the assignment and the mode read-only, and only the `Role` of the mode. */
export interface WithReplication extends WithReads, WithWrites, WithFeed {
  readonly [$replication]: Replication;
  config: ShardConfig;
  assignment: Assignment;
  mode: Mode;
}

export interface Replication {
  /** Delivered records that cannot be applied yet. */
  readonly buffer: SizedQueue<BufferedRecord>;
  /** A message to apply more of the buffer is pending. */
  isDraining: boolean;
  /** Messages of the subscription that wait for the disk. */
  readonly deliveries: SizedQueue<Delivery>;
  /** Highest epoch seen in the log or at a peer, if it is ahead of the ledger. */
  seenEpoch: number;
}

export function createReplication(): Replication {
  return { buffer: new SizedQueue(), isDraining: false, deliveries: new SizedQueue(), seenEpoch: 0 };
}

interface BufferedRecord {
  readonly before: number;
  readonly lsn: number;
  readonly log: LogRecord;
  readonly bytes: number;
}

/** A message of the log subscription; see `deliveries.ts`. */
export interface Delivery {
  readonly record: LogRecord | undefined;
  readonly bytes: number;
  status: "new" | "loading" | "ready";
  handle(context: Context): Effects;
}

export interface Tail {
  readonly kind: RecordKind;
  readonly lsn: number;
  readonly epoch: number;
  readonly seq: number;
  readonly hash: Bytes;
  /**
   * More records may follow on the node's shared subject, which a conditional append to the fragment's own would miss.
   */
  readonly mayContinue?: boolean;
  /** The sequence of the record before it, if known. */
  readonly previousSeq?: number;
}

/** State of reading the log record by record until `targetLsn` is reached. */
export interface CatchUp {
  ticket: Ticket;
  /** Set once the records after the replica's own sequence have not continued its chain. */
  search?: SequenceSearch | undefined;
  /** The sequence of the log's last record, or infinity. */
  readonly endSeq: number;
  /** The first read only decides whether a search is needed. */
  readonly isProbe?: true;
  targetLsn: number;
}

type Mode =
  /** Follower that is catching up. */
  | {
      readonly kind: "behind";
      tailTicket: Ticket;
      catchUp: CatchUp | undefined;
      /** Copy attempts, including those without a source, since the log's first record was last read. */
      copyTries: number;
      firstTicket: Ticket;
      /** The log read that checks whether an interrupted copy can resume. */
      placeTicket: Ticket;
      /** The log is complete and is replayed regardless of its length. */
      readsAll: boolean;
      /** Stale log reads so far. */
      staleReads: number;
      /** The end of the log when it was last read, and the host time of that read. */
      logEnd: { readonly lsn: number; readonly atMs: number } | undefined;
      /** The records up to `logEnd` are not read directly, because the lagging subscription will deliver them. */
      awaitsDelivery: boolean;
    }
  /** A follower that has caught up with the log. */
  | { readonly kind: "following" }
  /** Primary that may not serve yet. */
  | {
      readonly kind: "opening";
      readonly epoch: number;
      tail: Tail | undefined;
      /** The newest record delivered in the meantime, which may be beyond the end of the log as it was read. */
      delivered: Tail | undefined;
      tailTicket: Ticket;
      readonly asked: Map<Ticket, NodeId>;
      readonly positions: Map<NodeId, ReplicaPosition>;
      catchUp: CatchUp | undefined;
      rechecked: boolean;
      /** The end of the log up to which it was searched for records that a delayed append hides. */
      searchedSeq: number;
      /** The LSN of the last delivered record that could not be applied. */
      skippedLsn: number;
      /** The log segment has ended, so the primary waits for the ledger instead of opening. */
      isRedirected: boolean;
      stuck: boolean;
    }
  | { readonly kind: "serving"; readonly epoch: number; readonly markerLsn: number };

export type Behind = Extract<Mode, { kind: "behind" }>;

export type Opening = Extract<Mode, { kind: "opening" }>;

/** A transfer to this replica belongs to the mode that started it. */
export function setMode(state: WithReplication, mode: Mode): void {
  abandonTransfer(state);
  state.mode = mode;
}
