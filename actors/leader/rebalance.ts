// Starts moves by replica count: off draining nodes, and onto nodes that hold less than their share.
// - Concurrency is limited (`moves/budget.ts`). Operators' moves count towards the limits but may exceed them.
// - No balancing moves start while lost replicas are being rebuilt.

import type { Context } from "../../src/base/kernel/context.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import { isReshaping } from "../../src/control/ledger/fold.js";
import type { Move, MoveCause } from "../../src/control/ledger/move.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import { drainTransfers } from "../../src/control/placement/drain.js";
import type { FormerlyOn } from "../../src/control/placement/layout.js";
import { type Counts, countOn, countsOf } from "../../src/control/placement/load.js";
import { rebalance, type Transfer } from "../../src/control/placement/rebalance.js";
import type { Ring } from "../../src/control/placement/ring.js";
import { isFull, lacksRoomFor } from "./capacity.js";
import { DiskRoom, rowBytesOf } from "./disk-room.js";
import type { Draft } from "./draft.js";
import { MoveBudget } from "./moves/budget.js";
import { startOf } from "./moves/commands.js";
import { fillingNodes, isSettling, rememberMoves } from "./moves/settling.js";
import { allows, noteStep } from "./planner/judge.js";
import { policyOf } from "./planner.js";
import { loadsOf, parkedOf, ringOf } from "./replicas.js";
import { scalerName } from "./scaling/absent-nodes.js";
import { isPlacingNextRange } from "./sizing/placing.js";
import type { LeaderState } from "./state.js";
import { moveTuning } from "./tuning.js";

/** A smaller fragment is copied in one chunk. */
const tinyBytes = 256 * 1024;

interface Round {
  readonly state: LeaderState;
  readonly draft: Draft;
  readonly context: Context;
  readonly ring: Ring;
  readonly budget: MoveBudget;
  readonly room: DiskRoom;
  readonly counts: Counts;
  readonly formerlyOn: FormerlyOn;
}

export function planMoves(state: LeaderState, draft: Draft, context: Context): void {
  if (context.nowMs < state.moves.planAtMs) return;
  state.moves.planAtMs = context.nowMs + moveTuning.planPauseMs;
  const ring = ringOf(state, draft);
  rememberMoves(state.moves, draft.view);
  // After an election, a node that has not reported yet may have parked rows.
  if (context.nowMs < state.sessions.inheritedUntilMs() && ring.nodes.some(({ id }) => !state.sessions.get(id))) return;
  state.moves.arrivals.observe(ring, draft.view, state.sessions, context.nowMs);
  const budget = new MoveBudget(state, draft.view, context);
  const room = new DiskRoom(state, draft);
  const round = {
    state,
    draft,
    context,
    ring,
    budget,
    room,
    counts: countsOf(draft.view),
    formerlyOn: parkedOf(state),
  };
  emptyNodes(round);
  relieveDisks(round);
  fillNodes(round);
}

function emptyNodes(round: Round): void {
  const { state, draft, ring, budget, room, counts, formerlyOn } = round;
  const drainerOf = (node: NodeId): string => draft.view.nodes.get(node)?.drainedBy ?? "";
  const transfers = drainTransfers(draft.view, counts, {
    ring,
    // A move would take the primary role away from the follower that is preparing for it.
    isMovable: (fragment) => isMovable(draft, fragment) && state.moves.warming.get(fragment.id)?.isDone !== false,
    // An operator's drain may fill disks further than a scale-in.
    mayTake: (node, fragment, from) =>
      drainerOf(from) === scalerName ? room.fits(node, fragment, "max", from) : !lacksRoomFor(state, node, fragment),
    hasRoom: (node, fragment, from) => room.fits(node, fragment, "max", from),
    mustKeepSpread: (from) => drainerOf(from) === scalerName,
    isBusy: budget.isBusy,
    formerlyOn,
    loadOf: loadsOf(state),
  });
  for (const { fragment, from, to } of transfers)
    begin(round, { fragment, from, to, cause: "drain", by: drainerOf(from), why: `${from} is being drained` });
}

function relieveDisks(round: Round): void {
  const { state, draft, ring, budget, room, counts } = round;
  const rules = { nodes: ring.nodes, isMovable: (one: FragmentView) => isMovable(draft, one), isBusy: budget.isBusy };
  for (const relief of room.relief(rules)) {
    begin(round, { ...relief, cause: "plan", by: state.config.member });
    countOn(counts, relief.from).replicas--;
    countOn(counts, relief.to).replicas++;
  }
}

function fillNodes(round: Round): void {
  const { state, draft, context, ring, budget, room, counts, formerlyOn } = round;
  const { view } = draft;
  const { consolidation, horizonMs } = policyOf(view);
  if (isRebuilding(view)) {
    state.moves.rebuiltMs = context.wallMs;
    return;
  }
  if (consolidation.act) return;
  const open = new Set(ring.nodes.map(({ id }) => id));
  const isComplete = [...view.held].every(([node, { size }]) => size === 0 || open.has(node));
  const filling = fillingNodes(state.moves, view, context.wallMs, "replicas");
  if (filling.size === 0 && isPlacingNextRange(view, context.wallMs)) return;
  const isParked = ({ id }: FragmentView): boolean => ring.nodes.some((node) => formerlyOn(node.id)?.has(id));
  const isAllowed = (to: NodeId, fragment: FragmentView, from: NodeId): boolean =>
    room.fits(to, fragment, "planned", from) && allows(state, view, { fragment, from, to }, context);
  const transfers = rebalance(view, counts, {
    ring,
    limit: moveTuning.plannedMoves,
    mayTake: (node) => state.sessions.get(node)?.hasFullReport === true && !isFull(state, node, 0),
    mayCopyTo: (node) => mayCopyTo(round, node),
    isRestored: (node) => state.moves.arrivals.restored.has(node),
    hasRoom: isAllowed,
    // A parked fragment is worth waiting for, for example while its primary changes.
    mayGive: (_, fragment) => view.moving.has(fragment.id) || isMovable(draft, fragment) || isParked(fragment),
    isFilling: (node) => filling.has(node),
    evensAll: isComplete && isSettling(state.moves, view, context.wallMs, horizonMs, "replicas"),
    isBusy: budget.isBusy,
    formerlyOn,
    loadOf: loadsOf(state),
  });
  const isCold = ({ fragment, to }: Transfer): boolean => formerlyOn(to)?.has(fragment.id) !== true;
  // Nodes that are filled in step can all take their share of the primaries long before the resize ends.
  for (const transfer of transfers.sort((a, b) => Number(isCold(a)) - Number(isCold(b)) || a.held - b.held)) {
    const { fragment, from, to, held, share } = transfer;
    if (isCold(transfer) && !mayCopyTo(round, to)) continue;
    if (budget.isBusy(from) || budget.isBusy(to)) continue;
    if (!isMovable(draft, fragment) || !isAllowed(to, fragment, from)) continue;
    noteStep(state, view, { fragment, from, to });
    const why =
      held < share
        ? `${to} holds ${held} replicas, below its fair share of ${Math.round(share)}`
        : "replicas are spread unevenly over the nodes or zones";
    begin(round, { fragment, from, to, cause: "join", by: state.config.member, why });
  }
}

/** A full copy is too costly for a node that may be flapping, or that may yet reach its share on parked rows. */
function mayCopyTo({ state: { sessions, moves }, context: { nowMs } }: Round, node: NodeId): boolean {
  if (nowMs - (sessions.get(node)?.sinceMs ?? nowMs) < moveTuning.minUptimeMs) return false;
  return moves.arrivals.isNew(node) || !(moves.arrivals.areExpected(nowMs) || moves.arrivals.areCatchingUp(nowMs));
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

function begin({ state, draft, context, budget, formerlyOn }: Round, options: MoveOptions): void {
  const { fragment, from, to, cause, by, why } = options;
  const isParked = formerlyOn(to)?.has(fragment.id) === true;
  const isTiny = (rowBytesOf(state, fragment) ?? tinyBytes) < tinyBytes;
  const isLight = isParked || isTiny;
  const { catchUps, restored } = state.moves.arrivals;
  if (isParked) catchUps.add(draft.view.nextMove);
  if (!isLight) restored.delete(to);
  else if (!isTiny && cause === "join") restored.add(to);
  budget.spend(from, to, isLight);
  if (isLight) state.moves.light.add(draft.view.nextMove);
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
