// Validates an operator's request and turns it into ledger events.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { decodePolicy, defaultPolicy, type Policy } from "../../src/base/config/policy.js";
import { choiceIn } from "../../src/base/config/policy-change.js";
import { awaitsRaise } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Fault, fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import { schemaFault } from "../../src/control/ledger/capacity.js";
import { fenceHolds } from "../../src/control/ledger/drop-fence.js";
import type { Incident, LedgerEvent } from "../../src/control/ledger/event.js";
import { lastLsnOf } from "../../src/control/ledger/first-lsn.js";
import { progressTableOf, replicasOn, tableNamed, userTableNamed } from "../../src/control/ledger/lookup.js";
import { notRaised } from "../../src/control/ledger/node-versions.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { tenantKeyProblem } from "../../src/data/table/tenant.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";
import { reportBackup } from "./backup-reports.js";
import type { LeaderConfig } from "./config.js";
import type { Draft } from "./draft.js";
import { createIndex, dropIndex, nameForValues } from "./indexes.js";
import { onCancelCommand, onMoveCommand, onReplicasCommand, onRollbackCommand } from "./moves/commands.js";
import { alteredPartitionSplits } from "./partition-splits.js";
import { policyOf } from "./planner.js";
import { forgetTrial } from "./policy-trial.js";
import { putProfile } from "./profiles.js";
import { removeQuota, setQuota } from "./quotas.js";
import { mergeFragments, splitFragment } from "./reshape.js";
import { importRevocations, revokeCredentials } from "./revocations.js";
import { releaseAbsent } from "./scaling/absent-nodes.js";
import type { LeaderState } from "./state.js";
import { makeTable, validateNewTable } from "./tables.js";

type Evaluators = {
  readonly [K in AdminRequest["kind"]]: (
    state: LeaderState,
    draft: Draft,
    request: Extract<AdminRequest, { kind: K }>,
    context: Context,
  ) => Result<readonly LedgerEvent[]>;
};

const nothing: Result<readonly LedgerEvent[]> = ok([]);
const repeatMs = 60_000;

/** The events that execute `request`, or none if it changes nothing. */
export function evaluate(
  state: LeaderState,
  draft: Draft,
  request: AdminRequest,
  context: Context,
): Result<readonly LedgerEvent[]> {
  if (awaitsRaise(draft.view) && request.kind !== "removeNode") return { ok: false, fault: notRaised(draft.view) };
  const evaluator = evaluators[request.kind] as (
    state: LeaderState,
    draft: Draft,
    request: AdminRequest,
    context: Context,
  ) => Result<readonly LedgerEvent[]>;
  return evaluator(state, draft, request, context);
}

const evaluators: Evaluators = {
  createTable: (state, draft, request) => validateNewTable(state, draft, request) ?? makeTable(state, draft, request),
  alterTable: (_state, { view }, request) => alterTable(view, request),
  createProgressTable: (state, draft, { table }) => createProgressTable(state, draft, table),
  dropTable,
  dropDrainedTable: (state, draft, request, context) =>
    dropTable(state, draft, { ...request, kind: "dropTable" }, context),
  drainNode(_state, draft, { node, draining, by = "" }) {
    const known = draft.view.nodes.get(node);
    if (known === undefined) return unknownNode(node);
    return known.draining === draining ? nothing : ok([{ kind: "nodeDraining", node, draining, by }]);
  },
  removeNode(_state, draft, { node }) {
    const known = draft.view.nodes.get(node);
    if (known === undefined) return unknownNode(node);
    if (known.state === "up")
      return fail("NOT_POSSIBLE", `${node} is up; drain it and stop its process first, then remove it`);
    const alone = replicasOn(draft.view, node).filter(
      ({ replicas }) => !replicas.some((replica) => replica.node !== node && replica.state === "ready"),
    );
    if (alone.length > 0)
      return fail(
        "NOT_POSSIBLE",
        `${node} holds the only ready copy of ${alone.length} fragments; start it again and drain it first`,
        { fragments: alone.slice(0, 100).map(({ id }) => id) },
      );
    return ok([{ kind: "nodeRemoved", node }]);
  },
  releaseNode: (_state, { view }, { node }, { wallMs }) => releaseAbsent(view, node, wallMs),
  putProfile: (state, { view }, { profile }, { wallMs }) => putProfile(state, view, profile, wallMs),
  removeProfile(_state, draft, { name }) {
    if (draft.view.profiles.has(name)) return ok([{ kind: "profileRemoved", name }]);
    return fail("UNKNOWN_PROFILE", `there is no profile ${quoted(name)}`);
  },
  setCalendar: (_state, draft, { calendar }) => setCalendar(draft.view, calendar),
  rereadLoadHistory: () => ok([{ kind: "loadHistoryImported" }]),
  moveFragment: onMoveCommand,
  cancelMove: onCancelCommand,
  rollbackMove: onRollbackCommand,
  setReplicas: onReplicasCommand,
  // Requests that evaluate to `nothing` need no ledger record, and are answered in `questions.ts` or `upgrade.ts`.
  listMoves: () => nothing,
  verify: () => nothing,
  clusterVersion: () => nothing,
  holdVersion: () => nothing,
  recovery: () => nothing,
  recover: () => nothing,
  releaseVersion: () => nothing,
  listIndexes: () => nothing,
  explainRead: () => nothing,
  createIndex: (state, draft, request) => createIndex(state, draft, request),
  dropIndex: (_state, draft, request) => dropIndex(draft, request),
  setQuota: (_state, draft, request) => setQuota(draft, request),
  removeQuota: (_state, draft, request) => removeQuota(draft, request),
  listQuotas: () => nothing,
  listBackups: () => nothing,
  awaitNodes: () => nothing,
  reportBackup: ({ clock }, { view }, { progress }, { nowMs, wallMs }) =>
    reportBackup(view, progress, clock.at(nowMs, wallMs)),
  removeBackup: (_state, { view }, { name }) =>
    view.backups.has(name) ? ok([{ kind: "backupRemoved", name }]) : nothing,
  revokeCredentials: ({ clock }, { view }, request, { nowMs, wallMs }) =>
    revokeCredentials(view, request, Math.max(wallMs, clock.at(nowMs, wallMs))),
  importRevocations: ({ clock }, { view }, request, { nowMs, wallMs }) =>
    importRevocations(view, request, Math.max(wallMs, clock.at(nowMs, wallMs))),
  streamMoveInterrupted: (_state, { view }, { kind: subtype, note }, { wallMs: atMs }) =>
    reported(view, { what: "replicaRebuilt", subtype, outcome: "noticed", atMs, node: "nats", fragments: [], note }),
  parkedFolderDeleted(_state, { view }, { node, isDamaged, note }, { wallMs: atMs }) {
    const kind = isDamaged
      ? ({ what: "storeCorrupt", subtype: "parkedDamaged", outcome: "noticed" } as const)
      : ({ what: "storeReplaced", subtype: "parkedDiscarded", outcome: "healed" } as const);
    return reported(view, { ...kind, atMs, node, fragments: [], note });
  },
  previewProfile: () => nothing,
  showPlan: () => nothing,
  health: () => nothing,
  setPolicy(state, draft, { change, by }, { nowMs, wallMs }) {
    const choice = choiceIn(change);
    const policy = decodePolicy(
      choice === "free" ? { ...Object(change), mode: defaultPolicy().mode } : change,
      policyOf(draft.view),
    );
    if (!policy.ok) return policy;
    // Validate scaling only when it changes, so that a table created since does not block other changes.
    const isScaling = Object.hasOwn(Object(change), "scaling");
    const problem = isScaling ? scalingMistake(state.config, draft.view, policy.value) : undefined;
    if (problem !== undefined) return fail("BAD_POLICY", problem);
    if (
      policy.value.scaling === undefined &&
      policyOf(draft.view).scaling === undefined &&
      Object(change).scaling?.overloadBudget !== undefined
    )
      return fail("BAD_POLICY", "scaling.overloadBudget needs autoscaling; set scaling.maxNodes too");
    if (state.planner.nextAtMs > nowMs) state.planner.nextAtMs = nowMs;
    state.scaling.recomputeAtMs = 0;
    const { isFree = draft.view.policy === undefined, chosen } = draft.view.policy ?? {};
    const kept = { isFree, ...(chosen === undefined ? {} : { chosen }) };
    if (choice !== "as before") forgetTrial(state);
    const who = choice === "as before" ? kept : { isFree: choice === "free" };
    return ok([{ kind: "policyChanged", policy: policy.value, by, atMs: wallMs, ...who }]);
  },
  splitFragment: (state, draft, request, { wallMs }) => splitFragment(state, draft, request, wallMs),
  mergeFragments: (state, draft, request, { wallMs }) => mergeFragments(state, draft, request, wallMs),
};

/** Records a supervisor's incident once, although it repeats the request if the reply is lost. */
function reported({ incidents }: ClusterView, incident: Incident): Result<readonly LedgerEvent[]> {
  const isKnown = incidents.some(({ note, atMs }) => note === incident.note && incident.atMs - atMs < repeatMs);
  return isKnown ? nothing : ok([{ kind: "incidentReported", incident }]);
}

function dropTable(
  { sessions, clock }: LeaderState,
  draft: Draft,
  { name, fence }: Extract<AdminRequest, { kind: "dropTable" }>,
  { nowMs, wallMs }: Context,
): Result<readonly LedgerEvent[]> {
  const table = tableNamed(draft.view, name);
  if (table === undefined || table.valuesOf !== undefined)
    return fail("UNKNOWN_TABLE", `there is no table ${quoted(name)}`);
  const timeMs = clock.at(nowMs, wallMs);
  if (
    fence !== undefined &&
    (!fenceHolds(fence, draft.view, table.id, timeMs) || clock.predatesJump(fence.untilMs, nowMs))
  )
    return fail("CONFLICT", `transactions on table ${quoted(name)} may have resumed; drop it again`);
  const lastLsn = lastLsnOf(draft.view, table.id, ({ id, primary }) => {
    const status = sessions.status(primary, id);
    return status?.state === "serving" ? status.lsn : undefined;
  });
  const hidden = [...draft.view.tables.values()].filter(({ valuesOf }) => valuesOf === name);
  return ok([
    { kind: "tableDropped", table: table.id, lastLsn },
    ...hidden.map(({ id }) => ({ kind: "tableDropped", table: id }) as const),
  ]);
}

/** Returns an error message if autoscaling is impossible with the policy's bounds. */
function scalingMistake({ partitions }: LeaderConfig, view: ClusterView, { scaling }: Policy): string | undefined {
  if (scaling === undefined) return undefined;
  if (partitions > 1) return `autoscaling works only with one control partition, but there are ${partitions}`;
  const table = [...view.tables.values()].find(({ replicas }) => replicas > scaling.mostNodes);
  return table === undefined
    ? undefined
    : `scaling.maxNodes is ${scaling.mostNodes}, but table ${table.name} needs ${table.replicas} nodes for its replicas; raise the maximum`;
}

function unknownNode(node: string): { ok: false; fault: Fault } {
  return fail("UNKNOWN_NODE", `there is no node ${quoted(node)}`);
}

// Turns a request to alter a table into ledger events. Repairs then add or remove replicas.

function alterTable(
  view: ClusterView,
  request: Extract<AdminRequest, { kind: "alterTable" }>,
): Result<readonly LedgerEvent[]> {
  const table = userTableNamed(view, request.name);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${quoted(request.name)}`);
  const problem = request.tenantKey == null ? undefined : tenantKeyProblem(request.tenantKey, table.key);
  if (problem !== undefined) return fail("BAD_REQUEST", problem);
  const why = schemaFault(view, table.name, request.schema);
  if (why !== undefined) return { ok: false, fault: why };
  const splits = alteredPartitionSplits(view, table, request.partitionSplits);
  if (!splits.ok) return splits;
  const schema = changed(table.schema, request.schema);
  const replicas = request.replicas ?? table.replicas;
  const ttlMs = changed(table.ttlMs, request.ttlMs);
  const tenantKey = changed(table.tenantKey, request.tenantKey);
  const keepsRules = ttlMs === table.ttlMs && tenantKey === table.tenantKey && schema === table.schema;
  if (keepsRules && replicas === table.replicas && splits.value === table.partitionSplits) return ok([]);
  const settings = {
    ...(ttlMs !== undefined && { ttlMs }),
    ...(tenantKey !== undefined && { tenantKey }),
    ...(schema !== undefined && { schema }),
    ...(splits.value && { partitionSplits: splits.value }),
  };
  const hidden = [...view.tables.values()].filter((one) => one.valuesOf === table.name && one.replicas !== replicas);
  return ok([
    { kind: "tableAltered", table: table.id, replicas, ...settings },
    ...hidden.map(({ id }) => ({ kind: "tableAltered", table: id, replicas }) as const),
  ]);
}

/** An omitted setting is unchanged, and null removes it. */
function changed<T>(current: T | undefined, given: T | null | undefined): T | undefined {
  return given === undefined ? current : (given ?? undefined);
}

// Turns a request to set or clear the calendar of special days into a ledger event.

function setCalendar(view: ClusterView, calendar: SpecialCalendar | undefined): Result<readonly LedgerEvent[]> {
  if (view.partition !== 0)
    return fail("BAD_REQUEST", "the calendar is stored in the first control partition; send the request to its leader");
  // An event would make the forecasters rebuild every series.
  if (JSON.stringify(calendar) === JSON.stringify(view.calendar)) return ok([]);
  return ok([{ kind: "calendarChanged", ...(calendar && { calendar }) }]);
}

// Creates the hidden table in which a table's range updates record their progress. It is dropped with that table.

function createProgressTable(state: LeaderState, draft: Draft, owner: string): Result<readonly LedgerEvent[]> {
  const { view } = draft;
  const table = userTableNamed(view, owner);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${quoted(owner)}`);
  if (progressTableOf(view, owner) !== undefined) return ok([]);
  // No index has the id 0, so the name is not that of a dropped index either.
  const name = nameForValues(state, view, `${owner}--updates`, 0);
  const shape = { partitioning: "hash", key: { partition: "string" }, fragments: 1, splitAt: [] } as const;
  return makeTable(state, draft, { kind: "createTable", name, replicas: table.replicas, ...shape }, owner);
}
