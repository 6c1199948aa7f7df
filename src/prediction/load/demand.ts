// Measures a fragment's recent demand at its primary, which reports it in heartbeats. Demand includes rejected
// operations, and reads served by followers, of which the primary sees an equal share.

import * as z from "zod";
import type { Bytes } from "../../base/kernel/bytes.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import type { CountedCell } from "./counter.js";
import { unservedKind } from "./kinds.js";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

export const demandSchema = z.object({
  qps: amount,
  /** Work per second, without that of followers applying writes. */
  work: amount,
  /** The fraction of `work` that any replica can serve. */
  spreadShare: amount,
  /** The fraction of `work` that each follower repeats. */
  followerShare: amount,
  /** Name, `qps` and `work` of each recently active client group. */
  groups: z.array(z.tuple([z.string().max(256), amount, amount])),
  /** For each of `groups`, the reads of a served query that miss the cache. Absent before 0.5, and if there are none. */
  diskReads: z.array(amount).optional(),
  /** The upper bound of the keys that were measured; empty if there is none. Absent before 0.5. */
  to: z.custom<Bytes>((given) => given instanceof Uint8Array).optional(),
});
export type Demand = Immutable<z.output<typeof demandSchema>>;

/** The time constant of the moving averages. They start again when the load changes by `stepFactor`. */
const steadyMs = 30_000;
/** Short intervals are also examined together, for up to this period, because one alone has too few requests. */
const stepMs = 10_000;
/** Rejections are counted late and in lumps, so a shorter period may have too many of them or too few. */
const minObservedMs = 2000;
const stepFactor = 1.4;
/** The change must also exceed this many standard deviations of random arrivals. */
const stepDeviations = 4;
/** Work per second below which a group counts as idle. */
const idleWork = 0.01;
const minDiskReads = 0.001;
const minCount = 100;

interface Interval {
  readonly cells: readonly CountedCell[];
  readonly spanMs: number;
  readonly copies: number;
  readonly work: number;
  readonly count: number;
}

export class DemandMeter {
  private readonly groups = new Map<string, { queries: number; work: number; served: number; diskReads: number }>();
  private seconds = 0;
  private count = 0;
  private localWork = 0;
  private served = 0;
  private spread = 0;
  private applied = 0;
  private recent: Interval[] = [];
  private observedMs = 0;
  private hasRejected = false;

  /** Whether the meter has observed enough for a first report. */
  isReady(): boolean {
    return this.observedMs >= minObservedMs || (this.count >= minCount && !this.hasRejected);
  }

  /** Whether the average is so recent that each interval still corrects it. */
  isSettling(): boolean {
    return this.count > 0 && 1000 * this.seconds < stepMs / 2;
  }

  /** Records the fragment's load per client group in one interval. `copies` is the number of replicas serving reads. */
  note(cells: readonly CountedCell[], spanMs: number, copies: number): Demand {
    const work = cells.reduce((sum, cell) => sum + cell.work, 0);
    const count = cells.reduce((sum, { ops }) => sum + ops.reduce((all, op) => all + op.count, 0), 0);
    const latest = { cells, spanMs: Math.max(1, spanMs), copies, work, count };
    this.observedMs += spanMs;
    this.recent.push(latest);
    while (this.recent.reduce((sum, one, at) => sum + (at > 0 ? one.spanMs : 0), 0) >= stepMs) this.recent.shift();
    const isRejecting = cells.some(({ unservedWork }) => unservedWork > 0);
    this.hasRejected ||= isRejecting;
    const sinceStep = this.sinceStep(isRejecting ? minObservedMs : 0);
    if (sinceStep !== undefined) this.decay(0);
    for (const interval of sinceStep ?? [latest]) this.add(interval);
    if (sinceStep !== undefined) this.recent = [];
    return this.demand();
  }

  /** The shortest run of the latest intervals, of at least `minMs`, in which the load has changed. */
  private sinceStep(minMs: number): Interval[] | undefined {
    const run = { spanMs: 0, work: 0, count: 0 };
    for (let at = this.recent.length - 1; at >= 0; at--) {
      for (const field of ["spanMs", "work", "count"] as const) run[field] += this.recent[at]?.[field] ?? 0;
      if (run.spanMs >= minMs && this.isStep(run)) return this.recent.slice(at);
    }
    return undefined;
  }

  private isStep({ spanMs, work, count }: Pick<Interval, "spanMs" | "work" | "count">): boolean {
    const expectedShare = spanMs / (1000 * this.seconds);
    const change = Math.abs(Math.log(work / (expectedShare * this.localWork)));
    const expected = expectedShare * this.count;
    // The square root of a number of random arrivals has a standard deviation of a half.
    const byCount = 2 * Math.abs(Math.sqrt(count) - Math.sqrt(expected));
    // Work that starts or stops has an infinite change, which a few requests do not prove.
    const byWork = Math.min(change, Math.log(2 * stepFactor)) * Math.sqrt(Math.max(count, expected));
    return change > Math.log(stepFactor) && Math.max(byCount, byWork) > stepDeviations;
  }

  private add({ cells, spanMs, copies, work: localWork, count }: Interval): void {
    this.decay(Math.exp(-spanMs / steadyMs));
    this.count += count;
    this.localWork += localWork;
    this.seconds += spanMs / 1000;
    for (const { group, ops, work, unservedWork, anyCopy, anyCopyWork, applyWork, diskReads } of cells) {
      const sums = this.groups.get(group) ?? { queries: 0, work: 0, served: 0, diskReads: 0 };
      this.groups.set(group, sums);
      const onFollowers = anyCopyWork * (copies - 1);
      sums.queries += ops.reduce((sum, { count }) => sum + count, anyCopy * (copies - 1));
      sums.work += work + onFollowers;
      sums.served += ops.reduce((sum, op) => sum + (op.kind === unservedKind ? 0 : op.count), 0);
      sums.diskReads += diskReads;
      this.served += work - unservedWork + onFollowers;
      this.spread += anyCopyWork + onFollowers;
      this.applied += applyWork;
    }
  }

  private demand(): Demand {
    const groups = [...this.groups];
    const diskReads = groups.map(([, sums]) => sums.diskReads / Math.max(1, sums.served));
    return {
      ...(diskReads.some((reads) => reads >= minDiskReads) && { diskReads }),
      qps: groups.reduce((sum, [, { queries }]) => sum + queries, 0) / this.seconds,
      work: groups.reduce((sum, [, { work }]) => sum + work, 0) / this.seconds,
      spreadShare: this.served > 0 ? Math.min(1, this.spread / this.served) : 0,
      followerShare: this.served > 0 ? Math.min(1, this.applied / this.served) : 0,
      groups: groups.map(([group, { queries, work }]) => [group, queries / this.seconds, work / this.seconds]),
    };
  }

  private decay(factor: number): void {
    for (const [group, sums] of this.groups) {
      sums.queries *= factor;
      sums.work *= factor;
      sums.served *= factor;
      sums.diskReads *= factor;
      if (factor === 0 || sums.work < idleWork * this.seconds) this.groups.delete(group);
    }
    this.seconds *= factor;
    this.count *= factor;
    this.localWork *= factor;
    this.served *= factor;
    this.spread *= factor;
    this.applied *= factor;
  }
}

const minChange = 0.05;

/** Whether the change is large enough to report. */
export function demandDiffers(a: Demand, b: Demand): boolean {
  const differs = (x: number, y: number): boolean => Math.abs(x - y) > minChange * Math.max(1, x, y);
  return (
    (["qps", "work", "spreadShare", "followerShare"] as const).some((name) => differs(a[name], b[name])) ||
    a.groups.length !== b.groups.length
  );
}

/** A moving average of the work per query, which converts forecasts to work. */
export interface MeanPrice {
  readonly workPerQuery: number;
  /** The number of queries that the average represents. */
  readonly weight: number;
}

/**
 * Averages over the last `window` queries rather than over time, so that a few queries at night do not determine the
 * cost estimate for the next day.
 */
export function updatePrice(before: MeanPrice | undefined, queries: number, work: number, window: number): MeanPrice {
  const { workPerQuery = 1, weight = 0 } = before ?? {};
  if (queries <= 0 || work <= 0) return { workPerQuery, weight };
  const kept = Math.min(weight, window);
  return { workPerQuery: (kept * workPerQuery + work) / (kept + queries), weight: kept + queries };
}
