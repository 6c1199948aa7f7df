// Validates and admits batches from routers and clients, and splits them by fragment.
// - Every batch gets one reply: shards reply by the deadline, and the node replies for a shard that has stopped.
// - Outstanding work is bounded by count and bytes. A batch beyond the bound is pushed back as a whole (I2).
// - Each operation first passes its rates (`rates.ts`) and admission control (`admission.ts`).
// - A directly connected user may use only a share of the bound.
// - The client group derives from the identity that the NATS server attached, here or at a router.

import { decodeExec } from "../../src/api/protocol/exec-codec.js";
import { tenantKeyChanged, usesTenantKey } from "../../src/api/tenant/planned-key.js";
import { limits } from "../../src/base/config/limits.js";
import type { Flow } from "../../src/base/flow/fair-queue.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none, type Request } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { relationOf } from "../../src/control/ledger/history.js";
import { resolvesTransaction } from "../../src/data/fragment/participant.js";
import type { ExecRequest, FragmentOps, Op, OpResult } from "../../src/data/query/exec.js";
import { isRangePhase } from "../../src/data/query/phase.js";
import type { TableDef } from "../../src/data/table/table.js";
import { backupGroup, groupOf, otherGroup, unnamedGroup } from "../../src/prediction/load/group.js";
import { opRequestBytes } from "../../src/prediction/load/kinds.js";
import { QueryRecorder } from "../../src/prediction/load/query-recorder.js";
import { isTenantGroup, noTenant } from "../../src/prediction/load/tenant-group.js";
import { estimatedWork } from "../../src/prediction/load/work.js";
import { admit, isQueued } from "./admission.js";
import { deniedResults, type Restricted, restrictBatch } from "./credentials.js";
import { finish, holdFor, onDone } from "./jobs.js";
import { refuseBeyondRates } from "./rates.js";
import type { Access, Counted, Job, NodeState, TenantParts } from "./state.js";
import { divideByTenant, profilesOf, tenantCell } from "./tenants.js";

const fullRetryMs = 50;

export function onExec(state: NodeState, request: Request, access: Access | undefined, context: Context): Effects {
  const decoded = decodeExec(request.body);
  if (!decoded.ok)
    return [
      { kind: "reply", to: request.from, body: { fault: decoded.fault } },
      rejected("exec request", decoded.fault.message),
    ];
  const restricted = restrictBatch(state, decoded.value.parts, context);
  const divided = divideByTenant(state, restricted?.parts ?? decoded.value.parts);
  const exec = withAllFields(decoded.value, divided?.parts ?? restricted?.parts ?? decoded.value.parts);
  const user = access === undefined || request.user === "" ? undefined : request.user;
  const caller = access === undefined ? undefined : groupOf(request.user, state.config.clientGroups ?? {});
  if (exec.shed !== undefined && !exec.parts.some((part) => isForBackup(exec, part)))
    noteShed(state, exec, access, caller);
  // Commits and aborts have reserved capacity, because rejecting them would keep rows locked.
  const settles = exec.parts.every(({ ops }) => ops.every(resolvesTransaction));
  const full = loadFault(state, exec, settles ? 2 : 1);
  const refused =
    historyFault(state, decoded.value) ??
    accessFault(state, exec, access) ??
    (access && formerFoldingFault(state, decoded.value)) ??
    full ??
    shareFault(state, exec, user, settles ? 1 / 2 : isLight(state, divided, caller) ? 1 / 4 : 0);
  if (refused !== undefined) {
    if (refused === full) noteUnserved(state, exec, divided, caller, context);
    if (refused.code === "OVERLOADED") state.sampling?.refused(countOf(exec));
    return [{ kind: "reply", to: request.from, body: { fault: refused } }];
  }
  const denied = denyOutdated(state, exec.parts, restricted?.denied);
  return begin(state, request, exec, divided, { group: caller, user, denied }, context);
}

/**
 * Senders add fields when a node falls behind. If that changed the shape of the request, V8 would recompile all code
 * that handles it, just when the node has no CPU to spare.
 */
function withAllFields(given: ExecRequest, parts: readonly FragmentOps[]): ExecRequest {
  const { timeLeftMs, groups, seenMs, queuedMs, shed, router } = given;
  return { timeLeftMs, parts, groups, seenMs, queuedMs, shed, router };
}

/** Checks that the batch stays within the table and access type of its subject. */
function accessFault(state: NodeState, exec: ExecRequest, access: Access | undefined): Fault | undefined {
  if (access === undefined) return undefined;
  for (const part of exec.parts) {
    const slot = state.shards.get(part.fragment);
    // Permission for a table includes the value tables of its unique indexes.
    if (slot !== undefined && slot.table.name !== access.table && slot.table.valuesOf !== access.table) {
      return fault(
        "FORBIDDEN",
        `fragment ${part.fragment} does not belong to table ${access.table}, which this subject addresses`,
      );
    }
    if (access.kind === "read" && part.ops.some((op) => op.op === "write"))
      return fault("FORBIDDEN", "this subject allows only reads");
    if (access.kind === "check" && !onlyChecks(state, part))
      return fault("FORBIDDEN", "this subject allows only read locks");
  }
  return undefined;
}

/** Whether the operations only take or release read locks and reservations. */
function onlyChecks({ shards }: NodeState, { fragment, ops }: FragmentOps): boolean {
  const locks = shards.get(fragment)?.port?.lockedRows(0) ?? [];
  const writers = new Set(locks.flatMap(({ id, writes }) => (writes ? [id] : [])));
  return ops.every((op) => {
    if (op.op !== "write" || op.phase === undefined || op.steps.some(({ act }) => act !== "check")) return false;
    const { phase } = op;
    if (isRangePhase(phase)) return true;
    if (writers.has(phase.id)) return false;
    return phase.kind === "end" || (phase.kind === "prepare" && phase.others === undefined && phase.once === undefined);
  });
}

function loadFault(state: NodeState, exec: ExecRequest, headroom: number): Fault | undefined {
  const count = countOf(exec);
  const { bufferBytes = limits.nodeBytes } = state.config;
  const full =
    state.opsUnderWay > 0 &&
    (state.opsUnderWay + count > headroom * limits.nodeOps || state.bytesUnderWay > headroom * bufferBytes);
  if (full)
    return fault(
      "OVERLOADED",
      `node ${state.config.id} has ${state.opsUnderWay} outstanding operations; try again later`,
      {
        retryAfterMs: fullRetryMs,
      },
    );
  return undefined;
}

function noteShed(state: NodeState, exec: ExecRequest, access: Access | undefined, caller: string | undefined): void {
  state.shedDemand.record(exec, caller, (fragment, group, { group: reported, count }) => {
    const table = state.shards.get(fragment)?.table;
    if (table === undefined || (access !== undefined && access.table !== table.name)) return undefined;
    if (state.sampling !== undefined && table.tenantKey !== undefined && isTenantGroup(reported))
      return tenantCell(state.sampling, profilesOf(state), { fragment, table }, caller ?? otherGroup, reported, count);
    return state.sampling?.counter.cell(fragment, table.id, group);
  });
}

/** Operations rejected for overload still count as demand. */
function noteUnserved(
  state: NodeState,
  exec: ExecRequest,
  divided: TenantParts | undefined,
  caller: string | undefined,
  { nowMs }: Context,
): void {
  for (const [at, part] of exec.parts.entries()) {
    const cell = cellOf(state, exec, part, groupIn(exec, part, caller), divided?.tenants[at])?.cell;
    if (cell !== undefined) for (const op of part.ops) state.sampling?.unserved.refused(op, cell, fullRetryMs, nowMs);
  }
}

/** `caller`: a direct client's group. Routers put the groups in the request instead. */
function groupIn({ groups }: ExecRequest, { group = -1 }: FragmentOps, caller: string | undefined): string {
  return caller ?? groups?.[group] ?? unnamedGroup;
}

/** Whether the batch is only for tenants that have nothing queued. */
function isLight(state: NodeState, divided: TenantParts | undefined, group: string | undefined): boolean {
  if (divided === undefined || group === undefined) return false;
  return divided.tenants.every((tenant) => tenant !== noTenant && !isQueued(state, { group, member: tenant }));
}

/** Limits a direct client to a share of the node's outstanding operations, plus `reserve` of the remainder. */
function shareFault(
  { opsOfUsers }: NodeState,
  exec: ExecRequest,
  user: string | undefined,
  reserve: number,
): Fault | undefined {
  const held = user === undefined ? 0 : (opsOfUsers.get(user) ?? 0);
  const share = limits.userShare + reserve * (1 - limits.userShare);
  if (held === 0 || held + countOf(exec) <= limits.nodeOps * share) return undefined;
  return fault(
    "OVERLOADED",
    `this user has reached the limit of outstanding operations on this node (${held}); try again later`,
    {
      retryAfterMs: 50,
    },
  );
}

function returnsDocuments(op: Op): boolean {
  return op.op === "write" && op.returnDoc === true;
}

function workOf(ops: readonly Op[]): number {
  return ops.reduce((sum, op) => sum + estimatedWork(op), 0);
}

function countOf(exec: ExecRequest): number {
  return exec.parts.reduce((sum, part) => sum + part.ops.length, 0);
}

interface Caller {
  /** The group and name of a direct client. They are undefined for a router's request. */
  readonly group: string | undefined;
  readonly user: string | undefined;
  readonly denied: Restricted["denied"] | undefined;
}

function begin(
  state: NodeState,
  request: Request,
  exec: ExecRequest,
  divided: TenantParts | undefined,
  caller: Caller,
  context: Context,
): Effects {
  const id = state.nextJob++;
  const flows: Flow[] = [];
  const results: Job["results"] = [];
  const cells: (Counted | undefined)[] = [];
  const recorders: (QueryRecorder | undefined)[] = [];
  // Not `map`: its arrays differ in kind once it is optimized, which would deoptimize every function that reads them.
  for (const part of exec.parts) {
    const group = groupIn(exec, part, caller.group);
    const tenant = divided?.tenants[flows.length];
    cells.push(cellOf(state, exec, part, group, tenant));
    const table = state.shards.get(part.fragment)?.table;
    const isRecorded = table !== undefined && !isForBackup(exec, part);
    recorders.push(isRecorded ? new QueryRecorder(state.queries, table, tenant ?? noTenant) : undefined);
    flows.push({ group, member: tenant || (table?.name ?? "") });
    results.push(new Array<OpResult | undefined>(part.ops.length).fill(undefined));
  }
  const count = countOf(exec);
  const bytes = exec.parts.reduce((sum, part) => sum + part.ops.reduce((size, op) => size + opRequestBytes(op), 0), 0);
  const begunAtMs = request.arrivedAtMs ?? context.nowMs;
  const job: Job = {
    from: request.from,
    results,
    parts: exec.parts,
    flows,
    divided,
    deadlineAtMs: begunAtMs + Math.min(Math.max(0, exec.timeLeftMs), limits.deadlineMs),
    seenMs: exec.seenMs ?? 0,
    cells,
    recorders,
    begunAtMs,
    waitingSinceMs: begunAtMs - (exec.queuedMs ?? 0),
    missing: count,
    count,
    bytes,
    user: caller.user,
  };
  state.jobs.set(id, job);
  if (count > 1 && exec.parts.some(({ ops }) => ops.some(returnsDocuments)))
    state.services.gates.setReplyRoom(id, limits.replyBytes);
  state.opsUnderWay += count;
  holdFor(state, job, count);
  state.bytesUnderWay += bytes;
  if (count === 0) return finish(state, id, job);
  const denied = caller.denied === undefined ? none : onDone(state, deniedResults(id, job, caller.denied));
  if (job.missing === 0) return denied;
  const refused = refuseBeyondRates(state, id, job, context.nowMs);
  if (job.missing === 0) return refused;
  return admit(state, id, job, context);
}

/** Only operators can read the journal. Other clients can at most keep their scans and watches out of the statistics. */
function isForBackup({ groups }: ExecRequest, { ops }: FragmentOps): boolean {
  if (groups?.[0] === backupGroup) return ops.every(({ op }) => op === "scan" || op === "changes");
  return ops[0]?.op === "changes" && ops.every((op) => op.op === "changes" && op.journal !== undefined);
}

function cellOf(
  state: NodeState,
  exec: ExecRequest,
  part: FragmentOps,
  group: string,
  tenant = noTenant,
): Counted | undefined {
  const { sampling, shards } = state;
  const { fragment, ops } = part;
  const slot = shards.get(fragment);
  if (slot === undefined || sampling === undefined) return undefined;
  const table = slot.table.id;
  if (isForBackup(exec, part)) return { cell: sampling.backups.cell(fragment, table, backupGroup), tally: undefined };
  return {
    cell:
      tenant === noTenant
        ? sampling.counter.cell(fragment, table, group)
        : tenantCell(sampling, profilesOf(state), { fragment, table: slot.table }, group, tenant, workOf(ops)),
    tally: sampling.tallies.of(partitionOfFragment(fragment), slot.table.id),
  };
}

// Rejects requests that a client planned with a view from another history of the cluster. After a rollback or restore,
// the same ids can name other tables and fragments.

// A client reacts to this code by refreshing its view.
const behind = fault(
  "WRONG_FRAGMENT",
  "this node does not have the client's metadata yet, as happens briefly after a restart or an election",
);
const otherHistory = fault(
  "WRONG_FRAGMENT",
  "this node does not know the history of the client's metadata; the cluster may have been restored or rolled back",
);

export function historyFault({ partitions }: NodeState, { point, parts }: ExecRequest): Fault | undefined {
  if (point === undefined) return undefined;
  const view = partitions[partitionOfFragment(parts.at(-1)?.fragment ?? 0)]?.tail.view;
  if (view === undefined) return behind;
  const relation = relationOf(point, view);
  if (relation !== "ahead") return relation === "included" ? undefined : otherHistory;
  // A node may lag within a history. Behind an election, it cannot tell a lag from a rollback.
  return point.history === (view.histories.at(-1)?.id ?? "") ? undefined : behind;
}

// Rejects the operations that a router planned with an outdated tenant key. It has narrowed their ranges by that key,
// so they would miss rows.

/** Adds the outdated operations to `denied`, which is undefined while it is empty. */
function denyOutdated(
  { shards }: NodeState,
  parts: readonly FragmentOps[],
  denied: Map<Op, Fault> | undefined,
): Map<Op, Fault> | undefined {
  let all = denied;
  for (const { fragment, ops, tenantKey } of parts) {
    const table = tenantKey === undefined ? undefined : shards.get(fragment)?.table;
    if (table === undefined || table.tenantKey === tenantKey) continue;
    all ??= new Map();
    for (const op of ops) if (usesTenantKey(op) && !all.has(op)) all.set(op, tenantKeyChanged);
  }
  return all;
}

// Keeps a library of release 0.3 from releasing a valid claim of a case-insensitive index. While its view predates the
// upgrade, it compares accents differently, and may conclude that the claim's owner no longer has the value.

/** Call for requests of clients. The fault makes the library refresh its view and start again. */
export function formerFoldingFault({ shards }: NodeState, { point, parts }: ExecRequest): Fault | undefined {
  if (point !== undefined) return undefined;
  const isAffected = parts.some(({ fragment, ops }) => {
    const slot = shards.get(fragment);
    return slot !== undefined && ops.some((op) => releasesClaim(slot.table, op));
  });
  return isAffected ? tenantKeyChanged : undefined;
}

/** Such a transaction writes only the claim, which is therefore its home, and checks the owner's version. */
function releasesClaim({ indexes = [] }: TableDef, op: Op): boolean {
  if (op.op !== "write" || op.phase?.kind !== "prepare") return false;
  const { table } = op.phase.home;
  return indexes.some(({ caseInsensitive, values }) => caseInsensitive && values === table);
}
