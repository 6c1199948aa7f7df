// Tracks the budget of one planning round: bytes, concurrent copies per cluster and per node, and hand-overs.
// - A round starts moving at most `dataShare` of all bytes (or `freeBytes`, if there is very little data).
//   The exception is a single move off a saturated node.
// - Moves in progress count against the concurrency limits.

import type { Policy } from "../config/policy.js";
import type { LoadModel } from "./load-model.js";

export interface MoveBudget {
  /** Returns the reason why the move exceeds the budget, or undefined if it fits. */
  lacks(bytes: number, copies: boolean, ends: readonly number[]): string | undefined;
  spend(bytes: number, copies: boolean, ends: readonly number[]): void;
  /** Copies on the node that are in progress or start in this round. */
  copiesAt(node: number): number;
  /** Whether the policy allows copies, and none is in progress or starts in this round. */
  isUntouched(): boolean;
}

export function createMoveBudget(model: LoadModel, { budget }: Policy): MoveBudget {
  const maxBytes = Math.max(budget.dataShare * model.totalBytes, Math.min(budget.freeBytes, model.totalBytes));
  let bytesLeft = maxBytes;
  let copiesLeft = budget.concurrentMoves;
  let handOversLeft = budget.handOversPerRound;
  const busy = new Map<number, number>();
  const occupy = (nodes: readonly number[]): void => {
    for (const node of nodes) busy.set(node, (busy.get(node) ?? 0) + 1);
  };
  for (const { from, to, copies } of model.input.moves) {
    if (!copies) continue;
    copiesLeft--;
    occupy([from, to].flatMap((id) => model.nodeAt.get(id) ?? []));
  }
  return {
    lacks(bytes, copies, ends) {
      if (!copies)
        return handOversLeft > 0
          ? undefined
          : `the limit of ${budget.handOversPerRound} handovers per round is reached`;
      if (copiesLeft <= 0) return `the limit of ${budget.concurrentMoves} concurrent moves is reached`;
      if (ends.some((node) => (busy.get(node) ?? 0) >= budget.concurrentMovesPerNode))
        return `the limit of ${budget.concurrentMovesPerNode} concurrent moves per node is reached`;
      return bytes <= bytesLeft ? undefined : `only ${Math.floor(maxBytes)} bytes may be moved in a round`;
    },
    spend(bytes, copies, ends) {
      if (!copies) {
        handOversLeft--;
        return;
      }
      copiesLeft--;
      bytesLeft -= bytes;
      occupy(ends);
    },
    copiesAt: (node) => busy.get(node) ?? 0,
    isUntouched: () => maxBytes > 0 && busy.size === 0,
  };
}
