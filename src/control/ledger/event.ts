// Defines the ledger events from which the cluster view is built.
// A record is msgpack `{term, member, nonce, events}`. Its events take effect atomically.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { storedPolicySchema } from "../../base/config/policy.js";
import { chosenSchema } from "../../base/config/policy-change.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { isName, type NodeId } from "../../base/names/subjects.js";
import { tenantKeySchema } from "../../data/table/tenant.js";
import type { Profile } from "../../prediction/forecast/profile.js";
import { orderSchema } from "../../prediction/scaling/order.js";
import { backupReportSchema } from "./backup-reports.js";
import { calendarSchema } from "./calendar.js";
import { historyIdSchema } from "./history.js";
import { incidentSchema } from "./incidents.js";
import { moveCauses, moveOutcomes, movePhases, strategies } from "./move.js";
import { revocationSchema } from "./revocations.js";
import { sizesSampledSchema } from "./sizes.js";

export { type Incident, type IncidentKind, incidentSchema } from "./incidents.js";

const count = z.int().min(0);
const name = z.string().refine(isName, "a name: a letter, then letters, digits, _ and -");
const word = z.string().max(256);
const sentence = z.string().max(2048);
/** Copies the bytes, so that they do not keep the message buffer alive. */
export const bytesSchema = z.instanceof(Uint8Array).transform((bytes): Bytes => new Uint8Array(bytes));
const replicas = z.array(z.object({ fragment: count, node: name }));

export const tableSchema = z
  .object({
    id: count,
    name,
    partitioning: z.enum(["hash", "range"]),
    key: z.object({
      partition: z.enum(["string", "number", "date", "bytes", "tuple", "any"]),
      sort: z.enum(["string", "number", "date", "bytes", "tuple", "any"]).nullable(),
    }),
    replicas: z.int().min(1).max(limits.replicas),
    ttlMs: z.number().positive().optional(),
    firstLsn: count.optional(),
    history: historyIdSchema.optional(),
    valuesOf: name.optional(),
    tenantKey: tenantKeySchema.optional(),
    partitionSplits: z.literal(true).optional(),
    schema: z.string().optional(),
  })
  .transform(({ key: { partition, sort }, ...table }) => ({
    ...table,
    key: sort === null ? { partition } : { partition, sort },
  }));

export const indexSchema = z.object({
  id: z.int().min(1),
  name: z.string(),
  fields: z.array(z.array(z.string()).min(1)).min(1),
  unique: z.enum(["partition", "table"]).optional(),
  values: z.string().optional(),
  enforced: z.literal(true).optional(),
  refused: z.string().optional(),
  caseInsensitive: z.literal(true).optional(),
  unicode: z.literal(true).optional(),
  entersLists: z.literal(true).optional(),
});

export const quotaSchema = z.object({
  group: z.string(),
  perSecond: z.number().positive().optional(),
  rows: z.number().positive().optional(),
  bytes: z.number().positive().optional(),
  keys: z.array(z.string()),
});

/** Absent if the event was written by release 0.1 or 0.2, or is about a process of those releases. */
const protocolVersion = count.optional();

/** The id of the history that begins with this record, from cluster version 4 on. */
const history = historyIdSchema.optional();

/** Why the cluster split a fragment of its own accord. `growth`: ahead of a key that grows with time. */
export const splitCauses = ["load", "size", "growth"] as const;
export type SplitCause = (typeof splitCauses)[number];

const fragment = z
  .tuple([count, bytesSchema, bytesSchema.nullable(), count, z.array(name).min(1)])
  .transform(([id, from, to, group, nodes]) => ({
    id,
    from,
    /** Undefined = to the end of the key space. */
    to: to ?? undefined,
    group,
    /** The first replica is the primary of epoch 1. */
    replicas: nodes,
  }));
export type NewFragment = Immutable<z.output<typeof fragment>>;

export const moveSchema = z.object({
  id: count,
  fragment: count,
  strategy: z.enum(strategies),
  from: name,
  to: name,
  role: z.boolean(),
  cause: z.enum(moveCauses),
  by: word,
  why: word,
  startedMs: z.number(),
  deadlineMs: z.number(),
});

export const profileSchema = z.object({
  name,
  group: word,
  targets: z
    .array(z.object({ table: name, positions: z.array(bytesSchema).max(limits.profileKeys) }))
    .max(limits.profileTables),
  tenant: z.string().optional(),
  schedule: word,
  atMs: z.number().optional(),
  timeZone: word,
  durationMs: z.number().positive(),
  rates: z.record(word, z.number().min(0)),
  factor: z.number().min(0),
  expiresMs: z.number(),
}) satisfies z.ZodType<Profile>;

const event = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("clusterCreated"),
    logGroups: count,
    partitions: count,
    createdMs: z.number(),
    /** Only in a cluster that begins at version 4 or later. */
    latencyObjectiveMs: count.optional(),
  }),
  z.object({ kind: z.literal("leaderElected"), term: count, member: name, protocolVersion, history }),
  z.object({ kind: z.literal("clusterVersionRaised"), version: count, history }),
  /** No valid node lease is longer than this; see `actors/leader/lease-length.ts`. */
  z.object({ kind: z.literal("leaseChanged"), leaseMs: count }),
  /** A new node, or one that returned with a different zone, weight or disk (`storeId`). */
  z.object({
    kind: z.literal("nodeJoined"),
    node: name,
    zone: word,
    weight: z.number().positive(),
    storeId: word,
    bootCount: count,
  }),
  /** The node sends heartbeats. `incarnation` identifies its process. */
  z.object({ kind: z.literal("nodeUp"), node: name, incarnation: word, bootCount: count, protocolVersion }),
  /** `unexpected`: the node did not announce a graceful shutdown. */
  z.object({
    kind: z.literal("nodeDown"),
    node: name,
    incarnation: word,
    atMs: z.number(),
    unexpected: z.literal(true).optional(),
  }),
  z.object({ kind: z.literal("nodeDraining"), node: name, draining: z.boolean(), by: z.string().default("") }),
  z.object({ kind: z.literal("nodeRemoved"), node: name }),
  z.object({ kind: z.literal("tableCreated"), table: tableSchema, fragments: z.array(fragment).min(1) }),
  z.object({ kind: z.literal("tableDropped"), table: count, lastLsn: count.optional() }),
  /** Replaces all settings. An absent one is removed. */
  z.object({
    kind: z.literal("tableAltered"),
    table: count,
    replicas: z.int().min(1).max(limits.replicas),
    ttlMs: z.number().positive().optional(),
    tenantKey: tenantKeySchema.optional(),
    partitionSplits: z.literal(true).optional(),
    schema: z.string().optional(),
  }),
  z.object({ kind: z.literal("indexCreated"), table: count, index: indexSchema }),
  /** The existing rows were checked against a unique index. It is now enforced, unless there is a `duplicate`. */
  z.object({
    kind: z.literal("indexValidated"),
    table: count,
    index: count,
    duplicate: z.string().optional(),
    /** The index was rebuilt instead; needs the feature `unicodeFolding`. */
    rebuilt: z.literal(true).optional(),
  }),
  z.object({ kind: z.literal("indexDropped"), table: count, index: count }),
  /** Quotas are stored in the ledger of the first control partition. */
  z.object({ kind: z.literal("quotaSet"), quota: quotaSchema }),
  z.object({ kind: z.literal("quotaRemoved"), group: z.string() }),
  z.object({ kind: z.literal("nodeTargetChanged"), target: orderSchema }),
  /** Starts a new epoch for each fragment, possibly with the same primary. */
  z.object({
    kind: z.literal("primariesChanged"),
    changes: z.array(
      z.tuple([count, count, name]).transform(([fragment, epoch, primary]) => ({ fragment, epoch, primary })),
    ),
    cause: word,
  }),
  /** The primary of `epoch` logged its first record at `lsn` and is serving. The log must reach at least this far. */
  z.object({
    kind: z.literal("fragmentsActivated"),
    activations: z.array(z.object({ fragment: count, epoch: count, lsn: count })),
  }),
  /** New replicas start as `joining`, and do not count towards the replication factor until they are ready. */
  z.object({ kind: z.literal("replicasAdded"), replicas, cause: word }),
  z.object({ kind: z.literal("replicasReady"), replicas }),
  z.object({ kind: z.literal("replicasRemoved"), replicas, cause: word }),
  /** Overrides the table's replica count (0: no override). `spare`: how many the planner added for reads; default 0. */
  z.object({
    kind: z.literal("replicaCountChanged"),
    fragment: count,
    count: z.int().min(0).max(limits.replicas),
    spare: z.int().min(0).max(limits.replicas).optional(),
  }),
  /** The move starts in `firstPhase`. */
  z.object({ kind: z.literal("moveStarted"), move: moveSchema }),
  z.object({
    kind: z.literal("moveAdvanced"),
    move: count,
    phase: z.enum(movePhases),
    atMs: z.number(),
    lsn: count,
    note: sentence,
  }),
  z.object({
    kind: z.literal("moveEnded"),
    move: count,
    outcome: z.enum(moveOutcomes),
    atMs: z.number(),
    why: sentence,
  }),
  /** Replaces the planner policy. */
  z.object({
    kind: z.literal("policyChanged"),
    policy: storedPolicySchema,
    by: word,
    atMs: z.number(),
    /** Takes the place of `nodeTargetChanged` below cluster version 3. */
    order: orderSchema.optional(),
    /** Whether the cluster may tune the policy, and its chosen overrides. */
    isFree: z.boolean().optional(),
    chosen: chosenSchema.optional(),
  }),
  /** The planner's later estimate of what would have happened without its move. */
  z.object({ kind: z.literal("moveJudged"), move: count, atMs: z.number(), verdict: sentence }),
  /** Creates or replaces a profile. Profiles are stored in the ledger of the first control partition. */
  z.object({ kind: z.literal("profilePut"), profile: profileSchema }),
  z.object({ kind: z.literal("profileRemoved"), name }),
  /** Replaces or clears the calendar of special days, which the first control partition stores. */
  z.object({ kind: z.literal("calendarChanged"), calendar: calendarSchema.optional() }),
  /** Makes the forecasters read the load history again. */
  z.object({ kind: z.literal("loadHistoryImported") }),
  /** The first control partition stores backup reports and revocations too. */
  z.object({ kind: z.literal("backupReported"), report: backupReportSchema }),
  sizesSampledSchema,
  z.object({ kind: z.literal("backupRemoved"), name: z.string() }),
  z.object({ kind: z.literal("credentialsRevoked"), ...revocationSchema.shape }),
  /** Requests a `split` record from the primary, and allocates the child's id. */
  z.object({
    kind: z.literal("splitStarted"),
    fragment: count,
    child: count,
    at: bytesSchema.nullable().transform((at) => at ?? undefined),
    by: word,
    startedMs: z.number(),
  }),
  /** The primary rejected the split and wrote no record. */
  z.object({ kind: z.literal("splitCancelled"), fragment: count, child: count, atMs: z.number(), why: sentence }),
  /** The `split` record is at `baseLsn`. The child starts at epoch 1 with the parent's group, replicas and primary. */
  z.object({
    kind: z.literal("fragmentSplit"),
    fragment: count,
    child: count,
    at: bytesSchema,
    baseLsn: count,
    baseHash: bytesSchema,
    atMs: z.number(),
    upperLoad: z.number().min(0).max(1).optional(),
    /** Needs the feature `plannedSplits`, like `mergedBytes`. */
    cause: z.enum(splitCauses).optional(),
  }),
  /** Requests that the right fragment be sealed and then absorbed by the left one. */
  z.object({ kind: z.literal("mergeStarted"), left: count, right: count, by: word, startedMs: z.number() }),
  /** The `absorb` record is at `lsn` in the left fragment's log. The right fragment no longer exists. */
  z.object({
    kind: z.literal("fragmentsMerged"),
    left: count,
    right: count,
    lsn: count,
    rightLsn: count,
    changedLsn: count,
    mergedBytes: count.optional(),
    atMs: z.number(),
  }),
  /** Requests that the primary end the log's current segment. */
  z.object({ kind: z.literal("logMoveStarted"), fragment: count, group: count }),
  /** The `redirect` record is at `lsn`. From `epoch` on, the log continues in `group`. */
  z.object({ kind: z.literal("logMoved"), fragment: count, group: count, epoch: count, lsn: count, hash: bytesSchema }),
  /** An observed log stream. `created` changes when it is recreated. See also `legacy/ledger-texts.ts`. */
  z.object({ kind: z.literal("logStreamSeen"), group: count, created: word }),
  /** A detected loss or inconsistency, and its outcome. The view keeps the last 100 for operators. */
  z.object({ kind: z.literal("incidentReported"), incident: incidentSchema }),
]);
export type LedgerEvent = Immutable<z.output<typeof event>>;

export const recordSchema = z.object({
  term: count,
  member: name,
  /** Unique per append: tells a leader whether the record at a sequence is its own. */
  nonce: word,
  /** The history of the view that the record applies to. Absent before release 0.4. */
  follows: historyIdSchema.optional(),
  events: z.array(event),
});
export type LedgerRecord = Immutable<z.output<typeof recordSchema>>;

/** A node that went down without a graceful shutdown. */
export interface Loss {
  readonly node: NodeId;
  readonly atMs: number;
  /** The node is up again. */
  readonly isBack: boolean;
}
