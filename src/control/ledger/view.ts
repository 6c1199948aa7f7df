// Defines the cluster view, which `fold.ts` builds from the ledger.
// All members have the same view at the same sequence. The view is plain data and is stored as the snapshot.

import type { Policy } from "../../base/config/policy.js";
import type { ChosenChange } from "../../base/config/policy-change.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import type { FragmentId, MemberId, NodeId } from "../../base/names/subjects.js";
import type { TableDef } from "../../data/table/table.js";
import type { SpecialCalendar } from "../../prediction/forecast/calendar.js";
import type { Profile } from "../../prediction/forecast/profile.js";
import type { ScalingOrder } from "../../prediction/scaling/order.js";
import type { Quota } from "../quota/quota.js";
import type { BackupReport } from "./backup-reports.js";
import type { Incident, Loss, SplitCause } from "./event.js";
import type { History, LedgerPoint } from "./history.js";
import type { LogHistory } from "./log-history.js";
import type { MoveView, PastMove } from "./move.js";
import type { AbsorbedFragment, Base, Merge, PastReshape, Split } from "./reshape.js";
import type { Revocations } from "./revocations.js";
import type { SizeHistories } from "./sizes.js";

export interface NodeView {
  readonly id: NodeId;
  zone: string;
  weight: number;
  storeId: string;
  /** 0 if the node has never run, or has been missing since a forced recovery. No primary waits for its writes then. */
  bootCount: number;
  /** The node's current or most recent process. */
  incarnation: string;
  /** The protocol version that the node's process reported. Read it through `versionOf`. */
  protocolVersion?: number | undefined;
  state: "up" | "down";
  draining: boolean;
  /** The requester of the drain. */
  drainedBy: string;
  /** The leader's wall clock when the node went down; 0 while up. Carries the rebuild delay across elections. */
  downSinceMs: number;
}

export interface ReplicaView {
  readonly node: NodeId;
  /** `joining` copies and follows; `ready` may become primary and serves bounded reads. */
  state: "joining" | "ready";
}

export interface FragmentView {
  readonly id: FragmentId;
  readonly table: number;
  readonly from: Bytes;
  readonly to: Bytes | undefined;
  readonly group: number;
  epoch: number;
  primary: NodeId;
  /**
   * The highest epoch whose primary reported its first log record, and that record's LSN, which the log must reach.
   * Both are 0 if the fragment has never served.
   */
  activatedEpoch: number;
  activatedLsn: number;
  replicas: ReplicaView[];
  /** Overrides the table's replica count unless 0. */
  replicasWanted: number;
  /** How many of the replicas the planner added for reads and may remove. */
  replicasSpare: number;
  /** For the child of a split, the position in the parent's log from which its own log continues. */
  readonly base: Base | undefined;
  /** The bounds have changed since the log began, so an empty replica cannot be built from the log alone. */
  readonly reshaped: boolean;
  /** Why the cluster chose the lower bound. Absent if a user did, or if it predates cluster version 4. */
  readonly splitCause?: SplitCause;
  /** The size that a user's merge resulted in, until the bounds change again. */
  readonly mergedBytes?: number;
}

export interface PolicyView {
  readonly policy: Policy;
  readonly by: string;
  readonly atMs: number;
  /** No operator has set the mode, so the cluster may choose it. */
  readonly isFree?: boolean | undefined;
  /** The overrides that the cluster chose. */
  readonly chosen?: ChosenChange | undefined;
}

export interface ClusterView {
  readonly partition: number;
  /** Sequence of the last metadata record that was applied. */
  seq: number;
  term: number;
  leader: MemberId;
  /** The leader's protocol version; absent for releases 0.1 and 0.2. */
  leaderVersion?: number | undefined;
  /** Decides which formats may be written; see `config/versions.ts`. */
  clusterVersion: number;
  logGroups: number;
  partitions: number;
  createdMs: number;
  /** The most recent histories, oldest first. Empty below cluster version 4. */
  histories: readonly History[];
  /** See `ViewMarks`. */
  lastLayout?: LedgerPoint | undefined;
  lastUse?: LedgerPoint | undefined;
  /** The sequence at which the ledger was last recovered. Earlier records that it does not include were given up. */
  recoveredSeq?: number | undefined;
  /** An upper bound for the length of valid node leases. Absent: the default length. */
  leaseMs?: number | undefined;
  /** The default latency objective at the creation of the cluster. Absent if that was before release 0.4. */
  latencyObjectiveMs?: number | undefined;
  nextTableId: number;
  dropped?: DroppedTables | undefined;
  /** Count of fragments ever made; a fragment's id is `count * limits.controlPartitions + partition`. */
  nextFragment: number;
  readonly nodes: Map<NodeId, NodeView>;
  readonly tables: Map<number, TableDef>;
  /** The next index id of each table that has had an index. Ids are never reused. */
  readonly nextIndex: Map<number, number>;
  /** Quotas by client group. */
  readonly quotas: Map<string, Quota>;
  /** Table settings and quotas in the form of release 0.2. Empty from cluster version 3 on. */
  readonly legacyTexts: Map<number, string>;
  /** The tables and quota slots whose `legacyTexts` cannot be decoded. They block the raise of the version. */
  readonly unreadable: { readonly table: Set<number>; readonly quota: Set<number> };
  readonly fragments: Map<FragmentId, FragmentView>;
  /** Fragment ids of a table in the order of their ranges. */
  readonly order: Map<number, FragmentId[]>;
  /** The last recorded creation time of each log stream. */
  readonly logStreams: Map<number, string>;
  /** The segments of the logs that have moved or are moving, including those of recently merged fragments. */
  readonly logHistories: Map<FragmentId, LogHistory>;
  readonly incidents: Incident[];
  /** Recent node failures, oldest first. */
  readonly losses: Loss[];
  /** The planner policy; undefined means the default. */
  policy: PolicyView | undefined;
  /** The target node count under autoscaling. */
  scaling: ScalingOrder | undefined;
  /** Declared demand, by name. */
  readonly profiles: Map<string, Profile>;
  /** Special days, such as holidays. */
  calendar?: SpecialCalendar | undefined;
  /** The last report of each continuous backup, by name. */
  readonly backups: Map<string, BackupReport>;
  /** Revoked tenant credentials. Empty in a client's view. */
  readonly revocations: Revocations;
  /** The size history of tables. Only the first control partition records it. */
  sizes?: SizeHistories | undefined;
  nextMove: number;
  /** Running moves, by id. */
  readonly moves: Map<number, MoveView>;
  /** Recently finished moves, oldest first. */
  readonly pastMoves: PastMove[];
  /** Running splits, by parent fragment. */
  readonly splits: Map<FragmentId, Split>;
  /** Running merges, by left fragment. */
  readonly merges: Map<FragmentId, Merge>;
  /** Recently absorbed fragments, oldest first. */
  readonly taken: AbsorbedFragment[];
  /** Recently finished splits and merges, oldest first. */
  readonly pastReshapes: PastReshape[];
  /** Index of `tables` by name; rebuilt from a snapshot, not part of it. */
  readonly tableIds: Map<string, number>;
  /** Index of `fragments` by the nodes that hold a replica; rebuilt from a snapshot, not part of it. */
  readonly held: Map<NodeId, Set<FragmentId>>;
  /** Index of `moves` by fragment, which has at most one running move. Not stored in snapshots. */
  readonly moving: Map<FragmentId, number>;
  /** Index of `merges` by the right fragment; rebuilt from a snapshot, not part of it. */
  readonly merging: Map<FragmentId, FragmentId>;
}

export interface DroppedTables {
  /** The ledger record of the last drop. */
  readonly seq: number;
  /** An upper bound for the LSNs used under each name, oldest drop first. */
  readonly recent: readonly (readonly [name: string, lsn: number])[];
  /** An upper bound for the LSNs of all dropped tables that are no longer in `recent`. */
  readonly olderLsn: number;
}
