// Simulates static, reactive, predictive and oracle scaling on a recorded load, all with the same node start-up time
// and data movement.
// - Decisions use only past observations, except for the oracle's.
// - Every run starts with enough nodes for the peak.

import { forecastSteps, type RecordedForecasts } from "../../actors/backtest/recorded-forecasts.js";
import { accuracyProblem } from "../../actors/leader/planner/load-forecast.js";
import { assumedFillTime } from "../../actors/leader/scaling/fill-time.js";
import type { Policy } from "../../src/config/policy.js";
import { quantileCount } from "../../src/forecast/quantiles.js";
import { defaultTargetOptions, type Recommendation, targetNodes } from "../../src/scaling/target.js";
import { noMemory, type Outlook, type ScalingMemory, wantedNodes } from "../../src/scaling/wanted.js";
import { createFleet, type FleetShape } from "./fleet.js";

export const scalers = ["static", "reactive", "predictive", "oracle"] as const;
export type Scaler = (typeof scalers)[number];

/** The load of all nodes together. */
export interface TotalLoad {
  readonly intervalMs: number;
  /** Queries per second in each sampling interval. */
  readonly values: Float64Array;
}

export interface ScalingShape extends FleetShape {
  readonly least: number;
  readonly most: number;
  /** Initial node count. */
  readonly nodes: number;
  readonly policy: Policy;
  /** Target utilisation of the reactive scaler. */
  readonly target: number;
  readonly changeMs: number;
}

export interface ScalingOutcome {
  readonly scaler: Scaler;
  readonly violations: number;
  readonly windows: number;
  readonly nodeHours: number;
  readonly fewest: number;
  readonly highest: number;
  /** Billed nodes per window. */
  readonly nodes: Float32Array;
  /** Load per window, in node capacities. */
  readonly filled: Float32Array;
  readonly changesADay: number;
}

const dayMs = 86_400_000;
const hourMs = 3_600_000;
const evaluateEveryMs = 300_000;
/** Step length of the scaling forecast, which predicts the peak load of each step. */
export const peakSlotMs = 1_800_000;

/** Peak load per half hour, or per sampling interval if that is longer. */
export function peaksOf({ intervalMs, values }: TotalLoad): TotalLoad {
  const each = Math.max(1, Math.round(peakSlotMs / intervalMs));
  const slots = Math.floor(values.length / each);
  return {
    intervalMs: intervalMs * each,
    values: Float64Array.from({ length: slots }, (_, slot) =>
      values.subarray(slot * each, (slot + 1) * each).reduce((most, value) => Math.max(most, value), 0),
    ),
  };
}

/** `forecasts` holds forecasts of the peaks, for the predictive and oracle scalers. */
export function scale(
  scaler: Scaler,
  load: TotalLoad,
  forecasts: RecordedForecasts | undefined,
  shape: ScalingShape,
): ScalingOutcome {
  const { windowMs } = shape;
  const totalMs = load.values.length * load.intervalMs;
  const windows = Math.floor(totalMs / windowMs);
  const fleet = createFleet(shape.nodes, shape, shape.policy);
  const decide = deciderOf(scaler, load, forecasts, shape);
  const nodes = new Float32Array(windows);
  const filled = new Float32Array(windows);
  let [violations, changes, paid] = [0, 0, 0];
  for (let window = 0; window < windows; window++) {
    const nowMs = window * windowMs;
    const rate = loadAt(load, nowMs + windowMs / 2);
    if (fleet.pass(rate, nowMs)) violations++;
    nodes[window] = fleet.paid();
    filled[window] = rate / shape.capacityQps;
    paid += fleet.paid();
    const wanted = decide(nowMs + windowMs, rate, fleet.ready(), fleet.present());
    if (fleet.order(wanted, nowMs + windowMs)) changes++;
  }
  return {
    scaler,
    violations,
    windows,
    nodeHours: (paid * windowMs) / hourMs,
    changesADay: (changes * dayMs) / totalMs,
    fewest: nodes.reduce((least, count) => Math.min(least, count), Number.POSITIVE_INFINITY),
    highest: nodes.reduce((most, count) => Math.max(most, count), 0),
    nodes,
    filled,
  };
}

/** Interpolates the load linearly between the midpoints of sampling intervals. */
function loadAt({ intervalMs, values }: TotalLoad, atMs: number): number {
  const place = Math.min(values.length - 1, Math.max(0, atMs / intervalMs - 0.5));
  const below = Math.floor(place);
  const low = values[below] ?? 0;
  return low + ((values[below + 1] ?? low) - low) * (place - below);
}

type Decider = (nowMs: number, load: number, ready: number, present: number) => number;

function deciderOf(
  scaler: Scaler,
  load: TotalLoad,
  forecasts: RecordedForecasts | undefined,
  shape: ScalingShape,
): Decider {
  if (scaler === "static") return (_nowMs, _load, _ready, present) => present;
  return scaler === "reactive" ? reactive(shape) : predictive(peaksOf(load).intervalMs, forecasts, shape);
}

function reactive({ capacityQps, target, least, most }: ScalingShape): Decider {
  let asked: readonly Recommendation[] = [];
  return (nowMs, load, ready, present) => {
    const answer = targetNodes(
      { ...defaultTargetOptions, target, least, most },
      load / capacityQps,
      ready,
      present,
      nowMs,
      asked,
    );
    asked = answer.asked;
    return answer.wanted;
  };
}

function predictive(slotMs: number, forecasts: RecordedForecasts | undefined, shape: ScalingShape): Decider {
  const { capacityQps, policy, startMs, bytes, least, most, changeMs } = shape;
  const { risk, fullShare } = policy;
  const nodeLoad = capacityQps * fullShare;
  let memory: ScalingMemory = noMemory(0);
  let evaluatedMs = Number.NEGATIVE_INFINITY;
  return (nowMs, load, _ready, present) => {
    // Between scheduled evaluations, react only to actual overload.
    if (nowMs - evaluatedMs < evaluateEveryMs && load <= present * nodeLoad) return present;
    evaluatedMs = nowMs;
    const answer = wantedNodes({
      nowMs,
      load,
      outlook: outlookAt(forecasts, slotMs, nowMs, policy),
      nodeLoad,
      risk,
      horizonMs: forecastSteps * slotMs,
      startMs,
      ...assumedFillTime(bytes, present + 1, policy),
      least,
      most,
      present,
      changeMs,
      memory,
    });
    memory = answer.memory;
    return answer.wanted;
  };
}

/** The forecast from the last completed interval, relative to now; undefined if it is not trusted. */
function outlookAt(
  forecasts: RecordedForecasts | undefined,
  slotMs: number,
  nowMs: number,
  policy: Policy,
): Outlook | undefined {
  const origin = Math.floor(nowMs / slotMs) - 1;
  if (forecasts === undefined || origin < 0 || accuracyProblem(forecasts.record(origin), policy) !== undefined)
    return undefined;
  const first = (origin + 2) * slotMs - nowMs;
  return {
    endsMs: Array.from({ length: forecastSteps }, (_, step) => first + step * slotMs),
    quantiles: forecasts.rows(origin).subarray(0, forecastSteps * quantileCount),
    guess: forecasts.isGuess?.(origin) === true ? "specialDay" : undefined,
  };
}
