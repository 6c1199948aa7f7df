// Converts traces into one query stream per fragment, each from one region.
// - Each region follows the trace with a time zone offset.
// - Rates are interpolated linearly between samples.
// - Rates are scaled so that the combined peak (99.9th percentile over the period) equals `peakQps`.

import { meanOf } from "../../../actors/backtest/demand.js";
import type { Random } from "../../../src/base/kernel/random.js";

/** A recorded series at regular intervals, with gaps filled by the previous value. */
export interface Recorded {
  readonly name: string;
  readonly intervalMs: number;
  readonly values: Float64Array;
  /** Weight relative to the other series. Default: 1. */
  readonly weight?: number;
}

/** The queries from one region to one fragment. */
export interface Stream {
  /** Index into the recorded series. */
  readonly series: number;
  /** Index of the fragment in the table. The fragments of a series are adjacent. */
  readonly fragment: number;
  readonly region: number;
  readonly lagMs: number;
  /** Queries per second for each unit of the series. */
  readonly scale: number;
}

export interface DemandOptions {
  readonly fragmentsPerSeries: number;
  readonly regions: number;
  /** Time zone offset between consecutive regions. */
  readonly lagMs: number;
  /** Combined peak rate of all streams. */
  readonly peakQps: number;
  /** The period of the trace over which the peak is computed. */
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Demand {
  readonly streams: readonly Stream[];
  /** Queries per second of a stream at a moment of the recorded time. */
  rate(stream: Stream, atMs: number): number;
}

const peakShare = 0.999;

/** Each region of a series is a client group with its own user. */
export function userOf({ series, region }: Stream): string {
  return `s${series}r${region}`;
}

export function createDemand(series: readonly Recorded[], options: DemandOptions): Demand {
  const { fragmentsPerSeries, regions, lagMs, fromMs, toMs } = options;
  const plain = series.flatMap(({ values, weight = 1 }, index) =>
    Array.from({ length: fragmentsPerSeries }, (_, place): Stream => {
      const region = place % regions;
      const fragment = index * fragmentsPerSeries + place;
      return { series: index, fragment, region, lagMs: region * lagMs, scale: weight / Math.max(1e-9, meanOf(values)) };
    }),
  );
  const stepMs = Math.max(1, Math.min(...series.map(({ intervalMs }) => intervalMs)));
  const totals: number[] = [];
  for (let atMs = fromMs; atMs < toMs; atMs += stepMs)
    totals.push(plain.reduce((sum, stream) => sum + rateOf(series, stream, atMs), 0));
  totals.sort((a, b) => a - b);
  const peak = totals[Math.min(totals.length - 1, Math.floor(totals.length * peakShare))] ?? 1;
  const streams = plain.map((stream) => ({
    ...stream,
    scale: (stream.scale * options.peakQps) / Math.max(1e-9, peak),
  }));
  return { streams, rate: (stream, atMs) => rateOf(series, stream, atMs) };
}

function rateOf(series: readonly Recorded[], { series: index, lagMs, scale }: Stream, atMs: number): number {
  const recorded = series[index];
  if (recorded === undefined) return 0;
  const { values, intervalMs } = recorded;
  // A sample covers the interval that starts at its timestamp, so place it at the midpoint.
  const place = Math.min(values.length - 1, Math.max(0, (atMs - lagMs) / intervalMs - 0.5));
  const below = Math.floor(place);
  const low = values[below] ?? 0;
  const high = values[below + 1] ?? low;
  return scale * (low + (high - low) * (place - below));
}

const sliceMs = 20;

/**
 * Generates query arrival times from a seeded Poisson process whose rate follows the demand. The times depend only on
 * seed and demand, so every policy gets the same queries. `rateAt`: queries per second at a time from the beginning.
 */
export function* arrivalsOf(rateAt: (ms: number) => number, untilMs: number, random: Random): Iterable<number> {
  for (let fromMs = 0; fromMs < untilMs; fromMs += sliceMs) {
    const length = poisson((rateAt(fromMs + sliceMs / 2) * sliceMs) / 1000, random);
    yield* Array.from({ length }, () => fromMs + random.next() * sliceMs).sort((a, b) => a - b);
  }
}

/** Larger means are sampled as a sum of smaller ones, to avoid underflow. */
const maxMeanPerDraw = 200;

/** Knuth's algorithm. */
export function poisson(mean: number, random: Random): number {
  let count = 0;
  for (let left = mean; left > 0; left -= maxMeanPerDraw) {
    const limit = Math.exp(-Math.min(left, maxMeanPerDraw));
    for (let product = random.next(); product > limit; product *= random.next()) count++;
  }
  return count;
}
