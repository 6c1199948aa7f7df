// Defines how each kind of simulated host creates its actors. `actors.ts` supplies the production actors; tests of the
// simulator supply stubs.

import type { LeaderConfig } from "../../actors/leader/config.js";
import type { NodeConfig } from "../../actors/node.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { Actor } from "../../src/base/kernel/effect.js";
import type { CopyBounds } from "../../src/data/fragment/copy-rate.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { Sharing } from "../../src/replication/log/shared-writer.js";
import type { Jobs, StoreJobs } from "./compute.js";
import type { DiskConditions } from "./disk.js";

export interface Shape {
  readonly leaderSettings?: (member: string) => Partial<LeaderConfig>;
  /** Without it, disks are unlimited. */
  readonly diskOf?: (node: string) => DiskConditions;
  readonly nodes: number;
  readonly routers: number;
  readonly control: number;
  readonly partitions: number;
  readonly logGroups: number;
  /** Log streams that exist from the start. Default: all. */
  readonly initialLogGroups?: number;
  readonly timing: Timing;
  /** Small, so that a copy takes many chunks and is often interrupted. */
  readonly copyBounds: CopyBounds;
  /** The stores give and take files. */
  readonly movesFiles?: boolean | undefined;
  /**
   * Low thresholds, so that a few clients trigger shared log messages and anchors expire often. Default: as in
   * production.
   */
  readonly sharing?: Sharing;
  /** Control hosts start with the cluster version held, so that a new cluster stays at that of the previous release. */
  readonly holdVersion?: boolean;
  readonly snapshotEvery: number;
  readonly logRetainBytes: number;
  /** Small, so that the trimmer works in short runs. */
  readonly logTailKept: number;
  /** Small, so that test bursts cause overload. */
  readonly routerRequests: number;
  readonly routerBytes?: number;
  /** Capacity limit of each node in queries per second, if any. */
  readonly ceilingQps: number | undefined;
  /** Enables work accounting, and planning from the demand in heartbeats. */
  readonly sampleIntervalMs?: number;
  /** Default: replicas are compared every few seconds. */
  readonly verify?: NodeConfig["verify"];
  /** Makes nodes slow enough to queue and shed requests. */
  readonly admission?: Pick<NodeConfig, "admissionSlice" | "latencyObjectiveMs">;
}

export interface NodeRole {
  readonly id: string;
  readonly zone: string;
  readonly incarnation: string;
  readonly storeId: string;
  readonly bootCount: number;
  readonly store: Store;
}

export interface LeaderRole {
  readonly member: string;
  readonly partition: number;
  readonly incarnation: string;
}

export interface Cast {
  node(role: NodeRole, shape: Shape): Actor;
  router(id: string, shape: Shape): Actor;
  leader(role: LeaderRole, shape: Shape): Actor;
  readonly jobs: Jobs;
  readonly storeJobs?: StoreJobs;
}
