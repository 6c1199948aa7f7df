// Declares the cluster operations, `foreshard.query._cluster.<name>`. Routing, auditing, discovery, permissions, the
// client library, the dashboard and the command line all use these declarations.
// - A new operation needs an entry here, a row in docs/reference/protocol.md, and a handler in `actors/router/cluster-ops.ts`,
//   `actors/leader/admin.ts` or `cluster/supervisor/api/handlers.ts`.
// - A leader receives `{kind: <name>, by: <client group>, …body}`, unless the declaration builds another request.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { isName } from "../../base/names/subjects.js";
import { backupName, backupTime, boundedGaps, maxProblemLength } from "../../control/ledger/backup-reports.js";
import { maxFirstVersion } from "../../control/ledger/first-lsn.js";
import { ledgerPointSchema } from "../../control/ledger/history.js";
import { strategies } from "../../control/ledger/move.js";
import { tenantKeySchema } from "../../data/table/tenant.js";
import { maxPeriods } from "../../prediction/forecast/calendar.js";
import { eventShape } from "../../prediction/forecast/event-form.js";
import { type HorizonName, horizonNames } from "../../prediction/forecast/horizons.js";
import { isGroup } from "../../prediction/load/group.js";
import { maxLocalNodes } from "../options/declarations.js";
import { tableChanges } from "./admin.js";
import { count, uniqueScope } from "./fields.js";
import { fileOperations } from "./file-operations.js";
import { journalOperations } from "./journal-operations.js";
import { at, atLeaders, atLeadersAs, type Operation, type Place } from "./operation.js";
import { tenantOperations } from "./tenant-operations.js";
import { userOperations } from "./user-operations.js";

// Declares the cluster operations that show and complete the recovery of a lost ledger.

const recoveryOperations = {
  recovery: atLeaders({
    description: "show whether the cluster's metadata must be recovered, what the nodes hold, and what may be lost",
    body: z.strictObject({}),
    answer: "{partitions: [{partition, state, cause, source, tables, nodes, risks, remedy}]}",
    leaders: "all",
    toReply: (_body, answers) => ({
      partitions: answers.flatMap(({ recovery }) => recovery ?? []).sort((a, b) => a.partition - b.partition),
    }),
  }),
  recover: atLeaders({
    description: "rebuild the cluster's metadata after the NATS data was lost or rolled back",
    body: z.strictObject({ from: z.enum(["nodes", "ledger"]) }),
    answer: "{done}",
    audited: ["from"],
    leaders: "all",
  }),
} as const;

// Declares the operations by which backups carry what the planner knows to another cluster.

const planningOperations = {
  exportPlanning: at("router", {
    description: "read the policy, the profiles and recent splits and merges for a backup",
    command: "backup",
    body: z.strictObject({ skip: z.int().min(0).default(0) }),
    answer: "{policy?, items, next}",
  }),
  importProfile: at("router", {
    description: "store a profile from a backup",
    command: "restore",
    body: z.strictObject({ profile: z.unknown() }),
    answer: "{profile}",
    audited: [],
  }),
  exportLoadHistory: at("supervisor", {
    description: "read the hourly load history for a backup",
    command: "backup",
    body: z.strictObject({ after: z.strictObject({ created: z.string(), seq: z.int().min(0) }).optional() }),
    answer: "{rollups, position, more}",
  }),
  importLoadHistory: at("supervisor", {
    description: "add hours from a backup to the load history",
    command: "restore",
    body: z.strictObject({ rollups: z.array(z.base64()) }),
    answer: "{done}",
    audited: [],
  }),
  rereadLoadHistory: atLeaders({
    description: "make the forecasters start again from the stored load history",
    command: "restore",
    body: z.strictObject({}),
    answer: "{done}",
    audited: [],
    leaders: "first",
  }),
} as const;

// Declares the cluster operations that add NATS servers, machines and nodes.

const growthOperations = {
  resize: at("supervisor", {
    description: "add or remove nodes on a machine while the cluster runs",
    body: z.strictObject({ nodes: z.int().min(1).max(maxLocalNodes), machine: z.string().max(64).optional() }),
    answer: "{added, removed}",
    audited: ["nodes", "machine"],
  }),
  grow: at("supervisor", {
    description: "grow a cluster on one machine to three NATS servers, or to several machines",
    body: z.strictObject({
      natsServers: z.literal(3).optional(),
      machines: z.string().max(4096).optional(),
      routePort: z.int().min(1).max(65_535).optional(),
      folderKey: z.string().max(64).optional(),
      dryRun: z.boolean().optional(),
    }),
    answer: "{isNeeded, bytes, pauseMs, joinFile?, warnings}",
    audited: ["natsServers", "machines", "dryRun"],
  }),
  cancelGrowth: at("supervisor", {
    description: "abandon a growth that is waiting for its servers",
    command: "grow",
    body: z.strictObject({}),
    answer: "{cancelled}",
    audited: [],
  }),
  growthState: at("supervisor", {
    description: "show the progress of a growth",
    command: "grow",
    body: z.strictObject({}),
    answer: "{phase, detail, pausedMs?}",
  }),
} as const;

// Declares the operations that announce load and ask whether it fits.

const eventOperations = {
  expect: at("router", {
    description: "announce an event, and show whether its load fits and what will be done before it",
    body: eventShape,
    answer: "ExpectedLoad",
    audited: ["tenant", "group", "table", "at", "for", "rate", "factor", "dryRun"],
  }),
  outlook: at("router", {
    description: "show whether the load of an announced event or a profile still fits",
    command: "expect show",
    body: z.strictObject({ name: z.string() }),
    answer: "ExpectedLoad",
  }),
} as const;

// Declares the cluster operations on the calendar of special days.

const day = z.union(
  [z.string(), z.strictObject({ from: z.string(), to: z.string().optional(), kind: z.string().optional() })],
  { error: "must be a date such as 2026-12-25, or {from, to?, kind?}" },
);

const calendarOperations = {
  calendar: at("router", {
    description: "show the calendar of special days",
    command: "calendar show",
    body: z.strictObject({}),
    answer: "{calendar}",
  }),
  setCalendar: at("router", {
    description: "replace the calendar of special days, such as holidays and sales",
    command: "calendar set",
    body: z.strictObject({
      days: z.array(day).max(maxPeriods, { error: `at most ${maxPeriods} are allowed; remove past or distant ones` }),
      timeZone: z.string().optional(),
    }),
    answer: "{timeZone, days}",
    audited: ["timeZone"],
  }),
  clearCalendar: atLeadersAs({
    description: "remove the calendar of special days",
    command: "calendar clear",
    body: z.strictObject({}),
    answer: "{done}",
    audited: [],
    leaders: "first",
    asks: () => ({ kind: "setCalendar" }),
  }),
} as const;

// Declares the cluster operations through which continuous backups report their progress.

const gap = z
  .strictObject({ fromMs: backupTime, toMs: backupTime })
  .refine(({ fromMs, toMs }) => fromMs <= toMs, { error: "a gap must not end before it begins" });

const backupOperations = {
  // Not audited, because every backup reports several times a minute.
  reportBackup: atLeadersAs({
    description: "record the progress of a continuous backup, or forget that backup",
    body: z
      .strictObject({
        name: backupName,
        /** The latest and the earliest time that can be restored. */
        coveredUntilMs: backupTime.optional(),
        oldestMs: backupTime.optional(),
        /** Periods between those times that cannot be restored. */
        gaps: z.array(gap).optional(),
        problem: z.string().optional(),
        remove: z.boolean().optional(),
      })
      .refine(
        ({ remove, coveredUntilMs, oldestMs }) =>
          [coveredUntilMs, oldestMs].every((timeMs) => (timeMs === undefined) === (remove === true)),
        { path: ["coveredUntilMs"], error: "give either coveredUntilMs and oldestMs, or remove: true" },
      ),
    answer: "{done}",
    leaders: "first",
    asks({ name, remove, coveredUntilMs = 0, oldestMs = 0, gaps = [], problem }) {
      if (remove === true) return { kind: "removeBackup", name };
      const progress = { name, coveredUntilMs, oldestMs, gaps: boundedGaps(gaps) };
      return {
        kind: "reportBackup",
        progress: problem === undefined ? progress : { ...progress, problem: problem.slice(0, maxProblemLength) },
      };
    },
  }),
  backups: atLeadersAs({
    description: "list continuous backups with their last report and their lag",
    body: z.strictObject({}),
    answer: "{backups: [{name, coveredUntilMs, oldestMs, gaps, problem?, reportedAtMs, reportAgeMs, lagMs}]}",
    leaders: "first",
    asks: () => ({ kind: "listBackups" }),
    toReply: (_body, [answer]) => ({ backups: answer?.backups ?? [] }),
  }),
} as const;

const nothing = z.object({});
const table = z.string();
const nameRule = `must begin with a letter and have letters, digits, _ and -, at most ${limits.nameLength}`;
const name = z.custom<string>(isName, { error: nameRule, params: { code: "BAD_NAME", limit: limits.nameLength } });
const anything = z.unknown().optional();
/** Invalid values become 0. */
const whole = count.catch(0);
const moveNumber = z.int().min(1);
const from1to = (most: number, least = 1) => z.int().min(least).max(most).optional();

const copyRemedy = "create another table, and copy the rows with foreshard export and foreshard import";
const reshapeRemedy = "use split and merge, which work online";

export const operations = {
  ping: at("router", {
    description: "check that a router is reachable",
    body: nothing,
    answer: "{pong, router}",
    isCommon: true,
  }),
  tables: at("router", {
    description: "list all tables",
    command: "table list",
    body: z.object({ after: z.string().optional() }),
    answer: "{tables: [{name, partitioning, key, replicas, fragments, serving}]}",
    isCommon: true,
  }),
  table: at("router", {
    description: "describe a table and its fragments",
    command: "table describe",
    body: z.object({ name: table }),
    answer: "{table, fragments}",
    isCommon: true,
  }),
  nodes: at("router", {
    description: "list nodes, their data and the leaders",
    body: nothing,
    answer: "{nodes, partitions, logWriters}",
  }),
  fragments: at("router", {
    description: "fragments of all tables, or of one",
    body: z.object({ table: table.nullish(), skip: whole }),
    answer: "{fragments, next}",
  }),
  ring: at("router", {
    description: "show each node's target share by weight and its actual share",
    body: nothing,
    answer: "{ring}",
  }),
  view: at("router", {
    description: "compact locations for client libraries",
    body: z.object({
      partition: whole,
      seq: whole,
      skip: whole,
      latest: z.boolean().optional(),
      seenSeq: whole.optional(),
      held: ledgerPointSchema.optional(),
    }),
    answer: "{view} | {unchanged, seq}",
    isCommon: true,
  }),
  incidents: at("router", {
    description: "list detected problems and their outcomes",
    body: nothing,
    answer: "{incidents}",
  }),
  createTable: at("router", {
    description: "create a table",
    command: "table create",
    body: z.strictObject({
      name,
      partitioning: z.enum(["hash", "range"]).nullish(),
      key: anything,
      fragments: anything,
      splitAt: anything,
      /** 0 means one per node, up to 3. */
      replicas: z.int().min(0).max(limits.replicas).nullish(),
      /** Default TTL of new rows. */
      ttlMs: from1to(limits.ttlMs),
      tenantKey: tenantKeySchema.optional(),
      /** Lets a hash table be split between the sort keys of one partition key. */
      partitionSplits: z.boolean().optional(),
      /** A JSON Schema for the documents. */
      schema: anything,
      /** All row versions will be at least this large. */
      minVersion: z.int().min(0).max(maxFirstVersion).optional(),
      /** Succeeds if an identical table already exists. */
      ifAbsent: z.boolean().optional(),
    }),
    answer: "{table, fragments, replicas}",
    audited: ["name", "partitioning", "fragments", "replicas", "schema"],
  }),
  alterTable: at("router", {
    description: "change a table's default TTL, replica count, tenant key, schema or partition splits, online",
    command: "table alter",
    body: z.strictObject({ name, ...tableChanges, schema: anything, checkRows: z.boolean().optional() }),
    rejects: {
      key: copyRemedy,
      partitioning: copyRemedy,
      fragments: reshapeRemedy,
      splitAt: reshapeRemedy,
      indexes: "use createIndex and dropIndex",
    },
    answer:
      "{table, replicas, ttlMs?, tenantKey?, schema?, partitionSplits?, copies, overridden, examined?, violating?, violations?, cursor?}",
    audited: ["name", "ttlMs", "replicas", "tenantKey", "schema", "partitionSplits"],
  }),
  dropTable: at("router", {
    description: "drop a table and all its rows",
    command: "table drop",
    body: z.object({ name, force: z.boolean().nullish() }),
    answer: "{dropped}",
    audited: ["name", "force"],
  }),
  createIndex: atLeadersAs({
    description: "create an index and build it online",
    body: z.strictObject({
      table,
      name,
      fields: z.union([z.string(), z.array(z.string())]),
      /** Unique among all rows, or among those of one partition key. */
      unique: z.union([z.boolean(), uniqueScope]).optional(),
      /** Strings that differ only in case count as equal. */
      caseInsensitive: z.boolean().optional(),
      /** A unique index on a single fragment does not prevent splits. */
      splittable: z.boolean().optional(),
    }),
    answer: "{index}",
    audited: ["table", "name", "fields", "unique", "caseInsensitive", "splittable"],
    leaders: "table",
    fieldsRequire: { splittable: "splittableIndexes" },
    asks: ({ table, name, fields, unique, caseInsensitive, splittable }) => ({
      kind: "createIndex",
      ...{ table, name, fields: typeof fields === "string" ? [fields] : fields },
      ...(unique === undefined || unique === false ? {} : { unique: unique === true ? "table" : unique }),
      ...(caseInsensitive === true && { caseInsensitive }),
      ...(splittable === true && { splittable }),
    }),
    toReply: ({ name }) => ({ index: name }),
  }),
  dropIndex: atLeaders({
    description: "drop an index of a table; its rows stay",
    body: z.strictObject({ table, name }),
    answer: "{dropped}",
    audited: ["table", "name"],
    leaders: "table",
    toReply: ({ name }) => ({ dropped: name }),
    wasDone: ({ code }) => code === "NOT_FOUND",
  }),
  indexes: atLeadersAs({
    description: "list a table's indexes and their build progress",
    body: z.strictObject({ table }),
    answer: "{indexes: [{table, name, fields, unique, caseInsensitive?, state, rows, totalRows, why?}]}",
    leaders: "table",
    asks: ({ table }) => ({ kind: "listIndexes", table }),
    toReply: (_body, [answer]) => ({ indexes: answer?.indexes ?? [] }),
  }),
  explain: atLeadersAs({
    description: "which indexes a scan or aggregate with this filter and order reads, and why",
    body: z.strictObject({ table, filter: anything, orderBy: anything }),
    answer: "{indexes, why, suggestedIndex?}",
    isCommon: true,
    leaders: "table",
    asks: ({ table, filter, orderBy }) => ({ kind: "explainRead", table, filter, orderBy }),
    toReply: (_body, [answer]) => answer?.explained ?? {},
  }),
  drain: atLeadersAs({
    description: "move all data off a node and stop placing data on it",
    body: z.object({ node: name }),
    answer: "{done}",
    audited: ["node"],
    onPage: true,
    leaders: "all",
    asks: ({ node }, by) => ({ kind: "drainNode", node, draining: true, by }),
  }),
  undrain: atLeadersAs({
    description: "let a drained node hold data again",
    body: z.object({ node: name }),
    answer: "{done}",
    audited: ["node"],
    onPage: true,
    leaders: "all",
    asks: ({ node }, by) => ({ kind: "drainNode", node, draining: false, by }),
  }),
  removeNode: atLeaders({
    description: "remove a node that is permanently down",
    command: "remove",
    body: z.object({ node: name }),
    answer: "{done}",
    audited: ["node"],
    leaders: "all",
    wasDone: ({ code }) => code === "UNKNOWN_NODE",
  }),
  releaseNode: atLeaders({
    description: "let an autoscaler stop a node that has not joined",
    body: z.strictObject({ node: name }),
    answer: "{done}",
    audited: ["node"],
    leaders: "first",
  }),
  split: at("router", {
    description: "split a fragment at its load midpoint or at a key, without copying rows",
    body: z.object({ table, fragment: count, at: anything }),
    answer: "{fragment, child, upperLoad}",
    audited: ["table", "fragment"],
  }),
  merge: at("router", {
    description: "merge two adjacent fragments stored on the same nodes",
    body: z.object({ table, left: count, right: count }),
    answer: "{fragment, merged}",
    audited: ["table", "left", "right"],
  }),
  hot: at("router", {
    description: "list the most requested keys and their share of their fragment's load",
    body: z.object({ table: table.nullish() }),
    answer: "{fragments, silent}",
  }),
  queries: at("router", {
    description: "list query shapes by total time, with rows examined and suggested indexes",
    body: z.strictObject({ table: table.nullish(), reset: z.boolean().nullish() }),
    answer: "{queries, unresponsiveNodes}",
  }),
  transactions: at("router", {
    description: "list row locks, their age and waiting transactions",
    body: z.strictObject({ table: table.nullish(), heldMs: z.number().min(0).nullish() }),
    answer: "{rows, silent}",
  }),
  pauseTransactions: at("router", {
    description: "briefly pause new transactions for the backups of releases 0.2 and 0.3",
    body: z.strictObject({
      token: z.string().min(1).max(limits.nameLength),
      forMs: z.number().min(0).max(5000),
      /** The tables that must be free of locks; all by default. */
      tables: z.array(table).max(limits.tables).nullish(),
    }),
    answer: "{quiet, kept}",
  }),
  ...journalOperations,
  ...fileOperations,
  move: atLeadersAs({
    description: "move a fragment's replica, or only its primary role, to another node",
    body: z.strictObject({
      table,
      fragment: count,
      to: z.string(),
      from: z.string().nullish(),
      strategy: z.enum(strategies).nullish(),
      role: z.boolean().nullish(),
      withinMs: z.number().min(0).nullish(),
      why: z.string().max(200).nullish(),
    }),
    answer: "{move}",
    audited: ["table", "fragment", "to", "from", "strategy", "role", "why"],
    onPage: true,
    leaders: "table",
    asks: ({ from, strategy, role, withinMs, why, ...what }, by) => ({
      kind: "moveFragment",
      ...what,
      ...{ from: from ?? "", strategy: strategy ?? "", role: role ?? false, withinMs: withinMs ?? 0 },
      ...{ by, why: why ?? "" },
    }),
    toReply: (_body, [answer]) => ({ move: answer?.move ?? null }),
    wasDone: ({ detail }, { to }) => detail?.to === to,
  }),
  cancelMove: atLeaders({
    description: "cancel a move before its hand-over",
    command: "move cancel",
    body: z.strictObject({ move: moveNumber }),
    answer: "{cancelled}",
    audited: ["move"],
    onPage: true,
    leaders: "move",
    toReply: ({ move }) => ({ cancelled: move }),
    wasDone: ({ detail }) => detail?.outcome === "cancelled",
  }),
  rollbackMove: atLeaders({
    description: "roll back a move after its hand-over, until its second verification has passed",
    command: "move rollback",
    body: z.strictObject({ move: moveNumber }),
    answer: "{rollingBack}",
    audited: ["move"],
    leaders: "move",
    toReply: ({ move }) => ({ rollingBack: move }),
    wasDone: ({ detail }) => detail?.outcome === "rolledBack",
  }),
  moves: atLeadersAs({
    description: "list active or past moves: phase, rows, bytes, lag, speed, time left, requester and reason",
    body: z.strictObject({ history: z.boolean().nullish() }),
    answer: "{moves}",
    leaders: "all",
    asks: ({ history }) => ({ kind: "listMoves", history: history ?? false }),
    toReply: (_body, answers) => ({
      moves: answers.flatMap(({ moves }) => moves ?? []).sort((a, b) => a.startedMs - b.startedMs),
    }),
  }),
  verify: atLeadersAs({
    description: "compare the replicas of a table's fragments and report differences",
    body: z.strictObject({ table, fragment: count.nullish(), begin: z.boolean().nullish() }),
    answer: "{fragments}",
    leaders: "table",
    asks: ({ table, fragment, begin }) => ({
      kind: "verify",
      table,
      fragment: fragment ?? null,
      begin: begin ?? false,
    }),
    toReply: (_body, [answer]) => ({ fragments: answer?.verify ?? [] }),
  }),
  health: atLeaders({
    description: "show whether the cluster is saturated, its bottleneck, and each node's load and capacity",
    body: z.strictObject({}),
    answer: "{verdict, nodes, leaseMs, log, storage}",
    leaders: "first",
    toReply: (_body, [answer]) => answer?.health ?? {},
  }),
  plan: atLeadersAs({
    description:
      "what the planner would do now and why, what it rejected, risks before and after, advice, and its policy",
    body: z.object({ history: z.boolean().nullish() }),
    answer: "{plans: [{partition, policy, actions, rejected, findings, risks, advice} | {partition, policy, silence}]}",
    leaders: "all",
    asks: ({ history }) => ({ kind: "showPlan", ...(history === true && { history }) }),
    toReply: (_body, answers) => ({ plans: answers.flatMap(({ plan }) => plan ?? []) }),
  }),
  setPolicy: atLeadersAs({
    description: "change the planner policy; omitted fields are unchanged",
    command: "policy set",
    body: z.object({ policy: anything }),
    answer: "{changed}",
    audited: [],
    leaders: "all",
    asks: ({ policy }, by) => ({ kind: "setPolicy", change: policy, by }),
    toReply: () => ({ changed: true }),
  }),
  replicas: atLeadersAs({
    description: "override a fragment's replica count; 0 restores the table's setting",
    body: z.strictObject({ table, fragment: count, replicas: count }),
    answer: "{table, fragment, replicas}",
    audited: ["table", "fragment", "replicas"],
    leaders: "table",
    asks: ({ table, fragment, replicas }) => ({ kind: "setReplicas", table, fragment, count: replicas }),
    toReply: (body) => body,
  }),
  profiles: at("router", {
    description: "list demand profiles and their next occurrence",
    command: "profile list",
    body: nothing,
    answer: "{profiles}",
  }),
  putProfile: at("router", {
    description: "declare demand of a client group, or a calendar event for all groups",
    command: "profile put",
    // Profiles are validated in `profile-form.ts`, which has its own error code.
    body: z.looseObject({
      ...{ name: anything, group: anything, tables: anything, schedule: anything, timeZone: anything },
      ...{ duration: anything, rates: anything, factor: anything, expires: anything },
    }),
    answer: "{profile}",
    audited: ["name", "group", "tables"],
  }),
  removeProfile: atLeaders({
    description: "remove a demand profile",
    command: "profile remove",
    body: z.object({ name }),
    answer: "{removed}",
    audited: ["name"],
    leaders: "first",
    toReply: ({ name }) => ({ removed: name }),
    wasDone: ({ code }) => code === "UNKNOWN_PROFILE",
  }),
  ...eventOperations,
  ...calendarOperations,
  ...backupOperations,
  ...planningOperations,
  ...tenantOperations,
  setQuota: at("router", {
    description: "set a client group's rate and storage limits; omitted fields are unchanged, null removes a limit",
    command: "quota set",
    // The fields are validated by `quotaAfter`.
    body: z.strictObject({ group: z.string(), perSecond: anything, rows: anything, bytes: anything, keys: anything }),
    answer: "{group}",
    audited: ["group", "perSecond", "rows", "bytes", "keys"],
  }),
  removeQuota: atLeaders({
    description: "remove a client group's quota",
    command: "quota remove",
    body: z.strictObject({ group: z.string() }),
    answer: "{removed}",
    audited: ["group"],
    leaders: "first",
    toReply: ({ group }) => ({ removed: group }),
    wasDone: ({ code }) => code === "NOT_FOUND",
  }),
  quotas: atLeadersAs({
    description: "list quotas, their usage and when they are expected to be reached",
    command: "quota list",
    body: nothing,
    answer: "{quotas: [{group, keys, perSecond, rows, bytes, isCounted, isSeen}]}",
    leaders: "first",
    asks: () => ({ kind: "listQuotas" }),
    toReply: (_body, [answer]) => ({ quotas: answer?.quotas ?? [] }),
  }),
  clusterVersion: atLeadersAs({
    description: "show the cluster version, the version of each process, and what an upgrade is waiting for",
    command: "upgrade status",
    body: nothing,
    answer: "{version, latest, held, waitingFor, processes: [{name, version}]}",
    leaders: "all",
    asks: () => ({ kind: "clusterVersion" }),
    toReply: (_body, answers) => {
      const statuses = answers.flatMap(({ version }) => version ?? []).sort((a, b) => a.version - b.version);
      return { ...statuses[0], waitingFor: [...new Set(statuses.flatMap(({ waitingFor }) => waitingFor))] };
    },
  }),
  holdVersion: atLeadersAs({
    description: "keep the cluster version from being raised, so that the upgrade can be rolled back",
    command: "upgrade hold",
    body: z.strictObject({}),
    answer: "{done}",
    audited: [],
    leaders: "first",
    asks: () => ({ kind: "holdVersion" }),
  }),
  releaseVersion: atLeaders({
    description: "let the cluster version be raised once all processes are upgraded; a raise cannot be undone",
    command: "upgrade release",
    body: z.strictObject({ force: z.boolean().optional() }),
    answer: "{done}",
    audited: ["force"],
    leaders: "first",
  }),
  ...recoveryOperations,
  forecast: at("forecaster", {
    description: "forecast quantiles of queries per second for a table's fragments, with past accuracy",
    body: z.strictObject({
      table,
      fragment: anything,
      group: z
        .custom<string>(isGroup, { error: `must be the name of a client group, at most ${limits.nameLength}` })
        .nullish(),
      horizon: z.enum(horizonNames as readonly [HorizonName, ...HorizonName[]]).default("short"),
      skip: count.default(0),
    }),
    answer: "{table, horizon, stepMs, levels, total, series, next, forecasters}",
  }),
  natsStatus: at("supervisor", {
    description: "where the NATS server comes from, the limits of the account, and the load of each server",
    body: nothing,
    answer: "{source, account, load}",
  }),
  machineStatus: at("supervisor", {
    description: "the processes, disks, clock and NATS servers of every machine, and the machines that do not answer",
    body: z.strictObject({}),
    answer: "{machines, silent, heartbeats, leases}",
  }),
  publishChanges: at("supervisor", {
    description: "publish the changes of a table into a JetStream stream of its own, for pull consumers",
    command: "changes publish",
    body: z.strictObject({
      table,
      /** Publishes all existing rows first. */
      past: z.boolean().default(false),
      /** Includes the previous row in each change, if the stream still has it. */
      before: z.boolean().default(false),
      /** The `watch` cursor at which to start; by default, the current position. */
      cursor: z.string().optional(),
      /** Beyond this size, the oldest changes are discarded. */
      maxBytes: z
        .int()
        .min(1_048_576)
        .max(2 ** 50)
        .default(268_435_456),
    }),
    answer: "{stream, subjects}",
    audited: ["table", "past", "before", "maxBytes"],
  }),
  unpublishChanges: at("supervisor", {
    description: "stop publishing a table's changes and delete the stream",
    command: "changes stop",
    body: z.strictObject({ table }),
    answer: "{stopped}",
    audited: ["table"],
  }),
  publications: at("supervisor", {
    description: "tables that publish their changes, and the stream of each",
    command: "changes list",
    body: nothing,
    answer:
      "{publications: [{table, stream, messages, bytes, consumers, maxBytes, domain, before, lagMs, pastTruncated?, why?}]}",
  }),
  ...userOperations,
  audit: at("supervisor", {
    description: "show the audit log of cluster changes, newest first",
    body: z.strictObject({
      limit: z.int().min(1).max(500).default(50),
      /** Returns only entries with a lower sequence. */
      before: z.int().min(1).optional(),
    }),
    answer: "{acts: [{seq, atMs, user, op, what, phase, decision?}], next}",
  }),
  ...growthOperations,
  rollingRestart: at("supervisor", {
    description: "restart the hosts of all machines, and the managed nats-servers if there are three, one at a time",
    body: nothing,
    answer: "{begun}",
    audited: [],
  }),
  restartState: at("supervisor", {
    description: "show the progress of a rolling restart",
    body: nothing,
    answer: "{running, done, left, now, failed}",
  }),
} as const;

type Operations = typeof operations;
export type OperationName = keyof Operations;
export type BodyOf<O extends OperationName> = z.output<Operations[O]["body"]>;
/** The operations that run on the given component. */
export type OperationsAt<P extends Place> = {
  [O in OperationName]: Operations[O]["place"] extends P ? O : never;
}[OperationName];
/** Operations that reach the leader with their own name and body. */
export type DirectOperation = {
  [O in OperationsAt<"leaders">]: Operations[O] extends { asks: unknown } ? never : O;
}[OperationsAt<"leaders">];

export const operationNames = Object.keys(operations) as readonly OperationName[];

/** Returns a declaration without its specific body type. */
export function operationOf(op: OperationName): Operation {
  return operations[op];
}

export function isOperation(name: string): name is OperationName {
  return Object.hasOwn(operations, name);
}

export function isAt<P extends Place>(place: P, op: OperationName): op is OperationsAt<P> {
  return operations[op].place === place;
}

/** Formats a request's fields as in `{table, fragment?}`, marking optional ones. */
export function bodyText({ body }: Operation): string {
  const fields = Object.entries(body.shape).map(([field, schema]) =>
    z.safeParse(schema, undefined).success ? `${field}?` : field,
  );
  return `{${fields.join(", ")}}`;
}

/** Validates a request body, except for `deadlineMs`, which the router checks. */
export function decodeBody<O extends OperationName>(
  op: O,
  { deadlineMs: _, ...fields }: Readonly<Record<string, unknown>>,
): Result<BodyOf<O>> {
  for (const [field, remedy] of Object.entries(operationOf(op).rejects ?? {}))
    if (fields[field] !== undefined) return fail("BAD_REQUEST", `${op} cannot change ${field}; ${remedy}`);
  const checked = operations[op].body.safeParse(fields);
  if (checked.success) return ok(checked.data as BodyOf<O>);
  const [issue] = checked.error.issues;
  const takes = `${op} takes ${bodyText(operations[op])}`;
  if (issue === undefined) return fail("BAD_REQUEST", takes);
  if (issue.code === "unrecognized_keys") {
    const unknown = issue.keys.map((key) => JSON.stringify(key.slice(0, 80))).join(", ");
    return fail("BAD_REQUEST", `${op} has no field ${unknown}; it takes ${bodyText(operations[op])}`);
  }
  const [field = ""] = issue.path;
  const why = `${takes}; ${issue.path.join(".")}: ${issue.message}`;
  const isBadName = issue.code === "custom" && issue.params?.code === "BAD_NAME" && fields[String(field)] !== undefined;
  return isBadName ? fail("BAD_NAME", why, { limit: limits.nameLength }) : fail("BAD_REQUEST", why);
}
