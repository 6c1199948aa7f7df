// Throughput, latency and errors of each table over the last minute.
// - Memory is bounded: a fixed number of time buckets, each holding only the tables queried in it.

import { serviceBoundsMs, type TableTally } from "../../../src/prediction/load/tally.js";

export interface RecentTableStats {
  readonly partition: number;
  readonly table: number;
  readonly perSecond: number;
  /** p50 (`medianMs`) and p99 (`slowMs`) latency at the node; infinite beyond the last histogram bucket. */
  readonly medianMs: number;
  readonly slowMs: number;
  /** Counts of rejections (such as a duplicate key), retryable errors, and unknown outcomes. */
  readonly refused: number;
  readonly again: number;
  readonly unknown: number;
}

export interface RecentTallies {
  take(tallies: readonly TableTally[], atMs: number, intervalMs: number): void;
  tables(): readonly RecentTableStats[];
}

const spanMs = 60_000;
const bucketCount = 6;

interface Sum {
  readonly partition: number;
  readonly table: number;
  readonly ended: number[];
  readonly byTime: number[];
}

export function createRecentTallies(): RecentTallies {
  const buckets = new Map<number, Map<string, Sum>>();
  let [eachMs, newestMs] = [0, 0];

  function sumIn(sums: Map<string, Sum>, { partition, table }: Pick<Sum, "partition" | "table">): Sum {
    const key = `${partition} ${table}`;
    let sum = sums.get(key);
    if (sum === undefined) {
      sum = { partition, table, ended: [0, 0, 0, 0], byTime: serviceBoundsMs.map(() => 0).concat(0) };
      sums.set(key, sum);
    }
    return sum;
  }

  return {
    take(tallies, atMs, intervalMs) {
      eachMs = Math.max(intervalMs, spanMs / bucketCount);
      // The interval ends at `atMs`.
      const at = Math.ceil(atMs / eachMs) - 1;
      newestMs = Math.max(newestMs, atMs);
      const sums = buckets.get(at) ?? new Map<string, Sum>();
      buckets.set(at, sums);
      for (const tally of tallies) add(sumIn(sums, tally), tally);
      const newest = Math.max(...buckets.keys());
      for (const old of buckets.keys()) if (old <= newest - bucketCount) buckets.delete(old);
    },
    tables() {
      const all = new Map<string, Sum>();
      for (const sums of buckets.values()) for (const sum of sums.values()) add(sumIn(all, sum), sum);
      const seconds = Math.max(1, newestMs - Math.min(...buckets.keys()) * eachMs) / 1000;
      return [...all.values()].map(({ partition, table, ended, byTime }) => {
        const [done = 0, refused = 0, again = 0, unknown = 0] = ended;
        return {
          partition,
          table,
          perSecond: (done + refused + unknown) / seconds,
          medianMs: timeAt(byTime, 0.5),
          slowMs: timeAt(byTime, 0.99),
          refused,
          again,
          unknown,
        };
      });
    },
  };
}

function add({ ended, byTime }: Sum, more: Pick<TableTally, "ended" | "byTime">): void {
  more.ended.forEach((count, at) => {
    ended[at] = (ended[at] ?? 0) + count;
  });
  more.byTime.forEach((count, at) => {
    byTime[at] = (byTime[at] ?? 0) + count;
  });
}

/** Upper bound of the histogram bucket that contains the quantile `share`. */
function timeAt(byTime: readonly number[], share: number): number {
  const all = byTime.reduce((sum, count) => sum + count, 0);
  let seen = 0;
  const at = byTime.findIndex((count) => {
    seen += count;
    return seen >= share * all && seen > 0;
  });
  return at < 0 ? 0 : (serviceBoundsMs[at] ?? Number.POSITIVE_INFINITY);
}
