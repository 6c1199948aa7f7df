// Types for a node's configuration, shards, leases and outstanding requests.

import type { HostSettings } from "../../src/api/options/derived.js";
import type { QuotaReport } from "../../src/api/protocol/quota-shares.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { FairQueue, Flow } from "../../src/base/flow/fair-queue.js";
import type { RateLimiter } from "../../src/base/flow/rate-limiter.js";
import type {
  ActorId,
  Effects,
  LogSubject,
  Prefetched,
  ReplyTo,
  Request,
  Ticket,
  WorldMessage,
} from "../../src/base/kernel/effect.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { IdMap } from "../../src/base/kernel/id-map.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import type { LogLocation } from "../../src/base/names/log-segments.js";
import type { DirectAccess, FragmentId, MemberId, NodeId } from "../../src/base/names/subjects.js";
import type { RecentSamples } from "../../src/control/health/recent-samples.js";
import type { MergedFragment } from "../../src/control/ledger/lineage.js";
import type { StoredView } from "../../src/control/ledger/stored-view.js";
import type { Tail } from "../../src/control/ledger/tail.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Marks } from "../../src/control/quota/meter.js";
import type { CopyBounds } from "../../src/data/fragment/copy-rate.js";
import type { ParkedRange } from "../../src/data/fragment/parked.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { FragmentOps, OpResult } from "../../src/data/query/exec.js";
import type { TableDef } from "../../src/data/table/table.js";
import type { CapacityLimit, CapacityMeter } from "../../src/prediction/load/capacity.js";
import type { Cell } from "../../src/prediction/load/counter.js";
import type { Gauges } from "../../src/prediction/load/gauges.js";
import type { ClientGroups } from "../../src/prediction/load/group.js";
import type { KeyTrend } from "../../src/prediction/load/key-trend.js";
import type { MixMeter } from "../../src/prediction/load/mix.js";
import type { QueryRecorder } from "../../src/prediction/load/query-recorder.js";
import type { QueryStatistics } from "../../src/prediction/load/query-statistics.js";
import type { ResourceGauge } from "../../src/prediction/load/resources.js";
import type { Tally } from "../../src/prediction/load/tally.js";
import type { TenantGroup } from "../../src/prediction/load/tenant-group.js";
import type { SharedReader } from "../../src/replication/log/shared-reader.js";
import type { SharedWriter, Sharing } from "../../src/replication/log/shared-writer.js";
import type { Assignment, ShardReport } from "../shard/core/messages.js";
import type { IncidentReport, Services, Slot } from "../shard/services/index.js";
import type { ShardPort } from "../shard.js";
import type { CacheWarmer } from "./cache-warmer.js";
import type { DiskReads } from "./disk-reads.js";
import type { Sampling } from "./sampling.js";
import type { ShedDemandMeter } from "./shed-demand.js";
import type { Surveyor } from "./surveyor.js";

/** See `subscriptions.ts`. */
export interface Subscriptions {
  /** The subjects received from each log group; undefined for all of them. */
  readonly groups: Map<number, ReadonlySet<string> | undefined>;
  /** Replicas whose subjects were added since the last review. */
  readonly added: Set<FragmentId>;
  /** Log groups whose subscription waits for the end of the stream to be read. */
  readonly starting: Map<number, Ticket>;
  isReviewDue: boolean;
}

export interface NodeConfig extends HostSettings {
  readonly id: NodeId;
  readonly zone: string;
  readonly weight: number;
  /** Identifies this process; generated at every start. */
  readonly incarnation: string;
  /** The store's id and boot count. */
  readonly storeId: string;
  readonly bootCount: number;
  readonly partitions: number;
  readonly logGroups: number;
  readonly timing: Timing;
  /** Overrides the default rate limits for copies to this node. */
  readonly copyBounds?: CopyBounds;
  /** Overrides the thresholds for batching several fragments' records into one log message. */
  readonly sharing?: Sharing;
  /** Absent: each user is a group. */
  readonly clientGroups?: ClientGroups;
  readonly verify?: VerifyRate;
  /** Maximum bytes of outstanding operations. Default: `limits.nodeBytes`. */
  readonly bufferBytes?: number;
  /**
   * Fixes how much work is admitted at a time, and the pause after it. Work takes no time in the simulator, so requests
   * would otherwise never queue there.
   */
  readonly admissionSlice?: { readonly work: number; readonly pauseMs: number } | undefined;
  /** A configured capacity; absent if capacity is measured. */
  readonly capacityLimit?: CapacityLimit;
}

/** Rows that the store keeps without a replica; see `parking.ts`. */
export interface Parking {
  ranges: readonly ParkedRange[];
  /** The wall clock at the last heartbeat. */
  wallMs: number;
  /** The fragments with parked rows, by control partition, as of a ledger sequence. */
  readonly fragments: Map<number, { readonly seq: number; readonly ids: readonly FragmentId[] }>;
  hasReportedForeign: boolean;
}

/** The rate of background replica comparisons. */
export interface VerifyRate {
  /** Average rate over this node's primaries; 0 disables comparisons. */
  readonly bytesPerSecond: number;
  /** Minimum interval between comparisons of a fragment. */
  readonly everyMs: number;
}

export interface NodeWiring {
  readonly store: Store;
  readonly hash: Hash;
  readonly gauges?: Gauges;
  readonly resources?: ResourceGauge | undefined;
}

export interface ShardSlot {
  readonly fragment: FragmentId;
  readonly actor: ActorId;
  log: LogLocation;
  readonly prefix: number;
  table: TableDef;
  assignment: Assignment;
  /** Undefined while the shard is not running. */
  port: ShardPort | undefined;
  /** The shard threw and has not been reopened yet: see `closed-replicas.ts`. */
  isClosed: boolean;
  failures: number;
  failedAtMs: number;
  needsCopy: boolean;
  trend?: KeyTrend;
  /**
   * Highest epoch whose primary asked for this replica's log position. The replica has thereby promised not to serve
   * older epochs, which must hold even if the shard fails (I7).
   */
  promisedEpoch: number;
}

/** An operation's counters for load forecasting and for monitoring. */
export interface Counted {
  readonly cell: Cell;
  /** Undefined for a backup. */
  readonly tally: Tally | undefined;
}

/** A batch divided into parts of one tenant each. */
export interface TenantParts {
  readonly parts: readonly FragmentOps[];
  readonly tenants: readonly TenantGroup[];
  /** Where each operation of the request is in `parts`. */
  readonly places: readonly (readonly Omit<Slot, "job">[])[];
}

/** A request whose parts are being executed by shards. */
export interface Job {
  readonly from: ReplyTo;
  readonly results: (OpResult | undefined)[][];
  readonly parts: readonly FragmentOps[];
  /** The flow of each part. */
  readonly flows: readonly Flow[];
  /** Set if a table of the request has a tenant key. */
  readonly divided: TenantParts | undefined;
  /** Monotonic time after which operations are no longer started. */
  readonly deadlineAtMs: number;
  /** The latest cluster time that the requester has seen, or 0. */
  readonly seenMs: number;
  /** The load counters of each part; undefined if the part is not counted. */
  readonly cells: readonly (Counted | undefined)[];
  /** Undefined for a part whose fragment is not here. */
  readonly recorders: readonly (QueryRecorder | undefined)[];
  readonly begunAtMs: number;
  /** Before `begunAtMs` if the sender held the operations back because this node was busy. */
  readonly waitingSinceMs: number;
  missing: number;
  readonly count: number;
  readonly bytes: number;
  /** The user of a direct client; undefined for a router. */
  readonly user: string | undefined;
}

/** An outstanding heartbeat, whose contents are resent if it is lost. */
export interface Beat {
  readonly partition: number;
  readonly askedAtMs: number;
  readonly fragments: readonly FragmentId[];
  readonly incidents: readonly IncidentReport[];
  /** The quota report, and the meter's state when it was sent. */
  readonly quotas: { readonly report: QuotaReport; readonly marks: Marks } | undefined;
  /** Undefined for a renewal. */
  readonly reported: Reported | undefined;
}

/** A summary of a full heartbeat; see `heartbeat.ts`. */
export interface Reported {
  readonly atMs: number;
  readonly values: readonly unknown[];
}

/** A ledger position: the cluster's creation time, which identifies the ledger, and a sequence. */
export interface PartitionState {
  readonly tail: Tail;
  /** A lease that takes effect once the view has reached `viewSeq`. */
  granted: { readonly untilMs: number; readonly viewSeq: number } | undefined;
  reportAll: boolean;
  /** The last full heartbeat, once the leader has granted a lease for it. */
  reported?: Reported | undefined;
  /** Replicas that did not fit into the first heartbeat of a full report, until the leader has them. */
  readonly unreported: Set<FragmentId>;
  /** The leader at the last reply. Cleared by a lost heartbeat, so that the next one goes to all candidates. */
  answeredBy: MemberId | undefined;
  readonly stored: StoredView;
  /** The stored view at `seq`, while the leader is requesting its parts. */
  upload?:
    | { readonly seq: number | undefined; readonly parts: readonly Uint8Array[]; readonly index: number }
    | undefined;
  drained: boolean;
}

/** The latest durability check; see `positions.ts`. */
export interface Positions {
  /** 0 if no check is outstanding. */
  ticket: Ticket;
  askedAtMs: number;
  asked: ReadonlyMap<FragmentId, number>;
}

/** State of log scrubbing, which reads one fragment's log at a time. */
export interface ScrubRound {
  readonly done: Set<FragmentId>;
  current: FragmentId | undefined;
  /** Time spent on the current fragment and on the current round. */
  currentTicks: number;
  roundTicks: number;
  /** Shared subjects that have been scrubbed in this round. */
  readonly sharedDone: Set<string>;
  shared: SharedScrub | undefined;
  readonly reported: Set<string>;
}

export interface SharedScrub {
  /** The next read, if the scrubbing rate has postponed it to the next tick. */
  paused?: Effects | undefined;
  readonly log: LogSubject;
  ticket: Ticket;
  seq: number;
  /** The subject's last sequence when its scrub began; 0 if not known yet. */
  untilSeq: number;
  /** Where to resume after checking whether a gap after `seq` is due to trimming. */
  behindGap: number | undefined;
}

/** The schedule of background replica comparisons; see `verify.ts`. */
export interface VerifyRound {
  /** When each fragment may next be compared, in ticks. */
  readonly dueTicks: Map<FragmentId, number>;
  ticks: number;
  current: FragmentId | undefined;
  currentTicks: number;
  /** What has been saved for the next comparison. */
  budgetBytes: number;
  /** The tick from which the node counts as quiet. */
  quietFromTick: number;
}

/** A direct client's permissions. */
export interface Access {
  readonly table: string;
  readonly kind: DirectAccess;
}

export interface NodeState {
  readonly config: NodeConfig;
  readonly wiring: NodeWiring;
  readonly services: Services;
  readonly tickets: Tickets;
  readonly partitions: readonly PartitionState[];
  readonly shards: Map<FragmentId, ShardSlot>;
  readonly subscriptions: Subscriptions;
  /** Writers that batch the records of several fragments, by subject. */
  readonly sharedWriters: Map<string, SharedWriter>;
  readonly warmer: CacheWarmer;
  readonly surveyor: Surveyor;
  readonly diskReads: DiskReads;
  readonly sharedReader: SharedReader;
  readonly jobs: IdMap<Job>;
  nextJob: number;
  opsUnderWay: number;
  /** Outstanding operations of direct clients, by user. */
  readonly opsOfUsers: Map<string, number>;
  readonly accessBySubject: Map<string, Access>;
  bytesUnderWay: number;
  readonly beats: Map<Ticket, Beat>;
  /** An early heartbeat is scheduled. */
  urgentArmed: boolean;
  beatAtMs: number;
  expeditedAtMs: number;
  /** The time of the last request, log record or ledger record. */
  activeAtMs: number;
  /** The last heartbeat reported the node as idle. */
  wasIdle: boolean;
  readonly positions: Positions;
  readonly scrub: ScrubRound;
  readonly verifying: VerifyRound;
  readonly parking: Parking;
  readonly sampling: Sampling | undefined;
  /** Workload mixes of local primaries. */
  readonly mixes: Map<FragmentId, MixMeter>;
  readonly power: CapacityMeter;
  readonly queries: QueryStatistics;
  readonly shedDemand: ShedDemandMeter;
  readonly recentSamples: RecentSamples;
  readonly admission: AdmissionState;
  /** The quota definitions last read from the ledger. */
  quotasFingerprint: string;
  /** The merged fragments of a view, by their successor. */
  lineage?: { readonly view: ClusterView; readonly seq: number; readonly merges: Map<FragmentId, MergedFragment[]> };
  leaving: boolean;
}

export type NodeMessage =
  | { readonly kind: "start" }
  /** Stops the node. With `leave`, it first hands over its primaries. */
  | { readonly kind: "stop"; readonly leave: boolean; readonly withinMs: number }
  | Request
  | ShardReport
  | Prefetched
  | WorldMessage;

/** Operations of one part that wait for admission together. */
export interface QueuedOps extends Flow {
  readonly kind: "read" | "write" | "scan";
  readonly id: number;
  readonly job: Job;
  readonly part: number;
  /** Indexes into the part's operations. */
  readonly places: number[];
  work: number;
  /** The cost against the configured capacity, or 0 without one. */
  price: number;
  /** When they are pushed back. */
  readonly untilMs: number;
}

export interface AdmissionState {
  readonly queue: FairQueue<QueuedOps>;
  readonly capacity: RateLimiter;
  /** The rates of users, tenants and client groups. */
  readonly rates: RateLimiter;
  /** Work started since the node last yielded. */
  sliceWork: number;
  startedAtMs: number;
  /** When the queue is next searched for operations to push back. */
  expireAtMs: number;
  /** `poll`: the slice has room, but no queued operation can start. */
  timer: "off" | "yield" | "poll";
  /** One entry for each message whose scans may still be running. */
  scans: QueuedOps[];
}
