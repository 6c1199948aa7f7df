// Types for the leader actor's state and messages.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { Policy } from "../../src/base/config/policy.js";
import type { ChosenChange } from "../../src/base/config/policy-change.js";
import type { Appender } from "../../src/base/kernel/appender.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { ReplyTo, Request, Ticket, WorldMessage } from "../../src/base/kernel/effect.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { ReferenceClock } from "../../src/base/kernel/reference-clock.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { Incident, LedgerRecord } from "../../src/control/ledger/event.js";
import type { Tail } from "../../src/control/ledger/tail.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Ring } from "../../src/control/placement/ring.js";
import type { Advice } from "../../src/control/plan/advise.js";
import type { PlanInput } from "../../src/control/plan/input.js";
import type { LoadModel } from "../../src/control/plan/load-model.js";
import type { Objective } from "../../src/control/plan/objective.js";
import type { PeakMemory } from "../../src/control/plan/peaks.js";
import type { Plan } from "../../src/control/plan/plan.js";
import type { RelativeSpeeds } from "../../src/control/plan/relative-speeds.js";
import type { Point } from "../../src/control/quota/outlook.js";
import type { Quota } from "../../src/control/quota/quota.js";
import type { QuotaShares } from "../../src/control/quota/shares.js";
import type { LoadCurves } from "../../src/prediction/load/curves.js";
import type { Mix } from "../../src/prediction/load/mix.js";
import type { ForecastCache } from "../forecaster/forecast-cache.js";
import type { LeaderConfig } from "./config.js";
import type { Lease } from "./lease.js";
import type { LogMover } from "./log-moves.js";
import type { MovesMemory } from "./moves/memory.js";
import type { OpenIncidents } from "./open-incidents.js";
import type { CpuLimitWatch } from "./planner/cpu-limits.js";
import type { Cutter } from "./planner/cutter.js";
import type { Declaration, Declarations } from "./planner/declarations.js";
import type { Demands } from "./planner/demands.js";
import type { LoadForecast } from "./planner/load-forecast.js";
import type { OutlookMemory } from "./planner/outlook-memory.js";
import type { Surveys } from "./planner/surveys.js";
import type { Workload } from "./planner/workload.js";
import type { Recovery } from "./recovery.js";
import type { ScalingMemory } from "./scaling/memory.js";
import type { Sessions } from "./sessions.js";
import type { SizingMemory } from "./sizing/memory.js";
import type { SnapshotWriter } from "./snapshots.js";
import type { Trimmer } from "./trim.js";
import type { Upgrade } from "./upgrade.js";

/** Send `start` once after spawning, and `stop` to release the lease before a graceful shutdown. */
export type LeaderMessage = { readonly kind: "start" } | { readonly kind: "stop" } | Request | WorldMessage;

export interface Command {
  readonly request: AdminRequest;
  readonly from: ReplyTo;
}

/** A ledger record that is being appended. */
export interface Flight {
  readonly record: LedgerRecord;
  /** Holds back the replies that depend on the record (I1). */
  readonly ticket: Ticket;
  /** Nodes that the record declares down, which must not be granted a lease. */
  readonly declaredDown: ReadonlySet<NodeId>;
}

export type Leadership =
  /** A standby, or a leader that has stepped down. */
  | { readonly kind: "standby" }
  /** Holds the lease and is reading the ledger to its end. `sinceMs` is the time of the last progress. */
  | {
      readonly kind: "entering";
      step: "looking" | "snapshot" | "electing";
      ticket: Ticket;
      sinceMs: number;
      lastSeq: number;
      /** The view's sequence before `lastSeq` was requested. Only a ledger that ends before it has lost records. */
      seenSeq: number;
      /** A snapshot with a sequence beyond the lost records has been stored. */
      isRepaired: boolean;
      /** The view for that snapshot. */
      replacement: ClusterView | undefined;
      /** The newest snapshot was requested again in this term. */
      hasReloaded: boolean;
    }
  | { readonly kind: "leading"; readonly sinceMs: number };

export interface LeaderState {
  readonly config: LeaderConfig;
  readonly hash: Hash;
  readonly tickets: Tickets;
  readonly lease: Lease;
  readonly tail: Tail;
  /** Follows the first control partition, which stores the profiles. Undefined in that partition. */
  readonly firstTail: Tail | undefined;
  readonly appender: Appender;
  readonly sessions: Sessions;
  /** Cluster time, which is sent to nodes for row expiry. */
  readonly clock: ReferenceClock;
  readonly snapshots: SnapshotWriter;
  readonly trimmer: Trimmer;
  readonly logMover: LogMover;
  readonly upgrade: Upgrade;
  readonly recovery: Recovery;
  readonly commands: Command[];
  readonly incidents: Incident[];
  readonly openIncidents: OpenIncidents;
  readonly moves: MovesMemory;
  readonly sizing: SizingMemory;
  readonly planner: PlannerMemory;
  scaling: ScalingMemory;
  readonly outlook: OutlookMemory<Round>;
  readonly trial: TrialMemory;
  readonly quotas: QuotaMemory;
  leadership: Leadership;
  flight: Flight | undefined;
  /** The ledger subject's last sequence: what the next append expects. */
  fenceSeq: number;
  /** Term of this member's leadership, as in the ledger. */
  term: number;
  /** The state has changed, so a new record may be needed. */
  dirty: boolean;
  balanceAtMs: number;
  repairAtMs: number;
  /** When the fragments that no replica could open next get another primary. */
  retryClosedAtMs: number;
  /** When the sizes of tables are next compared with their history. */
  sizesAtMs?: number;
  /** The sizes of all tables at the last two multiples of `latelyMs`, the older first. */
  lateSizes?: readonly { readonly atMs: number; readonly bytes: ReadonlyMap<number, number> }[];
  /** When the last snapshot was begun. */
  snapshotAtMs: number;
  /** When this member last appended a ledger record. */
  appendedAtMs: number;
  /** When the periodic work last ran. */
  tickedAtMs: number;
  ring: { readonly key: string; readonly ring: Ring } | undefined;
  /** Random per process, so that two processes never write identical records. */
  nonce: string;
  /** The actor was stopped and no longer competes for the lease. */
  stopped: boolean;
}

export interface Round {
  readonly plan: Plan;
  readonly input: PlanInput;
  /** The cluster before the plan. */
  readonly model: LoadModel;
  readonly loadForecast: LoadForecast;
  readonly workload: Workload;
  readonly declarations: readonly Declaration[];
  readonly policy: Policy;
}

/** Soft state of the planner, which the next leader does not need. */
export interface PlannerMemory {
  forecastCache: ForecastCache;
  slotMs: readonly number[];
  lastAtMs: number | undefined;
  nextAtMs: number;
  last: Round | undefined;
  /** A round's objective on the placement at a ledger sequence, for the steps that even out counts. */
  judged: { readonly round: Round; readonly seq: number; readonly objective: Objective } | undefined;
  advised: { readonly round: Round; readonly advice: readonly Advice[] } | undefined;
  /**
   * When the planner last moved (`begun`) and last split or merged (`cut`) each fragment. The ledger's history is
   * shorter.
   */
  readonly begun: Map<number, number>;
  readonly cut: Map<number, number>;
  /** Each fragment's last reported workload mix, kept because a new primary needs time to measure it. */
  readonly mixes: Map<number, Mix>;
  readonly demands: Demands;
  readonly cpuLimits: CpuLimitWatch;
  readonly peaks: PeakMemory;
  readonly surveys: Surveys;
  readonly cutter: Cutter;
  readonly declarations: Declarations;
  readonly speeds: RelativeSpeeds<NodeId>;
  /** The last round found neither load nor an announcement. */
  isIdle: boolean;
  /** Why there is no plan, for display. */
  silence: string;
}

/** Soft state of policy trials. The resulting choice is stored in the ledger. */
export interface TrialMemory {
  /** The latest load history from each forecaster. */
  readonly histories: Map<string, { readonly curves: LoadCurves; readonly heardAtMs: number }>;
  running: { readonly ticket: Ticket; readonly policy: Policy; readonly sentAtMs: number } | undefined;
  /** When the last policy backtest ended. */
  triedAtMs: number | undefined;
  /** An automatically chosen policy that is not stored yet. */
  wanted: { readonly policy: Policy; readonly chosen: ChosenChange } | undefined;
  /** The audit entry being appended. */
  note: { readonly ticket: Ticket; readonly bytes: Bytes; readonly tries: number } | undefined;
  /** The timestamp of the choice to announce once it is in the ledger. */
  unannouncedMs: number | undefined;
  /** The result of the last policy backtest, or why there is none, for display. */
  text: string;
}

/** Soft state of quotas, rebuilt from heartbeats. */
export interface QuotaMemory {
  term: number;
  /** The view sequence from which `quotas` was read. */
  viewSeq: number;
  fingerprint: string;
  /** The ledger sequence at which the quotas last changed or a node went down. Earlier counts are incomplete. */
  sinceSeq: number;
  quotas: ReadonlyMap<string, Quota>;
  shares: QuotaShares;
  /** Whether each node has finished counting the rows of its primaries. */
  readonly counted: Map<NodeId, { readonly isCounted: boolean; readonly layout: string | undefined }>;
  /** All fragments are serving and none is being split or merged, so each row is counted once. */
  isServed: boolean;
  /** Each group's storage use over the last day. */
  readonly past: Map<string, { readonly rows: Point[]; readonly bytes: Point[] }>;
}
