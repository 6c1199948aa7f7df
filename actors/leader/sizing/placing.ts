// Tells whether the empty range ahead of a growing key is being placed. Balancing by count waits for that, because it
// would copy rows to correct an imbalance that the empty range removes for free.

import { requesters } from "../../../src/ledger/reshape.js";
import type { ClusterView } from "../../../src/ledger/view.js";
import { sizingTuning } from "../tuning.js";

export function isPlacingNextRange({ moves, pastMoves, pastReshapes }: ClusterView, wallMs: number): boolean {
  const recent = [...pastMoves, ...pastReshapes].filter(
    ({ endedMs }) => Math.abs(wallMs - endedMs) < sizingTuning.nextMoveMs,
  );
  return [...recent, ...moves.values()].some(({ by }) => by === requesters.growth);
}
