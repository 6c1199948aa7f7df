// Worker-thread jobs of a backtest: forecasting a series, running a policy, finding the equivalent static cluster, and
// running a scaling strategy.
// - Jobs write shared results to memory supplied by the caller, and their progress to a cell of their own.

import { createDemand, type Demand, type DemandOptions, type Series } from "../../actors/backtest/demand.js";
import {
  type ForecastColumns,
  oracleForecasts,
  type RecordedForecasts,
  recordedForecastsOf,
  recordForecasts,
} from "../../actors/backtest/recorded-forecasts.js";
import { type RunShape, runBacktest } from "../../actors/backtest/run.js";
import type { Outcome } from "../../actors/backtest/score.js";
import { loadHash } from "../../cluster/platform/hash.js";
import type { Policy } from "../../src/base/config/policy.js";
import { forecastFilesOf } from "./forecast-files.js";

export const maxStaticNodes = 64;
export const policyNames = ["static", "reactive", "predictive", "oracle"] as const;
export type PolicyName = (typeof policyNames)[number];

/** Input of a backtest, as plain data that can be sent to threads. */
export interface Trial {
  readonly recorded: readonly Series[];
  readonly demandShape: DemandOptions;
  readonly peakQps: number;
  readonly policy: Policy;
  readonly shape: RunShape;
}

export interface StaticPeak {
  readonly nodes: number;
  readonly nodeHours: number;
}

export interface Jobs {
  readonly foresay: Pick<Series, "values" | "dated"> & { readonly intervalMs: number; readonly into: ForecastColumns };
  /** `said` holds the forecasts per series; if undefined, oracle forecasts are used. */
  readonly live: {
    readonly trial: Trial;
    readonly name: PolicyName;
    readonly said: readonly ForecastColumns[] | undefined;
  };
  readonly staticPeak: { readonly trial: Trial; readonly violations: number };
}

export interface JobDone {
  readonly foresay: undefined;
  readonly live: Outcome;
  readonly staticPeak: StaticPeak | undefined;
}

/** Progress callback, from 0 to 1. */
type OnProgress = (share: number) => void;

const jobs: { readonly [K in keyof Jobs]: (job: Jobs[K], onProgress: OnProgress) => Promise<JobDone[K]> } = {
  foresay: async (job, onProgress) => {
    await forecastCached(job, onProgress);
    return undefined;
  },
  live: runPolicy,
  staticPeak,
};

async function forecastCached(
  { values, dated, intervalMs, into }: Jobs["foresay"],
  onProgress: OnProgress,
): Promise<void> {
  const cache = await forecastFilesOf(values, intervalMs, undefined, dated);
  if (await cache.recall(into)) return;
  recordForecasts({ values, dated }, intervalMs, (slot) => onProgress(slot / values.length), into);
  await cache.keep(into);
}

export interface Task<K extends keyof Jobs = keyof Jobs> {
  readonly kind: K;
  readonly job: Jobs[K];
  /** A single cell that receives the job's progress, from 0 to 1. */
  readonly done: Float64Array;
}

export default function work<K extends keyof Jobs>({ kind, job, done }: Task<K>): Promise<JobDone[K]> {
  return jobs[kind](job, (share) => {
    done[0] = share;
  });
}

function demandOf({ recorded, demandShape, peakQps }: Trial): Demand {
  return createDemand(recorded, demandShape, peakQps);
}

async function runPolicy({ trial, name, said }: Jobs["live"], onProgress: OnProgress): Promise<Outcome> {
  const { policy, shape } = trial;
  const demand = demandOf(trial);
  const mode = name === "oracle" ? "predictive" : name;
  const recordedForecasts = forecastsFor(name, demand, said);
  return runBacktest({
    name,
    demand,
    forecasts: recordedForecasts,
    policy: { ...policy, mode },
    shape,
    hash: await loadHash(),
    onProgress,
  });
}

function forecastsFor(
  name: PolicyName,
  { series }: Demand,
  said: readonly ForecastColumns[] | undefined,
): readonly RecordedForecasts[] | undefined {
  if (name === "oracle" || (name === "predictive" && said === undefined)) return series.map(oracleForecasts);
  return name === "predictive" ? said?.map(recordedForecastsOf) : undefined;
}

/** The smallest static cluster with at most `violations` violations. */
async function staticPeak(
  { trial, violations }: Jobs["staticPeak"],
  onProgress: OnProgress,
): Promise<StaticPeak | undefined> {
  const demand = demandOf(trial);
  const hash = await loadHash();
  const policy: Policy = { ...trial.policy, mode: "static" };
  const most = Math.min(maxStaticNodes, demand.fragments * trial.shape.replicas);
  for (let nodes = Math.min(trial.shape.replicas, trial.shape.nodes); nodes <= most; nodes++) {
    const shape = { ...trial.shape, nodes };
    const fixed = { name: "static", demand, forecasts: undefined, policy, shape, hash };
    const outcome = runBacktest({ ...fixed, maxViolations: violations });
    if (outcome.violations <= violations) return { nodes, nodeHours: outcome.nodeHours };
    onProgress(nodes / most);
  }
  return undefined;
}
