// Builds the report of running and finished moves.

import type { MoveLine } from "../../../src/api/protocol/admin.js";
import type { Move, MoveView, PastMove } from "../../../src/control/ledger/move.js";
import { moveNumber } from "../../../src/control/ledger/move.js";
import type { LeaderState } from "../state.js";
import { remainingMsOf, resizeProgress } from "./progress.js";

/** Running moves, newest last. With `history`, the finished moves, which fit in one message. */
export function moveLines(state: LeaderState, history: boolean): readonly MoveLine[] {
  const { view } = state.tail;
  if (history) return view.pastMoves.map((move) => pastLine(state, move));
  const resizeOf = resizeProgress(state);
  return [...view.moves.values()].sort((a, b) => a.id - b.id).map((move) => line(state, move, resizeOf(move)));
}

function line(state: LeaderState, move: MoveView, resize: MoveLine["resize"]): MoveLine {
  const progress = state.sessions.status(move.to, move.fragment)?.progress;
  return {
    ...plain(state, move),
    phase: move.phase,
    phases: move.phases.map(({ phase, atMs, note }) => ({ phase, atMs, note })),
    waitsFor: state.moves.waiting.get(move.id) ?? "",
    ...(progress && { progress, ...remainingMsOf(progress.totalBytes - progress.bytes, progress.bytesPerSecond) }),
    ...(resize && { resize }),
  };
}

function pastLine(
  state: LeaderState,
  { phases, outcome, endedMs, end, verdict: decision, ...move }: PastMove,
): MoveLine {
  return {
    ...plain(state, move),
    phase: phases.at(-1)?.phase ?? "copying",
    phases: phases.map(({ phase, atMs, note }) => ({ phase, atMs, note })),
    waitsFor: "",
    outcome,
    endedMs,
    end,
    ...(decision === "" ? {} : { verdict: decision }),
  };
}

type Plain = Omit<Move, "id"> & { readonly move: number; readonly table: string };

function plain({ tail, config }: LeaderState, move: Move): Plain {
  const { view } = tail;
  const { fragment, strategy, from, to, role, cause, by, why, startedMs, deadlineMs } = move;
  const table = view.tables.get(view.fragments.get(fragment)?.table ?? 0)?.name ?? "";
  const named = { move: moveNumber(move.id, config), table, fragment, strategy };
  return { ...named, from, to, role, cause, by, why, startedMs, deadlineMs };
}
