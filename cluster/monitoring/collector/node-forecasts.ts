// Forecasts each node's load by summing joint sample paths of the fragments it leads, and reports forecast accuracy.
// - Summation yields after every few series, so that it does not block the event loop.
// - Nothing is computed without viewers.

import { setImmediate as turn } from "node:timers/promises";
import { type CachedForecast, createForecastCache, pathsOf } from "../../../actors/forecaster/forecast-cache.js";
import type { DayNews, ForecasterState, ForecastNews, RecordNews } from "../../../src/api/protocol/forecast.js";
import { limits } from "../../../src/base/config/limits.js";
import { type FragmentId, type NodeId, partitionOfFragment } from "../../../src/base/names/subjects.js";
import { type HorizonName, horizonNames, horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import {
  addPaths,
  emptySum,
  exceedance,
  maxQuantiles,
  type PathSum,
  sumQuantiles,
} from "../../../src/prediction/forecast/paths.js";
import {
  highIndex,
  lowIndex,
  medianIndex,
  quantileCount,
  quantileLevels,
} from "../../../src/prediction/forecast/quantiles.js";
import { collectorTuning } from "../tuning.js";

/** Median and 90 % interval of each step, and quantiles of the peak. */
export interface Band {
  readonly atMs: number;
  readonly stepMs: number;
  readonly low: readonly number[];
  readonly middle: readonly number[];
  readonly high: readonly number[];
  readonly peakMiddle: number;
  readonly peakHigh: number;
  /** Probability that load exceeds capacity in any forecast step; undefined if the capacity is unknown. */
  readonly risk: number | undefined;
}

export interface TableRecord {
  readonly table: number;
  readonly partition: number;
  readonly horizon: HorizonName;
  readonly series: number;
  readonly matured: number;
  /** Share of values at or below each of `quantileLevels`; NaN if no forecast has been evaluated. */
  readonly coverage: readonly number[];
  readonly pinball: number;
  readonly naivePinball: number;
  readonly drifting: number;
}

export interface Drawn {
  readonly nodes: ReadonlyMap<NodeId, Band>;
  /** Forecast of the total load; undefined if there are no forecasts yet. */
  readonly all: Band | undefined;
}

export interface NodeForecasts {
  take(news: ForecastNews, nowMs: number): void;
  /** Incremented by each forecast update. */
  version(): number;
  /** `led` lists the fragments for which each node is the primary. */
  draw(
    horizon: HorizonName,
    led: ReadonlyMap<NodeId, readonly FragmentId[]>,
    capacity: (node: NodeId) => number | undefined,
  ): Promise<Drawn>;
  /** Total load of the last day; undefined until a forecaster publishes it. */
  day(): DayNews | undefined;
  /** Upper bound on each fragment's peak in about the next 15 minutes: the sum of its groups' upper quantiles. */
  peaks(): ReadonlyMap<FragmentId, number>;
  series(fragment: FragmentId, horizon: HorizonName): readonly CachedForecast[];
  slotMs(horizon: HorizonName): number;
  records(): readonly TableRecord[];
  forecasters(nowMs: number): readonly ForecasterState[];
}

const drawnPerTurn = 12;

export function createNodeForecasts(): NodeForecasts {
  const forecastCache = createForecastCache(limits.forecastsKnown);
  const slotMs: number[] = horizonNames.map(() => 0);
  let day: DayNews | undefined;
  let version = 0;

  function all(horizon: number): CachedForecast[] {
    return forecastCache.of(forecastCache.fragments(), horizon);
  }

  return {
    take(news, nowMs) {
      forecastCache.post(news, nowMs);
      news.slotMs.forEach((ms, at) => {
        slotMs[at] = ms;
      });
      forecastCache.sweep(nowMs, collectorTuning.staleSlots * Math.max(...slotMs));
      day = news.day ?? day;
      if (news.series.length > 0) version++;
    },
    version: () => version,
    async draw(horizon, led, capacity) {
      const bands = new Map<NodeId, Band>();
      const index = horizonNames.indexOf(horizon);
      const all = emptySum(horizonSteps);
      const stepMs = slotMs[index] ?? 0;
      let [drawn, newest, carried] = [0, 0, 0];
      for (const [node, fragments] of led) {
        const posted = forecastCache.of(fragments, index);
        if (posted.length === 0) continue;
        const sum = emptySum(horizonSteps);
        for (const one of posted) {
          const paths = pathsOf(one);
          addPaths(sum, paths);
          addPaths(all, paths);
          if (++drawn % drawnPerTurn === 0) await turn();
        }
        const origin = Math.max(...posted.map(({ news }) => news.origin));
        newest = Math.max(newest, origin);
        carried += capacity(node) ?? Number.NaN;
        bands.set(node, bandOf(sum, (origin + 1) * stepMs, stepMs, capacity(node)));
      }
      const limit = Number.isNaN(carried) ? undefined : carried;
      return { nodes: bands, all: drawn === 0 ? undefined : bandOf(all, (newest + 1) * stepMs, stepMs, limit) };
    },
    day: () => day,
    peaks() {
      const peaks = new Map<FragmentId, number>();
      for (const { news } of all(0))
        peaks.set(news.fragment, (peaks.get(news.fragment) ?? 0) + (news.max[highIndex] ?? 0));
      return peaks;
    },
    series: (fragment, horizon) => forecastCache.of([fragment], horizonNames.indexOf(horizon)),
    slotMs: (horizon) => slotMs[horizonNames.indexOf(horizon)] ?? 0,
    records() {
      return horizonNames.flatMap((horizon, index) => {
        const tables = new Map<string, RecordNews[]>();
        for (const { news } of all(index)) {
          const key = `${partitionOfFragment(news.fragment)} ${news.table}`;
          const records = tables.get(key);
          if (records === undefined) tables.set(key, [news.record]);
          else records.push(news.record);
        }
        return [...tables].map(([key, records]) => {
          const [partition = 0, table = 0] = key.split(" ").map(Number);
          return { partition, table, horizon, ...summary(records) };
        });
      });
    },
    forecasters: (nowMs) => forecastCache.forecasters(nowMs),
  };
}

function bandOf(sum: PathSum, atMs: number, stepMs: number, capacity: number | undefined): Band {
  const rows = sumQuantiles(sum);
  const max = maxQuantiles(sum);
  const column = (q: number): number[] =>
    Array.from({ length: rows.length / quantileCount }, (_, step) => rows[step * quantileCount + q] ?? 0);
  return {
    atMs,
    stepMs,
    low: column(lowIndex),
    middle: column(medianIndex),
    high: column(highIndex),
    peakMiddle: max[medianIndex] ?? 0,
    peakHigh: max[highIndex] ?? 0,
    risk: capacity === undefined ? undefined : exceedance(sum, capacity).any,
  };
}

/** Averages over series, weighted by their number of evaluated forecasts. */
function summary(records: readonly RecordNews[]): Omit<TableRecord, "table" | "partition" | "horizon"> {
  const ripe = records.filter(({ matured }) => matured > 0);
  const matured = ripe.reduce((sum, record) => sum + record.matured, 0);
  const mean = (of: (record: RecordNews) => number): number => {
    const known = ripe.filter((record) => !Number.isNaN(of(record)));
    const mass = known.reduce((sum, record) => sum + record.matured, 0);
    return mass === 0 ? Number.NaN : known.reduce((sum, record) => sum + of(record) * record.matured, 0) / mass;
  };
  return {
    series: records.length,
    matured,
    coverage: quantileLevels.map((_, q) => mean(({ coverage }) => coverage[q] ?? Number.NaN)),
    pinball: mean(({ pinball }) => pinball),
    naivePinball: mean(({ naivePinball }) => naivePinball),
    drifting: records.filter(({ isDrifting }) => isDrifting).length,
  };
}
