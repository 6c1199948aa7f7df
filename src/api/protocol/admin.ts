// Defines leader replies, and the leader requests whose name and form differ from the client's operation.
// The older names are kept for compatibility between adjacent versions.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { type Detail, type Fault, isFaultCode } from "../../base/kernel/fault.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { backupProgress, backupReportSchema } from "../../control/ledger/backup-reports.js";
import { calendarSchema } from "../../control/ledger/calendar.js";
import { profileSchema } from "../../control/ledger/event.js";
import { maxFirstVersion } from "../../control/ledger/first-lsn.js";
import { moveOutcomes, movePhases, strategies } from "../../control/ledger/move.js";
import { revocationSchema } from "../../control/ledger/revocations.js";
import { tenantKeySchema } from "../../data/table/tenant.js";
import { count, name, progress, uniqueScope, verified, word } from "./fields.js";
import { previewReply } from "./preview.js";
import { recoveryStatus } from "./recovery-status.js";

const keyType = z.enum(["string", "number", "date", "bytes", "tuple", "any"]);
/** The condition under which a drained table may still be dropped; see `ledger/drop-fence.ts`. */
const dropFence = z.object({ untilMs: z.number(), leadership: z.string() });

/** The settings that `alterTable` changes. Omitted ones are unchanged, and null removes one. */
export const tableChanges = {
  ttlMs: z.int().min(1).max(limits.ttlMs).nullable().optional(),
  replicas: z.int().min(1).max(limits.replicas).optional(),
  tenantKey: tenantKeySchema.nullable().optional(),
  partitionSplits: z.boolean().optional(),
};

export const leaderRequests = [
  z.object({
    kind: z.literal("createTable"),
    name: z.string(),
    partitioning: z.enum(["hash", "range"]),
    key: z
      .object({ partition: keyType, sort: keyType.nullish() })
      .transform(({ partition, sort }) => (sort == null ? { partition } : { partition, sort })),
    /** The fragment count of a hash table. Range tables use `splitAt` instead. */
    fragments: count.nullish().transform((given) => given ?? 0),
    /** Validated against the table's key types by `splitRange`. */
    splitAt: z
      .array(z.unknown())
      .max(limits.fragmentsPerTable)
      .nullish()
      .transform((given) => given ?? []),
    /** 0 = as many as there are nodes, at most 3. */
    replicas: count.nullish().transform((given) => given ?? 0),
    /** Default TTL of new rows. If absent, rows do not expire. */
    ttlMs: z.number().positive().max(limits.ttlMs).optional(),
    tenantKey: tenantKeySchema.optional(),
    partitionSplits: z.boolean().optional(),
    minVersion: count.max(maxFirstVersion).optional(),
    /** JSON text that the router has validated. */
    schema: z.string().optional(),
  }),
  z.object({ kind: z.literal("alterTable"), name: z.string(), ...tableChanges, schema: z.string().nullish() }),
  z.object({ kind: z.literal("createProgressTable"), table: z.string() }),
  z.object({
    kind: z.literal("dropTable"),
    name: z.string(),
    /** Absent if the table was not drained. */
    fence: dropFence.optional(),
    force: z.boolean().optional(),
  }),
  /** Sent by older routers below cluster version 3, so that a leader of release 0.2 rejects the drop instead of ignoring the fence. */
  z.object({ kind: z.literal("dropDrainedTable"), name: z.string(), fence: dropFence }),
  z.object({ kind: z.literal("drainNode"), node: z.string(), draining: z.boolean(), by: word.optional() }),
  z.object({
    kind: z.literal("moveFragment"),
    table: z.string(),
    fragment: count,
    to: z.string(),
    /** The source node; empty means the primary. */
    from: z.string(),
    /** Empty = leader-only where `to` holds a replica, else log-shipping. */
    strategy: z.enum([...strategies, ""]),
    /** Makes `to` the primary even if `from` is a follower. */
    role: z.boolean(),
    /** Time allowed for the copy; 0 means no deadline. */
    withinMs: z.number().min(0),
    by: word,
    why: word,
  }),
  z.object({ kind: z.literal("putProfile"), profile: profileSchema }),
  z.object({ kind: z.literal("previewProfile"), profile: profileSchema }),
  /** Without `calendar`, clears it. */
  z.object({ kind: z.literal("setCalendar"), calendar: calendarSchema.optional() }),
  /** Sent to every leader. `change` holds the policy fields to override. */
  z.object({ kind: z.literal("setPolicy"), change: z.unknown(), by: word }),
  /** Returns the actions and reasons of the last planning round. */
  z.object({ kind: z.literal("showPlan"), history: z.boolean().optional() }),
  z.object({ kind: z.literal("listMoves"), history: z.boolean() }),
  /** Starts a verification of a table or fragment if `begin`. Replies at once with the latest results. */
  z.object({ kind: z.literal("verify"), table: z.string(), fragment: count.nullable(), begin: z.boolean() }),
  /** A `count` of 0 restores the table's replica count. */
  z.object({ kind: z.literal("setReplicas"), table: z.string(), fragment: count, count }),
  /** `at` is the split key, or only its partition key. If it is absent, the primary chooses one by load. */
  z.object({
    kind: z.literal("splitFragment"),
    table: z.string(),
    fragment: count,
    at: z.unknown().optional(),
    by: word,
  }),
  z.object({ kind: z.literal("mergeFragments"), table: z.string(), left: count, right: count, by: word }),
  z.object({
    kind: z.literal("createIndex"),
    table: z.string(),
    name: z.string(),
    /** The indexed fields, as dotted paths. */
    fields: z.array(z.string()),
    unique: uniqueScope.optional(),
    caseInsensitive: z.literal(true).optional(),
    splittable: z.literal(true).optional(),
  }),
  z.object({ kind: z.literal("listIndexes"), table: z.string() }),
  z.object({
    kind: z.literal("explainRead"),
    table: z.string(),
    filter: z.unknown().optional(),
    orderBy: z.unknown().optional(),
  }),
  /** The fields are validated by `quotaAfter`. */
  z.object({
    kind: z.literal("setQuota"),
    group: z.string(),
    ...{ perSecond: z.unknown(), rows: z.unknown(), bytes: z.unknown(), keys: z.unknown() },
  }),
  z.object({ kind: z.literal("listQuotas") }),
  z.object({ kind: z.literal("reportBackup"), progress: backupProgress }),
  z.object({ kind: z.literal("removeBackup"), name: z.string() }),
  z.object({ kind: z.literal("listBackups") }),
  z.object({ kind: z.literal("revokeCredentials"), key: revocationSchema.shape.key, isById: z.boolean() }),
  /** Fails with `UNAVAILABLE` until record `seq` is in force on the nodes, and for all writes to table `writesOf`. */
  z.object({ kind: z.literal("awaitNodes"), seq: count, writesOf: z.string().optional() }),
  // A supervisor sends the next two, to be recorded as incidents.
  z.object({ kind: z.literal("streamMoveInterrupted"), note: z.string().max(2048) }),
  z.object({ kind: z.literal("parkedFolderDeleted"), node: name, isDamaged: z.boolean(), note: z.string().max(2048) }),
  z.object({ kind: z.literal("clusterVersion") }),
  z.object({ kind: z.literal("holdVersion") }),
] as const;
export type LeaderRequest = Immutable<z.output<(typeof leaderRequests)[number]>>;

const scalar = z.union([z.string(), z.number(), z.boolean(), z.null()]);
const detail: z.ZodType<Detail> = z.union([scalar, z.array(z.lazy(() => detail))]);
const fault = z.object({
  code: z.custom<Fault["code"]>(isFaultCode),
  message: z.string(),
  detail: z.record(z.string(), detail).optional(),
});

/** A move, as shown to operators. */
export const moveLine = z.object({
  move: count,
  table: z.string(),
  fragment: count,
  strategy: z.enum(strategies),
  from: z.string(),
  to: z.string(),
  role: z.boolean(),
  cause: z.string(),
  by: z.string(),
  why: z.string(),
  phase: z.enum(movePhases),
  phases: z.array(z.object({ phase: z.enum(movePhases), atMs: z.number(), note: z.string() })),
  startedMs: z.number(),
  deadlineMs: z.number(),
  /** What the phase waits for. */
  waitsFor: z.string(),
  progress: progress.optional(),
  /** Estimated time until the copy is complete. */
  remainingMs: count.optional(),
  /** What remains of the join or drain that the move is part of, in its control partition. */
  resize: z
    .object({ node: z.string(), replicas: count, bytes: count, bytesPerSecond: count, remainingMs: count.optional() })
    .optional(),
  /** Set once the move has finished. */
  outcome: z.enum(moveOutcomes).optional(),
  endedMs: z.number().optional(),
  end: z.string().optional(),
  /** An estimate of what would have happened without the move. */
  verdict: z.string().optional(),
});
export type MoveLine = Immutable<z.output<typeof moveLine>>;

/** The result of a fragment's last replica comparison; `verified` is null if there has been none. */
const verifyLine = z.object({
  fragment: count,
  primary: name,
  copies: count,
  /** The current LSN. A comparison that starts now will have a later one. */
  lsn: count,
  bytes: count.optional(),
  verified: verified.nullable(),
});
export type VerifyLine = Immutable<z.output<typeof verifyLine>>;

/** An index and its build progress on the primaries. */
const indexLine = z.object({
  table: z.string(),
  name: z.string(),
  fields: z.array(z.string()),
  unique: uniqueScope.nullable(),
  caseInsensitive: z.literal(true).optional(),
  /** Reads use the index once it is `ready`. `refused`: a duplicate violates uniqueness. */
  state: z.enum(["building", "ready", "refused"]),
  /** Rows indexed so far, out of `totalRows`. */
  rows: count,
  totalRows: count,
  why: z.string().optional(),
});
export type IndexLine = Immutable<z.output<typeof indexLine>>;

/** The query plan for a filter and an order. */
const explained = z.object({
  indexes: z.array(z.string()),
  why: z.string(),
  suggestedIndex: z.object({ fields: z.array(z.string()), caseInsensitive: z.literal(true).optional() }).optional(),
});

const use = z.object({
  limit: z.number().nullable(),
  used: z.number(),
  /** Wall-clock time at which the limit is expected to be reached, or null. */
  fullMs: z.number().nullable(),
});
export const quotaLine = z.object({
  group: z.string(),
  keys: z.array(z.string()),
  ...{ perSecond: use, rows: use, bytes: use },
  /** False while rows and bytes are still being counted. */
  isCounted: z.boolean(),
  /** Whether the group was recently active. */
  isSeen: z.boolean(),
});
export type QuotaLine = Immutable<z.output<typeof quotaLine>>;

const backupLine = backupReportSchema.extend({ reportAgeMs: z.number(), lagMs: z.number() });
export type BackupLine = Immutable<z.output<typeof backupLine>>;

const versionStatus = z.object({
  version: count,
  latest: count,
  held: z.boolean(),
  waitingFor: z.array(z.string()),
  processes: z.array(z.object({ name: z.string(), version: count })),
});
export type VersionStatus = Immutable<z.output<typeof versionStatus>>;

const done = z.object({
  done: z.literal(true),
  viewSeq: count,
  /** Number of the move that began. */
  move: count.optional(),
  moves: z.array(moveLine).optional(),
  verify: z.array(verifyLine).optional(),
  indexes: z.array(indexLine).optional(),
  explained: explained.optional(),
  quotas: z.array(quotaLine).optional(),
  backups: z.array(backupLine).optional(),
  version: versionStatus.optional(),
  recovery: recoveryStatus.optional(),
  preview: previewReply.optional(),
  /** The planner report of one control partition, as defined in `actors/leader/planner/report.ts`. */
  plan: z.record(z.string(), z.unknown()).optional(),
  /** A `HealthReport`, which routers pass on unchanged. */
  health: z.record(z.string(), z.unknown()).optional(),
});
export type Done = Immutable<z.output<typeof done>>;
export type AdminAnswer = Done | { readonly fault: Fault };

export const adminAnswer = z.union([done, z.object({ fault })]);
