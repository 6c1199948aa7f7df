// Tells from the ledger whether a node has spent CPU on copying or comparing replicas.

import type { NodeId } from "../../src/base/names/subjects.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import type { Move } from "../../src/control/ledger/move.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

/** The handovers that even out the primaries follow the last move within this time. */
const handoversMs = 10_000;

/** Whether moves may be affecting the latency of any node. */
export function hasRecentMoves({ moves, pastMoves }: ClusterView, wallMs: number): boolean {
  return moves.size > 0 || Math.abs(wallMs - (pastMoves.at(-1)?.endedMs ?? Number.NEGATIVE_INFINITY)) < handoversMs;
}

/** Whether one of the node's fragments is being copied, or a move from or to the node ended after `sinceMs`. */
export function hasCopiedSince(view: ClusterView, node: NodeId, sinceMs: number): boolean {
  const copiesHere = ({ strategy, from, to }: Pick<Move, "strategy" | "from" | "to">): boolean =>
    strategy !== "leader-only" && (from === node || to === node);
  return (
    view.pastMoves.some((move) => move.endedMs > sinceMs && copiesHere(move)) ||
    [...view.moves.values()].some(copiesHere) ||
    replicasOn(view, node).some(({ replicas }) => replicas.some(({ state }) => state === "joining"))
  );
}
