// Tells whether a range is being placed: the empty one ahead of a growing key, or a small one before its merge.
// Balancing by count waits for that, because it would copy rows to correct an imbalance that is about to end.

import { requesters } from "../../../src/control/ledger/reshape.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { sizingTuning } from "../tuning.js";

export function isPlacingNextRange({ moves, pastMoves, pastReshapes }: ClusterView, wallMs: number): boolean {
  const recent = [...pastMoves, ...pastReshapes].filter(
    ({ endedMs }) => Math.abs(wallMs - endedMs) < sizingTuning.nextMoveMs,
  );
  return [...recent, ...moves.values()].some(
    (one) => one.by === requesters.growth || ("cause" in one && one.cause === "merge"),
  );
}
