// Runs the leader's planning rounds and starts the resulting moves, splits and replica changes.
// - Nothing is planned without load or an announcement, or before all nodes have reported.
// - After a CPU limit has changed, nothing moves until every node has had time to report its own.
// - Shadow mode plans but does not act.

import { decodeNews } from "../../src/api/protocol/forecast-codec.js";
import { limits } from "../../src/base/config/limits.js";
import { defaultPolicy, type Policy } from "../../src/base/config/policy.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { clusterHealth } from "../../src/control/health/cluster.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { type Advice, advise, cautiousAdvice } from "../../src/control/plan/advise.js";
import { capacityUncertainty } from "../../src/control/plan/capacities.js";
import { LoadModel } from "../../src/control/plan/load-model.js";
import { PeakMemory } from "../../src/control/plan/peaks.js";
import { planOn } from "../../src/control/plan/plan.js";
import { RelativeSpeeds } from "../../src/control/plan/relative-speeds.js";
import { overlapsAny } from "../../src/data/fragment/range.js";
import { isShedding } from "../../src/prediction/load/capacity-report.js";
import { createForecastCache } from "../forecaster/forecast-cache.js";
import { capacityReports } from "./capacity.js";
import type { Draft } from "./draft.js";
import { withMeasuredMoveTimes } from "./planner/copy-times.js";
import { CpuLimitWatch } from "./planner/cpu-limits.js";
import { Cutter } from "./planner/cutter.js";
import { buildDayLoads } from "./planner/day-loads.js";
import { Declarations } from "./planner/declarations.js";
import { updateDemands } from "./planner/demands.js";
import { evaluateMoves } from "./planner/evaluation.js";
import { advanceCuts, beginActions } from "./planner/execute.js";
import { bytesOf, inputOf, isSettled, settledMs } from "./planner/input.js";
import { withPeakTenants } from "./planner/peak-tenants.js";
import { awaitsSamples } from "./planner/sample-intervals.js";
import { rangesOfGroup, type Surveys } from "./planner/surveys.js";
import { workloadOf } from "./planner/workload.js";
import { effectivePolicy, onLoadHistory } from "./policy-trial.js";
import { declaredProfiles } from "./profiles.js";
import type { LeaderState, PlannerMemory, Round } from "./state.js";

const keepForecastsMs = 3 * 3_600_000;
/** While requests are shed or steps are waiting, this many rounds run in `roundMs`. */
const hurriedRounds = 5;

export function createPlannerMemory(
  { sampleIntervalMs = 0, timing }: LeaderState["config"],
  surveys: Surveys,
): PlannerMemory {
  return {
    cpuLimits: new CpuLimitWatch(sampleIntervalMs + timing.nodeLeaseMs),
    speeds: new RelativeSpeeds(),
    peaks: new PeakMemory(),
    surveys,
    cutter: new Cutter(surveys),
    declarations: new Declarations(),
    forecastCache: createForecastCache(limits.forecastsKnown),
    slotMs: [],
    lastAtMs: undefined,
    nextAtMs: 0,
    last: undefined,
    advised: undefined,
    judged: undefined,
    begun: new Map(),
    cut: new Map(),
    mixes: new Map(),
    demands: new Map(),
    isIdle: false,
    silence: "the planner has not run yet",
  };
}

export function policyOf({ policy }: ClusterView): Policy {
  return policy?.policy ?? defaultPolicy();
}

/** The policy in force, with the move times that were measured. */
export function roundPolicy(state: LeaderState, view: ClusterView): Policy {
  return withMeasuredMoveTimes(effectivePolicy(view), view.pastMoves, (fragment) => bytesOf(state, view, fragment));
}

/** Receives forecasts. Called only while leading. */
export function onForecasts(state: LeaderState, body: unknown, context: Context): Effects {
  const { planner, scaling } = state;
  const news = decodeNews(body);
  if (!news.ok) return [rejected("forecast", news.fault.message)];
  scaling.history = news.value.totalHistory ?? scaling.history;
  planner.slotMs = news.value.slotMs;
  planner.forecastCache.post(news.value, context.nowMs);
  const { curves, forecaster } = news.value;
  return curves === undefined ? none : onLoadHistory(state, forecaster.id, curves, context);
}

export function planAhead(state: LeaderState, draft: Draft, context: Context): void {
  const { planner } = state;
  const { nowMs } = context;
  planner.cpuLimits.update(state.sessions, nowMs, planner.last?.policy.roundMs ?? 0);
  planner.surveys.expire(nowMs);
  if (advanceCuts(state, draft, context)) planner.nextAtMs = Math.min(planner.nextAtMs, nowMs);
  const { view } = draft;
  if (nowMs < planner.nextAtMs && isHurried(state, view, nowMs)) planner.nextAtMs = nowMs;
  if (nowMs < planner.nextAtMs || awaitsSamples(state, nowMs)) return;
  const policy = roundPolicy(state, view);
  observe(state, view, nowMs, nowMs - (planner.lastAtMs ?? nowMs - policy.roundMs));
  [planner.lastAtMs, planner.nextAtMs] = [nowMs, nowMs + policy.roundMs];
  const round = notReady(state, view, context) ?? roundOf(state, view, context, policy);
  planner.last = typeof round === "string" ? undefined : round;
  if (typeof round === "string") {
    planner.silence = round;
    return;
  }
  evaluateMoves(state, draft, round, context);
  if (policy.mode === "reactive" || policy.mode === "predictive") beginActions(state, draft, round, context);
}

/** Whether the next round should not wait for its usual time. */
function isHurried(state: LeaderState, view: ClusterView, nowMs: number): boolean {
  const { last, lastAtMs = 0, declarations } = state.planner;
  const { roundMs } = last?.policy ?? policyOf(view);
  if (nowMs - lastAtMs < roundMs / hurriedRounds) return false;
  const isWaiting = last?.plan.actions.some(({ startMs }) => startMs - last.plan.atMs <= roundMs) === true;
  if (last?.policy.mode !== "shadow" && (isWaiting || last?.input.nodes.some((node) => node.defersRelief))) return true;
  for (const [, { power }] of state.sessions.entries()) if (power !== undefined && isShedding(power)) return true;
  return declarations.hasNews(declaredProfiles(state));
}

/** Takes in the latest reports, and forgets the fragments that no longer exist. */
function observe({ planner, sessions, hash }: LeaderState, view: ClusterView, nowMs: number, elapsedMs: number): void {
  const isGone = (id: number): boolean => partitionOfFragment(id) === view.partition && !view.fragments.has(id);
  planner.forecastCache.sweep(nowMs, keepForecastsMs, isGone);
  for (const known of [planner.begun, planner.cut, planner.mixes])
    for (const id of known.keys()) if (isGone(id)) known.delete(id);
  for (const { id, primary } of view.fragments.values()) {
    const mix = sessions.status(primary, id)?.mix;
    if (mix !== undefined) planner.mixes.set(id, mix);
  }
  updateDemands(planner.demands, view, sessions, elapsedMs, {
    sideOf(group, { table, from }) {
      const ranges = rangesOfGroup(view.tables.get(table), group, hash);
      if (ranges === undefined || !overlapsAny(ranges, { from, to: undefined })) return ranges && 0;
      return overlapsAny(ranges, { from: new Uint8Array(0), to: from }) ? undefined : 1;
    },
    onReshape({ kind, fragment, other, upperLoad = 0.5 }) {
      if (kind === "split") planner.peaks.split(fragment, other, upperLoad);
      else planner.peaks.merge(fragment, other);
    },
  });
}

/** Why the leader does not know the cluster well enough to plan, if that is so. */
export function notReady({ leadership, sessions }: LeaderState, { nodes }: ClusterView, { nowMs }: Context) {
  if (leadership.kind !== "leading" || nowMs - leadership.sinceMs < settledMs) return "the leader was just elected";
  const isMissing = [...nodes.values()].some(({ id, state }) => state === "up" && !sessions.get(id)?.hasFullReport);
  return isMissing ? "waiting for all nodes to report their replicas" : undefined;
}

/** A round, or the reason why there is nothing to plan. */
function roundOf(state: LeaderState, view: ClusterView, context: Context, policy: Policy): Round | string {
  const { planner } = state;
  const reports = planner.speeds.smooth(capacityReports(state, view), context.nowMs);
  const workload = workloadOf(view, planner.demands, reports);
  const own = { state, view, workload, context };
  const declarations = planner.declarations.upcoming(own, declaredProfiles(state), policy.horizonMs);
  const hasLoad = declarations.length > 0 || [...planner.demands.values()].some(({ work }) => work > 0);
  planner.isIdle = !hasLoad;
  if (!hasLoad && planner.forecastCache.size() === 0) return "no load has been measured or forecast yet";
  const { input: known, loadForecast } = inputOf({ ...own, policy, declarations });
  if (!hasLoad && loadForecast.series === 0) return "there are no recent forecasts for these tables";
  planner.peaks.observe(known, policy);
  const { loads, fragments, scenarios = [] } = known;
  const ids = fragments.map(({ id }) => id);
  const day = () => buildDayLoads(planner.forecastCache, ids, loads, context.wallMs, workload);
  const input = {
    ...known,
    loads: isDayDue(planner, context.wallMs) && isSettled(own) ? { ...loads, day } : loads,
    scenarios: [...scenarios, ...planner.peaks.scenariosFor(known)],
  };
  const { plan, before } = planOn(new LoadModel(input, policy));
  // A cut stays in the plan until it has ended.
  const cutting = (planner.last?.plan.actions ?? []).filter(
    ({ kind, fragment }) => kind === "split" && planner.cutter.cuttingSince(fragment) !== undefined,
  );
  const named = withPeakTenants(state, view, plan).actions;
  const actions = [...cutting, ...(planner.cpuLimits.isSettled(context.nowMs) ? named : [])];
  const round = { input, loadForecast, policy, workload, declarations, model: before };
  return { ...round, plan: { ...plan, actions } };
}

/** The next day changes slowly, so it is planned once per slot of the long horizon, and while forecasts cause actions. */
function isDayDue({ last, slotMs }: PlannerMemory, wallMs: number): boolean {
  const slotOf = (atMs: number): number => Math.floor(atMs / (slotMs.at(-1) ?? 1));
  if (last === undefined || slotOf(last.plan.atMs) !== slotOf(wallMs)) return true;
  return last.plan.actions.some(({ cause }) => cause === "forecast");
}

/** The forecast number of nodes. It evaluates all sample paths, so it is computed on demand, once per round. */
export function adviceOf(state: LeaderState): readonly Advice[] {
  const { planner, tail, sessions } = state;
  const { last } = planner;
  if (last === undefined) return [];
  if (planner.advised?.round !== last) planner.advised = { round: last, advice: advise(last.model) };
  const uncertainty = capacityUncertainty([...capacityReports(state, tail.view).values()]);
  return cautiousAdvice(planner.advised.advice, uncertainty, clusterHealth(tail.view, sessions).verdict);
}
