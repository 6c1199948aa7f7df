// Types of the planner's status as reported to clients.

import type { AnnouncedEvent, PlannedLoads, ReshapeInfo } from "../../src/api/protocol/plan-report.js";
import type { ExpectedOverload } from "../../src/control/health/report.js";

export interface PlanAction {
  readonly kind: "handOver" | "moveReplica" | "addReplica" | "removeReplica" | "split" | "merge";
  readonly table: string;
  readonly fragment: number;
  /** The piece of `fragment`, from 1, if the action follows a split of the same plan. */
  readonly piece?: number;
  /** For a split: the number of pieces. Default: 2. */
  readonly pieces?: number;
  readonly from: string;
  readonly to?: string;
  /** For a merge: the right-hand fragment. */
  readonly right?: number;
  readonly strategy?: string;
  readonly role?: boolean;
  readonly bytes: number;
  readonly lastsMs: number;
  /** May be in the future; the action is then planned again in each round. */
  readonly startMs: number;
  /** 0 if there is no deadline. */
  readonly deadlineMs: number;
  readonly isLate: boolean;
  readonly cause: "forecast" | "present" | "calm";
  readonly gain: number;
  readonly riskBefore: number;
  readonly riskAfter: number;
  readonly riskTo: number;
  readonly why: string;
}

/** Autoscaling status. Fields are absent until they are known. */
export interface ScalingInfo {
  readonly text?: string;
  readonly why?: string;
  /** Reason for the last change of the node count. */
  readonly changedWhy?: string;
  readonly warnings?: readonly string[];
  /** @deprecated Use `warnings`. */
  readonly troubles?: readonly string[];
  readonly idleReason?: string;
  /** @deprecated Use `idleReason`. */
  readonly silence?: string;
  readonly nodes?: number;
  /** The maximum node count. */
  readonly most?: number;
  /** Nodes that should be running, including those being drained. */
  readonly running?: number;
  /** `running` without the nodes in `scaling.keep`. */
  readonly scaled?: number;
  readonly missing?: number;
  readonly draining?: readonly string[];
  /** @deprecated Use `draining`. */
  readonly emptying?: readonly string[];
  /** Nodes that may be stopped. */
  readonly release?: readonly string[];
  readonly next?: { readonly nodes: number; readonly atMs: number } | null;
}

/** Node time and overload over a period. */
export interface NodeUsage {
  readonly nodeHours: number;
  /** The share of the time in which the load exceeded the usable capacity. */
  readonly overloadShare: number;
}

/** The planned node count and past results. It is reported once there is a load history, even without autoscaling. */
export interface SizingInfo {
  /** The following fields as sentences. */
  readonly summary: readonly string[];
  /** Whether the cluster carries out the schedule. */
  readonly isActive: boolean;
  readonly overloadBudget: number;
  /** The time that adding a node is expected to take. */
  readonly resizeMs: number;
  /** The resizes of the next 24 hours. */
  readonly schedule: readonly { readonly atMs: number; readonly nodes: number; readonly why: string }[];
  /** The total queries per second that the schedule expects, with a 90 % interval. Absent for the first two days. */
  readonly forecast?: {
    readonly atMs: number;
    readonly stepMs: number;
    readonly low: readonly number[];
    readonly middle: readonly number[];
    readonly high: readonly number[];
  };
  /** Up to a week of actual use, and the cheapest fixed cluster that would have met the budget. */
  readonly past?: {
    readonly days: number;
    readonly actual: NodeUsage;
    readonly fixed: NodeUsage;
    readonly fixedNodes: number;
  };
  /** What scaling would have used in up to two weeks. Absent while the history is too short. */
  readonly replay?: {
    readonly days: number;
    readonly pays: boolean;
    readonly scaled: NodeUsage;
    readonly fixed: NodeUsage;
    readonly fixedNodes: number;
  };
}

export interface PlanInfo {
  readonly partition: number;
  readonly policy: { readonly mode: string } & Readonly<Record<string, unknown>>;
  readonly policyBy?: string;
  readonly policySinceMs?: number;
  readonly scaling?: ScalingInfo;
  readonly sizing?: SizingInfo;
  /** The effective policy: the configured one, or one that did better in a backtest. Not reported by older versions. */
  readonly choice?: {
    /** Whether the cluster may choose, because neither a mode nor a risk is configured. */
    readonly isFree: boolean;
    readonly mode: string;
    readonly risk: number;
    readonly sinceMs?: number;
    /** Result of the last backtest; empty if there has been none. */
    readonly text: string;
  };
  /** The 20 nearest announced events for its tables. This and the next two fields are absent before release 0.5. */
  readonly events?: readonly AnnouncedEvent[];
  readonly overloads?: readonly ExpectedOverload[];
  /** Recent splits and merges, oldest first. */
  readonly reshapes?: readonly ReshapeInfo[];
  /** Why there is no plan. If set, the following fields are absent. */
  readonly idleReason?: string;
  /** @deprecated Use `idleReason`. */
  readonly silence?: string;
  readonly atMs?: number;
  /** The ends of the plan's steps, relative to `atMs`. Steps differ in length. */
  readonly stepEndsMs?: readonly number[];
  /** Absent before release 0.5. */
  readonly loads?: PlannedLoads;
  readonly nodes?: readonly { readonly id: string; readonly capacity: number; readonly isOpen: boolean }[];
  readonly series?: number;
  /** Some of the series whose forecasts are not trusted. */
  readonly untrustedSeries?: PlanInfo["doubted"];
  /** @deprecated Use `untrustedSeries`. */
  readonly doubted?: readonly {
    readonly fragment: number;
    readonly group: string;
    readonly why: string;
    /** True if too few forecasts have been evaluated so far. Not reported by older versions. */
    readonly isLearning?: boolean;
  }[];
  readonly actions?: readonly PlanAction[];
  readonly runningMoves?: PlanInfo["underWay"];
  /** @deprecated Use `runningMoves`. */
  readonly underWay?: readonly {
    readonly move: number;
    readonly fragment: number;
    readonly from: string;
    readonly to: string;
    readonly why: string;
  }[];
  readonly rejected?: readonly {
    readonly table: string;
    readonly fragment: number;
    readonly from: string;
    readonly to: string;
    readonly what: string;
    readonly why: string;
  }[];
  readonly findings?: readonly {
    readonly kind: string;
    readonly node: string;
    readonly fragment: number;
    readonly text: string;
  }[];
  readonly risks?: readonly {
    readonly node: string;
    readonly capacity: number;
    readonly before: readonly number[];
    readonly after: readonly number[];
  }[];
  readonly advice?: readonly {
    readonly atMs: number;
    readonly load: number;
    readonly nodesNeeded: number;
    readonly nodesThere: number;
    readonly capacityThere: number;
  }[];
}
