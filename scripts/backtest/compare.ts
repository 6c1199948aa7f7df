// Backtests several policies in parallel. Forecasts are computed once and shared; policies that need none run
// meanwhile.
// - The outcome does not depend on the number of cores.

import { availableParallelism } from "node:os";
import { Piscina } from "piscina";
import { createDemand } from "../../actors/backtest/demand.js";
import { type ForecastColumns, forecastColumns } from "../../actors/backtest/recorded-forecasts.js";
import type { Outcome } from "../../actors/backtest/score.js";
import { entryFile } from "../../cluster/platform/entry-file.js";
import type { JobDone, Jobs, PolicyName, StaticPeak, Task, Trial } from "./jobs.js";

export interface Comparison {
  readonly outcomes: readonly Outcome[];
  /** The smallest fixed-size cluster with no more SLO violations than the `predictive` policy, if that was run. */
  readonly peak: StaticPeak | undefined;
}

export interface ComparisonOptions {
  readonly names: readonly PolicyName[];
  /** Give the predictive policy perfect forecasts, taken from the actual load. */
  readonly isKnown: boolean;
  /** Progress callback, from 0 to 1; called a few times per second. */
  readonly told: (share: number) => void;
}

/** Approximate relative job costs: per trace sample for forecasting, per simulated time window for the others. */
const costs = { foresay: 10, live: 3, static: 0.2 } as const;
const progressEveryMs = 250;

export async function compare(trial: Trial, { names, isKnown, told }: ComparisonOptions): Promise<Comparison> {
  const demand = createDemand(trial.recorded, trial.demandShape, trial.peakQps);
  const shared: Trial = {
    ...trial,
    recorded: demand.series.map((one) => ({ ...one, values: sharedCopy(one.values) })),
  };
  const windows = (demand.slots * demand.intervalMs) / trial.shape.windowMs;
  const costOf = (name: PolicyName): number => windows * (name === "static" ? costs.static : costs.live);
  const slots = shared.recorded.reduce((sum, { values }) => sum + values.length, 0);
  const needsForecasts = names.includes("predictive") && !isKnown;
  const allCosts = names.reduce((sum, name) => sum + costOf(name), 0) + (needsForecasts ? slots * costs.foresay : 0);
  const workers = createWorkers(allCosts, told);

  async function forecastAll(): Promise<readonly ForecastColumns[]> {
    const { intervalMs } = demand;
    return Promise.all(
      shared.recorded.map(async ({ values, dated }) => {
        const into = forecastColumns(values.length);
        await workers.run("foresay", { values, dated, intervalMs, into }, values.length * costs.foresay);
        return into;
      }),
    );
  }

  const forecasts = needsForecasts ? forecastAll() : undefined;

  async function runPolicy(name: PolicyName): Promise<Outcome> {
    const said = name === "predictive" ? await forecasts : undefined;
    return workers.run("live", { trial: shared, name, said }, costOf(name));
  }

  try {
    // Start the longest dependency chain first.
    const predictive = names.includes("predictive") ? runPolicy("predictive") : undefined;
    const outcomes = await Promise.all(names.map((name) => (name === "predictive" && predictive) || runPolicy(name)));
    const violations = (await predictive)?.violations;
    const peak =
      violations === undefined ? undefined : await workers.run("staticPeak", { trial: shared, violations }, 0);
    return { outcomes, peak };
  } finally {
    await workers.end();
  }
}

interface Workers {
  run<K extends keyof Jobs>(kind: K, job: Jobs[K], cost: number): Promise<JobDone[K]>;
  end(): Promise<void>;
}

/** Creates a thread pool that reports its overall progress. */
function createWorkers(allCosts: number, onProgress: (share: number) => void): Workers {
  const pool = new Piscina<Task, unknown>({
    filename: entryFile("scripts/backtest/jobs.js").href,
    minThreads: 1,
    maxThreads: availableParallelism(),
    concurrentTasksPerWorker: 1,
    atomics: "disabled",
  });
  const begun: { readonly cost: number; readonly done: Float64Array }[] = [];
  const timer = setInterval(() => {
    const sum = begun.reduce((all, { cost, done }) => all + cost * (done[0] ?? 0), 0);
    onProgress(Math.min(1, sum / allCosts));
  }, progressEveryMs);
  return {
    run(kind, job, cost) {
      const done = new Float64Array(new SharedArrayBuffer(8));
      begun.push({ cost, done });
      // The workers' `work` function returns this type for `kind`.
      return pool.run({ kind, job, done }) as Promise<JobDone[typeof kind]>;
    },
    async end() {
      clearInterval(timer);
      await pool.destroy();
    },
  };
}

function sharedCopy(values: Float64Array): Float64Array {
  const copy = new Float64Array(new SharedArrayBuffer(8 * values.length));
  copy.set(values);
  return copy;
}
