// The configuration of a host. It is plain data, so that it can be passed to threads and processes.

import type { VerifyRate } from "../../actors/node/state.js";
import type { HostSettings } from "../../src/api/options/derived.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { CopyBounds } from "../../src/data/fragment/copy-rate.js";
import type { CapacityLimit } from "../../src/prediction/load/capacity.js";
import type { ClientGroups } from "../../src/prediction/load/group.js";
import type { NatsAddress } from "../runtime/nats-address.js";

export type Role = "node" | "router" | "control" | "forecaster";

export interface HostSpec extends HostSettings {
  readonly role: Role;
  /** Package version, such as `1.2.3`, reported by the micro service. */
  readonly version: string;
  /** The supervisor's protocol version; absent for releases 0.1 and 0.2. */
  readonly supervisorVersion?: number;
  /** The cluster version still allows the previous release, so a new store gets that release's format. */
  readonly mayRollBack?: boolean;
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
  /** Overrides the rate limits for copying fragments to a node. */
  readonly copyBounds?: CopyBounds;
  /** Overrides the scrubbing rate. */
  readonly verify?: VerifyRate;
  /** Load limit of a node; unlimited by default. */
  readonly capacityLimit?: CapacityLimit;
  /** Client group by user; a user that is not here is a group of its own. */
  readonly clientGroups?: ClientGroups;
  /** Ledger entries between two snapshots. */
  readonly snapshotEvery: number;
  /** Bytes retained in each log stream even after all replicas have applied them. */
  readonly logRetainBytes: number;
  /** The folders of the NATS servers, if they run on this machine. */
  readonly natsFolders?: readonly string[];
  /** Size of each request queue and of the store's write buffer. Default: see `limits`. */
  readonly bufferBytes?: number;
  /** The memory of the store's cache and RocksDB's write buffers. */
  readonly storeBytes?: number;
  readonly timing: Timing;
  /** Timeout for leaving the cluster gracefully. */
  readonly leaveLimitMs: number;
  /** Log to a file in the host's folder instead of stderr. */
  readonly logToFile: boolean;
}
