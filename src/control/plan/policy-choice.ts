// Chooses among policies backtested on the cluster's own history, and explains the choice.
// - The configured policy is preferred. An alternative must be clearly better overall and no worse in either half of
//   the period, and is dropped as soon as it is no longer better.
// - A policy set by an operator is evaluated and reported on, but never replaced.

import type { Policy } from "../../base/config/policy.js";
import { isSameChange, type PolicyChange } from "../../base/config/policy-change.js";
import { formatDuration } from "../../base/text/duration.js";
import type { LoadCurves } from "../../prediction/load/curves.js";
import { countText } from "./number-text.js";

export interface Served {
  /** Windows in which p99 latency was too high or any request was rejected. */
  readonly slowWindows: number;
  readonly movedGib: number;
}

export interface TriedPolicy {
  readonly change: PolicyChange;
  readonly older: Served;
  readonly newer: Served;
}

/** Result of a backtest. The first entry of `tried` is the configured policy. */
export interface PolicyTrial {
  readonly tried: readonly TriedPolicy[];
  readonly spanMs: number;
  readonly windowMs: number;
}

/** Input of a policy backtest. */
export interface PolicyTrialInput {
  /** Load history from each forecaster. */
  readonly pasts: readonly LoadCurves[];
  readonly nodes: number;
  /** A node's capacity in queries per second. */
  readonly capacityQps: number;
  readonly replicas: number;
  readonly fragmentBytes: number;
  readonly policy: Policy;
  readonly changes: readonly PolicyChange[];
}

/** An alternative must cost at most `clearShare` of the current policy's cost, minus `clearWindows`. */
const clearShare = 0.8;
const clearWindows = 4;
/** Alternative risks to try, as multiples of the configured risk. */
const riskFactors = [0.4, 2.5];
const [minRisk, maxRisk] = [0.001, 0.5];

/** Lists the policy overrides to backtest, starting with the unchanged configured policy. */
export function changesToTry({ mode, risk }: Policy): readonly PolicyChange[] {
  const other: PolicyChange = { mode: mode === "predictive" ? "reactive" : "predictive" };
  if (mode === "reactive") return [{}, other];
  const otherRisks = riskFactors.map((factor) => ({
    risk: Math.min(maxRisk, Math.max(minRisk, Number((risk * factor).toPrecision(3)))),
  }));
  return mode === "predictive" ? [{}, other, ...otherRisks] : [{}, { mode: "reactive" }, other];
}

/** `present` is the override in effect. `gibWindows` is the cost of moving one GiB, in slow windows. */
export function chooseChange({ tried }: PolicyTrial, present: PolicyChange, gibWindows: number): PolicyChange {
  const [set] = tried;
  if (set === undefined) return present;
  const now = tried.find(({ change }) => isSameChange(change, present)) ?? set;
  const costOf = (one: TriedPolicy): number => cost(one.older, gibWindows) + cost(one.newer, gibWindows);
  if (now !== set && costOf(set) <= costOf(now)) return set.change;
  const best = tried.reduce((least, one) => (costOf(one) < costOf(least) ? one : least), now);
  const isClear =
    costOf(best) <= clearShare * costOf(now) - clearWindows &&
    cost(best.older, gibWindows) <= cost(now.older, gibWindows) &&
    cost(best.newer, gibWindows) <= cost(now.newer, gibWindows);
  return isClear ? best.change : now.change;
}

function cost({ slowWindows, movedGib }: Served, gibWindows: number): number {
  return slowWindows + gibWindows * movedGib;
}

/** Summarises a trial in one sentence. `wanted` is the best policy; `isFree` means that the cluster may adopt it. */
export function trialText(trial: PolicyTrial, { mode }: Policy, wanted: PolicyChange, isFree: boolean): string {
  const { tried, spanMs, windowMs } = trial;
  const [set] = tried;
  const best = tried.find(({ change }) => isSameChange(change, wanted));
  if (set === undefined || best === undefined) return "no policy was backtested";
  const over = `in a backtest of the last ${formatDuration(spanMs)},`;
  const slow = (one: TriedPolicy): number => one.older.slowWindows + one.newer.slowWindows;
  const windows = (one: TriedPolicy): string =>
    `${countText(slow(one), "slow window")} of ${formatDuration(windowMs)} and ${gibText(one)} moved`;
  if (best === set) {
    const other = tried.find(({ change }) => change.mode !== undefined);
    if (tried.every((one) => slow(one) === 0)) return `${over} all policies performed equally; keeping ${mode}`;
    const beside = other === undefined ? "" : `; ${nameOf(other.change)} had ${windows(other)}`;
    return `${over} no other policy performed clearly better than ${mode}, with ${windows(set)}${beside}`;
  }
  const found = `${over} ${nameOf(best.change)} performed better, with ${windows(best)} instead of ${windows(set)}`;
  return isFree
    ? `${found}: ${effectOf(best.change)}`
    : `${found}; the policy was set manually and is kept; to let the cluster choose, run foreshard policy set auto`;
}

function nameOf({ mode, risk }: PolicyChange): string {
  if (mode === "reactive") return "the reactive policy";
  return mode === "predictive" ? "the predictive policy" : `a risk of ${risk ?? "?"}`;
}

function effectOf({ mode, risk }: PolicyChange): string {
  if (mode === "reactive") return "forecasts are used for the number of nodes only";
  return mode === "predictive" ? "forecasts are used" : `the planner now accepts a risk of ${risk ?? "?"}`;
}

function gibText({ older, newer }: TriedPolicy): string {
  const gib = older.movedGib + newer.movedGib;
  return `${gib < 10 ? Number(gib.toFixed(1)) : Math.round(gib)} GiB`;
}
