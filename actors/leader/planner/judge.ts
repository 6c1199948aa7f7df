// Judges the steps that even out counts by the planner's objective, with the loads of its last round.
// Invariant: such a step never undoes one that the planner took for load (`src/control/plan/objective.ts`).

import type { Context } from "../../../src/base/kernel/context.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { nodesAfterMove } from "../../../src/control/placement/layout.js";
import type { Action } from "../../../src/control/plan/action.js";
import { LoadModel } from "../../../src/control/plan/load-model.js";
import { countGain, Objective } from "../../../src/control/plan/objective.js";
import { peakKeptMs } from "../../../src/control/plan/peaks.js";
import { effectivePolicy } from "../policy-trial.js";
import type { LeaderState, Round } from "../state.js";
import { moveTuning } from "../tuning.js";
import { settledMs } from "./input.js";

/** Without `from`, the primary role goes to a follower. */
export interface CountStep {
  readonly fragment: FragmentView;
  readonly from?: NodeId;
  readonly to: NodeId;
}

/** A fragment that seems idle may get this share of a node's capacity at any time, which keeps it off a full node. */
const minShare = 0.002;

export function allows(state: LeaderState, view: ClusterView, step: CountStep, context: Context): boolean {
  const { last, begun, cutter, isIdle } = state.planner;
  const { fragment } = step;
  const policy = last?.policy ?? effectivePolicy(view);
  if (policy.mode === "static" || policy.mode === "shadow") return true;
  if (cutter.cuttingSince(fragment.id) !== undefined) return false;
  const isPlanners = ({ by }: { readonly by: string }): boolean => by === requesters.load;
  // A new leader does not know yet what its predecessor has placed for.
  if (last === undefined) return isIdle || !(view.pastMoves.some(isPlanners) || view.pastReshapes.some(isPlanners));
  const movedAgoMs = context.wallMs - (begun.get(fragment.id) ?? -Infinity);
  // What the planner has cut or moved may be needed there again at each peak.
  const isKept =
    last.model.periods.some(({ kind }) => kind === "recurring") &&
    (fragment.splitCause === "load" || movedAgoMs < peakKeptMs(policy));
  const isCooling = isKept || movedAgoMs < policy.coolDownMs;
  if ((isCooling || isUnfinished(last) || last.model.isAtDeclaredPeak()) && !hasArrived(state, step.to, context.nowMs))
    return false;
  const { objective, part, next } = locate(state, last, view, step);
  if (part === undefined) return fragment.splitCause !== "load";
  return objective.loadChange(part, next, { minShare }) <= countGain(policy);
}

/** Whether a layout is still being carried out. Counts are evened out afterwards. */
function isUnfinished({ input, plan, policy }: Round): boolean {
  const isDue = ({ isUrgent, kind, startMs }: Action): boolean =>
    (isUrgent === true || kind === "split") && startMs - plan.atMs <= policy.roundMs;
  return input.nodes.some((node) => node.defersRelief) || plan.actions.some(isDue);
}

/** A node that has just joined or returned gets its share without waiting for the planner, however long that takes. */
export function hasArrived({ moves, sessions, leadership, tail }: LeaderState, node: NodeId, nowMs: number): boolean {
  const sinceMs = sessions.get(node)?.sinceMs ?? -Infinity;
  const hasJoined = leadership.kind === "leading" && sinceMs > leadership.sinceMs + settledMs;
  if (moves.returnedMs.has(node) || (hasJoined && nowMs - sinceMs < moveTuning.settlingMs)) return true;
  const isFilling =
    moves.filledMs.has(node) || [...tail.view.moves.values()].some(({ cause, to }) => cause === "join" && to === node);
  return hasJoined && isFilling;
}

/** Call for a step that starts, so that the following ones are judged with it. */
export function noteStep(state: LeaderState, view: ClusterView, step: CountStep): void {
  const { last } = state.planner;
  const { objective, part, next = [] } = last === undefined ? {} : locate(state, last, view, step);
  if (part !== undefined) objective?.place(part, next);
}

function locate({ planner }: LeaderState, round: Round, view: ClusterView, { fragment, from, to }: CountStep) {
  if (planner.judged?.round !== round || planner.judged.seq !== view.seq)
    planner.judged = { round, seq: view.seq, objective: new Objective(modelOf(round, view)) };
  const { objective } = planner.judged;
  const { model } = objective;
  const part = model.partOf(fragment.id);
  const nodes = part?.places.map((node) => model.idOf(node)) ?? [];
  const next =
    from === undefined
      ? [to, ...nodes.filter((node) => node !== to)]
      : nodes.map((node) => (node === from ? to : node));
  return { objective, part, next: model.indexesOf(next) };
}

/** The round's loads on the current placement. */
function modelOf({ input, policy, model }: Round, view: ClusterView): LoadModel {
  const fragments = input.fragments.map((one) => {
    const fragment = view.fragments.get(one.id);
    const nodes = fragment === undefined ? [] : nodesAfterMove(view, fragment);
    return { ...one, places: nodes.filter((node) => view.nodes.get(node)?.state === "up") };
  });
  // A resize is when counts are evened out, so unevenness must count here.
  return new LoadModel({ ...input, fragments, moves: [], isResizing: false }, policy, model.outlook);
}
