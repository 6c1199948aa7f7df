// Times out move phases according to fragment size and copy rate. A stuck move would block planning and splits.
// - A copy is timed from its last progress, so one that advances is never aborted.
// - A move fails before the handover, rolls back after it, and counts as done during decommissioning.
// - Waiting for a primary to open never times out; failover resolves that (I7).

import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { policyOf } from "../planner.js";
import { moveTuning } from "../tuning.js";
import {
  advance,
  end,
  handOverTo,
  hasReplica,
  isActivated,
  isReady,
  type MoveContext,
  type PhaseDecision,
  statusOf,
  wait,
} from "./context.js";
import { fail, isAble } from "./steps.js";

/** Timeout of the current phase. */
function phaseLimitMs(moveContext: MoveContext): number {
  const { state, draft, fragment, move } = moveContext;
  const bytes = Math.max(
    statusOf(moveContext, fragment.primary)?.bytes ?? 0,
    statusOf(moveContext, move.from)?.bytes ?? 0,
  );
  const copyMs = (1000 * bytes) / policyOf(draft.view).prices.copyBytesPerSecond;
  return moveTuning.minRebuildPeriods * state.config.timing.rebuildAfterMs + moveTuning.timeoutFactor * copyMs;
}

/** Returns `waited`, or the decision that replaces it after the timeout. */
export function inTime(moveContext: MoveContext, waited: Extract<PhaseDecision, { kind: "wait" }>): PhaseDecision {
  const { state, context, entry, move } = moveContext;
  const limitMs = phaseLimitMs(moveContext);
  const isCopying = move.phase === "copying" || move.phase === "pulling";
  const stalledMs = isCopying
    ? state.moves.copies.stalledMs(move.to, move.fragment, statusOf(moveContext, move.to), context.nowMs)
    : Number.POSITIVE_INFINITY;
  if (waited.events.length > 0 || Math.min(stalledMs, context.wallMs - entry.atMs) <= limitMs) return waited;
  const why = `waited more than ${Math.round(limitMs / 1000)} s for ${waited.for}`;
  if (!isActivated(moveContext))
    return wait(`${waited.for}; longer than the ${Math.round(limitMs / 1000)} s that this should take`);
  switch (move.phase) {
    case "copying":
      return fail(moveContext, why);
    case "verifying":
      return moveContext.fragment.primary === move.to ? rollBack(moveContext, waited, why) : fail(moveContext, why);
    case "pulling":
    case "verifyingAgain":
      return rollBack(moveContext, waited, why);
    case "decommissioning":
      return end("done", `${why}; the replica will be deleted when the node catches up`);
    case "rollingBack":
      return isReady(moveContext, move.to) ? end("failed", `${why}; ${move.to} keeps the role`) : waited;
    case "handingOver":
      return move.strategy === "leader-only" ? fail(moveContext, why) : waited;
  }
}

function rollBack(moveContext: MoveContext, waited: PhaseDecision, why: string): PhaseDecision {
  const { move } = moveContext;
  if (!hasReplica(moveContext, move.from) || !isReady(moveContext, move.from) || !isAble(moveContext, move.from))
    return waited;
  const back: LedgerEvent[] = moveContext.fragment.primary === move.to ? [handOverTo(moveContext, move.from)] : [];
  return advance("rollingBack", 0, why, ...back);
}
