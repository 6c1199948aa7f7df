// Renders the charts of the placement backtest: load, forecast, latency, moves and violations by policy.

import type { RunShape } from "../../actors/backtest/run.js";
import { dayMs, type Outcome, violationMs } from "../../actors/backtest/score.js";
import { chart, type Line } from "../plot/chart.js";
import { policyColours } from "../plot/page.js";

export function placementCharts(outcomes: readonly Outcome[], { windowMs, capacityQps }: RunShape): string[] {
  const [first] = outcomes;
  const spanMs = (first?.windows ?? 0) * windowMs;
  const span = { from: "start (no history)", to: `day ${(spanMs / dayMs).toFixed(1)}` };
  const colourOf = (policy: string): string => policyColours[policy] ?? "#000000";
  const lines = (values: (outcome: Outcome) => ArrayLike<number>): Line[] =>
    outcomes.map((outcome) => ({
      name: outcome.policy,
      colour: colourOf(outcome.policy),
      values: Array.from(values(outcome)),
    }));
  const marks = outcomes
    .filter(({ begun }) => begun.length > 0)
    .map(({ policy, begun }) => ({
      name: policy,
      colour: colourOf(policy),
      at: begun.map(({ atMs }) => atMs / spanMs),
    }));
  return [
    loadChart(outcomes, span),
    chart({
      title: "busiest node",
      unit: "utilization; marks show moves",
      lines: lines(({ course }) => course.fullest),
      marks: marks.map((one) => ({ ...one, name: "" })),
      level: { name: `capacity (${capacityQps} queries/s)`, value: 1 },
      ...span,
    }),
    chart({
      title: "slowest node, p99",
      unit: "ms",
      lines: lines(({ course }) => course.p99Ms),
      level: { name: `${violationMs} ms`, value: violationMs },
      ...span,
    }),
    chart({
      title: "violations so far",
      unit: "windows",
      lines: lines(({ course }) => cumulative(course.violations)),
      ...span,
    }),
    chart({
      title: "moves in progress",
      unit: "moves",
      lines: lines(({ course }) => course.moving),
      ...span,
    }),
    chart({
      title: "nodes in use",
      unit: "nodes",
      lines: lines(({ course }) => course.nodesInUse),
      ...span,
    }),
  ];
}

function loadChart(outcomes: readonly Outcome[], span: { readonly from: string; readonly to: string }): string {
  const source = outcomes.find(({ policy }) => policy === "predictive") ?? outcomes[0];
  const course = source?.course;
  const low = Array.from(course?.low ?? []);
  const high = Array.from(course?.high ?? []);
  const hasForecast = low.some((value) => value >= 0);
  const band = { name: "forecast, 90 % interval", colour: policyColours.predictive ?? "#000000", low, high };
  const load = { name: "load", colour: "#333333", values: Array.from(course?.load ?? []) };
  return chart({
    title: "total load",
    unit: "queries per second",
    lines: [load],
    bands: hasForecast ? [band] : [],
    ...span,
  });
}

function cumulative(values: Float32Array): Float64Array {
  let sum = 0;
  return Float64Array.from(values, (value) => {
    sum += value;
    return sum;
  });
}
