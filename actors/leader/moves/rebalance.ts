// Starts moves by replica count: off draining nodes, and onto nodes that hold less than their share.
// - Concurrency is limited (`pace.ts`). Operators' moves count towards the limits but may exceed them.
// - No balancing moves start while lost replicas are being rebuilt.

import type { Context } from "../../../src/kernel/context.js";
import { isReshaping } from "../../../src/ledger/fold.js";
import type { Move, MoveCause } from "../../../src/ledger/move.js";
import type { ClusterView, FragmentView } from "../../../src/ledger/view.js";
import type { FragmentId, NodeId } from "../../../src/names/subjects.js";
import { drainTransfers } from "../../../src/placement/drain.js";
import { type Counts, countsOf } from "../../../src/placement/load.js";
import { rebalance } from "../../../src/placement/rebalance.js";
import { isFull, lacksRoomFor } from "../capacity.js";
import type { Draft } from "../draft.js";
import { policyOf } from "../planner.js";
import { loadsOf, ringOf } from "../replicas.js";
import type { LeaderState } from "../state.js";
import { moveTuning } from "../tuning.js";
import { startOf } from "./commands.js";
import { concurrentMovesOf } from "./pace.js";
import { fillingNodes, isSettling, rememberDrained } from "./settling.js";

export function planMoves(state: LeaderState, draft: Draft, context: Context): void {
  if (context.nowMs < state.moves.planAtMs) return;
  state.moves.planAtMs = context.nowMs + moveTuning.planPauseMs;
  rememberDrained(state.moves, draft.view);
  const budget = createBudget(state, draft.view);
  const counts = countsOf(draft.view);
  emptyNodes(state, draft, context, budget, counts);
  fillNodes(state, draft, context, budget, counts);
}

interface Budget {
  left(): number;
  has(node: NodeId): boolean;
  spend(from: NodeId, to: NodeId): void;
}

function createBudget({ sessions, config: { partitions } }: LeaderState, view: ClusterView): Budget {
  const { copyShare } = policyOf(view).prices;
  const maxOn = (node: NodeId): number =>
    Math.max(1, Math.floor(concurrentMovesOf(sessions.get(node)?.power, copyShare) / partitions));
  const busy = new Map<NodeId, number>();
  let left = Math.max(1, Math.floor(moveTuning.perCluster / partitions));
  const spend = (from: NodeId, to: NodeId): void => {
    left--;
    for (const node of [from, to]) busy.set(node, (busy.get(node) ?? 0) + 1);
  };
  for (const { from, to } of view.moves.values()) spend(from, to);
  return { left: () => left, has: (node) => (busy.get(node) ?? 0) < maxOn(node), spend };
}

function emptyNodes(state: LeaderState, draft: Draft, context: Context, budget: Budget, counts: Counts): void {
  const transfers = drainTransfers(draft.view, counts, {
    ring: ringOf(state, draft),
    isMovable: (fragment) => isMovable(draft, fragment),
    mayTake: (node, fragment) => !lacksRoomFor(state, node, fragment),
    isBusy: (node) => budget.left() <= 0 || !budget.has(node),
    loadOf: loadsOf(state),
  });
  for (const { fragment, from, to } of transfers) {
    const by = draft.view.nodes.get(from)?.drainedBy ?? "";
    begin(state, draft, context, budget, { fragment, from, to, cause: "drain", by, why: `${from} is being drained` });
  }
}

function fillNodes(state: LeaderState, draft: Draft, context: Context, budget: Budget, counts: Counts): void {
  const { view } = draft;
  const { consolidation, horizonMs } = policyOf(view);
  if (isRebuilding(view)) {
    state.moves.rebuiltMs = context.wallMs;
    return;
  }
  if (budget.left() <= 0 || consolidation.act) return;
  const settled = (node: NodeId): boolean => {
    const session = state.sessions.get(node);
    return session?.hasFullReport === true && context.nowMs - session.sinceMs >= moveTuning.minUptimeMs;
  };
  const ring = ringOf(state, draft);
  const open = new Set(ring.nodes.map(({ id }) => id));
  const isComplete = [...view.held].every(([node, { size }]) => size === 0 || open.has(node));
  const filling = fillingNodes(view, context.wallMs, "replicas");
  const parked = new Set(ring.nodes.flatMap(({ id }) => state.sessions.get(id)?.parked ?? []));
  const transfers = rebalance(view, counts, {
    ring,
    limit: moveTuning.plannedMoves,
    mayTake: (node) => settled(node) && !isFull(state, node, 0),
    // A parked fragment is worth waiting for, for example while its primary changes.
    mayGive: (_, fragment) => view.moving.has(fragment.id) || parked.has(fragment.id) || isMovable(draft, fragment),
    isFilling: (node) => filling.has(node),
    evensAll: isComplete && isSettling(state.moves, view, context.wallMs, horizonMs),
    isBusy: (node) => !budget.has(node),
    formerlyOn: (node) => formerReplicasOf(state, node),
    loadOf: loadsOf(state),
  });
  for (const { fragment, from, to, held, share } of transfers) {
    if (budget.left() <= 0 || !budget.has(from) || !budget.has(to)) continue;
    if (!isMovable(draft, fragment) || lacksRoomFor(state, to, fragment)) continue;
    const why =
      held < share
        ? `${to} holds ${held} replicas, below its fair share of ${Math.round(share)}`
        : "replicas are spread unevenly over the nodes or zones";
    begin(state, draft, context, budget, { fragment, from, to, cause: "join", by: state.config.member, why });
  }
}

/** What the node reports as parked, which also holds after splits, merges and elections. Otherwise what it gave up. */
function formerReplicasOf({ moves, sessions }: LeaderState, node: NodeId): ReadonlyMap<FragmentId, NodeId> | undefined {
  const successors = moves.formerlyOn.get(node);
  const parked = sessions.get(node)?.parked;
  return parked === undefined ? successors : new Map(parked.map((id) => [id, successors?.get(id) ?? ""]));
}

/** Whether any replica is joining outside a move. */
function isRebuilding({ fragments, moving, moves }: ClusterView): boolean {
  return [...fragments.values()].some(({ id, replicas }) => {
    const move = moves.get(moving.get(id) ?? 0);
    return replicas.some(({ node, state }) => state === "joining" && node !== move?.to);
  });
}

function isMovable({ view }: Draft, { id, epoch, activatedEpoch, replicas }: FragmentView): boolean {
  if (view.moving.has(id) || isReshaping(view, id)) return false;
  return activatedEpoch === epoch && replicas.every(({ state }) => state === "ready");
}

interface MoveOptions {
  readonly fragment: FragmentView;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly cause: MoveCause;
  /** The operator who requested the drain, or this leader. */
  readonly by: string;
  readonly why: string;
}

function begin(state: LeaderState, draft: Draft, context: Context, budget: Budget, options: MoveOptions): void {
  const { fragment, from, to, cause, by, why } = options;
  budget.spend(from, to);
  const move: Move = {
    id: draft.view.nextMove,
    fragment: fragment.id,
    strategy: "log-shipping",
    from,
    to,
    role: fragment.primary === from,
    cause,
    by,
    why,
    startedMs: context.wallMs,
    deadlineMs: 0,
  };
  for (const event of startOf(state, draft, fragment, move, context)) draft.emit(event);
}
