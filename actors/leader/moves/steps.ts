// Steps that several move phases share: handing over, failing, and removing the destination.

import { limits } from "../../../src/base/config/limits.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { moveTuning } from "../tuning.js";

import type { MoveContext, PhaseDecision } from "./context.js";
import {
  advance,
  end,
  handOverTo,
  hasReplica,
  isActivated,
  isAttached,
  isLost,
  isUp,
  letGo,
  statusOf,
  wait,
} from "./context.js";
import { warmUp } from "./warming.js";

/** Starts to warm the destination's cache. Returns whether the handover need not wait for that any longer. */
export function isWarm({ state, fragment, move, context }: MoveContext): boolean {
  const isLate = move.deadlineMs > 0 && context.wallMs >= move.deadlineMs;
  return isLate || warmUp(state, fragment, move.to);
}

/** Makes the destination primary once it has caught up. */
export function handOver(moveContext: MoveContext, note: string): PhaseDecision {
  const { move } = moveContext;
  const tries = move.phases.filter(({ phase }) => phase === "handingOver").length;
  if (tries >= moveTuning.maxHandovers) return fail(moveContext, `the handover to ${move.to} failed ${tries} times`);
  if (!isAble(moveContext, move.to)) return wait(`${move.to} to follow`);
  return advance("handingOver", 0, note, handOverTo(moveContext, move.to));
}

export function isAble(moveContext: MoveContext, node: string): boolean {
  const state = statusOf(moveContext, node)?.state;
  const leaving = moveContext.state.sessions.get(node)?.leaving === true;
  if (!isUp(moveContext, node) || leaving) return false;
  return (
    state === "following" ||
    (moveContext.move.strategy === "copy-on-write" && node === moveContext.move.to && isAttached(moveContext))
  );
}

/** Fails the move if its destination is unusable; otherwise returns undefined. */
export function destinationBroken(moveContext: MoveContext): PhaseDecision | undefined {
  const { move, draft } = moveContext;
  if (isLost(moveContext, move.to)) return fail(moveContext, `${move.to} was lost`);
  if (!hasReplica(moveContext, move.to)) return fail(moveContext, `${move.to} has no replica any more`);
  if (draft.view.nodes.get(move.to)?.draining === true && move.strategy !== "leader-only")
    return fail(moveContext, `${move.to} is being drained`);
  if (statusOf(moveContext, move.to)?.state === "faulted") return fail(moveContext, faultedWords(moveContext));
  return undefined;
}

function faultedWords({ state, move }: MoveContext): string {
  const free = state.sessions.get(move.to)?.freeBytes ?? Number.POSITIVE_INFINITY;
  if (free >= limits.diskFloorBytes) return `the replica on ${move.to} is faulted; see incidents`;
  return `the disk of ${move.to} filled up, ${mib(free)} MiB are free: make room there, or choose another node`;
}

function mib(bytes: number): number {
  return Math.floor(bytes / 1024 / 1024);
}

/** Fails the move and removes the destination's replica, but not while that replica is primary. */
export function fail(moveContext: MoveContext, why: string, ...events: readonly LedgerEvent[]): PhaseDecision {
  const { move, fragment } = moveContext;
  if (fragment.primary === move.to) return wait(`another primary: ${why}`);
  if (!isActivated(moveContext)) return wait(`${fragment.primary} to serve: ${why}`);
  return end("failed", why, ...events, ...withoutDestination(moveContext));
}

/** Removes the replica that the move added, unless no other one is ready. */
export function withoutDestination(moveContext: MoveContext): readonly LedgerEvent[] {
  const { move, fragment } = moveContext;
  const others = fragment.replicas.some(({ node, state }) => node !== move.to && state === "ready");
  return move.strategy !== "leader-only" && others && hasReplica(moveContext, move.to)
    ? [letGo(moveContext, move.to)]
    : [];
}
