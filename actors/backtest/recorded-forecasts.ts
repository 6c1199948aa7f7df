// Precomputes forecasts for every slot of a trace, with the production forecaster or with an oracle.
// - Except for the oracle's, a forecast from slot s uses nothing after s.
// - One forecast serves all parts of a series, scaled by their shares.
// - Forecasts do not depend on the policy, so they are computed once, in shared memory.

import type { RecordNews } from "../../src/api/protocol/forecast.js";
import { CalendarIndex } from "../../src/prediction/forecast/calendar.js";
import { medianIndex, quantileCount, quantileLevels } from "../../src/prediction/forecast/quantiles.js";
import { cellsOf, createRanks, noteActual, noteForecast } from "../../src/prediction/forecast/ranks.js";
import { fitSeries } from "../../src/prediction/forecast/rebuild.js";
import {
  createSeries,
  forecast,
  isRefitDue,
  observe,
  record,
  type SeriesRecord,
} from "../../src/prediction/forecast/series.js";
import { SpecialDays } from "../../src/prediction/forecast/special-days.js";
import type { Series } from "./demand.js";

export const forecastSteps = 12;
const width = forecastSteps * quantileCount;

/** Forecasts of one series, by origin (the last observed slot). */
export interface RecordedForecasts {
  /** The forecast made at `origin`, laid out as [step × quantile], in the unit of the series. */
  rows(origin: number): Float32Array;
  record(origin: number): RecordNews;
  /** Whether the forecast covers a special day that has no earlier one of its kind. */
  isGuess?(origin: number): boolean;
  /** The quantile ranks of the value observed at `origin` within the earlier forecasts; see `cellsOf`. */
  ranks(origin: number): Uint8Array;
}

/** Forecasts in columnar form, by slot. */
export interface ForecastColumns {
  /** Recorded forecasts, laid out as [slot × step × quantile]. */
  readonly rows: Float32Array;
  /** Quantile ranks of the actual values, laid out as [slot × step]. */
  readonly ranks: Uint8Array;
  /**
   * Accuracy for each slot: forecasts evaluated, pinball loss, naive pinball loss, 1 while drifting, 1 for a guess,
   * and the coverage of each quantile.
   */
  readonly records: Float64Array;
}

const recordWidth = 5 + quantileCount;

export function forecastColumns(slots: number): ForecastColumns {
  return {
    rows: new Float32Array(new SharedArrayBuffer(4 * slots * width)),
    ranks: new Uint8Array(new SharedArrayBuffer(slots * forecastSteps)),
    records: new Float64Array(new SharedArrayBuffer(8 * slots * recordWidth)),
  };
}

/** Runs the forecaster over a series; NaN is a gap. `onProgress` receives the number of completed slots. */
export function recordForecasts(
  { values, dated }: Pick<Series, "values" | "dated">,
  intervalMs: number,
  onProgress: (slot: number) => void = () => undefined,
  into: ForecastColumns = forecastColumns(values.length),
): RecordedForecasts {
  const series = createSeries({ intervalMs, horizonSteps: forecastSteps });
  const special =
    dated &&
    new SpecialDays({ calendar: new CalendarIndex(dated.calendar), startMs: dated.startMs, slotMs: intervalMs });
  const ring = createRanks(forecastSteps);
  for (let slot = 0; slot < values.length; slot++) {
    const value = values[slot] ?? Number.NaN;
    observe(series, slot, special?.take(series.history, slot, value) ?? value);
    noteActual(ring, slot, value);
    if (isRefitDue(series)) fitSeries(series);
    const predicted = forecast(series);
    const isGuess = special?.correct(series.history, predicted) ?? false;
    if (predicted.origin === slot) noteForecast(ring, slot, predicted.steps);
    into.rows.set(predicted.steps, slot * width);
    into.ranks.set(cellsOf(ring, slot), slot * forecastSteps);
    writeRecord(record(series), isGuess, into.records, slot * recordWidth);
    onProgress(slot + 1);
  }
  return recordedForecastsOf(into);
}

function writeRecord(
  { matured, pinball, naivePinball, isDrifting, coverage }: SeriesRecord,
  isGuess: boolean,
  into: Float64Array,
  at: number,
): void {
  into.set([matured, pinball, naivePinball, isDrifting ? 1 : 0, isGuess ? 1 : 0, ...coverage], at);
}

export function recordedForecastsOf({ rows, ranks, records }: ForecastColumns): RecordedForecasts {
  return {
    rows: (origin) => rows.subarray(origin * width, (origin + 1) * width),
    ranks: (origin) => ranks.subarray(origin * forecastSteps, (origin + 1) * forecastSteps),
    isGuess: (origin) => records[origin * recordWidth + 4] === 1,
    record(origin) {
      if (origin < 0 || (origin + 1) * recordWidth > records.length) return unknown;
      const [matured = 0, pinball = 0, naivePinball = 0, drifting = 0, _guess, ...coverage] = records.subarray(
        origin * recordWidth,
        (origin + 1) * recordWidth,
      );
      return { ...unknown, matured, pinball, naivePinball, isDrifting: drifting === 1, coverage };
    },
  };
}

/** Oracle forecasts: every quantile is the step's true peak load, interpolated linearly between slot midpoints. */
export function oracleForecasts({ values }: Pick<Series, "values">): RecordedForecasts {
  const at = (slot: number): number => values[Math.min(values.length - 1, Math.max(0, slot))] ?? 0;
  const none = new Uint8Array(forecastSteps);
  return {
    rows(origin) {
      const row = new Float32Array(width);
      for (let step = 0; step < forecastSteps; step++) {
        const slot = origin + 1 + step;
        const highest = Math.max(at(slot), (at(slot - 1) + at(slot)) / 2, (at(slot) + at(slot + 1)) / 2);
        row.fill(highest, step * quantileCount, (step + 1) * quantileCount);
      }
      return row;
    },
    ranks: () => none,
    record: () => flawless,
  };
}

const counts = { observed: 0, missing: 0, late: 0 };
const unknown: RecordNews = {
  ...counts,
  matured: 0,
  coverage: quantileLevels.map(() => Number.NaN),
  maxCoverage: quantileLevels.map(() => Number.NaN),
  pinball: 0,
  naivePinball: 0,
  isDrifting: false,
};
const flawless: RecordNews = {
  ...unknown,
  matured: 1e9,
  coverage: [...quantileLevels],
  maxCoverage: [...quantileLevels],
  naivePinball: 1,
};

/** Median and 90 % interval of the one-step forecast from `origin`. */
export function firstStepOf(
  recordedForecasts: RecordedForecasts,
  origin: number,
): { readonly low: number; readonly middle: number; readonly high: number } {
  const rows = recordedForecasts.rows(origin);
  return { low: rows[0] ?? 0, middle: rows[medianIndex] ?? 0, high: rows[quantileLevels.indexOf(0.95)] ?? 0 };
}
