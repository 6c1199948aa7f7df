// The planner's answer to an announcement: whether the load fits, and what will be done before it arrives.

import type { Action, Finding } from "./action.js";

export interface Preview {
  /** Why nothing can be said, for example because no capacity is known yet. The other fields are then empty. */
  readonly unknown?: string;
  /** The window that was planned: the next one of the profile. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Queries per second that the announcement adds to this control partition's tables. */
  readonly rate: number;
  /** The load of all nodes during the window, and their usable capacity (`fullShare` of it), in one unit. */
  readonly load: number;
  readonly capacity: number;
  readonly nodes: number;
  /** The nodes of average capacity that the load needs. */
  readonly nodesNeeded: number;
  /** The busiest node's utilization during the window, as a share of its capacity, without and with the actions. */
  readonly busiestBefore: number;
  readonly busiestAfter: number;
  /** Whether the actions keep every node within its capacity. */
  readonly fits: boolean;
  /** No query of the target has been measured, so its cost is assumed. */
  readonly isCostAssumed?: boolean;
  /** With their expected start times. The plan is made again when the window is within the planner's horizon. */
  readonly actions: readonly Action[];
  /** Why the load does not fit, and what to do. */
  readonly findings: readonly Finding[];
}
