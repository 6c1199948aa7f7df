// A primary's writes and transaction phases, from their arrival until their record is handed to the log.

import type { Effects } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { contains } from "../../../src/data/fragment/range.js";
import { redirection, refuseAll, wrongFragment } from "../core/answer.js";
import type { WriteJob } from "../core/messages.js";
import { applyRules, keep, type Owner, type Rules, whileServing, whileServingRange } from "../core/owner.js";
import { lacksAny, pump } from "./pump.js";
import { pruneReservations } from "./reservations.js";
import { $writes, createWrites, type WithWrites, type Writes } from "./state.js";

export { hasMoreToLog, positionsOf, pump } from "./pump.js";
export { expireWrites, onLogFull, takeWrite, writesMayWait } from "./queue.js";
export { armReservations } from "./reservations.js";
export type { WithWrites } from "./state.js";

export const writesOwner = {
  create: () => ({ [$writes]: createWrites() }),
  transition: (state, event) => applyRules(state, event, rules, state[$writes], createWrites()),
  messages: { pump: (state, _message, context) => pump(state, context) },
  timers: {
    throttle: pump,
    reservations(state, context) {
      pruneReservations(state);
      return pump(state, context);
    },
  },
} satisfies Owner<WithWrites>;

const rules: Rules<WithWrites, Writes> = {
  queue: { ...keep, split: rejectMisplaced, opened: rejectMisplaced, sealed: redirectWrites, demoted: redirectWrites },
  rejections: whileServing,
  // Another primary may write the rows meanwhile, so a reservation must not be confirmed afterwards.
  reservations: { ...whileServingRange, emptied: "reset" },
  reservationsDueMs: keep,
  picked: whileServing,
};

function redirectWrites(state: WithWrites): Effects {
  return rejectWrites(state, redirection(state));
}

function rejectMisplaced(state: WithWrites): Effects {
  const { range } = state.replica;
  const misplaced = state[$writes].queue.takeWhere(({ op }) =>
    op.steps.some(({ position }) => !contains(range, position)),
  );
  return refuseAll(state, misplaced, wrongFragment(state));
}

export function queuedWrites(state: WithWrites): readonly WriteJob[] {
  return state[$writes].queue.items;
}

/** Rejects all queued writes. */
export function rejectWrites(state: WithWrites, why: Fault): Effects {
  return refuseAll(state, state[$writes].queue.take(), why);
}

/** Returns the writes of a failed append to the front of the queue. */
export function requeueWrites(state: WithWrites, jobs: readonly WriteJob[]): void {
  state[$writes].queue.prepend(jobs);
}

/** Dequeues the transaction phase that spans several records. It stays first in the queue until its last one. */
export function takePartial(state: WithWrites): readonly WriteJob[] {
  return state[$writes].queue.items[0]?.op.phase === undefined ? [] : state[$writes].queue.take(1);
}

/** Removes and returns the writes that need a missing row. */
export function takeLackingWrites(state: WithWrites): readonly WriteJob[] {
  return state[$writes].queue.takeWhere((job) => lacksAny(state, job));
}
