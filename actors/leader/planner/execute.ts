// Turns a plan's actions into ledger events: moves, splits, merges and replica counts.
// Actions that the view no longer allows are skipped and left to the next round.

import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { isReshaping, replicaOn } from "../../../src/control/ledger/fold.js";
import type { Move } from "../../../src/control/ledger/move.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { wantedReplicas } from "../../../src/control/placement/repair.js";
import type { Action } from "../../../src/control/plan/action.js";
import { present } from "../../../src/control/plan/periods.js";
import { medianIndex } from "../../../src/prediction/forecast/quantiles.js";
import { isShedding } from "../../../src/prediction/load/capacity-report.js";
import { DiskRoom } from "../disk-room.js";
import type { Draft } from "../draft.js";
import { startOf } from "../moves/commands.js";
import { sharesFewCores } from "../moves/pace.js";
import { mergeFragments, splitAt } from "../reshape.js";
import { isCurrent } from "../sessions.js";
import type { LeaderState, Round } from "../state.js";
import type { CutOrder } from "./cutter.js";
import type { Declaration } from "./declarations.js";
import { largestOn } from "./input.js";
import { rangesOfGroup } from "./surveys.js";

/** The requester recorded for the planner's actions. */
const plannerName = requesters.load;

/** A group with this share of a fragment's peak determines where it is cut. */
const dominantShare = 0.5;
/** Rows make a sample more precise, but are read for that only if that takes at most this long. */
const quickSurveyMs = 2000;

export function beginActions(state: LeaderState, draft: Draft, round: Round, context: Context): void {
  for (const action of round.plan.actions) {
    if (action.startMs > context.wallMs || action.piece !== undefined) continue;
    if (draft.view.moves.size >= limits.movesUnderWay) return;
    beginAction(state, draft, round, action, context);
  }
  for (const { kind, fragment: id } of round.plan.findings) {
    const fragment = kind === "cannotSplit" ? draft.view.fragments.get(id) : undefined;
    if (fragment !== undefined) state.planner.cutter.recheck(fragment, round.policy, context.nowMs);
  }
}

/** Starts the next splits of the fragments that are being cut. Returns whether a cut has ended. */
export function advanceCuts(state: LeaderState, draft: Draft, { nowMs, wallMs }: Context): boolean {
  return state.planner.cutter.advance({
    nowMs,
    get view() {
      return draft.view;
    },
    split(fragment, at) {
      const started = splitAt(state, draft, fragment, at, plannerName, wallMs);
      if (!started.ok) return started.fault.code === "OVERLOADED" ? "later" : undefined;
      for (const event of started.value) draft.emit(event);
      return draft.view.splits.get(fragment.id)?.child;
    },
  });
}

function beginAction(state: LeaderState, draft: Draft, round: Round, action: Action, context: Context): void {
  const { view } = draft;
  const fragment = view.fragments.get(action.fragment);
  if (fragment === undefined || view.moving.has(fragment.id) || isReshaping(view, fragment.id)) return;
  if (fragment.activatedEpoch !== fragment.epoch || state.planner.cutter.cuttingSince(fragment.id) !== undefined)
    return;
  if (action.kind === "split" && waitsForCut(state, action, fragment)) return;
  const times = action.kind === "split" || action.kind === "merge" ? state.planner.cut : state.planner.begun;
  times.set(fragment.id, context.wallMs);
  switch (action.kind) {
    case "split": {
      const { declaration, ...order } = cutOrderOf(state, round, fragment, action);
      const survey = state.planner.cutter.start(fragment, order, context.nowMs);
      if (declaration !== undefined) state.planner.declarations.noteCut(declaration, fragment, survey);
      return;
    }
    case "merge": {
      const table = view.tables.get(fragment.table)?.name ?? "";
      const request = {
        kind: "mergeFragments",
        table,
        left: fragment.id,
        right: action.right,
        by: plannerName,
      } as const;
      // The next round replaces a merge that is rejected.
      const begun = mergeFragments(state, draft, request, context.wallMs);
      for (const event of begun.ok ? begun.value : []) draft.emit(event);
      return;
    }
    case "addReplica":
      if (action.count > fragment.replicas.length && action.count <= limits.replicas)
        draft.emit({
          ...{ kind: "replicaCountChanged", fragment: fragment.id, count: action.count },
          spare: fragment.replicasSpare + action.count - wantedReplicas(view, fragment),
        });
      return;
    case "removeReplica":
      removeSpare(state, draft, fragment, action.from);
      return;
    case "handOver":
    case "moveReplica": {
      const { strategy, to, from, role, why, deadlineMs } = action;
      const held = replicaOn(fragment, to);
      if (strategy === "leader-only" ? held?.state !== "ready" : held !== undefined) return;
      if (replicaOn(fragment, from) === undefined || (strategy === "leader-only" && fragment.primary !== from)) return;
      if (strategy !== "leader-only" && !new DiskRoom(state, draft).fits(to, fragment, "planned", from)) return;
      const move: Move = {
        id: view.nextMove,
        fragment: fragment.id,
        strategy,
        from,
        to,
        role,
        cause: "plan",
        by: plannerName,
        why,
        startedMs: context.wallMs,
        deadlineMs: deadlineMs > context.wallMs ? paceOf(round, action, context.wallMs) : 0,
      };
      for (const event of startOf(state, draft, fragment, move, context)) draft.emit(event);
    }
  }
}

/**
 * A cut occupies every replica of its fragment, so a small shared machine runs one at a time. That does not apply to
 * declared load, or while requests are shed.
 */
function waitsForCut({ planner, sessions }: LeaderState, action: Action, { primary }: FragmentView): boolean {
  const power = sessions.get(primary)?.power;
  const isPressing =
    action.isUrgent === true && (action.cause === "forecast" || (power !== undefined && isShedding(power)));
  return !isPressing && planner.cutter.isCutting && sharesFewCores(sessions, primary);
}

/**
 * When a move should end. A copy may slow down until then, so it gets only its part of the time that the copies
 * queued for the same peak have together.
 */
function paceOf({ plan, policy }: Round, action: Action, wallMs: number): number {
  const { kind, deadlineMs, lastsMs } = action;
  if (kind === "handOver") return deadlineMs;
  const queued = plan.actions.filter((other) => other.bytes > 0 && other.deadlineMs === deadlineMs);
  const queueMs = Math.max(lastsMs, ...queued.map((other) => other.startMs + other.lastsMs - wallMs));
  return wallMs + Math.ceil(((deadlineMs - wallMs) * lastsMs) / queueMs / policy.prices.haste);
}

/** Removes a replica that was added for reads, and lowers the desired count accordingly. */
function removeSpare({ sessions }: LeaderState, draft: Draft, fragment: FragmentView, node: NodeId): void {
  const { id, replicas, replicasSpare, primary } = fragment;
  if (replicasSpare === 0 || node === primary || replicaOn(fragment, node) === undefined) return;
  const wanted = wantedReplicas(draft.view, fragment) - 1;
  if (replicas.length !== wanted + 1 || replicas.some(({ state }) => state !== "ready")) return;
  if (replicas.some((other) => other.node !== node && !isCurrent(sessions, other.node, id))) return;
  const spare = replicasSpare - 1;
  const usual = draft.view.tables.get(fragment.table)?.replicas;
  const count = spare === 0 && wanted === usual ? 0 : wanted;
  draft.emit({ kind: "replicaCountChanged", fragment: id, count, ...(spare === 0 ? {} : { spare }) });
  draft.emit({ kind: "replicasRemoved", replicas: [{ fragment: id, node }], cause: "plan" });
  sessions.get(node)?.statuses.delete(id);
}

/** Cuts within the tenant that causes most of the peak, because other keys may have most of the samples. */
function cutOrderOf(
  { planner, tail, hash }: LeaderState,
  { model, policy, workload, declarations }: Round,
  { id, table }: FragmentView,
  { pieces = 2 }: Extract<Action, { kind: "split" }>,
): CutOrder & { readonly declaration?: Declaration | undefined } {
  const part = model.partOf(id);
  const [now, peak] = part === undefined ? [0, 0] : [model.meanOf(part, present), model.peakOf(part)];
  const isPresent = now > dominantShare * peak;
  const isSmall = (1000 * (part?.bytes ?? 0)) / policy.prices.copyBytesPerSecond <= quickSurveyMs;
  const order = { pieces, isPresent, readsRows: isSmall, ranges: undefined, positions: [] };
  const minLoad = dominantShare * (isPresent ? now : peak);
  const declaration = isPresent ? undefined : largestOn(declarations, id);
  const declared = declaration?.parts.get(id);
  if (declared !== undefined && declared.load > minLoad)
    return { ...order, ranges: declared.ranges, positions: declared.positions, declaration };
  const measured = [...(planner.demands.get(id)?.groups ?? [])].map(([group, { qps }]) => ({ group, qps }));
  const forecast = [...planner.slotMs.keys()]
    .flatMap((horizon) => (isPresent ? [] : planner.forecastCache.of([id], horizon)))
    .map(({ news }) => ({ group: news.group, qps: news.max[medianIndex] ?? 0 }));
  const { group = "" } =
    [...measured, ...forecast].find((one) => one.qps * workload.weight(id, one.group) > minLoad) ?? {};
  return { ...order, ranges: rangesOfGroup(tail.view.tables.get(table), group, hash) };
}
