// Chooses the node count of a simulated cluster with the leader's scaling functions and settings.
// - Decisions use only past observations, except with oracle forecasts.

import type { Policy } from "../../src/config/policy.js";
import { quantileCount } from "../../src/forecast/quantiles.js";
import { evaluationsPerSlot } from "../../src/scaling/settings.js";
import { defaultTargetOptions, type Recommendation, targetNodes } from "../../src/scaling/target.js";
import { noMemory, type Outlook, wantedNodes } from "../../src/scaling/wanted.js";
import { accuracyProblem } from "../leader/planner/load-forecast.js";
import { measuredFillTime } from "../leader/scaling/fill-time.js";
import type { Fleet } from "./fleet.js";
import { forecastSteps, type RecordedForecasts } from "./recorded-forecasts.js";
import type { SimulatedCluster } from "./simulated-cluster.js";

export interface ScalingOptions {
  readonly least: number;
  readonly most: number;
  /** Time from requesting a node until it accepts data. */
  readonly startMs: number;
  readonly slotMs: number;
  /** Forecasts of each slot's peak load on all nodes together, for the predictive policy. */
  readonly peaks?: RecordedForecasts | undefined;
  /** Target utilization of the reactive policy. */
  readonly target: number;
  /** The capacity of a node by its own estimate, and the factor by which that is uncertain. Default: the true one. */
  readonly estimatedQps?: number;
  readonly uncertainty?: number;
}

export interface WindowLoad {
  /** The load on all nodes together, including the work of followers. */
  readonly load: number;
  /** Requests were rejected. */
  readonly isSaturated: boolean;
}

type Options = ScalingOptions & { readonly policy: Policy; readonly capacityQps: number; readonly copyShare: number };
type Rule = (nowMs: number, load: number) => number;

/** Returns a function to call at the end of each window. */
export function createScaler(
  fleet: Fleet,
  cluster: SimulatedCluster,
  given: Options,
): (nowMs: number, measured: WindowLoad) => void {
  const options = { ...given, capacityQps: given.estimatedQps ?? given.capacityQps };
  const { policy, capacityQps, slotMs, most, uncertainty = 1 } = options;
  const rule = policy.mode === "reactive" ? byUtilization(fleet, options) : byForecast(fleet, cluster, options);
  let [dueMs, saturatedMs] = [0, Number.NEGATIVE_INFINITY];
  return (nowMs, { load, isSaturated }) => {
    const present = fleet.target;
    const needed = Math.ceil(load / (capacityQps * policy.fullShare) - 1e-9);
    if (isSaturated) saturatedMs = nowMs;
    if (nowMs < dueMs && needed <= present) return;
    dueMs = nowMs + slotMs / evaluationsPerSlot;
    const floor = isSaturated && !fleet.isGrowing ? Math.min(needed, 2 * present) : 0;
    const safe = Math.min(present, Math.ceil((load * uncertainty) / capacityQps - 1e-9));
    const kept = nowMs - saturatedMs < slotMs ? present : safe;
    fleet.resize(Math.min(most, Math.max(rule(nowMs, load), floor, kept)), nowMs);
  };
}

function byUtilization(fleet: Fleet, { capacityQps, target, least, most, slotMs }: Options): Rule {
  const settings = { ...defaultTargetOptions, stabilisationMs: slotMs / evaluationsPerSlot, target, least, most };
  let asked: readonly Recommendation[] = [];
  return (nowMs, load) => {
    const ready = Math.max(1, Math.min(fleet.target, fleet.active));
    const answer = targetNodes(settings, load / capacityQps, ready, fleet.target, nowMs, asked);
    asked = answer.asked;
    return answer.wanted;
  };
}

function byForecast(fleet: Fleet, cluster: SimulatedCluster, options: Options): Rule {
  const { policy, capacityQps, copyShare, startMs, least, most, slotMs, uncertainty = 1 } = options;
  let memory = noMemory(0);
  return (nowMs, load) => {
    const copies = cluster.fragments.reduce((sum, { places }) => sum + places.length, 0);
    const answer = wantedNodes({
      ...{ nowMs, load, startMs, least, most, memory, uncertainty, copyShare },
      ...measuredFillTime(cluster.finished(), copies, cluster.storedBytes(), fleet.target + 1, policy),
      outlook: outlookAt(options, nowMs),
      nodeLoad: capacityQps * policy.fullShare,
      risk: policy.risk,
      horizonMs: forecastSteps * slotMs,
      present: fleet.target,
      fullShare: policy.fullShare,
    });
    memory = answer.memory;
    return answer.wanted;
  };
}

/** The forecast from the last completed slot, relative to now; undefined if it is not trusted. */
function outlookAt({ peaks, slotMs, policy }: Options, nowMs: number): Outlook | undefined {
  const origin = Math.floor(nowMs / slotMs) - 1;
  if (peaks === undefined || origin < 0 || accuracyProblem(peaks.record(origin), policy) !== undefined)
    return undefined;
  const firstMs = (origin + 2) * slotMs - nowMs;
  return {
    endsMs: Array.from({ length: forecastSteps }, (_, step) => firstMs + step * slotMs),
    quantiles: peaks.rows(origin).subarray(0, forecastSteps * quantileCount),
    guess: peaks.isGuess?.(origin) === true ? "specialDay" : undefined,
  };
}
