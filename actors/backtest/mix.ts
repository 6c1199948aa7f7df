// Expresses a fragment's load as a weighted sum of a few time-shifted series (lanes), and derives its forecast from
// theirs.
// - Fragments have no forecasts of their own: a share of a series gets that share of its forecast.
// - Lane forecasts are evaluated by the leader's production code.

import type { DayLoads, Held, Loads } from "../../src/control/plan/loads.js";
import type { DemandPart } from "./demand.js";

export interface Mix {
  readonly lanes: readonly number[];
  /** Queries per second per unit of each series in `lanes`. */
  readonly scales: readonly number[];
}

export function mixOf(parts: readonly Pick<DemandPart, "lane" | "scale">[]): Mix {
  const scales = new Map<number, number>();
  for (const { lane, scale } of parts) scales.set(lane, (scales.get(lane) ?? 0) + scale);
  return { lanes: [...scales.keys()], scales: [...scales.values()] };
}

export function scaled({ lanes, scales }: Mix, share: number): Mix {
  return { lanes, scales: scales.map((scale) => scale * share) };
}

/** Adds the loads of two fragments that are merged. Both must be derived from the same series. */
export function joined({ lanes, scales }: Mix, other: Mix): Mix {
  return { lanes, scales: scales.map((scale, at) => scale + (other.scales[at] ?? 0)) };
}

export function rateOf({ lanes, scales }: Mix, laneRates: ArrayLike<number>): number {
  let sum = 0;
  for (let at = 0; at < lanes.length; at++) sum += (scales[at] ?? 0) * (laneRates[lanes[at] ?? 0] ?? 0);
  return sum;
}

interface Summary {
  readonly mean: Float32Array;
  readonly upper: Float32Array;
}

/** Computes each fragment's load as a weighted sum of the series' loads in `lanes`. */
export function mixLoads(lanes: Loads, mixes: readonly Mix[]): Loads {
  const { steps, samples } = lanes;
  const summaries = new Map<number, Summary>();
  const drawn = new Map<number, Float64Array>();
  const nothing: Mix = { lanes: [], scales: [] };
  const nowOf = (at: number): number => sumOver(mixes[at] ?? nothing, (lane) => lanes.now(lane));

  function summaryOf(lane: number, tail: number): Summary {
    const key = lane * (samples + 1) + tail;
    const known = summaries.get(key);
    if (known !== undefined) return known;
    const created = { mean: new Float32Array(steps), upper: new Float32Array(steps) };
    lanes.summarise(lane, tail, created.mean, created.upper);
    summaries.set(key, created);
    return created;
  }

  function samplesOf(lane: number, step: number): Float64Array {
    const key = lane * steps + step;
    const known = drawn.get(key);
    if (known !== undefined) return known;
    const created = new Float64Array(samples);
    lanes.addSteps([{ fragment: lane, share: 1 }], step, created);
    drawn.set(key, created);
    return created;
  }

  /** Sums the weights per series first, since there are far more fragments than series. */
  function addSteps(held: readonly Held[], step: number, into: Float64Array): void {
    const sums = new Map<number, number>();
    for (const { fragment, share } of held) {
      const { lanes: of, scales } = mixes[fragment] ?? nothing;
      for (let at = 0; at < of.length; at++)
        sums.set(of[at] ?? 0, (sums.get(of[at] ?? 0) ?? 0) + share * (scales[at] ?? 0));
    }
    for (const [lane, scale] of sums) add(samplesOf(lane, step), scale, into, 0);
  }

  return {
    steps,
    samples,
    now: nowOf,
    isForecast: (at) =>
      2 * sumOver(mixes[at] ?? nothing, (lane) => (lanes.isForecast(lane) ? lanes.now(lane) : 0)) >= nowOf(at),
    addSteps,
    day: () => mixDay(lanes.day?.(), mixes),
    summarise(at, tail, mean, upper) {
      mean.fill(0);
      upper.fill(0);
      const { lanes: of, scales } = mixes[at] ?? nothing;
      for (let index = 0; index < of.length; index++) {
        const summary = summaryOf(of[index] ?? 0, tail);
        const scale = scales[index] ?? 0;
        for (let step = 0; step < steps; step++) {
          mean[step] = (mean[step] ?? 0) + scale * (summary.mean[step] ?? 0);
          upper[step] = (upper[step] ?? 0) + scale * (summary.upper[step] ?? 0);
        }
      }
    },
  };
}

function mixDay(lanes: DayLoads | undefined, mixes: readonly Mix[]): DayLoads | undefined {
  if (lanes === undefined) return undefined;
  const { steps } = lanes;
  const loads = new Float32Array(mixes.length * steps);
  for (const [fragment, mix] of mixes.entries())
    for (const [at, lane] of mix.lanes.entries())
      add(lanes.loads.subarray(lane * steps, (lane + 1) * steps), mix.scales[at] ?? 0, loads, fragment * steps);
  return { ...lanes, loads };
}

function sumOver({ lanes, scales }: Mix, value: (lane: number) => number): number {
  let sum = 0;
  for (let at = 0; at < lanes.length; at++) sum += (scales[at] ?? 0) * value(lanes[at] ?? 0);
  return sum;
}

function add(from: Float32Array | Float64Array, share: number, into: Float32Array | Float64Array, to: number): void {
  for (let at = 0; at < from.length; at++) into[to + at] = (into[to + at] ?? 0) + share * (from[at] ?? 0);
}
