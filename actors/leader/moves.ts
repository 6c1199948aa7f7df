// Advances each move by at most one phase per ledger record.
// Decisions depend only on the view and node reports, so a new leader resumes where the old one stopped.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import type { MoveView } from "../../src/control/ledger/move.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Draft } from "./draft.js";
import type { PhaseDecision } from "./moves/context.js";
import { moveContextOf } from "./moves/context.js";
import { MovesMemory } from "./moves/memory.js";
import { phases } from "./moves/phases.js";
import { inTime } from "./moves/timeout.js";
import { continueWarming } from "./moves/warming.js";
import type { LeaderState } from "./state.js";

export function createMovesMemory(): MovesMemory {
  return new MovesMemory();
}

export function advanceMoves(state: LeaderState, draft: Draft, context: Context): void {
  for (const id of [...draft.view.moves.keys()].sort((a, b) => a - b)) {
    const moveContext = moveContextOf(state, draft, context, draft.view.moves.get(id));
    if (moveContext === undefined) continue;
    const decision = phases[moveContext.move.phase](moveContext);
    carryOut(
      state,
      draft,
      context,
      moveContext.move,
      decision.kind === "wait" ? inTime(moveContext, decision) : decision,
    );
  }
  forgetEnded(state.moves, draft.view);
  continueWarming(state, draft.view, context.nowMs);
}

function carryOut(
  state: LeaderState,
  draft: Draft,
  { wallMs: atMs }: Context,
  move: MoveView,
  decision: PhaseDecision,
): void {
  for (const event of decision.events) draft.emit(event);
  switch (decision.kind) {
    case "wait":
      state.moves.waiting.set(move.id, decision.for);
      return;
    case "advance":
      state.moves.waiting.delete(move.id);
      draft.emit({
        kind: "moveAdvanced",
        move: move.id,
        phase: decision.phase,
        atMs,
        lsn: decision.lsn,
        note: decision.note,
      });
      return;
    case "end":
      draft.emit({ kind: "moveEnded", move: move.id, outcome: decision.outcome, atMs, why: decision.why });
      if (decision.outcome === "done" && draft.view.moves.size === 0) state.moves.planAtMs = 0;
      return;
  }
}

function forgetEnded({ asked, waiting, light, deferred }: MovesMemory, { moves }: ClusterView): void {
  for (const byMove of [asked, waiting, light, deferred])
    for (const id of byMove.keys()) if (!moves.has(id)) byMove.delete(id);
}

/** Publishes move events after their record is stored, and therefore at most once. */
export function announceMoves({ config }: LeaderState, events: readonly LedgerEvent[]): Effects {
  const news = events.flatMap((event): Effect[] => {
    if (event.kind !== "moveStarted" && event.kind !== "moveAdvanced" && event.kind !== "moveEnded") return [];
    return [{ kind: "publish", subject: subjects.moveEvents, body: { partition: config.partition, ...event } }];
  });
  return news.length === 0 ? none : news;
}
