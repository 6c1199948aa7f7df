// Answers the administrative requests that need no ledger record.

import type { Done } from "../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import { ok, type Result } from "../../src/base/kernel/fault.js";
import { clusterHealth } from "../../src/control/health/cluster.js";
import { answerPreview } from "./announcement.js";
import { backupLines } from "./backup-reports.js";
import { explainRead, indexLines } from "./indexes.js";
import { leaseLengths } from "./lease-length.js";
import { loadHistoryReport } from "./load-history.js";
import { moveLines } from "./moves/report.js";
import { eventsOf, overloadsOf } from "./planner/outlook.js";
import { planReport } from "./planner/report.js";
import { pendingPropagation } from "./propagation.js";
import { quotaLines } from "./quotas.js";
import type { LeaderState } from "./state.js";
import { storageOutlook } from "./storage.js";
import { verifyLines } from "./verify.js";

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
