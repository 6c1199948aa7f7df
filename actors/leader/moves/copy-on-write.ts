// The phases of a copy-on-write move, in which the destination becomes primary before it has the rows.
// - Only here can a partially copied replica become primary, and only while a ready replica is up to take over if it
//   fails.
// - The source remains until the destination is complete and their digests agree, so a failure loses no rows.

import {
  advance,
  isActivated,
  isAttached,
  isReady,
  isUp,
  type MoveContext,
  type PhaseDecision,
  statusOf,
  wait,
} from "./context.js";
import { destinationBroken, handOver } from "./steps.js";

/**
 * Waits until the destination has the recent request ids and follows the log. No rows are copied before it becomes
 * primary.
 */
export function onAttaching(moveContext: MoveContext): PhaseDecision {
  const { move } = moveContext;
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isActivated(moveContext)) return wait(`${moveContext.fragment.primary} to serve`);
  if (!isAttached(moveContext))
    return wait(isUp(moveContext, move.to) ? `${move.to} to follow the log` : `${move.to} to come back`);
  return handOver(moveContext, "");
}

export function onPulling(moveContext: MoveContext): PhaseDecision {
  const { move, fragment } = moveContext;
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve`);
  if (fragment.primary !== move.to) return roleLostEarly(moveContext);
  if (!isReady(moveContext, move.to)) return wait(`${move.to} to fetch the missing rows`);
  return advance("verifying", statusOf(moveContext, move.to)?.lsn ?? fragment.activatedLsn, "all rows were fetched");
}

/** Handles a failover that promoted a complete replica. The handover is repeated once the destination has caught up. */
export function roleLostEarly(moveContext: MoveContext): PhaseDecision {
  const broken = destinationBroken(moveContext);
  if (broken !== undefined) return broken;
  if (!isAttached(moveContext)) return wait(`${moveContext.move.to} to follow the log again`);
  return handOver(moveContext, `${moveContext.fragment.primary} had become primary`);
}
