// Runs one policy over a recorded trace, with a simulated cluster and the leader's production planner.
// - Runs are deterministic.
// - Decisions use only past observations, except with oracle forecasts.

import type { Policy } from "../../src/base/config/policy.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { planRound } from "../../src/control/plan/plan.js";
import { stepsAt } from "../leader/planner/load-forecast.js";
import type { Demand } from "./demand.js";
import { createForecastSource, earlierSlots } from "./forecast-source.js";
import { mixLoads, mixOf, rateOf } from "./mix.js";
import { simulateQueue } from "./queue.js";
import type { RecordedForecasts } from "./recorded-forecasts.js";
import { createScore, type Outcome } from "./score.js";
import { type ClusterShape, createSimulatedCluster, nodeNames, type SimulatedCluster } from "./simulated-cluster.js";

export interface RunShape extends ClusterShape {
  /** Length of a measurement window, and interval between planning rounds. */
  readonly windowMs: number;
}

export interface BacktestOptions {
  readonly name: string;
  readonly demand: Demand;
  /** Forecasts per series; undefined to run without forecasts. */
  readonly forecasts: readonly RecordedForecasts[] | undefined;
  readonly policy: Policy;
  readonly shape: RunShape;
  readonly hash: Hash;
  /** Progress callback, from 0 to 1. */
  readonly onProgress?: (share: number) => void;
  /** Stops the run early once there are more violations than this. */
  readonly maxViolations?: number;
}

type LoadShape = Pick<ClusterShape, "spreadShare" | "writeShare">;

const progressEveryWindows = 100;

export function runBacktest(life: BacktestOptions): Outcome {
  const { name, demand, forecasts: recordedForecasts, policy, shape, hash, onProgress = () => undefined } = life;
  const { maxViolations = Number.POSITIVE_INFINITY } = life;
  const names = nodeNames(shape);
  const simulated = createSimulatedCluster(demand, shape, policy, hash);
  const whole = mixOf(demand.parts);
  const forecastSource = createForecastSource(demand, recordedForecasts, whole);
  const followerShare = followerShareOf(shape, policy);
  const laneRates = new Float64Array(demand.lanes.length);
  const nodeRatesOf = createNodeRates(simulated, demand, names, followerShare, shape.spreadShare);
  const backlog = new Float64Array(names.length);
  const totalMs = demand.slots * demand.intervalMs;
  const score = createScore(name, shape, Math.ceil(totalMs / shape.windowMs));
  const seconds = shape.windowMs / 1000;

  function measure(nowMs: number): void {
    for (const lane of laneRates.keys()) laneRates[lane] = demand.laneAt(lane, nowMs + shape.windowMs / 2);
    const nodeRates = nodeRatesOf(laneRates);
    const passed = names.map((node, at) => {
      const rate = nodeRates[at] ?? 0;
      const one = simulateQueue(backlog[at] ?? 0, rate, shape.capacityQps, 1 - simulated.copying(node), seconds);
      backlog[at] = one.backlog;
      return { rate, ...one };
    });
    score.note({
      atMs: nowMs,
      nodes: passed,
      moving: simulated.moves().length,
      nodesInUse: simulated.inUse().size,
      queries: rateOf(whole, laneRates),
      forecast: forecastSource.total(nowMs),
    });
  }

  function plan(nowMs: number): void {
    if (policy.mode === "static") return;
    const wallMs = nowMs + earlierSlots * demand.intervalMs;
    const steps = stepsAt(wallMs, [demand.intervalMs], policy);
    const mixes = simulated.fragments.map(({ mix }) => mix);
    const capacity = shape.capacityQps;
    const input = {
      nowMs: wallMs,
      grid: steps,
      nodes: names.map((id) => ({ id, zone: "", capacity, isOpen: true })),
      fragments: simulated.planned(wallMs - nowMs),
      moves: simulated.moves(),
      loads: mixLoads(forecastSource.loads(steps, wallMs, policy), mixes),
    };
    simulated.peaks.observe(input, policy);
    const { actions } = planRound({ ...input, scenarios: simulated.peaks.scenariosFor(input) }, policy);
    if (actions.length === 0) return;
    const storedBytes = simulated.storedBytes();
    let bytes = 0;
    for (const action of actions) {
      if (action.startMs > wallMs) continue;
      const begun = simulated.begin(action, nowMs);
      if (begun === undefined) continue;
      bytes += begun.bytes;
      score.begun(begun);
    }
    score.round(bytes / storedBytes);
  }

  for (let nowMs = 0; nowMs < totalMs && score.violations() <= maxViolations; nowMs += shape.windowMs) {
    measure(nowMs);
    const thenMs = nowMs + shape.windowMs;
    forecastSource.publish(thenMs, shape.windowMs);
    plan(thenMs);
    simulated.land(thenMs);
    if ((nowMs / shape.windowMs) % progressEveryWindows === 0) onProgress(nowMs / totalMs);
  }
  onProgress(1);
  return score.outcome({ hasty: simulated.hasty() });
}

/** The fraction of a fragment's load that each follower repeats. */
function followerShareOf({ spreadShare, writeShare = 0.5 * (1 - spreadShare) }: LoadShape, policy: Policy): number {
  return writeShare * policy.applyShare;
}

/** The load on all nodes together per query. It exceeds 1 because followers apply writes. */
export function loadPerQuery(shape: LoadShape & Pick<ClusterShape, "nodes" | "replicas">, policy: Policy): number {
  return 1 + (Math.min(shape.replicas, shape.nodes) - 1) * followerShareOf(shape, policy);
}

/**
 * Returns a function giving each node's requests per second for the given lane rates. Followers apply writes and share the reads
 * that any replica may serve. The weight of each series on each node is cached until the placement changes.
 */
function createNodeRates(
  simulated: SimulatedCluster,
  demand: Demand,
  names: readonly string[],
  followerShare: number,
  spreadShare: number,
): (rates: Float64Array) => Float64Array {
  const lanes = demand.lanes.length;
  const places = new Map(names.map((name, at) => [name, at]));
  const scales = new Float64Array(names.length * lanes);
  const nodeRates = new Float64Array(names.length);
  let version = -1;

  function add(node: string, share: number, { mix }: SimulatedCluster["fragments"][number]): void {
    const row = (places.get(node) ?? 0) * lanes;
    mix.lanes.forEach((lane, at) => {
      scales[row + lane] = (scales[row + lane] ?? 0) + share * (mix.scales[at] ?? 0);
    });
  }

  function sumUp(): void {
    scales.fill(0);
    for (const fragment of simulated.fragments) {
      const spread = spreadShare / Math.max(1, fragment.places.length);
      fragment.places.forEach((node, at) => {
        const share = at === 0 ? 1 - spread * (fragment.places.length - 1) : spread + followerShare;
        add(node, share, fragment);
      });
    }
  }

  return (rates) => {
    if (version !== simulated.version()) sumUp();
    version = simulated.version();
    for (let node = 0; node < names.length; node++) {
      let sum = 0;
      for (let lane = 0; lane < lanes; lane++) sum += (scales[node * lanes + lane] ?? 0) * (rates[lane] ?? 0);
      nodeRates[node] = sum;
    }
    return nodeRates;
  };
}
