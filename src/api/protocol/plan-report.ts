// The parts of the plan report that describe the future: the load that the planner expects, and announced events.

/** A load now, and its mean in each step of the plan. */
export interface StepLoads {
  readonly now: number;
  readonly mean: readonly number[];
}

/**
 * The load that the leader plans with, in queries per second: trusted forecasts, the current load of the other series,
 * and announced load. If capacities are measured, a query counts by its cost relative to the average query.
 */
export interface PlannedLoads extends StepLoads {
  /** The tables with the highest peaks. */
  readonly tables: readonly (StepLoads & { readonly table: string })[];
  /** The fragments with the highest peaks. */
  readonly fragments: readonly (StepLoads & { readonly fragment: number })[];
  /** The sum of the other fragments. */
  readonly rest: StepLoads & { readonly count: number };
}

/** The current or next window of an event or profile. */
export interface AnnouncedEvent {
  readonly name: string;
  readonly group: string;
  readonly tables: readonly string[];
  readonly fromMs: number;
  readonly toMs: number;
  /**
   * `ready`: it fits as the data is placed. `planned`: it fits after planned steps. `scaling`: autoscaling will add the
   * nodes that it needs. `overload`: it will not fit. `unknown`: it has not been assessed yet.
   */
  readonly state: "ready" | "planned" | "scaling" | "overload" | "running" | "unknown";
  /** The nodes that all load needs during the window. Absent if the state is `running` or `unknown`. */
  readonly nodesNeeded?: number;
  /** What was announced, and what the cluster does about it, as sentences. */
  readonly text: string;
  /** Empty unless the state is `overload`. */
  readonly remedy: string;
}

/** A finished split or merge. `other` is the new fragment of a split, or the one that a merge absorbed. */
export interface ReshapeInfo {
  readonly kind: "split" | "merge";
  readonly fragment: number;
  readonly other: number;
  readonly atMs: number;
}
