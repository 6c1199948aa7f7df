// Backtests policies on a cluster's own load history, with equivalent nodes and the same planner.
// - Cost is bounded by limits on curves, nodes and fragments; a larger cluster is scaled down.
// - If static placement never violates the latency objective, there is nothing to choose and no forecasts are computed.
// - The first days only train the forecasters and are not scored.

import { changedPolicy } from "../../src/base/config/policy-change.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { PolicyTrial, PolicyTrialInput, Served, TriedPolicy } from "../../src/control/plan/policy-choice.js";
import { joinCurves, type LoadCurves } from "../../src/prediction/load/curves.js";
import { between, type Demand, fillGaps } from "./demand.js";
import { recordForecasts } from "./recorded-forecasts.js";
import { runBacktest } from "./run.js";
import type { Outcome } from "./score.js";

const maxNodes = 12;
const maxFragments = 64;
/** Fraction of the history used only for training, up to `maxTrainingSlots` slots. */
const trainingShare = 0.25;
const maxTrainingSlots = 864;
const triedAlways = 2;
const gib = 2 ** 30;
const nothing: Served = { slowWindows: 0, movedGib: 0 };

/** Once `isLate` returns true, the remaining policies are skipped. The first two are always tried. */
export function tryPolicies(past: PolicyTrialInput, hash: Hash, isLate: () => boolean = () => false): PolicyTrial {
  const { policy, changes, capacityQps, replicas, fragmentBytes } = past;
  const nodes = Math.min(past.nodes, maxNodes);
  const demand = demandOf(joinCurves(past.pasts), nodes / past.nodes);
  const { intervalMs, slots } = demand;
  const warmUp = Math.min(maxTrainingSlots, Math.floor(slots * trainingShare));
  const shape = { nodes, capacityQps, replicas, fragmentBytes, spreadShare: 0, windowMs: intervalMs };
  const own = { ...policy, roundMs: intervalMs };
  const period = { spanMs: (slots - warmUp) * intervalMs, windowMs: intervalMs };
  const fixed = runBacktest({
    name: "static",
    demand,
    forecasts: undefined,
    policy: { ...own, mode: "static" },
    shape,
    hash,
  });
  if (servedIn(fixed, warmUp, slots, intervalMs).slowWindows === 0)
    return { ...period, tried: changes.map((change) => ({ change, older: nothing, newer: nothing })) };
  const forecasts = demand.series.map((series) => recordForecasts(series, intervalMs));
  const middle = Math.floor((slots + warmUp) / 2);
  const tried = changes.flatMap((change, at): TriedPolicy[] => {
    if (at >= triedAlways && isLate()) return [];
    const changed = changedPolicy(own, change);
    const acts = changed.mode === "predictive" || changed.mode === "reactive";
    const usable = changed.mode === "predictive" ? forecasts : undefined;
    const outcome = acts
      ? runBacktest({ name: changed.mode, demand, forecasts: usable, policy: changed, shape, hash })
      : fixed;
    const older = servedIn(outcome, warmUp, middle, intervalMs);
    return [{ change, older, newer: servedIn(outcome, middle, slots, intervalMs) }];
  });
  return { ...period, tried };
}

function servedIn({ course, begun }: Outcome, from: number, end: number, windowMs: number): Served {
  const slowWindows = course.violations.subarray(from, end).reduce((sum, slow) => sum + slow, 0);
  const bytes = begun.reduce(
    (sum, one) => (one.atMs >= from * windowMs && one.atMs < end * windowMs ? sum + one.bytes : sum),
    0,
  );
  return { slowWindows, movedGib: bytes / gib };
}

/** Scales the load by `part`. The busiest fragments are kept, and the others are folded into them. */
function demandOf({ slotMs, curves, parts }: LoadCurves, part: number): Demand {
  const series = curves.map((values, at) => fillGaps({ name: `curve ${at + 1}`, values: Float64Array.from(values) }));
  const means = series.map(({ values }) => values.reduce((sum, value) => sum + value, 0));
  const loads = new Map<number, number>();
  for (const { fragment, curve, share } of parts)
    loads.set(fragment, (loads.get(fragment) ?? 0) + share * (means[curve] ?? 0));
  const order = [...loads].sort(([a, load], [b, other]) => other - load || a - b).map(([fragment]) => fragment);
  const places = new Map(order.map((fragment, at) => [fragment, (at % maxFragments) + 1]));
  const laneAt = (lane: number, atMs: number): number =>
    between(series[lane]?.values ?? new Float64Array(0), atMs / slotMs - 0.5);
  return {
    intervalMs: slotMs,
    series,
    lanes: series.map((_, at) => ({ series: at, lagSlots: 0 })),
    parts: parts.map(({ fragment, curve, share }) => ({
      fragment: places.get(fragment) ?? 1,
      group: "all",
      series: curve,
      lagSlots: 0,
      lane: curve,
      scale: share * part,
    })),
    fragments: Math.min(order.length, maxFragments),
    slots: series[0]?.values.length ?? 0,
    leadSlots: 0,
    laneAt,
    rate: ({ lane, scale }, atMs) => scale * laneAt(lane, atMs),
  };
}
