// Decides whether resource use has levelled off. The first third of a run is warm-up; the last is compared with the
// second. A level is the lower quartile of a third's samples: a leak raises it, while garbage that awaits collection, a
// log that awaits trimming and a temporary node do not.

import { quantile } from "../live/figures.js";

export type Resource =
  "memory MiB" | "descriptors" | "connections" | "consumers" | "streams" | "disk MiB" | "history MiB";

export interface Sample {
  /** Time since the start of the run. */
  readonly atMs: number;
  readonly resource: Resource;
  readonly owner: string;
  readonly value: number;
}

export interface Trend extends Pick<Sample, "resource" | "owner"> {
  /** One for each third; undefined if it has too few samples. */
  readonly levels: readonly (number | undefined)[];
  readonly peak: number;
  readonly verdict: "level" | "grows" | "too few samples" | "not judged";
}

const minSamples = 3;
const allowedShare = 0.1;
/** Growth up to this amount is noise. History is retained for weeks, so it cannot level off. */
const noise: Readonly<Record<Resource, number | undefined>> = {
  "memory MiB": 8,
  descriptors: 4,
  connections: 4,
  consumers: 4,
  // The three journals of a continuous backup, with three replicas each, exist for only a part of each round.
  streams: 9,
  "disk MiB": 16,
  "history MiB": undefined,
};

export function trendsOf(samples: readonly Sample[], durationMs: number): readonly Trend[] {
  const series = new Map(samples.map(({ resource, owner }) => [`${resource} ${owner}`, { resource, owner }]));
  return [...series.values()].map(({ resource, owner }) => {
    const own = samples.filter((one) => one.resource === resource && one.owner === owner && Number.isFinite(one.value));
    const levels = [0, 1, 2].map((third) => {
      const values = own.filter(({ atMs }) => Math.floor((3 * atMs) / durationMs) === third).map(({ value }) => value);
      return values.length < minSamples ? undefined : quantile(values, 0.25);
    });
    const peak = own.reduce((max, { value }) => Math.max(max, value), 0);
    return { resource, owner, levels, peak, verdict: verdictOf(resource, levels) };
  });
}

function verdictOf(resource: Resource, [, second, last]: Trend["levels"]): Trend["verdict"] {
  const allowed = noise[resource];
  if (allowed === undefined) return "not judged";
  if (second === undefined || last === undefined) return "too few samples";
  return last - second > Math.max(allowed, allowedShare * second) ? "grows" : "level";
}

export function growthFailures(trends: readonly Trend[]): readonly string[] {
  if (trends.length === 0) return ["no resource was sampled"];
  return trends
    .filter(({ verdict }) => verdict === "grows" || verdict === "too few samples")
    .map(({ resource, owner, verdict }) => `${resource} of ${owner}: ${verdict}`);
}
