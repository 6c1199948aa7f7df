// Types for the state, modes and messages of a shard, the actor for one replica of a fragment.
// Its node sends it ledger changes (`assign`), log records (`record`) and requests (`exec`).

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import type { PeerRequest, ReplicaPosition } from "../../src/api/protocol/peer.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { RateLimiter } from "../../src/base/flow/rate-limiter.js";
import type { Appender } from "../../src/base/kernel/appender.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { ClusterClock } from "../../src/base/kernel/cluster-clock.js";
import type {
  ActorId,
  Effect,
  Effects,
  LogRecord,
  LogSubject,
  ReplyTo,
  Ticket,
  WorldMessage,
} from "../../src/base/kernel/effect.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import type { LogLocation } from "../../src/base/names/log-segments.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import type { Incident } from "../../src/control/ledger/event.js";
import type { LogHistory } from "../../src/control/ledger/log-history.js";
import type { AbsorbedFragment, Base, Split } from "../../src/control/ledger/reshape.js";
import type { QuotaMeter } from "../../src/control/quota/meter.js";
import type { CopyBounds } from "../../src/data/fragment/copy-rate.js";
import type { RecordKind } from "../../src/data/fragment/record.js";
import type { Replica } from "../../src/data/fragment/replica.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { RequestWindow } from "../../src/data/fragment/window.js";
import type { Indexes } from "../../src/data/indexes/entries.js";
import type { Budget } from "../../src/data/query/budget.js";
import type { Op, OpResult } from "../../src/data/query/exec.js";
import type { IndexDef, TableDef } from "../../src/data/table/table.js";
import type { KeyLoad } from "../../src/prediction/load/keys.js";
import type { Mix } from "../../src/prediction/load/mix.js";
import type { MovePacer } from "../../src/prediction/load/move-pacer.js";
import type { FindShared, FragmentReader } from "../../src/replication/log/fragment-reader.js";
import type { SequenceSearch } from "../../src/replication/log/sequence-search.js";
import type { SharedFound } from "../../src/replication/log/shared-reader.js";
import type { SharedAppended, SharedWriter } from "../../src/replication/log/shared-writer.js";
import type { ClaimTurns } from "./claim-runs.js";
import type { Components } from "./components.js";
import type { AttachRun, CopyRun, SourceSearch } from "./copy-runs.js";
import type { OwnedRows } from "./growth.js";
import type { Done, Loaded, LoadRequest, WorkSink } from "./jobs.js";
import type { LockView } from "./lock-table.js";
import type { OpeningTurns } from "./opening-turns.js";
import type { Pacers } from "./pacer.js";
import type { ScanScheduler } from "./scan-scheduler.js";
import type { SharedCopyState } from "./shared-copies.js";
import type { ShardTickets } from "./tickets.js";

/** State that a node and its shards share and access synchronously. */
export interface SharedState extends SharedCopyState {
  /** Lease expiry by control partition, on the host's monotonic clock. Written by the node. */
  readonly leaseUntilMs: number[];
  /** The epoch of each shard's latest reassignment, which may still be in its mailbox. Written by the node. */
  readonly assignedEpochs: Map<FragmentId, number>;
  /** Cluster time by control partition. Until a leader reports it, monotonic time plus `wallOffsetMs` is used. */
  readonly clocks: ClusterClock[];
  wallOffsetMs: number;
  /** Written by the shards, reported with heartbeats. */
  readonly statuses: Map<FragmentId, ReplicaStatus>;
  readonly changed: Set<FragmentId>;
  /** Stream sequences of replicas that advanced since the last durability check. Written by the shards. */
  readonly advanced: Map<FragmentId, number>;
  /** The leader is waiting for a changed status, so a heartbeat should be sent early. */
  urgent: boolean;
  /** The bytes of documents that writes may still return, by job. The node lists the jobs that need a limit. */
  readonly replyRoom: Map<number, number>;
  /** Incidents to report. The node limits their number when it sends them. */
  readonly incidents: Omit<Incident, "atMs">[];
  /** Fragments merged in the ledger, kept until the local left neighbour absorbs them. Written by the node. */
  readonly retired: Set<FragmentId>;
  /** Fragments absorbed locally, whose shards must do nothing more. Written by the absorbing shards. */
  readonly gone: Set<FragmentId>;
  /** Shards whose merge waits for the local replica of the right fragment to stop accepting records. */
  readonly waits: Map<FragmentId, ActorId>;
  /** Recent CPU use, as a fraction of a core. Written by the node. */
  cpuUse: number;
  /** Demand as a fraction of the capacity. Written by the node. */
  utilization?: number;
  /** The CPU quota in cores, if there is one. Written by the node. */
  cpuLimit?: number | undefined;
  /** Receives the work that shards measure. Set by the node. */
  work?: WorkSink;
  /** Paces copies by the node's request latency. Set by the node. */
  pacer?: MovePacer;
  /** Limits how many replicas open at once. Set by the node. */
  openings?: OpeningTurns;
  /** Key samples of local primaries. Written by the shards. */
  readonly keys: Map<FragmentId, KeyLoad>;
  /** Fast paths for gets, called in the node's own step. Written by the shards. */
  readonly readers: Map<FragmentId, Reader>;
  /** Fast paths for log records. */
  readonly listeners: Map<FragmentId, Listener>;
  /** Direct access to each shard's locks. */
  readonly holders: Map<FragmentId, LockView>;
  /** New transactions are rejected until this host time. Written by the node. */
  pausedUntilMs: number;
  /** Tables that are about to be dropped and begin no transaction, by `tableKey`. `untilMs` is cluster time. */
  readonly pausedTables: Map<string, { readonly partition: number; readonly untilMs: number }>;
  /** The last reported workload mix of local primaries. Written by the node. */
  readonly mixes: Map<FragmentId, Mix>;
  /** Indexes by table prefix. Written by the node, so that a drop affects all shards at once. */
  readonly indexes: Map<number, Indexes>;
  /** Table prefixes that may have orphaned index entries, and the fragment that sweeps each (0 if none). */
  readonly strays: Map<number, FragmentId>;
  /** Earliest start of the next batch of index work on this node. Written by the shards. */
  indexingAtMs: number;
  /** Limits concurrent background work on unique indexes. Used by the shards. */
  readonly claimTurns: ClaimTurns;
  /** Storage and rate quotas of client groups. Used by the node and the shards. */
  readonly quotas: QuotaMeter;
  /** Storage use of local primaries, by client group with a quota. Written by the shards. */
  readonly owned: Map<FragmentId, OwnedRows>;
  readonly scans: ScanScheduler;
  readonly pacers: Pacers;
  /** The work of all index maintenance so far. */
  readonly indexWork: Budget;
  /** Paces the log scrubbing of the node and all its shards. */
  readonly scrubLimiter: RateLimiter;
  /** The last record of each log stream whose delivery is delayed, in host time. Written by the node. */
  readonly backlogs: Map<string, { readonly deliveredAtMs: number; readonly writtenAtMs: number }>;
}

/** Executes a get at once. Returns undefined if it must be sent to the shard as a message. */
export type Reader = (op: Extract<Op, { op: "get" }>, nowMs: number, seenMs: number) => OpResult | undefined;

/** Handles a record in the node's step. Returns undefined if it must be sent to the shard as a message. */
export type Listener = (record: LogRecord, nowMs: number) => Effects | undefined;

export interface ShardConfig {
  readonly fragment: FragmentId;
  readonly table: TableDef;
  readonly node: NodeId;
  /** `node/incarnation`: names this process in the records it writes. */
  readonly writer: string;
  /** The node restarts the shard when its log moves. */
  readonly log: LogLocation;
  readonly parent: ActorId;
  readonly self: ActorId;
  readonly timing: Timing;
  /** Rate limits for copies to this node. */
  readonly copyBounds: CopyBounds;
  /** The epoch below which the replica has promised not to serve, carried over when a closed replica reopens. */
  readonly promisedEpoch?: number;
}

export interface ShardWiring {
  readonly store: Store;
  readonly hash: Hash;
  readonly shared: SharedState;
  /** The node's writer for a replica set in this shard's stream. If absent, each record is a separate message. */
  readonly sharedWriter?: (replicaSet: number) => SharedWriter;
  /** Shared with the node, so that a reopened replica ignores late replies to its predecessor. */
  readonly tickets?: Tickets;
}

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
  /** Selects the shared subject. Absent before cluster version 3. */
  readonly replicaSet?: number | undefined;
  /** The fragment must stop accepting records, for a merge into its left neighbour. */
  readonly seal?: boolean;
  /** All possible readers of the log support messages that contain records of several fragments. */
  readonly mayShare?: boolean;
  /** Selects the formats that a primary may write. */
  readonly clusterVersion?: number;
  /** Used only to detect changes by identity. Definitions are read from the shared state. */
  readonly indexes?: readonly IndexDef[] | undefined;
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

export type Mode =
  /** Follower that is catching up. */
  | {
      readonly kind: "behind";
      tailTicket: Ticket;
      catchUp: CatchUp | undefined;
      copy: CopyRun | undefined;
      attach: AttachRun | undefined;
      /** Copy attempts, including those without a source, since the log's first record was last read. */
      copyTries: number;
      /** The running search for the least busy source. */
      search: SourceSearch | undefined;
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
      copy: CopyRun | undefined;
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

export interface ShardState extends Components {
  /** Replaced when the table is altered. */
  config: ShardConfig;
  readonly wiring: ShardWiring;
  readonly log: LogSubject;
  readonly tickets: ShardTickets;
  readonly appender: Appender;
  readonly logReader: FragmentReader;
  readonly replica: Replica;
  window: RequestWindow;
  assignment: Assignment;
  mode: Mode;
  /** Highest epoch whose primary asked for this replica's position. Strong reads are not served for older epochs. */
  promisedEpoch: number;
  /** Highest epoch seen in the log or at a peer, if it is ahead of the ledger. */
  seenEpoch: number;
  /** Host time at the start of this step. */
  stepAtMs: number;
  /** True until the shard has started, during a step, and after a step has thrown. */
  stepping: boolean;
  expiryArmed: boolean;
  /** Set until the shard has started; see `cold-start.ts`. */
  postponed: Map<ShardMessage["kind"], ShardMessage> | undefined;
  /** Effects to emit at the end of the step, such as log lines. */
  readonly deferred: Effect[];
}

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
  /** Another fragment has passed on its permit for background work on unique indexes; see `claims.ts`. */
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
