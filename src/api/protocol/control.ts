// Messages from nodes and supervisors to a control partition's leader, and its replies. For routers, see `admin.ts`.
// Bodies are msgpack or JSON objects. Unknown fields are ignored.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Result } from "../../base/kernel/fault.js";
import { fieldsOf } from "../../base/kernel/fields.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { healthSignalsSchema } from "../../control/health/signals.js";
import { bytesSchema, incidentSchema } from "../../control/ledger/event.js";
import { viewMarksSchema } from "../../control/ledger/standing.js";
import { nodeSpaceSchema } from "../../control/storage/space.js";
import { nodeCapacitySchema, peerCapacitySchema } from "../../prediction/load/capacity-report.js";
import { demandSchema } from "../../prediction/load/demand.js";
import { amount, check, count, name, progress, share, verified, word } from "./fields.js";
import { quotaReport, quotaShares } from "./quota-shares.js";

/** The build state of an index on one replica. */
const index = z.object({
  index: count,
  isWhole: z.boolean(),
  /** Rows indexed so far. */
  rows: count,
  /** For a unique index, describes two rows with the same values. */
  clash: z.string().max(1024).optional(),
  /** Grows with all work on an unfinished build or rebuild. */
  progress: count.optional(),
  /** Why the latest attempt to claim values failed. */
  problem: z.string().max(1024).optional(),
  /** Present once the primary has checked all rows in a rebuild. Describes the first duplicates. */
  duplicates: z.array(z.string().max(1024)).optional(),
});
export type IndexStatus = Immutable<z.output<typeof index>>;

/** A replica's state, reported when it changes or when the leader sets `wantAll`. */
const status = z.object({
  fragment: count,
  /**
   * - `opening`: primary of `epoch`, not yet serving.
   * - `serving`: primary of `epoch`, with the epoch's first record logged.
   * - `following`: a follower at the log's tail.
   * - `attached`: at the tail but `sparse`, so not yet a follower.
   * - `copying`: behind the trimmed log, pulling a snapshot.
   * - `behind`: a follower catching up.
   * - `faulted`: closed; see incidents.
   */
  state: z.enum(["opening", "serving", "following", "attached", "behind", "copying", "faulted"]),
  /** The replica lacks rows and fetches them from a complete one. */
  sparse: z.boolean(),
  /** The highest epoch that the replica has seen in the ledger or the log. */
  epoch: count,
  lsn: count,
  /** LSN of this epoch's first record, once the primary is serving. */
  markerLsn: count,
  /** Log sequence of the last record that is durable in the node's store: the log may be trimmed below it. */
  durableSeq: count,
  rows: count,
  bytes: count,
  /** Sent by a primary: the result of the last replica comparison. */
  verified: verified.optional(),
  /** Sent by a primary: its workload mix, once there are enough samples. */
  mix: z.object({ spread: share, writes: share }).optional(),
  /** Sent by a primary after its first full sample interval. Absent in 0.1 and 0.2. */
  demand: demandSchema.optional(),
  /** Sent while the replica is being copied. */
  progress: progress.optional(),
  /** Sent while the replica needs rows from another one: the chunks received so far, and the last failure. */
  transfer: z.object({ chunks: count, problem: z.string().max(1024).optional() }).optional(),
  /** Sent by a primary whose written keys grow with time: one of the latest. */
  tail: bytesSchema.optional(),
  /** The requested split, once it is in the log. */
  cut: z.object({ child: count, at: bytesSchema, lsn: count, hash: bytesSchema }).optional(),
  /** The share of recently sampled load above the split key. */
  upperLoad: share.optional(),
  /** Why the primary rejected the split into `child`. */
  refused: z.object({ child: count, why: z.string().max(1024) }).optional(),
  /** The requested merge, once it is in the log. */
  joined: z.object({ right: count, lsn: count, rightLsn: count, changedLsn: count }).optional(),
  /** Sent by a primary whose log segment has ended, with the position of its last record. */
  redirect: z.object({ segment: count, lsn: count, hash: bytesSchema }).optional(),
  /** The rows have their own key prefix (from an earlier version), so the replica cannot be merged in place. */
  apart: z.boolean().optional(),
  /** Absent if the table has no indexes. */
  indexes: z.array(index).optional(),
});
export const statusFields = status.shape;
export type ReplicaStatus = Immutable<z.output<typeof status>>;

/** Describes a node's disk and the view on it; see `ledger/stored-view.ts`. */
const disk = z.object({
  marks: viewMarksSchema.optional(),
  hasCopy: z.boolean(),
  isComplete: z.boolean(),
  /** In any control partition. */
  hasReplicas: z.boolean(),
  /** Absent if the store cannot measure it. */
  space: nodeSpaceSchema.optional().catch(undefined),
  /** Rows that this process has read for copies, catch-ups and comparisons. */
  rowsRead: count.optional(),
  /** The requested part of the view's snapshot; empty if it cannot be read. */
  part: bytesSchema.optional(),
});
export type DiskReport = Immutable<z.output<typeof disk>>;

const heartbeat = z.object({
  kind: z.literal("heartbeat"),
  node: name,
  incarnation: word.min(1),
  /** Absent in releases 0.1 and 0.2. */
  protocolVersion: count.optional(),
  zone: z.union([name, z.literal("")]),
  weight: z.number().positive().max(1000),
  storeId: word,
  bootCount: count,
  /** The last ledger sequence that the node has applied. */
  viewSeq: count,
  /** Absent before release 0.4. */
  disk: disk.optional(),
  statuses: z.array(status),
  /** Starts a full report of the partition's replicas on this node, which replaces all earlier statuses. */
  all: z.boolean(),
  /** The full report continues in the next heartbeat. Leaders of 0.1 and 0.2 treat the rest as incremental updates. */
  more: z.boolean().optional(),
  incidents: z.array(incidentSchema.omit({ atMs: true })).max(1000),
  /** The node is shutting down gracefully. The leader moves its primaries away, then replies `drained`. */
  leaving: z.boolean(),
  /** The node has had nothing to do for a while, and may send heartbeats at half the rate. */
  isIdle: z.boolean().optional(),
  /** The fragments in whose range the node has parked rows, which make a copy to it cheap. */
  parked: z.array(count).optional(),
  /** Free space on the store's disk, if known. */
  freeBytes: amount.optional(),
  /** The node rejects writes for lack of disk space. */
  diskFull: z.boolean().optional(),
  /** Current load and capacity. Absent in earlier versions. */
  power: nodeCapacitySchema.optional(),
  signals: healthSignalsSchema.optional(),
  /** The node's cluster time (`cluster-clock.ts`), once known, so that a new leader does not fall behind. */
  timeMs: amount.optional(),
  /** Sent only to the first control partition's leader. Absent in release 0.1. */
  quotas: quotaReport.optional(),
});
export const heartbeatFields = heartbeat.shape;
export type Heartbeat = Immutable<z.output<typeof heartbeat>>;

/** Stands for the process's previous heartbeat, without its statuses and incidents. */
export interface Renewal extends Pick<Heartbeat, "node" | "incarnation" | "timeMs" | "isIdle"> {
  readonly kind: "renewal";
}

export function isRenewal(body: unknown): body is Renewal {
  const { kind, node, incarnation, timeMs = 0 } = fieldsOf(body);
  return kind === "renewal" && typeof node === "string" && typeof incarnation === "string" && Number.isFinite(timeMs);
}

const fragmentIds = z.array(count).max(limits.tables * limits.fragmentsPerTable);
const heartbeatAnswer = z.object({
  term: count,
  /**
   * The lease duration, measured from the node's request. It is 0 if the process is unknown or the leader's own lease
   * is about to expire.
   */
  leaseMs: z.number().min(0),
  /** The node must apply the ledger up to this sequence before it uses the lease. */
  viewSeq: count,
  /** Send every status with the next heartbeat. */
  wantAll: z.boolean(),
  /** Send this part of the stored view with the next heartbeat. */
  wantViewPart: count.optional(),
  /** Primaries that should append a checkpoint record, so that the log can be trimmed. */
  checkpoint: fragmentIds,
  /** Primaries that should start a verification unless one is running. Absent in earlier versions. */
  verify: fragmentIds.default([]),
  /** For a node that is shutting down: all of its primaries have moved. */
  drained: z.boolean(),
  peers: peerCapacitySchema.optional(),
  /** Cluster time, by which rows expire. Absent in earlier versions. */
  timeMs: amount.optional(),
  /** How far that time may soon jump forward. */
  pendingJumpMs: amount.optional(),
  /** Sent only by the first control partition's leader. Absent in release 0.1. */
  quotas: quotaShares.optional(),
});
export type HeartbeatAnswer = Immutable<z.output<typeof heartbeatAnswer>>;

/** The supervisor saw a host process exit, so failover need not wait for its lease to expire. */
const hostDied = z.object({ kind: z.literal("hostDied"), node: name, incarnation: word });
export type HostDied = Immutable<z.output<typeof hostDied>>;

export function decodeHeartbeat(body: unknown): Result<Heartbeat> {
  return check(heartbeat, body, "a heartbeat");
}

export function decodeHeartbeatAnswer(body: unknown): Result<HeartbeatAnswer> {
  return check(heartbeatAnswer, body, "an answer to a heartbeat");
}

export function decodeHostDied(body: unknown): Result<HostDied> {
  return check(hostDied, body, "a host exit notice");
}
