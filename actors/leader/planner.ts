// Runs the leader's planning rounds and starts the resulting moves, splits and replica changes.
// - Nothing is planned without capacities or load, or before all nodes have reported.
// - Until there are forecasts, plans use the demand in heartbeats.
// - After a CPU limit has changed, nothing moves until every node has had time to report its own.
// - Shadow mode plans but does not act.
// - While the planner acts, primaries are balanced by number only after nodes were added or removed.

import { limits } from "../../src/config/limits.js";
import { defaultPolicy, type Policy } from "../../src/config/policy.js";
import { clusterHealth } from "../../src/health/cluster.js";
import type { Context } from "../../src/kernel/context.js";
import type { Effects } from "../../src/kernel/effect.js";
import { none } from "../../src/kernel/effect.js";
import { rejected } from "../../src/kernel/rejected.js";
import { areNeighbours, isReshaping } from "../../src/ledger/fold.js";
import type { Move } from "../../src/ledger/move.js";
import { defaultFragmentBytes } from "../../src/ledger/reshape.js";
import type { ClusterView, FragmentView } from "../../src/ledger/view.js";
import { isHotTail } from "../../src/load/key-trend.js";
import { partitionOfFragment } from "../../src/names/subjects.js";
import { type Advice, advise, cautiousAdvice } from "../../src/plan/advise.js";
import { capacityUncertainty } from "../../src/plan/capacities.js";
import type { PendingMove, PlanFragment, PlanNode } from "../../src/plan/load-model.js";
import { loadModelOf, type PlanInput, planBalance, planRound } from "../../src/plan/plan.js";
import { RelativeSpeeds } from "../../src/plan/relative-speeds.js";
import { decodeNews } from "../../src/protocol/forecast-codec.js";
import { createForecastCache } from "../forecaster/forecast-cache.js";
import { capacityOf, capacityReports, isFull } from "./capacity.js";
import { DiskRoom } from "./disk-room.js";
import type { Draft } from "./draft.js";
import { isResizing } from "./moves/settling.js";
import { withMeasuredMoveTimes } from "./planner/copy-times.js";
import { CpuLimitWatch } from "./planner/cpu-limits.js";
import { buildDayLoads } from "./planner/day-loads.js";
import { updateDemands } from "./planner/demands.js";
import { evaluateMoves } from "./planner/evaluation.js";
import { beginActions, plannerName } from "./planner/execute.js";
import { buildLoadForecast, stepsAt } from "./planner/load-forecast.js";
import { withPeakTenants } from "./planner/peak-tenants.js";
import { awaitsSamples } from "./planner/sample-intervals.js";
import { SmallImbalances } from "./planner/small-imbalances.js";
import { type Workload, workloadOf } from "./planner/workload.js";
import { effectivePolicy, onLoadHistory } from "./policy-trial.js";
import { takesWork } from "./sessions.js";
import type { LeaderState, PlannerMemory, Round } from "./state.js";
import { sizingTuning } from "./tuning.js";

/** Time after an election for all nodes to report their replicas. */
const settledMs = 5000;
/** The period over which demand is averaged. */
const afterResizeMs = 30_000;
const keepForecastsMs = 3 * 3_600_000;
/** Below this utilization, primaries are balanced by number rather than by load. */
const idleUtilization = 0.05;

export function createPlannerMemory({ sampleIntervalMs = 0, timing }: LeaderState["config"]): PlannerMemory {
  return {
    cpuLimits: new CpuLimitWatch(sampleIntervalMs + timing.nodeLeaseMs),
    imbalances: new SmallImbalances(),
    speeds: new RelativeSpeeds(),
    forecastCache: createForecastCache(limits.forecastsKnown),
    slotMs: [],
    nextAtMs: 0,
    last: undefined,
    advised: undefined,
    begun: new Map(),
    cut: new Map(),
    mixes: new Map(),
    demands: new Map(),
    silence: "the planner has not run yet",
  };
}

export function policyOf({ policy }: ClusterView): Policy {
  return policy?.policy ?? defaultPolicy();
}

/** Receives forecasts. Called only while leading. */
export function onForecasts(state: LeaderState, body: unknown, context: Context): Effects {
  const { planner, scaling } = state;
  const news = decodeNews(body);
  if (!news.ok) return [rejected("forecast", news.fault.message)];
  if (news.value.total !== undefined) scaling.total = news.value.total;
  if (news.value.totalHistory !== undefined) scaling.total = { ...scaling.total, history: news.value.totalHistory };
  planner.slotMs = news.value.slotMs;
  planner.forecastCache.post(news.value, context.nowMs);
  const { curves, forecaster } = news.value;
  return curves === undefined ? none : onLoadHistory(state, forecaster.id, curves, context);
}

/** Whether primaries may be balanced by their number per node. That must not undo the planner's placement by load. */
export function balancesByCount({ planner }: LeaderState, view: ClusterView, wallMs: number): boolean {
  const policy = policyOf(view);
  if (policy.mode === "static" || policy.mode === "shadow") return true;
  const movedRecently = view.pastMoves.some(
    ({ cause, endedMs }) => cause === "plan" && wallMs - endedMs < policy.horizonMs,
  );
  const now = [...view.moves.values()].some(({ cause }) => cause === "plan");
  if (movedRecently || now || policy.consolidation.act) return false;
  const { last } = planner;
  if (last === undefined) return true;
  const capacity = last.input.nodes.reduce((sum, node) => sum + (node.isOpen ? node.capacity : 0), 0);
  return last.loadForecast.nowTotal < idleUtilization * capacity;
}

export function planAhead(state: LeaderState, draft: Draft, context: Context): void {
  const { planner } = state;
  planner.cpuLimits.update(state.sessions, context.nowMs, planner.last?.policy.roundMs ?? 0);
  if (context.nowMs < planner.nextAtMs || awaitsSamples(state, context.nowMs)) return;
  const basePolicy = effectivePolicy(draft.view);
  const policy = withMeasuredMoveTimes(basePolicy, draft.view.pastMoves, (fragment) =>
    bytesOf(state, draft.view, fragment),
  );
  planner.nextAtMs = context.nowMs + policy.roundMs;
  const isGone = (id: number): boolean =>
    partitionOfFragment(id) === draft.view.partition && !draft.view.fragments.has(id);
  planner.forecastCache.sweep(context.nowMs, keepForecastsMs, isGone);
  updateDemands(planner.demands, draft.view, state.sessions, policy.roundMs);
  const input = inputOf(state, draft.view, context, policy);
  if (typeof input === "string") {
    planner.last = undefined;
    planner.silence = input;
    return;
  }
  // Until a full interval of load has been observed, only rebalance, unless a node is saturated.
  const isEarly = input.loadForecast.series === 0 && !input.input.nodes.some(({ isSaturated }) => isSaturated);
  const planWith = isEarly ? planBalance : planRound;
  const round = { nowMs: context.nowMs, isResizing: isResizingNow(state, draft.view, context) };
  const plan = planner.cpuLimits.isSettled(context.nowMs)
    ? withPeakTenants(state, draft.view, planner.imbalances.plan(planWith, input.input, policy, round))
    : { ...planWith(input.input, policy), actions: [] };
  planner.last = { ...input, plan, policy };
  evaluateMoves(state, draft, planner.last, context);
  if (policy.mode === "reactive" || policy.mode === "predictive") beginActions(state, draft, plan, context);
}

function isResizingNow({ sessions }: LeaderState, view: ClusterView, { nowMs }: Context): boolean {
  return isResizing(view, (node) => nowMs - (sessions.get(node)?.sinceMs ?? Number.NEGATIVE_INFINITY) < settledMs);
}

/** The next day changes slowly, so it is planned once per slot of the long horizon, and while forecasts cause actions. */
function isDayDue({ last, slotMs }: PlannerMemory, wallMs: number): boolean {
  const slotOf = (atMs: number): number => Math.floor(atMs / (slotMs.at(-1) ?? 1));
  if (last === undefined || slotOf(last.plan.atMs) !== slotOf(wallMs)) return true;
  return last.plan.actions.some(({ cause }) => cause === "forecast");
}

function bytesOf({ sessions }: LeaderState, { fragments }: ClusterView, id: number): number {
  const primary = fragments.get(id)?.primary;
  return primary === undefined ? 0 : (sessions.status(primary, id)?.bytes ?? 0);
}

/** The planner's input, or the reason why there is none. */
function inputOf(
  state: LeaderState,
  view: ClusterView,
  context: Context,
  policy: Policy,
): Omit<Round, "plan" | "policy"> | string {
  const { planner, leadership } = state;
  const reports = planner.speeds.smooth(capacityReports(state, view), context.nowMs);
  const workload = workloadOf(view, planner.demands, reports);
  const hasForecasts = planner.slotMs.length > 0 && planner.forecastCache.size() > 0;
  const hasDemand = workload !== undefined && [...planner.demands.values()].some(({ work }) => work > 0);
  if (!hasForecasts && !hasDemand) return "no load has been measured or forecast yet";
  if (leadership.kind !== "leading" || context.nowMs - leadership.sinceMs < settledMs)
    return "the leader was just elected";
  if (unreported(state, view)) return "waiting for all nodes to report their replicas";
  const slotMs = hasForecasts ? planner.slotMs : [policy.roundMs];
  const steps = stepsAt(context.wallMs, slotMs, policy);
  const ids = [...view.fragments.keys()].sort((a, b) => a - b);
  const loadForecast = buildLoadForecast(
    planner.forecastCache,
    ids,
    slotMs,
    steps,
    context.wallMs,
    policy,
    0,
    workload,
  );
  if (loadForecast.series === 0 && !hasDemand) return "there are no recent forecasts for these tables";
  const history: FragmentHistory = {
    moved: lastMoved(view, planner),
    placed: lastMoved({ ...view, pastMoves: view.pastMoves.filter(({ cause }) => cause !== "join") }, planner),
    cut: lastCut(view, planner),
    next: splitOff(view),
  };
  for (const fragment of planner.mixes.keys()) if (!view.fragments.has(fragment)) planner.mixes.delete(fragment);
  const { loads } = loadForecast;
  const day = () => buildDayLoads(planner.forecastCache, ids, loads, context.wallMs, workload);
  const hasJustResized = view.pastMoves.some(
    ({ cause, endedMs }) => (cause === "join" || cause === "drain") && context.wallMs - endedMs < afterResizeMs,
  );
  const isSettled = !hasJustResized && !isResizingNow(state, view, context);
  const disks = new DiskRoom(state, { view });
  const input: PlanInput = {
    nowMs: context.wallMs,
    grid: { endsMs: steps.endsMs },
    nodes: nodesOf(state, view, workload, context.wallMs - policy.coolDownMs),
    fragments: ids.flatMap((id) => fragmentOf(state, view, view.fragments.get(id), history, workload !== undefined)),
    moves: [...view.moves.values()].map(pendingMove),
    loads: isDayDue(planner, context.wallMs) && isSettled ? { ...loads, day } : loads,
    mayCopy(id, from, to) {
      // A resize distorts the measured load, and evens it out by itself.
      if (!isSettled && workload !== undefined) return false;
      const fragment = view.fragments.get(id);
      return fragment !== undefined && disks.fits(to, fragment, "planned", from);
    },
    isMeasured: workload !== undefined,
    isResizing: !isSettled,
  };
  return { input, loadForecast };
}

function unreported({ sessions }: LeaderState, { nodes }: ClusterView): boolean {
  return [...nodes.values()].some(({ id, state }) => state === "up" && sessions.get(id)?.hasFullReport !== true);
}

function nodesOf(state: LeaderState, view: ClusterView, workload: Workload | undefined, sinceMs: number): PlanNode[] {
  const transfers = new Map<string, "in" | "out">();
  for (const { cause, outcome, endedMs, from, to } of view.pastMoves)
    if (cause === "plan" && outcome === "done" && endedMs > sinceMs) transfers.set(from, "out").set(to, "in");
  const bottlenecks = new Map(clusterHealth(view, state.sessions).nodes.map(({ id, bottleneck }) => [id, bottleneck]));
  return [...view.nodes.values()].map(({ id, zone, state: liveness, draining }) => ({
    id,
    zone,
    capacity: workload === undefined ? capacityOf(state, id) : workload.capacity(id) / state.config.partitions,
    isOpen: liveness === "up" && !draining && takesWork(state.sessions.get(id)) && !isFull(state, id, 0),
    isSaturated:
      bottlenecks.get(id) === "cpu" || state.sessions.get(id)?.signals?.saturation?.disk?.exhaustedBy === "reads",
    exhaustedMachine:
      workload && bottlenecks.get(id) === "machine" ? state.sessions.get(id)?.power?.machine : undefined,
    lastTransfer: workload === undefined ? undefined : transfers.get(id),
  }));
}

function fragmentOf(
  { sessions, planner, config }: LeaderState,
  view: ClusterView,
  fragment: FragmentView | undefined,
  history: FragmentHistory,
  isMeasured: boolean,
): PlanFragment[] {
  if (fragment === undefined) return [];
  const { id, primary, replicas, epoch, activatedEpoch, replicasSpare } = fragment;
  const ready = replicas.filter(({ state }) => state === "ready").map(({ node }) => node);
  // Replicas on a node that is down serve no load.
  const alive = ready.filter((node) => view.nodes.get(node)?.state === "up");
  const status = sessions.status(primary, id);
  const [movedMs, cutMs, next] = [history.moved.get(id), history.cut.get(id), history.next.get(id)];
  if (status?.mix !== undefined) planner.mixes.set(id, status.mix);
  const mix = planner.mixes.get(id);
  const demand = isMeasured ? planner.demands.get(id) : undefined;
  // Only halves on the same nodes are merged, so the primary's node knows both sizes.
  const mergedBytes = (status?.bytes ?? 0) + (next === undefined ? 0 : (sessions.status(primary, next)?.bytes ?? 0));
  const staysSplit =
    config.fragmentBytes !== 0 &&
    mergedBytes > Math.min(config.fragmentBytes ?? defaultFragmentBytes, sizingTuning.maxRejoinedBytes);
  return [
    {
      id,
      places: [primary, ...alive.filter((node) => node !== primary)],
      bytes: status?.bytes ?? 0,
      isBusy: activatedEpoch !== epoch || ready.length !== replicas.length || isReshaping(view, id),
      isSplittable: (status?.rows ?? 2) > 1 && !isHotTail(status?.tail, mix),
      ...(mix === undefined ? {} : { spreadShare: mix.spread, writeShare: mix.writes }),
      ...(demand === undefined || demand.work === 0
        ? {}
        : { spreadShare: demand.spreadShare, followerShare: demand.followerShare }),
      placedMs: history.placed.get(id),
      table: view.tables.get(fragment.table)?.name,
      ...(replicasSpare > 0 && alive.length === replicas.length ? { spare: replicasSpare } : {}),
      ...(movedMs === undefined ? {} : { movedMs }),
      ...(cutMs === undefined ? {} : { cutMs }),
      ...(next === undefined || staysSplit ? {} : { next }),
    },
  ];
}

function pendingMove({ fragment, from, to, role, strategy }: Move): PendingMove {
  return { fragment, from, to, role, copies: strategy !== "leader-only" };
}

/** When each fragment was last moved, split or merged. */
interface FragmentHistory {
  readonly moved: ReadonlyMap<number, number>;
  readonly placed: ReadonlyMap<number, number>;
  readonly cut: ReadonlyMap<number, number>;
  /** The right neighbour, if the planner split it off this fragment. */
  readonly next: ReadonlyMap<number, number>;
}

/** When each fragment last moved. The fragments that result from a split or merge inherit this time. */
function lastMoved(
  { pastMoves, pastReshapes, fragments }: ClusterView,
  { begun }: PlannerMemory,
): ReadonlyMap<number, number> {
  const moved = known(begun, fragments);
  for (const { fragment, startedMs, endedMs, outcome } of pastMoves)
    note(moved, fragment, outcome === "done" ? endedMs : startedMs);
  for (const { fragment, other } of pastReshapes) {
    const [whole, half] = [moved.get(fragment), moved.get(other)];
    if (whole !== undefined) note(moved, other, whole);
    if (half !== undefined) note(moved, fragment, half);
  }
  return moved;
}

function lastCut({ pastReshapes, fragments }: ClusterView, memory: PlannerMemory): ReadonlyMap<number, number> {
  const cut = known(memory.cut, fragments);
  for (const { fragment, other, endedMs } of pastReshapes) {
    note(cut, fragment, endedMs);
    note(cut, other, endedMs);
  }
  return cut;
}

/**
 * Maps each fragment to the neighbour that the planner split off it. Manual splits are omitted, so they are never
 * undone.
 */
function splitOff(view: ClusterView): ReadonlyMap<number, number> {
  const next = new Map<number, number>();
  for (const { kind, fragment, other, outcome, by } of view.pastReshapes)
    if (kind === "split" && outcome === "done" && by === plannerName && areNeighbours(view, fragment, other))
      next.set(fragment, other);
  return next;
}

function note(times: Map<number, number>, fragment: number, atMs: number): void {
  times.set(fragment, Math.max(times.get(fragment) ?? 0, atMs));
}

/** Prunes fragments that no longer exist, and returns a copy. */
function known(times: Map<number, number>, fragments: ReadonlyMap<number, unknown>): Map<number, number> {
  for (const fragment of times.keys()) if (!fragments.has(fragment)) times.delete(fragment);
  return new Map(times);
}

/** The forecast number of nodes. It evaluates all sample paths, so it is computed on demand, once per round. */
export function adviceOf(state: LeaderState): readonly Advice[] {
  const { planner, tail, sessions } = state;
  const { last } = planner;
  if (last === undefined) return [];
  if (planner.advised?.round !== last)
    planner.advised = { round: last, advice: advise(loadModelOf(last.input, last.policy), last.policy) };
  const uncertainty = capacityUncertainty([...capacityReports(state, tail.view).values()]);
  return cautiousAdvice(planner.advised.advice, uncertainty, clusterHealth(tail.view, sessions).verdict);
}
