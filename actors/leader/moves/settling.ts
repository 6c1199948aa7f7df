// Decides how strictly placement is evened out. That is done only just after a join, drain or rebuild, and gives way
// to operators and to the relief of full disks, whose moves are uneven on purpose.

import type { NodeId } from "../../../src/base/names/subjects.js";
import type { Move } from "../../../src/control/ledger/move.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { moveTuning } from "../tuning.js";
import type { MovesMemory } from "./memory.js";

const maxRememberedNodes = 256;

const isByCount = ({ cause }: Move): boolean => cause === "join" || cause === "drain";

type Balanced = "replicas" | "primaries";

/** Whether the move may have made placement uneven for a reason that the planner's objective does not know. */
function isDeliberate({ cause, by, strategy }: Move, what: Balanced): boolean {
  const isForDisk = cause === "plan" && by !== requesters.load;
  return (cause === "operator" || isForDisk) && (what === "primaries" || strategy !== "leader-only");
}

function movesSince({ moves, pastMoves }: ClusterView, sinceMs: number): Move[] {
  return [...pastMoves.filter(({ endedMs }) => endedMs > sinceMs), ...moves.values()];
}

/**
 * The nodes that are being filled, or whose drain was just cancelled. Filling with `what` ends when a deliberate move
 * takes some away.
 */
export function fillingNodes(
  { filledMs, returnedMs }: MovesMemory,
  view: ClusterView,
  wallMs: number,
  what: Balanced,
): ReadonlySet<NodeId> {
  const filling = new Set<NodeId>();
  // A node that was down has kept its replicas, but may have lost its primaries.
  for (const times of what === "primaries" ? [filledMs, returnedMs] : [filledMs])
    for (const [node, atMs] of times)
      if (wallMs - atMs < moveTuning.settlingMs) filling.add(node);
      else times.delete(node);
  const recent = movesSince(view, wallMs - moveTuning.settlingMs);
  for (const { cause, from, to } of recent.filter(isByCount)) filling.add(cause === "join" ? to : from);
  for (const move of recent) if (isDeliberate(move, what)) filling.delete(move.from);
  return filling;
}

/** Whether a node is being filled or drained, or has just joined and is about to be filled. */
export function isResizing({ moves, nodes, held }: ClusterView, hasJustJoined: (node: NodeId) => boolean): boolean {
  return (
    [...moves.values()].some(isByCount) || [...nodes.keys()].some((id) => !held.get(id)?.size && hasJustJoined(id))
  );
}

/** Whether all nodes are to be evened out. Other moves of `what` prevent that for `respectMs`. */
export function isSettling(
  { rebuiltMs }: MovesMemory,
  view: ClusterView,
  wallMs: number,
  respectMs: number,
  what: Balanced,
): boolean {
  const hasChanged =
    wallMs - rebuiltMs < moveTuning.settlingMs || movesSince(view, wallMs - moveTuning.settlingMs).some(isByCount);
  return hasChanged && movesSince(view, wallMs - respectMs).every((move) => !isDeliberate(move, what));
}

/** Remembers where replicas went, for longer than the ledger keeps moves. */
export function rememberMoves(memory: MovesMemory, { pastMoves, fragments }: ClusterView): void {
  const { formerlyOn } = memory;
  const ended = pastMoves.slice(pastMoves.findIndex(({ id }) => id === memory.lastEndedMove) + 1);
  if (ended.length === 0) return;
  for (const { id, cause, outcome, fragment, from, to, strategy, endedMs } of ended) {
    memory.lastEndedMove = id;
    if (outcome !== "done" || strategy === "leader-only") continue;
    if (cause === "join") memory.filledMs.set(to, endedMs);
    formerlyOn.set(from, (formerlyOn.get(from) ?? new Map()).set(fragment, to));
    formerlyOn.get(to)?.delete(fragment);
  }
  for (const [node, held] of formerlyOn) {
    for (const fragment of held.keys()) if (!fragments.has(fragment)) held.delete(fragment);
    if (held.size === 0 || formerlyOn.size > maxRememberedNodes) formerlyOn.delete(node);
  }
}
