// The configuration of a host. It is plain data, so that it can be passed to threads and processes.

import type { VerifyRate } from "../../actors/node/state.js";
import type { Timing } from "../../src/config/limits.js";
import type { CopyBounds } from "../../src/fragment/copy-rate.js";
import type { Level } from "../../src/kernel/effect.js";
import type { CapacityLimit } from "../../src/load/capacity.js";
import type { ClientGroups } from "../../src/load/group.js";
import type { NatsAddress } from "../runtime/nats-address.js";

export type Role = "node" | "router" | "control" | "forecaster";

export interface HostSpec {
  readonly role: Role;
  /** Package version, such as `1.2.3`, reported by the micro service. */
  readonly version: string;
  /** The supervisor's protocol version; absent for releases 0.1 and 0.2. */
  readonly supervisorVersion?: number;
  /** Makes a control host hold the cluster version back. */
  readonly holdVersion?: boolean;
  /** Unique among the hosts of the cluster; a validated name. */
  readonly id: string;
  /** Generated at each start of the host. */
  readonly incarnation: string;
  readonly zone: string;
  /** The node's relative weight on the hash ring; normally 1. */
  readonly weight: number;
  readonly nats: NatsAddress;
  /** This host's own folder: its store and its log file. */
  readonly dataDir: string;
  readonly partitions: number;
  readonly logGroups: number;
  /** How many log streams the supervisor has created; absent: all, as in releases 0.1 and 0.2. */
  readonly initialLogGroups?: number;
  /** Replica count for recreated streams. */
  readonly streamReplicas: number;
  /** Default replica count of new tables; 0 means one per node, up to 3. */
  readonly tableReplicas?: number;
  readonly maxLogBytes?: number;
  /** Interval between a node's load samples. If absent, load is not sampled. */
  readonly sampleIntervalMs?: number;
  /** How long load samples are kept. */
  readonly loadHistoryDays?: number;
  /** Overrides the rate limits for copying fragments to a node. */
  readonly copyBounds?: CopyBounds;
  /** Overrides the scrubbing rate. */
  readonly verify?: VerifyRate;
  /** Whether a node returns free pages to the file system. Default: true. */
  readonly compaction?: boolean;
  /** How long a node keeps the rows of drained replicas. */
  readonly parkedHours?: number;
  /** Load limit of a node; unlimited by default. */
  readonly capacityLimit?: CapacityLimit;
  /** The p99 latency that defines capacity and drives admission control. */
  readonly latencyObjectiveMs?: number | undefined;
  /** Rate limit per user and router, in requests per second; unlimited by default. */
  readonly userPerSecond?: number;
  /** Client group by user; a user that is not here is a group of its own. */
  readonly clientGroups?: ClientGroups;
  /** Ledger entries between two snapshots. */
  readonly snapshotEvery: number;
  /** Bytes retained in each log stream even after all replicas have applied them. */
  readonly logRetainBytes: number;
  /** Size of each request queue and of the store's write buffer. Default: see `limits`. */
  readonly bufferBytes?: number;
  readonly timing: Timing;
  /** OTLP/HTTP endpoint for traces. Default: no export. */
  readonly traces?: string;
  /** Timeout for leaving the cluster gracefully. */
  readonly leaveLimitMs: number;
  readonly logLevel: Level;
  /** Log to a file in the host's folder instead of stderr. */
  readonly logToFile: boolean;
}
