// Runs one synthetic load under each policy on the backtest's simulated cluster.

import { createDemand } from "../../../actors/backtest/demand.js";
import { oracleForecasts, recordForecasts } from "../../../actors/backtest/recorded-forecasts.js";
import { runBacktest } from "../../../actors/backtest/run.js";
import { decodePolicy, type Policy } from "../../../src/base/config/policy.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { SyntheticLoad } from "./synthetic-loads.js";

export interface PolicyResult {
  readonly violations: number;
  readonly bytes: number;
}

const names = ["static", "reactive", "predictive", "oracle"] as const;
type Name = (typeof names)[number];
export type Trial = { readonly name: string } & Readonly<Record<Name, PolicyResult>>;

const fragments = 48;
const groups = 4;
const homeShare = 0.8;
const capacityQps = 2000;
const windowMs = 300_000;
const gib = 2 ** 30;
/** Plan for the first half of the forecast, as `foreshard backtest` does. */
const stepsPlanned = 6;

export function tryPolicies(load: SyntheticLoad, hash: Hash): Trial {
  const { name, intervalMs, series, nodes, replicas, fragmentGib, lagHours, fill } = load;
  const shape = {
    intervalMs,
    fragmentsPerSeries: Math.ceil(fragments / series.length),
    groupsPerSeries: groups,
    lagMs: lagHours * 3_600_000,
    homeShare,
  };
  const demand = createDemand(series, shape, nodes * capacityQps * fill);
  const forecasts = {
    static: undefined,
    reactive: undefined,
    predictive: demand.series.map((one) => recordForecasts(one, intervalMs)),
    oracle: demand.series.map(oracleForecasts),
  };
  const outcomeOf = (policyName: Name): PolicyResult => {
    const policy = policyOf(policyName === "oracle" ? "predictive" : policyName, intervalMs);
    const cluster = { nodes, capacityQps, replicas, fragmentBytes: fragmentGib * gib, spreadShare: 0, windowMs };
    const { violations, bytes } = runBacktest({
      name: policyName,
      demand,
      forecasts: forecasts[policyName],
      policy,
      hash,
      shape: cluster,
    });
    return { violations, bytes };
  };
  return {
    name,
    static: outcomeOf("static"),
    reactive: outcomeOf("reactive"),
    predictive: outcomeOf("predictive"),
    oracle: outcomeOf("oracle"),
  };
}

function policyOf(mode: Policy["mode"], intervalMs: number): Policy {
  const decoded = decodePolicy({ mode, roundMs: windowMs, horizonMs: stepsPlanned * intervalMs });
  if (!decoded.ok) throw new Error(decoded.fault.message);
  return decoded.value;
}

export function sumOf(trials: readonly Trial[]): Readonly<Record<Name, PolicyResult>> {
  const sum = (name: Name): PolicyResult => ({
    violations: trials.reduce((total, trial) => total + trial[name].violations, 0),
    bytes: trials.reduce((total, trial) => total + trial[name].bytes, 0),
  });
  return { static: sum("static"), reactive: sum("reactive"), predictive: sum("predictive"), oracle: sum("oracle") };
}

/** The predictive policy may be only slightly worse than the reactive one. */
export function meetsTarget({ reactive, predictive }: Pick<Trial, "reactive" | "predictive">): boolean {
  return predictive.violations <= 1.05 * reactive.violations + 2;
}
