// The messages, timers and requests of a shard.
// Its node sends it ledger changes (`assign`), log records (`record`) and operations (`exec`).

import type { PeerRequest } from "../../../src/api/protocol/peer.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type {
  Effect,
  Effects,
  LogRecord,
  ReplyTo,
  StoreRead,
  Ticket,
  WorldMessage,
} from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import type { Tickets } from "../../../src/base/kernel/tickets.js";
import type { LogLocation } from "../../../src/base/names/log-segments.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { LogHistory } from "../../../src/control/ledger/log-history.js";
import type { AbsorbedFragment, Base, Split } from "../../../src/control/ledger/reshape.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import type { IndexDef, TableDef } from "../../../src/data/table/table.js";
import type { FindShared } from "../../../src/replication/log/fragment-reader.js";
import type { SharedFound } from "../../../src/replication/log/shared-reader.js";
import type { SharedAppended } from "../../../src/replication/log/shared-writer.js";
import type { Slot } from "../services/index.js";

export type ShardMessage =
  | { readonly kind: "start" }
  | { readonly kind: "assign"; readonly assignment: Assignment }
  | {
      readonly kind: "exec";
      readonly job: number;
      readonly part: number;
      readonly epoch: number;
      readonly ops: readonly Op[];
      /** The index of each operation in its part. */
      readonly places: readonly number[];
      readonly deadlineAtMs: number;
      readonly seenMs: number;
    }
  /** A record delivered by the subscription to the log stream. */
  | { readonly kind: "record"; readonly record: LogRecord }
  /** The log stream changed unexpectedly and must be checked again. */
  | { readonly kind: "logShaken" }
  /** The node has added this replica's subjects to its subscription. */
  | { readonly kind: "resubscribed" }
  | { readonly kind: "peer"; readonly request: PeerRequest; readonly from: ReplyTo }
  | { readonly kind: "checkpoint" }
  /** A shared message of the log group is undecodable. It may hold records of any fragment. */
  | { readonly kind: "sharedUndecodable" }
  | { readonly kind: "recount" }
  /** Replace this follower by a copy from the primary. */
  | { readonly kind: "rebuild" }
  /** Compare the digests of all replicas, then send `verifyDone`. */
  | { readonly kind: "verify" }
  /** Check the fragment's whole log, then send `scrubDone`. */
  | { readonly kind: "scrubLog" }
  | { readonly kind: "slice"; readonly id: number }
  /** Continue counting rows for a split. */
  | { readonly kind: "survey" }
  /** The local replica of the right neighbour is ready to be merged. */
  | { readonly kind: "neighbour" }
  /** Retry the queued reads. */
  | { readonly kind: "resume" }
  /** Continue applying buffered records. */
  | { readonly kind: "held" }
  /** Build and append the next record. */
  | { readonly kind: "pump" }
  /** Another fragment has passed on its permit for background work on unique indexes; see `indexes/claims.ts`. */
  | { readonly kind: "claimsTurn" }
  /** Missing rows have arrived, or locks were released. */
  | { readonly kind: "pulled" }
  /** What was applied up to this stream sequence is on disk. */
  | { readonly kind: "durable"; readonly seq: number }
  /** Handle the next delivery that has waited for the disk. */
  | { readonly kind: "nextDelivery" }
  | Loaded
  | SharedAppended
  | SharedFound
  | WorldMessage;

/** Messages from a shard to its node. */
export type ShardReport =
  | { readonly kind: "execDone"; readonly done: readonly Done[] }
  | { readonly kind: "scrubDone"; readonly fragment: FragmentId }
  | { readonly kind: "verifyDone"; readonly fragment: FragmentId }
  /** Records are queued for the next message on this shared subject. */
  | { readonly kind: "flushShared"; readonly subject: string }
  | FindShared
  | LoadRequest
  /** The counts of any fragment of this fragment's table may be wrong. */
  | { readonly kind: "countsSuspect"; readonly fragment: FragmentId }
  /** A status must be reported to the leader at once. */
  | { readonly kind: "statusUrgent" }
  /** The shard's range changed, and it absorbed the local replicas of `gone`. */
  | { readonly kind: "reshaped"; readonly fragment: FragmentId; readonly gone: readonly FragmentId[] };

/** The part of the ledger's view that a replica needs. */
export interface Assignment {
  /** The current definition, which replaces the one in `ShardConfig`. */
  readonly table?: TableDef | undefined;
  readonly epoch: number;
  readonly primary: NodeId;
  readonly activatedLsn: number;
  readonly activatedEpoch?: number;
  /** Peers that are up. A primary queries them before it opens. */
  readonly livePeers: readonly NodeId[];
  /** Peers that are down, unless their writes were given up by their removal or by a forced recovery. */
  readonly downPeers?: readonly NodeId[];
  /** All other replicas' nodes. */
  readonly peers: readonly NodeId[];
  /** Wall-clock deadline for the copy to this node; absent or 0 for none. */
  readonly copyDeadlineMs?: number;
  /** Set for the destination of a copy-on-write move. Sources are in order of preference. */
  readonly sparse?: { readonly sources: readonly NodeId[] } | undefined;
  /** Set while a move waits for the digests of these two nodes: its source, then its destination. */
  readonly pair?: { readonly move: number; readonly nodes: readonly NodeId[] } | undefined;
  /** The log position at which the fragment was split off. */
  readonly base?: Base | undefined;
  /** The fragment was split or merged, so an empty replica must copy instead of replaying the log. */
  readonly reshaped?: boolean;
  /** The fragment is to be split. */
  readonly split?: Split | undefined;
  /** The right neighbour to merge into this fragment. */
  readonly absorb?: FragmentId | undefined;
  /** Fragments that were merged into this one, newest first. Watchers may read their logs here. */
  readonly merged?: readonly AbsorbedFragment[];
  readonly mergedLogs?: ReadonlyMap<FragmentId, LogLocation> | undefined;
  /** The last record of the previous log segment, if the log has moved. */
  readonly segmentStart?: LogHistory["start"];
  /** The primary must end the current log segment. */
  readonly movesLog?: boolean;
  /** Selects the shared subject. */
  readonly replicaSet?: number | undefined;
  /** The fragment must stop accepting records, for a merge into its left neighbour. */
  readonly seal?: boolean;
  /** Selects the formats that a primary may write. */
  readonly clusterVersion?: number;
  /** Used only to detect changes by identity. Definitions are read from the node's service. */
  readonly indexes?: readonly IndexDef[] | undefined;
}

export interface ReadJob {
  readonly slot: Slot;
  readonly op: Extract<Op, { op: "get" | "scan" | "aggregate" }>;
  readonly deadlineAtMs: number;
  /** The latest cluster time that the requester has seen. */
  readonly seenMs: number;
  timeoutAtMs?: number;
  /** Set if the primary had no lease: the first record that can confirm this read; see `reads/permission.ts`. */
  confirmation?: { readonly lsn: number; readonly arrivedAtMs: number } | undefined;
  /** The row of a get was loaded from the disk. It is read even if it has been evicted again. */
  isLoaded?: boolean;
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

export interface Done {
  readonly slot: Slot;
  readonly result: OpResult;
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

export type Timer =
  | "append"
  | "attach"
  | "comparison"
  | "copy"
  | "digest"
  | "expiry"
  | "follow"
  | "load"
  | "open"
  | "pausedScans"
  | "pausedWatches"
  | "pull"
  | "pullRetry"
  | "readAhead"
  | "recovery"
  | "reservations"
  | "scrub"
  | "throttle";

/** Each background job has a timer of its name. */
export type JobName = "ttl" | "indexing" | "ownedRows" | "claims" | "recount";

/** Sets the timer, replacing an earlier setting. */
export function wake(name: Timer | JobName, afterMs: number): Effect {
  return { kind: "wake", name, afterMs };
}

export function cancel(name: Timer): Effect {
  return { kind: "unwake", name };
}

export type ReadPurpose = "confirmAppend" | "watch" | "scrub" | "logEnd" | "logStart" | "copyResume" | "catchUp";
export type AskPurpose =
  "freshness" | "digest" | "position" | "source" | "chunk" | "attach" | "claims" | "pull" | "upload" | "load" | "lag";
export type CommitPurpose = "indexing" | "copy" | "upload";

/**
 * Records the purpose of each outstanding request, which selects the handler of its reply. The runtime answers every
 * request, if only with a timeout, so entries do not accumulate.
 */
class Outstanding<Purpose> {
  private readonly purposes = new Map<Ticket, Purpose>();

  constructor(private readonly tickets: Tickets) {}

  issue(purpose: Purpose): Ticket {
    const ticket = this.tickets.next();
    this.purposes.set(ticket, purpose);
    return ticket;
  }

  /** Ends the request. Returns undefined if the ticket was not issued here. */
  redeem(ticket: Ticket): Purpose | undefined {
    const purpose = this.purposes.get(ticket);
    this.purposes.delete(ticket);
    return purpose;
  }
}

/** `next` returns a plain unique number, for ids and for requests whose reply is ignored. */
export interface ShardTickets extends Tickets {
  readonly reads: Outstanding<ReadPurpose>;
  readonly asks: Outstanding<AskPurpose>;
  readonly commits: Outstanding<CommitPurpose>;
}

export function createShardTickets(tickets: Tickets): ShardTickets {
  return {
    next: () => tickets.next(),
    reads: new Outstanding(tickets),
    asks: new Outstanding(tickets),
    commits: new Outstanding(tickets),
  };
}
