// One handler for each phase of a move, which decides whether to wait, advance or end.
// - The source is removed only after its digests and the destination's agree (I11), and while the destination is
//   at the log's tail.
// - A ready replica always remains. Losing the destination fails the move; after losing the source, the move continues
//   from the log and the other replicas.
// - No replica is removed until the newest primary serves, because it may still have to fence a predecessor (I7).

import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import type { MovePhase } from "../../../src/control/ledger/move.js";
import { isCurrent } from "../sessions.js";
import {
  advance,
  end,
  handOverTo,
  hasReplica,
  isActivated,
  isAttached,
  isLost,
  isReady,
  isUp,
  letGo,
  type MoveContext,
  type PhaseDecision,
  statusOf,
  wait,
} from "./context.js";
import { digestsOf } from "./digests.js";
import { destinationBroken, fail, handOver, isAble, isWarm, withoutDestination } from "./steps.js";

export const phases: { readonly [P in MovePhase]: (moveContext: MoveContext) => PhaseDecision } = {
  copying: (moveContext) =>
    moveContext.move.strategy === "copy-on-write" ? onAttaching(moveContext) : onCopying(moveContext),
  verifying: (moveContext) =>
    moveContext.move.strategy === "copy-on-write" ? onVerifyingAgain(moveContext) : onVerifying(moveContext),
  handingOver: onHandingOver,
  pulling: onPulling,
  verifyingAgain: onVerifyingAgain,
  decommissioning: onDecommissioning,
  rollingBack: onRollingBack,
};

function onCopying(moveContext: MoveContext): PhaseDecision {
  const { to } = moveContext.move;
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isReady(moveContext, to)) return wait(isUp(moveContext, to) ? `${to} to finish copying` : `${to} to come back`);
  const lsn = statusOf(moveContext, moveContext.fragment.primary)?.lsn;
  if (lsn === undefined) return wait(`${moveContext.fragment.primary} to report`);
  return advance("verifying", lsn, "");
}

function onVerifying(moveContext: MoveContext): PhaseDecision {
  const { move, fragment } = moveContext;
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isReady(moveContext, move.to)) return fail(moveContext, `${move.to} lost its copy`);
  const movesRole = fragment.primary !== move.to && (fragment.primary === move.from || move.role);
  const isWarming = movesRole && !isWarm(moveContext);
  const sourceCounts = hasReplica(moveContext, move.from) && !isLost(moveContext, move.from);
  const digests = digestsOf(moveContext, sourceCounts);
  if (digests.kind === "unknown") return wait(digests.why);
  if (digests.kind === "different") return fail(moveContext, digests.note, mismatch(moveContext, digests.note));
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve`);
  const note = `digests agree at LSN ${digests.lsn}`;
  if (fragment.primary === move.to) return advance("handingOver", digests.lsn, note);
  if (isWarming) return wait(`${move.to} to warm its cache`);
  return movesRole ? handOver(moveContext, note) : decommission(moveContext, note);
}

function onHandingOver(moveContext: MoveContext): PhaseDecision {
  const { move, fragment } = moveContext;
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve`);
  if (fragment.primary !== move.to && moveContext.state.moves.deferred.has(move.id)) return onDeferred(moveContext);
  if (fragment.primary !== move.to)
    return move.strategy === "copy-on-write" ? roleLostEarly(moveContext) : roleLost(moveContext);
  if (move.strategy === "leader-only") return end("done", `${move.to} serves`);
  const next = move.strategy === "copy-on-write" ? "pulling" : "verifyingAgain";
  return advance(next, fragment.activatedLsn, `${move.to} serves from LSN ${fragment.activatedLsn}`);
}

/** Makes the first handover of a leader-only move. A new leader treats one that is still missing as undone. */
function onDeferred(moveContext: MoveContext): PhaseDecision {
  const { state, move } = moveContext;
  if (!isWarm(moveContext)) return wait(`${move.to} to warm its cache`);
  state.moves.deferred.delete(move.id);
  if (!isReady(moveContext, move.to) || !isAble(moveContext, move.to)) return roleLost(moveContext);
  return wait(`${move.to} to serve`, handOverTo(moveContext, move.to));
}

/** Handles a failover that promoted a replica other than the destination. */
function roleLost(moveContext: MoveContext): PhaseDecision {
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isReady(moveContext, moveContext.move.to)) return fail(moveContext, `${moveContext.move.to} lost its copy`);
  return handOver(moveContext, `${moveContext.fragment.primary} had become primary`);
}

function onVerifyingAgain(moveContext: MoveContext): PhaseDecision {
  const { move, fragment } = moveContext;
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve`);
  if (fragment.primary !== move.to) return roleLost(moveContext);
  const proof = proofBeforeHandover(moveContext);
  if (proof !== undefined) return decommission(moveContext, proof);
  const sourceCounts = hasReplica(moveContext, move.from) && !isLost(moveContext, move.from);
  const digests = digestsOf(moveContext, sourceCounts);
  if (digests.kind === "unknown") return wait(digests.why);
  if (digests.kind === "equal") return decommission(moveContext, `digests agree at LSN ${digests.lsn}`);
  const { note } = digests;
  if (digests.sourceAlone || !sourceCounts)
    return end(
      "failed",
      `${note}; the other copies agree with ${move.to}, which keeps the role`,
      mismatch(moveContext, note),
    );
  if (!isAble(moveContext, move.from)) return wait(`${move.from} to follow: ${note}`);
  return advance("rollingBack", 0, note, mismatch(moveContext, note), handOverTo(moveContext, move.from));
}

/**
 * The result of the first comparison, if a single handover followed it. The destination has since applied only log
 * records, like that of a follower's move. An operator's move is compared again, and can be rolled back meanwhile.
 */
function proofBeforeHandover(moveContext: MoveContext): string | undefined {
  const { cause, phase, phases: history, to } = moveContext.move;
  if (cause === "operator" || phase !== "verifyingAgain" || !isReady(moveContext, to)) return undefined;
  return history.at(-3)?.phase === "verifying" ? history.at(-2)?.note : undefined;
}

function decommission(moveContext: MoveContext, note: string): PhaseDecision {
  const { state, move } = moveContext;
  if (!isCurrent(state.sessions, move.to, move.fragment)) return wait(`${move.to} to follow`);
  return hasReplica(moveContext, move.from)
    ? advance("decommissioning", 0, note, letGo(moveContext, move.from))
    : advance("decommissioning", 0, `${note}; ${move.from} has no replica any more`);
}

/** Completes the move once the source node has read the removal from the ledger, since it then deletes the replica. */
function onDecommissioning(moveContext: MoveContext): PhaseDecision {
  const { state, move, entry } = moveContext;
  const session = state.sessions.get(move.from);
  if (isUp(moveContext, move.from) && (session === undefined || session.viewSeq < entry.seq))
    return wait(`${move.from} to delete its replica`);
  return end("done", `${move.from} deleted its replica`);
}

function onRollingBack(moveContext: MoveContext): PhaseDecision {
  const { move, fragment, entry } = moveContext;
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve`);
  if (fragment.primary === move.to) {
    if (!hasReplica(moveContext, move.from) || isLost(moveContext, move.from))
      return end("failed", `${move.from} failed during the rollback; ${move.to} remains primary`);
    if (!isAble(moveContext, move.from)) return wait(`${move.from} to follow`);
    return wait(`${move.from} to become primary`, handOverTo(moveContext, move.from));
  }
  return end("rolledBack", entry.note, ...withoutDestination(moveContext));
}

function mismatch({ move, fragment, context }: MoveContext, note: string): LedgerEvent {
  return {
    kind: "incidentReported",
    incident: {
      atMs: context.wallMs,
      node: move.to,
      what: "replicaDiverged",
      outcome: "noticed",
      fragments: [fragment.id],
      note: `move ${move.id} of fragment ${fragment.id} was stopped: ${note}`,
    },
  };
}

// The phases of a copy-on-write move, in which the destination becomes primary before it has the rows.
// - Only here can a partially copied replica become primary, and only while a ready replica is up to take over if it
//   fails.
// - The source remains until the destination is complete and their digests agree, so a failure loses no rows.

/**
 * Waits until the destination has the recent request ids and follows the log. No rows are copied before it becomes
 * primary.
 */
function onAttaching(moveContext: MoveContext): PhaseDecision {
  const { move } = moveContext;
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isActivated(moveContext)) return wait(`${moveContext.fragment.primary} to serve`);
  if (!isAttached(moveContext))
    return wait(isUp(moveContext, move.to) ? `${move.to} to follow the log` : `${move.to} to come back`);
  return handOver(moveContext, "");
}

function onPulling(moveContext: MoveContext): PhaseDecision {
  const { move, fragment } = moveContext;
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve`);
  if (fragment.primary !== move.to) return roleLostEarly(moveContext);
  if (!isReady(moveContext, move.to)) return wait(`${move.to} to fetch the missing rows`);
  return advance("verifying", statusOf(moveContext, move.to)?.lsn ?? fragment.activatedLsn, "all rows were fetched");
}

/** Handles a failover that promoted a complete replica. The handover is repeated once the destination has caught up. */
function roleLostEarly(moveContext: MoveContext): PhaseDecision {
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isAttached(moveContext)) return wait(`${moveContext.move.to} to follow the log again`);
  return handOver(moveContext, `${moveContext.fragment.primary} had become primary`);
}
