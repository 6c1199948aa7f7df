// Runs the backtest on the load of the scaling experiment, with the sizes and times that the real cluster had.
// It is given no node count and no latency from the real runs.

import { createDemand } from "../../../actors/backtest/demand.js";
import { forecastSteps, recordForecasts } from "../../../actors/backtest/recorded-forecasts.js";
import { loadPerQuery, type RunShape } from "../../../actors/backtest/run.js";
import { copyShareAt } from "../../../actors/leader/moves/pace.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { defaultPolicy, type Policy as PlannerPolicy } from "../../../src/config/policy.js";
import { peaksOf, runStrategy, type Strategy } from "../../backtest/scaling-run.js";
import { fragments } from "../capacity/testbed.js";
import { sum } from "../load/statistics.js";
import type { Calibration, Policy, Prediction } from "./score.js";
import { minNodes, type TrialOptions } from "./trial.js";
import type { Workload } from "./workload.js";

const hourMs = 3_600_000;
const windowMs = 300_000;
const writeShare = 0.2;

export async function predict(
  { name, series, fromMs, steps, warmSeconds }: Workload,
  policies: readonly Policy[],
  measured: readonly Calibration[],
  { nodes, nodeCpu, extraNodes, nodeCapacity, speed, pastDays, warmHours, hours, reactiveTarget }: TrialOptions,
): Promise<Prediction[]> {
  const { intervalMs } = series;
  const [beginMs, endMs] = [fromMs - pastDays * 24 * hourMs, fromMs + (warmHours + hours) * hourMs];
  const values = series.values.slice(Math.round(beginMs / intervalMs), Math.ceil(endMs / intervalMs));
  const mean = (field: keyof Calibration): number | undefined => {
    const known = measured.flatMap((one) => one[field] ?? []);
    return known.length === 0 ? undefined : sum(known) / known.length;
  };
  const defaults = defaultPolicy();
  const policy: PlannerPolicy = {
    ...defaults,
    ...{ roundMs: windowMs, horizonMs: (forecastSteps / 2) * intervalMs, splits: false },
    prices: { ...defaults.prices, copyAtLeastMs: speed * (mean("copyMs") ?? defaults.prices.copyAtLeastMs) },
  };
  const placement = { nodes, replicas: minNodes, spreadShare: 0, writeShare };
  const price = loadPerQuery(placement, policy);
  const copyShare = copyShareAt(policy.prices.copyShare, nodeCpu);
  const shape: RunShape = { ...placement, copyShare, windowMs, fragmentBytes: 1, capacityQps: price * nodeCapacity };
  const demandOptions = { intervalMs, fragmentsPerSeries: fragments, groupsPerSeries: 1, lagMs: 0, homeShare: 1 };
  const firstWindow = Math.round(((pastDays * 24 + warmHours) * hourMs) / windowMs);
  const windows = Math.round((hours * hourMs) / windowMs);

  // The two ways to scale a trace define its peak differently, so match the number of requests instead.
  const unit = createDemand([{ name, values }], demandOptions, 1);
  const unitRates = Array.from({ length: windows }, (_, at) =>
    sum(unit.parts.map((part) => unit.rate(part, (firstWindow + at + 0.5) * windowMs))),
  );
  const rates = steps.slice(warmSeconds).map(({ rate }) => rate);
  const demand = createDemand(
    [{ name, values }],
    demandOptions,
    sum(rates) / rates.length / (sum(unitRates) / windows),
  );

  const total = peaksOf(demand, shape, policy);
  const options = {
    ...{ demand, shape, policy, hash: await loadHash() },
    forecasts: demand.series.map((one) => recordForecasts(one, intervalMs)),
    peaks: recordForecasts(total, total.intervalMs),
    scaling: {
      most: nodes + extraNodes,
      startMs: speed * (mean("startMs") ?? 0),
      estimatedQps: price * (mean("estimatedQps") ?? nodeCapacity),
      uncertainty: mean("uncertainty") ?? 1,
    },
  };
  const strategies: Readonly<Record<Policy, Strategy>> = {
    static: { kind: "static", nodes, maxViolations: Number.POSITIVE_INFINITY },
    reactive: { kind: "reactive", target: reactiveTarget },
    predictive: { kind: "predictive" },
  };
  return policies.map((one) => {
    const { course } = runStrategy(options, strategies[one]);
    const total = (column: Float32Array): number => sum([...column.subarray(firstWindow, firstWindow + windows)]);
    const nodeHours = (total(course.nodesInUse) * windowMs) / hourMs;
    return { trace: name, policy: one, nodeHours, violatedShare: total(course.violations) / windows };
  });
}
