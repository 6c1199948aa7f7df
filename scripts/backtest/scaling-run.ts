// Runs one way of choosing the node count in the simulated cluster.

import { type Demand, totalLoad } from "../../actors/backtest/demand.js";
import { oracleForecasts, type RecordedForecasts } from "../../actors/backtest/recorded-forecasts.js";
import { type BacktestOptions, loadPerQuery, type RunShape, runBacktest } from "../../actors/backtest/run.js";
import type { ScalingOptions } from "../../actors/backtest/scaler.js";
import type { Outcome } from "../../actors/backtest/score.js";
import type { Policy } from "../../src/config/policy.js";
import { reactiveTarget, startsPerSlot } from "../../src/scaling/settings.js";

export type Strategy =
  /** Has the predictive planner too, so that only the node count differs. Gives up above `maxViolations`. */
  | { readonly kind: "static"; readonly nodes: number; readonly maxViolations: number }
  | { readonly kind: "reactive"; readonly target: number }
  | { readonly kind: "predictive"; readonly risk?: number }
  | { readonly kind: "oracle" };

export interface StrategyOptions extends Omit<BacktestOptions, "name" | "scaling" | "maxViolations"> {
  /** Forecasts of `peaksOf`. */
  readonly peaks: RecordedForecasts;
  readonly scaling?: Partial<ScalingOptions>;
}

/** Step length of the scaling forecast, which predicts the peak load of each step. */
const peakSlotMs = 1_800_000;

/** Peak load on all nodes together per half hour, or per sampling interval if that is longer. */
export function peaksOf(demand: Demand, shape: RunShape, policy: Policy): { intervalMs: number; values: Float64Array } {
  const each = Math.max(1, Math.round(peakSlotMs / demand.intervalMs));
  const [queries, price] = [totalLoad(demand), loadPerQuery(shape, policy)];
  const values = Float64Array.from(
    { length: Math.floor(queries.length / each) },
    (_, slot) => price * Math.max(...queries.subarray(slot * each, (slot + 1) * each)),
  );
  return { intervalMs: demand.intervalMs * each, values };
}

export function minNodes({ replicas, nodes }: RunShape): number {
  return Math.min(replicas, nodes);
}

export function runStrategy(options: StrategyOptions, strategy: Strategy): Outcome {
  const { demand, shape, peaks } = options;
  const policy: Policy = { ...options.policy, mode: strategy.kind === "reactive" ? "reactive" : "predictive" };
  const truth = peaksOf(demand, shape, policy);
  const bounds = { least: minNodes(shape), most: 2 * shape.nodes };
  const times = { slotMs: truth.intervalMs, startMs: peakSlotMs / startsPerSlot };
  const scaling = { ...bounds, ...times, target: reactiveTarget, peaks, ...options.scaling };
  const run = (changes: Partial<BacktestOptions>): Outcome =>
    runBacktest({ ...options, name: strategy.kind, policy, scaling, ...changes });
  switch (strategy.kind) {
    case "static": {
      const { nodes, maxViolations } = strategy;
      return run({ shape: { ...shape, nodes }, scaling: { ...scaling, least: nodes, most: nodes }, maxViolations });
    }
    case "reactive": {
      const { target } = strategy;
      const name = `reactive at ${Math.round(target * 100)} %`;
      return run({ name, forecasts: undefined, scaling: { ...scaling, target } });
    }
    case "predictive":
      return run({ policy: { ...policy, risk: strategy.risk ?? policy.risk } });
    case "oracle":
      return run({
        forecasts: demand.series.map(oracleForecasts),
        scaling: { ...scaling, peaks: oracleForecasts(truth) },
      });
  }
}
