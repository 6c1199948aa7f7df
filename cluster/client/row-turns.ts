// Serialises the retries of one client's transaction functions that conflict on the same rows or ranges. Concurrent
// retries would read the same versions, and all but one would abort again.

import { setTimeout as pause } from "node:timers/promises";
import { createRowQueues } from "../../actors/router/transactions/row-queues.js";

export interface RowTurns {
  /** Runs `work` once earlier callers are done with `rows` (name → whether written), or after `timeoutMs`. */
  inTurn<T>(rows: ReadonlyMap<string, boolean>, timeoutMs: number, work: () => Promise<T>): Promise<T>;
}

export function createRowTurns(): RowTurns {
  const turns = createRowQueues<() => void>();
  return {
    async inTurn(rows, timeoutMs, work) {
      const { promise: turn, resolve: begin } = Promise.withResolvers<void>();
      const isFirst = turns.enter(begin, rows);
      try {
        if (!isFirst) await waitAtMost(turn, timeoutMs);
        return await work();
      } finally {
        for (const next of turns.leave(begin)) next();
      }
    },
  };
}

async function waitAtMost(turn: Promise<void>, ms: number): Promise<void> {
  const over = new AbortController();
  const late = pause(ms, undefined, { signal: over.signal }).catch(() => undefined);
  await Promise.race([turn, late]);
  over.abort();
}
