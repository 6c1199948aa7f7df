// Scores the runs of the scaling experiment, and compares the policies.

import type { CheckedLine } from "../live/figures.js";
import { type SecondStats, sum, summarize } from "../load/statistics.js";

export const policies = ["static", "reactive", "predictive"] as const;
export type Policy = (typeof policies)[number];

/** What a run shows about the nodes and their moves. */
export interface Calibration {
  /** A node's own estimate of its capacity in requests per second, and its uncertainty, averaged over the run. */
  readonly estimatedQps: number;
  readonly uncertainty: number;
  /** From the start of a node's process until it receives data. */
  readonly startMs?: number | undefined;
  /** The mean duration of a copy. */
  readonly copyMs?: number | undefined;
}

/** The backtest's result for the measured part of a run. */
export interface Prediction {
  readonly trace: string;
  readonly policy: Policy;
  readonly nodeHours: number;
  readonly violatedShare: number;
}

/** The measured part of a run. */
export interface Observed {
  readonly seconds: readonly SecondStats[];
  /** Node processes in each second, including those that are starting or draining. */
  readonly nodes: readonly number[];
  /** The size of the replicas that moved. A returning node receives less. */
  readonly movedBytes: number;
  readonly lost: number;
  readonly calibration: Calibration;
  /** The machine's mean speed, in arbitrary units. */
  readonly machineSpeed: number;
}

export interface Score extends Omit<Observed, "seconds"> {
  readonly trace: string;
  readonly policy: Policy;
  /** The requests per second of one node, to which the load was scaled. */
  readonly nodeCapacity: number;
  /** The seconds in which the p99 exceeded the objective. Failed requests count as infinitely slow. */
  readonly violations: readonly number[];
  readonly rejected: number;
  readonly failed: number;
  /** In the time of the trace. */
  readonly nodeHours: number;
}

export function scoreOf(
  run: Pick<Score, "trace" | "policy" | "nodeCapacity">,
  { seconds, nodes, movedBytes, lost, calibration, machineSpeed }: Observed,
  { latencyObjective, speed }: { readonly latencyObjective: number; readonly speed: number },
): Score {
  const { OVERLOADED: rejected = 0, MISSING_ROW: missing = 0, ...others } = summarize(seconds).errors;
  const isViolated = (second: SecondStats): boolean =>
    second.offered > 0 && summarize([second]).overallP99Ms > latencyObjective;
  return {
    ...{ ...run, nodes, movedBytes, rejected, calibration, machineSpeed },
    lost: lost + missing,
    violations: seconds.flatMap((second, at) => (isViolated(second) ? at : [])),
    failed: sum(Object.values(others)),
    nodeHours: (sum(nodes) * speed) / 3600,
  };
}

/** Two policies are compared on as many runs of each trace as both have. */
export function verdicts(scores: readonly Score[]): CheckedLine[] {
  const traces = [...new Set(scores.map(({ trace }) => trace))];
  const runsOf = (policy: Policy, trace: string): Score[] =>
    scores.filter((one) => one.policy === policy && one.trace === trace);
  const compare = (what: string, other: Policy, of: (score: Score) => number, isMet: Test, on = traces) => {
    const matched = (policy: Policy, rival: Policy): number[] =>
      on.flatMap((trace) => runsOf(policy, trace).slice(0, runsOf(rival, trace).length)).map(of);
    if (matched("predictive", other).length === 0) return [];
    const [own, others] = [sum(matched("predictive", other)), sum(matched(other, "predictive"))];
    return [[what, `${own.toFixed(0)} against ${others.toFixed(0)}`, isMet(own, others)] as const];
  };
  const hours = ({ nodeHours }: Score): number => nodeHours;
  const violations = (score: Score): number => score.violations.length;
  const lost = sum(scores.map((score) => score.lost));
  return [
    ...compare("predictive has at most half the violations of reactive", "reactive", violations, (a, b) => a <= b / 2),
    ...compare("predictive uses no more node-hours than reactive", "reactive", hours, (a, b) => a <= b),
    ...traces.flatMap((trace) =>
      compare(`predictive uses fewer node-hours than static on ${trace}`, "static", hours, (a, b) => a < b, [trace]),
    ),
    ["no acknowledged write is lost", String(lost), lost === 0],
  ];
}

/** The targets of each predictive run. */
export function targetVerdicts(scores: readonly Score[], predictions: readonly Prediction[]): CheckedLine[] {
  const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
  return scores
    .filter(({ policy }) => policy === "predictive")
    .flatMap(({ trace, nodeHours, violations, nodes }): CheckedLine[] => {
      const ratioTo = (others: readonly (Score | Prediction)[], policy: Policy): number =>
        nodeHours / (others.find((one) => one.trace === trace && one.policy === policy)?.nodeHours ?? Number.NaN);
      const [saving, error] = [1 - ratioTo(scores, "static"), ratioTo(predictions, "predictive") - 1];
      const violated = violations.length / nodes.length;
      const saved = Number.isNaN(saving) ? "not run" : percent(saving);
      return [
        [`predictive saves 20 % of the fixed cluster's node-hours on ${trace}`, saved, saving >= 0.2],
        [`under 1 % of its seconds on ${trace} are violations`, percent(violated), violated < 0.01],
        [`its node-hours on ${trace} are within 10 % of the backtest's`, percent(error), Math.abs(error) <= 0.1],
      ];
    });
}

const maxHoursError = 0.15;

/** Compares the backtest with the mean of the runs. A tie in the backtest contradicts no order. */
export function backtestVerdicts(scores: readonly Score[], predictions: readonly Prediction[]): CheckedLine[] {
  const pairs = predictions.map((predicted) => {
    const runs = scores.filter(({ trace, policy }) => trace === predicted.trace && policy === predicted.policy);
    const mean = (of: (score: Score) => number): number => sum(runs.map(of)) / runs.length;
    const violatedShare = mean(({ violations, nodes }) => violations.length / nodes.length);
    return { predicted, live: { ...predicted, nodeHours: mean(({ nodeHours }) => nodeHours), violatedShare } };
  });
  const traceCount = new Set(predictions.map(({ trace }) => trace)).size;
  // Totals are comparable only for policies that ran on every trace.
  const ranked = policies.filter((policy) => predictions.filter((one) => one.policy === policy).length === traceCount);
  const ranking = (what: string, field: "nodeHours" | "violatedShare"): CheckedLine => {
    const totals = ranked.map((policy) => {
      const own = pairs.filter(({ live }) => live.policy === policy);
      return {
        policy,
        live: sum(own.map(({ live }) => live[field])),
        predicted: sum(own.map(({ predicted }) => predicted[field])),
      };
    });
    const order = (side: "live" | "predicted"): string =>
      totals
        .toSorted((a, b) => a[side] - b[side])
        .map((one, at, all) => `${at === 0 ? "" : one[side] === all[at - 1]?.[side] ? " = " : " < "}${one.policy}`)
        .join("");
    const agrees = totals.every((a) => totals.every((b) => (a.live - b.live) * (a.predicted - b.predicted) >= 0));
    return [
      `the backtest ranks the policies by ${what} as the runs do`,
      `${order("predicted")}; live: ${order("live")}`,
      agrees,
    ];
  };
  return [
    ...pairs.map(
      ({ predicted: { trace, policy, nodeHours }, live }): CheckedLine => [
        `the backtest predicts the node-hours of ${policy} on ${trace} within 15 %`,
        `${nodeHours.toFixed(0)} against ${live.nodeHours.toFixed(0)}`,
        Math.abs(nodeHours / live.nodeHours - 1) <= maxHoursError,
      ],
    ),
    ranking("node-hours", "nodeHours"),
    ranking("violations", "violatedShare"),
  ];
}

type Test = (own: number, others: number) => boolean;
