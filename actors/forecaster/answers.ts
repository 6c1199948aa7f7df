// Answers forecast queries with the forecasts of the requested fragments and their total, which is estimated from
// jointly sampled load trajectories. Large totals are computed a few series per step.
// - Pending queries are bounded; further ones are rejected with OVERLOADED.

import type { ForecastQuery, RecordNews } from "../../src/api/protocol/forecast.js";
import { decodeForecastQuery } from "../../src/api/protocol/forecast-codec.js";
import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, Request } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { horizonNames } from "../../src/prediction/forecast/horizons.js";
import { addPaths, emptySum, maxQuantiles, type PathSum, sumQuantiles } from "../../src/prediction/forecast/paths.js";
import { courseOf, peakTenantOf } from "../../src/prediction/forecast/peak-tenant.js";
import { quantileCount, quantileLevels } from "../../src/prediction/forecast/quantiles.js";
import { isTenantGroup } from "../../src/prediction/load/tenant-group.js";
import { type CachedForecast, pathsOf } from "./forecast-cache.js";
import type { ForecasterState } from "./state.js";
import { turnTuning } from "./tuning.js";

export const sumTimer = "sums";

/** A query whose total is being computed. */
export interface SumJob {
  readonly query: ForecastQuery;
  readonly from: Request["from"];
  readonly all: readonly CachedForecast[];
  readonly largest: readonly CachedForecast[];
  readonly sum: PathSum;
  next: number;
}

export function onForecastRequest(state: ForecasterState, jobs: SumJob[], { body, from }: Request): Effects {
  const query = decodeForecastQuery(body);
  if (!query.ok)
    return [rejected("forecast query", query.fault.message), { kind: "reply", to: from, body: { fault: query.fault } }];
  if (jobs.length >= limits.forecastAnswers) {
    const why = fault("OVERLOADED", "too many concurrent forecast requests; try again", { retryAfterMs: 200 });
    return [{ kind: "reply", to: from, body: { fault: why } }];
  }
  const { fragments, group, horizon } = query.value;
  const all = state.forecastCache
    .of(fragments, horizonNames.indexOf(horizon))
    .filter(({ news }) => group === undefined || news.group === group);
  const largest = [...all].sort((a, b) => sizeOf(b) - sizeOf(a)).slice(0, limits.forecastSumSeries);
  const steps = state.horizons.find(({ name }) => name === horizon)?.steps ?? 1;
  jobs.push({ query: query.value, from, all, largest, sum: emptySum(steps), next: 0 });
  return jobs.length === 1 ? [{ kind: "wake", name: sumTimer, afterMs: 0 }] : none;
}

function sizeOf({ news }: CachedForecast): number {
  return news.max[quantileCount - 1] ?? 0;
}

export function drawSums(state: ForecasterState, jobs: SumJob[], context: Context): Effects {
  const [job] = jobs;
  if (job === undefined) return none;
  const effects: Effect[] = [];
  for (let drawn = 0; drawn < turnTuning.drawings && job.next < job.largest.length; drawn++) {
    const posted = job.largest[job.next++];
    if (posted !== undefined) addPaths(job.sum, pathsOf(posted));
  }
  if (job.next >= job.largest.length) {
    jobs.shift();
    effects.push({ kind: "reply", to: job.from, body: answerOf(state, job, context) });
  }
  return jobs.length === 0 ? effects : [...effects, { kind: "wake", name: sumTimer, afterMs: 1 }];
}

function answerOf(state: ForecasterState, { query, all, largest, sum }: SumJob, context: Context): object {
  const slotMs = state.horizons.find(({ name }) => name === query.horizon)?.slotMs ?? 0;
  const page = all.slice(query.skip, query.skip + limits.forecastPage);
  const peakTenant = query.group === undefined ? peakTenantOf(all.map(({ news }) => courseOf(news))) : undefined;
  return {
    table: query.table,
    horizon: query.horizon,
    stepMs: slotMs,
    levels: quantileLevels,
    total: {
      series: all.length,
      summed: largest.length,
      atMs: (Math.max(0, ...all.map(({ news }) => news.origin)) + 1) * slotMs,
      steps: rowsOf(sumQuantiles(sum)),
      max: Array.from(maxQuantiles(sum)),
      recent: totalOf(all),
      record: recordOf(all.map(({ news }) => news.record)),
    },
    ...(peakTenant !== undefined && { peakTenant }),
    series: page.map((posted) => seriesOf(posted, slotMs)),
    next: query.skip + page.length < all.length ? query.skip + page.length : null,
    forecasters: state.forecastCache.forecasters(context.nowMs),
  };
}

function seriesOf({ news, models }: CachedForecast, slotMs: number): object {
  return {
    fragment: news.fragment,
    group: news.group,
    /** Start time of the first step. */
    atMs: (news.origin + 1) * slotMs,
    steps: rowsOf(news.steps),
    max: Array.from(news.max),
    recent: Array.from(news.recent, orNull),
    models: Object.fromEntries(models.map((model, index) => [model, news.weights[index] ?? 0])),
    record: recordOf([news.record]),
    profiles: news.profiles,
  };
}

function rowsOf(rows: ArrayLike<number>): number[][] {
  return Array.from({ length: rows.length / quantileCount }, (_, step) =>
    Array.from({ length: quantileCount }, (_, q) => rows[step * quantileCount + q] ?? 0),
  );
}

/** Recent values summed over all series; null at a gap. Without a value, a tenant's load is in its group's series. */
function totalOf(all: readonly CachedForecast[]): (number | null)[] {
  const newest = Math.max(0, ...all.map(({ news }) => news.origin));
  const [first] = all;
  if (first === undefined) return [];
  return Array.from(first.news.recent, (_, at) => {
    let sum: number | undefined;
    for (const { news } of all) {
      const value = news.recent[at + newest - news.origin] ?? Number.NaN;
      if (!(Number.isNaN(value) && isTenantGroup(news.group))) sum = (sum ?? 0) + value;
    }
    return orNull(sum ?? Number.NaN);
  });
}

/** Combines accuracy records, weighted by their number of scored forecasts. */
function recordOf(records: readonly RecordNews[]): object {
  const matured = records.reduce((sum, record) => sum + record.matured, 0);
  const mean = (of: (record: RecordNews) => number): number | null => {
    const known = records.filter((record) => record.matured > 0 && !Number.isNaN(of(record)));
    const mass = known.reduce((sum, record) => sum + record.matured, 0);
    return mass === 0 ? null : known.reduce((sum, record) => sum + of(record) * record.matured, 0) / mass;
  };
  const total = (of: (record: RecordNews) => number): number => records.reduce((sum, record) => sum + of(record), 0);
  return {
    matured,
    coverage: quantileLevels.map((_, q) => mean(({ coverage }) => coverage[q] ?? Number.NaN)),
    maxCoverage: quantileLevels.map((_, q) => mean(({ maxCoverage }) => maxCoverage[q] ?? Number.NaN)),
    pinball: mean(({ pinball }) => pinball),
    naivePinball: mean(({ naivePinball }) => naivePinball),
    drifting: records.filter(({ isDrifting }) => isDrifting).length,
    observed: total(({ observed }) => observed),
    missing: total(({ missing }) => missing),
    late: total(({ late }) => late),
  };
}

function orNull(value: number): number | null {
  return Number.isNaN(value) ? null : value;
}
