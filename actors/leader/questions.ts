// Answers the administrative requests that need no ledger record.

import type { Done, VerifyLine } from "../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { clusterHealth } from "../../src/control/health/cluster.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import type { LoadHistory } from "../../src/prediction/load/load-history.js";
import { answerPreview } from "./announcement.js";
import { backupLines } from "./backup-reports.js";
import { capacityReports } from "./capacity.js";
import { explainRead, indexLines } from "./indexes.js";
import { leaseLengths } from "./lease-length.js";
import { moveLines } from "./moves/report.js";
import { eventsOf, overloadsOf } from "./planner/outlook.js";
import { planReport } from "./planner/report.js";
import { effectivePolicy } from "./policy-trial.js";
import { quotaLines } from "./quotas.js";
import { measuredFillTime } from "./scaling/fill-time.js";
import { newNodeCapacity } from "./scaling/load.js";
import type { LeaderState } from "./state.js";
import { storageOutlook } from "./storage.js";

type Answer = Result<Partial<Done>>;

/** Returns undefined for a request that may change the ledger. */
export function answerQuestion(state: LeaderState, request: AdminRequest, context: Context): Answer | undefined {
  const { view } = state.tail;
  switch (request.kind) {
    case "listMoves":
      return ok({ moves: moveLines(state, request.history) });
    case "health": {
      const [leaseMs, log] = [leaseLengths(state.config, view).grantedMs, state.trimmer.coverage(context.wallMs)];
      const storage = storageOutlook(state, context);
      const overloads = overloadsOf(state, eventsOf(state, context));
      const health = { ...clusterHealth(view, state.sessions), leaseMs, overloads };
      return ok({ health: { ...health, ...(log && { log }), ...(storage && { storage }) } });
    }
    case "recovery":
      return ok({ recovery: state.recovery.status(context.nowMs) });
    case "showPlan":
      return ok({
        plan: { ...planReport(state, context), ...(request.history && { history: loadHistoryReport(state) }) },
      });
    case "previewProfile":
      return answerPreview(state, request.profile, context);
    case "verify":
      return under("verify", verifyLines(state, request));
    case "listIndexes":
      return under("indexes", indexLines(state, request));
    case "explainRead":
      return under("explained", explainRead(state, request));
    case "listQuotas":
      return ok({ quotas: quotaLines(state, context) });
    case "listBackups":
      return ok({ backups: backupLines(view, state.clock.at(context.nowMs, context.wallMs)) });
    case "awaitNodes": {
      const fault = pendingPropagation(state, request);
      return fault === undefined ? ok({}) : { ok: false, fault };
    }
    default:
      return undefined;
  }
}

function under<Field extends keyof Done>(field: Field, result: Result<Done[Field]>): Answer {
  return result.ok ? ok({ [field]: result.value }) : result;
}

// Reports the history of the total load, for a backtest.

/** Null until a forecaster has published the history. */
function loadHistoryReport(state: LeaderState): LoadHistory | null {
  const { view } = state.tail;
  const { history } = state.scaling;
  if (history === undefined) return null;
  const nodes = [...view.nodes.values()].filter((node) => node.state === "up" && !node.draining).length;
  let [copies, bytes] = [0, 0];
  for (const { id, primary, replicas } of view.fragments.values()) {
    copies += replicas.length;
    bytes += replicas.length * (state.sessions.status(primary, id)?.bytes ?? 0);
  }
  return {
    startMs: history.first * history.slotMs,
    slotMs: history.slotMs,
    loads: Array.from(history.loads, (load) => (load >= 0 ? Number(load.toPrecision(5)) : null)),
    nodes,
    capacityQps: newNodeCapacity(state, [...capacityReports(state, view).values()], "qps"),
    replicas: Math.max(1, ...[...view.tables.values()].map(({ replicas }) => replicas)),
    bytes,
    moveMs: measuredFillTime(view.pastMoves, copies, bytes, nodes + 1, effectivePolicy(view)).moveMs,
  };
}

// Decides whether a ledger record is in force on the nodes. It keeps no state, so a router asks until the answer is yes,
// and any leader can give it.
// - A node that is down has no lease, and gets none before it has read the record.
// - Writes need no lease. A fragment's writes obey the record once its primary has read it, and has fenced out its
//   predecessors (I3). Later primaries are appointed by later records.

/** Returns a retryable error that names what is still missing, if anything is. */
function pendingPropagation(
  { tail: { view }, sessions }: LeaderState,
  { seq, writesOf }: Extract<AdminRequest, { kind: "awaitNodes" }>,
): Fault | undefined {
  const hasRead = (node: string): boolean => (sessions.get(node)?.viewSeq ?? 0) >= seq;
  for (const { id, state } of view.nodes.values())
    if (state === "up" && !hasRead(id)) return pending(`node ${id} has not applied it yet`);
  const table = writesOf === undefined ? undefined : tableNamed(view, writesOf);
  for (const id of table === undefined ? [] : (view.order.get(table.id) ?? [])) {
    const fragment = view.fragments.get(id);
    if (fragment !== undefined && (fragment.activatedEpoch !== fragment.epoch || !hasRead(fragment.primary)))
      return pending(`${fragment.primary}, the primary of fragment ${id}, has not confirmed it yet`);
  }
  return undefined;
}

function pending(why: string): Fault {
  return fault("UNAVAILABLE", `the change is recorded, but ${why}`);
}

// Passes an operator's request for a replica comparison to the primaries in heartbeat replies, and reports results.
// Nothing is stored in the ledger. The client polls until a comparison at a later LSN appears.

type VerifyRequest = Extract<AdminRequest, { kind: "verify" }>;

function verifyLines(state: LeaderState, options: VerifyRequest): Result<readonly VerifyLine[]> {
  const { view } = state.tail;
  const table = tableNamed(view, options.table);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${JSON.stringify(options.table)}`);
  const all = view.order.get(table.id) ?? [];
  const chosen = options.fragment === null ? all : all.filter((id) => id === options.fragment);
  if (chosen.length === 0)
    return fail(
      "UNKNOWN_FRAGMENT",
      `table ${options.table} has no fragment ${options.fragment}; list them with: foreshard fragments`,
    );
  return ok(
    chosen.flatMap((id): readonly VerifyLine[] => {
      const fragment = view.fragments.get(id);
      if (fragment === undefined) return [];
      const session = state.sessions.get(fragment.primary);
      if (options.begin) session?.verify.add(id);
      const { lsn = 0, bytes = 0, verified = null } = session?.statuses.get(id) ?? {};
      const { primary, replicas } = fragment;
      return [{ fragment: id, primary, copies: replicas.length, lsn, bytes: Math.max(0, bytes), verified }];
    }),
  );
}
