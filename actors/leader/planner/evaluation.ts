// Evaluates each planned move once, after its deadline, by estimating from observed load what the source node would
// carry without it.

import type { Context } from "../../../src/base/kernel/context.js";
import type { PastMove } from "../../../src/control/ledger/move.js";
import type { LoadModel } from "../../../src/control/plan/load-model.js";
import { loadText } from "../../../src/control/plan/number-text.js";
import { present } from "../../../src/control/plan/periods.js";
import type { Draft } from "../draft.js";
import type { LeaderState, Round } from "../state.js";

/** The window for the evaluation, in slots after the deadline. */
const judgedAfterSlots = 2;
const judgedWithinSlots = 30;
const judgedAtOnce = 16;

export function evaluateMoves(state: LeaderState, draft: Draft, round: Round, { wallMs }: Context): void {
  const slotMs = state.planner.slotMs[0] ?? 0;
  // A copy may have ended long before the declared load that it is for.
  const isAhead = round.model.periods.some(({ kind, beginMs }) => kind === "declared" && beginMs > 0);
  const due = draft.view.pastMoves
    .filter((move) => isDue(move, wallMs, slotMs) && !(isAhead && move.deadlineMs > 0))
    .slice(0, judgedAtOnce);
  for (const move of due) {
    const verdict = verdictOf(round.model, move);
    if (verdict !== undefined) draft.emit({ kind: "moveJudged", move: move.id, atMs: wallMs, verdict });
  }
}

function isDue({ cause, outcome, verdict, deadlineMs, endedMs }: PastMove, wallMs: number, slotMs: number): boolean {
  if (cause !== "plan" || outcome !== "done" || verdict !== "") return false;
  const slots = (wallMs - Math.max(deadlineMs, endedMs)) / slotMs;
  return slots >= judgedAfterSlots && slots <= judgedWithinSlots;
}

function verdictOf(model: LoadModel, { fragment, from, to, role }: PastMove): string | undefined {
  const part = model.partOf(fragment);
  const [source, destination] = model.indexesOf([from, to]);
  if (part === undefined || source === undefined || destination === undefined) return undefined;
  if (role && part.places[0] !== destination) return `${to} is no longer the primary`;
  const back = model.meanOf(part, present) * model.weightOn(part, part.places[role ? 0 : 1] ?? -1);
  const load = model.loadOn(source, present);
  const capacity = model.capacityOf(source) * model.policy.fullShare;
  const without = load + back;
  const facts = `${from} is at ${loadText(load)} of ${loadText(capacity)} queries/s; without this move it would be at ${loadText(without)}`;
  if (without > capacity) return `worth it: ${facts}`;
  return `not needed at ${new Date(model.input.nowMs).toISOString().slice(11, 19)}: ${facts}`;
}
