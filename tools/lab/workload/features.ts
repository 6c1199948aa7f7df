// The features of the combined workload, and a record of which of them were active on one table at the same time.

import { seededRandom } from "../../../src/base/kernel/random.js";
import { type Interval, overlaps } from "./model.js";

export const allFeatures = [
  "ttl",
  "counters",
  "batches",
  "index",
  "unique",
  "transactions",
  "functions",
  "bulk",
  "rowQuota",
  "rateQuota",
  "roles",
  "watch",
  "publish",
  "backup",
  "drop",
  "split",
  "merge",
  "move",
  "clientExit",
  "faults",
  "park",
  "tenants",
  "calendar",
  "alter",
  "pitr",
  "ordered",
  "deleteRange",
  "credentials",
  "schema",
  "updateRange",
  "partitionSplits",
] as const;
export type Feature = (typeof allFeatures)[number];

/** A random subset (swarm testing, Groce et al. 2012): a feature that is always on can hide the bugs of another. */
export function featuresOf(seed: number): readonly Feature[] {
  const random = seededRandom(seed).fork("features");
  const share = 0.35 + random.next() * 0.55;
  return allFeatures.filter(() => random.next() < share);
}

const allPairs = allFeatures.flatMap((a, at) => allFeatures.slice(at + 1).map((b) => [a, b] as const));

interface Activity extends Interval {
  readonly tables: readonly string[];
}

export class Overlaps {
  private readonly activities = new Map<Feature, Activity[]>(allFeatures.map((feature) => [feature, []]));

  record(feature: Feature, tables: readonly string[], { startMs, endMs }: Interval): void {
    this.activities.get(feature)?.push({ tables, startMs, endMs });
  }

  /** Returns the pairs of features that were active on one table at the same time, such as `ttl+split`. */
  pairs(): string[] {
    const meet = (a: Activity, b: Activity): boolean =>
      overlaps(a, b) && a.tables.some((name) => b.tables.includes(name));
    return allPairs
      .filter(([a, b]) => this.activities.get(a)?.some((one) => this.activities.get(b)?.some((two) => meet(one, two))))
      .map((pair) => pair.join("+"));
  }
}

/** A triangular table of the number of runs in which each pair overlapped, and a summary. */
export function overlapTable(runs: readonly (readonly string[])[]): string {
  const counts = new Map<string, number>();
  for (const pair of runs.flat()) counts.set(pair, (counts.get(pair) ?? 0) + 1);
  const width = String(runs.length).length + 1;
  const rows = allFeatures.map((b, at) => {
    const cells = allFeatures.slice(0, at).map((a) => String(counts.get(`${a}+${b}`) ?? ".").padStart(width));
    return `${cells.join("")}${" ".repeat(width - 1)}${b}`;
  });
  return [...rows, `${counts.size} of ${allPairs.length} pairs of features overlapped`].join("\n");
}
