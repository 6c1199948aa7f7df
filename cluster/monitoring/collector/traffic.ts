// Aggregates load samples into cumulative counters, rates of the last interval, and an hour of history per node.
// - Duplicate samples are counted once.
// - Memory is bounded: an hour of buckets per node, and only recently queried fragments.

import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { NodeLoad, Sample } from "../../../src/prediction/load/sample.js";
import { endings, serviceBoundsMs, type TableTally } from "../../../src/prediction/load/tally.js";
import { collectorTuning } from "../tuning.js";
import { createRecentTallies, type RecentTableStats } from "./recent-tallies.js";

/** Counters since the monitor started, for one table and operation kind. */
export interface TableCount {
  readonly partition: number;
  readonly table: number;
  readonly kind: number;
  readonly ended: number[];
  serviceMs: number;
  readonly byTime: number[];
}

/** Counters since the monitor started, for one node. */
export interface NodeCount {
  operations: number;
  overloaded: number;
  lostSamples: number;
  cpuMs: number;
  readBytes: number;
  writtenBytes: number;
}

export interface NodeNow {
  readonly atMs: number;
  readonly intervalMs: number;
  readonly perSecond: number;
  /** Fraction of one core. */
  readonly cpuShare: number;
  readonly load: NodeLoad;
}

/** Mean over one bucket of the history. */
export interface PastPoint {
  readonly atMs: number;
  readonly perSecond: number;
  readonly cpuShare: number;
}

export interface Traffic {
  /** Returns false for a duplicate. */
  take(sample: Sample): boolean;
  tables(): Iterable<TableCount>;
  /** Throughput, latency and errors of each table over the last minute. */
  recent(): readonly RecentTableStats[];
  nodes(): ReadonlyMap<NodeId, NodeCount>;
  now(): ReadonlyMap<NodeId, NodeNow>;
  /** Operations per second of the last interval, over all nodes. */
  rates(): ReadonlyMap<FragmentId, number>;
  /** Work units per second by fragment in the last interval. On nodes of release 0.2, each operation is one unit. */
  fragmentWork(): ReadonlyMap<FragmentId, number>;
  groupWork(): ReadonlyMap<string, number>;
  past(node: NodeId): readonly PastPoint[];
}

const hourMs = 3_600_000;
const minBucketMs = 5_000;
const keysKept = 64;

interface Bucket {
  readonly atMs: number;
  samples: number;
  perSecond: number;
  cpuShare: number;
}

interface NodeHistory {
  incarnation: string;
  readonly seen: Set<string>;
  interval: number;
  rates: Map<FragmentId, number>;
  fragmentWork: Map<FragmentId, number>;
  groupWork: Map<string, number>;
  now: NodeNow | undefined;
  readonly count: NodeCount;
  readonly past: Bucket[];
}

export function createTraffic(): Traffic {
  const recent = createRecentTallies();
  const histories = new Map<NodeId, NodeHistory>();
  const tables = new Map<string, TableCount>();
  let newestMs = 0;

  function historyOf({ node, incarnation }: Sample): NodeHistory {
    let history = histories.get(node);
    if (history === undefined) {
      const count = { operations: 0, overloaded: 0, lostSamples: 0, cpuMs: 0, readBytes: 0, writtenBytes: 0 };
      history = {
        incarnation,
        seen: new Set(),
        interval: 0,
        rates: new Map(),
        fragmentWork: new Map(),
        groupWork: new Map(),
        now: undefined,
        count,
        past: [],
      };
      histories.set(node, history);
    }
    if (history.incarnation !== incarnation) {
      history.incarnation = incarnation;
      history.seen.clear();
    }
    return history;
  }

  function tally(line: TableTally): void {
    const key = `${line.partition} ${line.table} ${line.kind}`;
    let count = tables.get(key);
    if (count === undefined) {
      const { partition, table, kind } = line;
      const byTime = new Array<number>(serviceBoundsMs.length + 1).fill(0);
      count = { partition, table, kind, ended: endings.map(() => 0), serviceMs: 0, byTime };
      tables.set(key, count);
    }
    addAll(count.ended, line.ended);
    addAll(count.byTime, line.byTime);
    count.serviceMs += line.serviceMs;
  }

  function countOps(history: NodeHistory, { cells, spanMs }: Sample): void {
    for (const { fragment, group, ops, work } of cells) {
      const operations = ops.reduce((sum, { count }) => sum + count, 0);
      history.count.operations += operations;
      const rate = (operations * 1000) / Math.max(1, spanMs);
      history.rates.set(fragment, (history.rates.get(fragment) ?? 0) + rate);
      const workRate = ((work ?? operations) * 1000) / Math.max(1, spanMs);
      history.fragmentWork.set(fragment, (history.fragmentWork.get(fragment) ?? 0) + workRate);
      history.groupWork.set(group, (history.groupWork.get(group) ?? 0) + workRate);
    }
  }

  function countNode(history: NodeHistory, { load }: Sample): void {
    const { count } = history;
    count.overloaded += load.refused;
    count.lostSamples += load.lostSamples;
    count.cpuMs += load.threadCpuMs;
    count.readBytes += load.readBytes;
    count.writtenBytes += load.writtenBytes;
  }

  function currentRates<K>(ratesOf: (history: NodeHistory) => ReadonlyMap<K, number>): Map<K, number> {
    const all = new Map<K, number>();
    for (const history of histories.values()) {
      const { now } = history;
      if (now === undefined || newestMs - now.atMs > collectorTuning.silentIntervals * now.intervalMs) continue;
      for (const [key, rate] of ratesOf(history)) all.set(key, (all.get(key) ?? 0) + rate);
    }
    return all;
  }

  return {
    take(sample) {
      const history = historyOf(sample);
      const key = `${sample.interval} ${sample.part}`;
      if (history.seen.has(key)) return false;
      history.seen.add(key);
      if (history.seen.size > keysKept) history.seen.delete(history.seen.values().next().value ?? "");
      if (sample.interval > history.interval) {
        history.interval = sample.interval;
        history.rates = new Map();
        history.fragmentWork = new Map();
        history.groupWork = new Map();
      }
      // A late sample updates the counters but not the current rates.
      const isNow = sample.interval === history.interval;
      const into: NodeHistory = isNow
        ? history
        : { ...history, rates: new Map(), fragmentWork: new Map(), groupWork: new Map() };
      countOps(into, sample);
      for (const line of sample.tallies ?? []) tally(line);
      recent.take(sample.tallies ?? [], (sample.interval + 1) * sample.intervalMs, sample.intervalMs);
      if (sample.part === 0) countNode(history, sample);
      if (isNow) {
        const perSecond = sumOf(history.rates.values());
        const cpuShare = sample.spanMs > 0 ? sample.load.threadCpuMs / sample.spanMs : 0;
        const atMs = (sample.interval + 1) * sample.intervalMs;
        history.now = { atMs, intervalMs: sample.intervalMs, perSecond, cpuShare, load: sample.load };
        newestMs = Math.max(newestMs, atMs);
        if (sample.part === sample.parts - 1) remember(history, history.now);
      }
      return true;
    },
    tables: () => tables.values(),
    recent: () => recent.tables(),
    nodes: () => new Map([...histories].map(([node, { count }]) => [node, count])),
    now: () =>
      new Map(
        [...histories].flatMap(([node, { now }]) =>
          now !== undefined && newestMs - now.atMs <= collectorTuning.silentIntervals * now.intervalMs
            ? [[node, now] as const]
            : [],
        ),
      ),
    rates: () => currentRates(({ rates }) => rates),
    fragmentWork: () => currentRates(({ fragmentWork }) => fragmentWork),
    groupWork: () => currentRates(({ groupWork }) => groupWork),
    past: (node) =>
      (histories.get(node)?.past ?? []).map(({ atMs, samples, perSecond, cpuShare }) => ({
        atMs,
        perSecond: perSecond / samples,
        cpuShare: cpuShare / samples,
      })),
  };
}

function remember({ past }: NodeHistory, { atMs, intervalMs, perSecond, cpuShare }: NodeNow): void {
  const bucketMs = Math.max(minBucketMs, intervalMs);
  const begunMs = Math.floor(atMs / bucketMs) * bucketMs;
  const last = past.at(-1);
  if (last === undefined || last.atMs < begunMs) past.push({ atMs: begunMs, samples: 1, perSecond, cpuShare });
  else {
    last.samples++;
    last.perSecond += perSecond;
    last.cpuShare += cpuShare;
  }
  while ((past[0]?.atMs ?? atMs) < atMs - hourMs) past.shift();
}

function addAll(into: number[], more: readonly number[]): void {
  more.forEach((amount, at) => {
    into[at] = (into[at] ?? 0) + amount;
  });
}

function sumOf(values: Iterable<number>): number {
  let sum = 0;
  for (const value of values) sum += value;
  return sum;
}
