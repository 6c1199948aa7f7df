// Messages between forecasters, planners and routers: heartbeats, forecasts and queries.

import type { FragmentId } from "../../base/names/subjects.js";
import type { SeriesRecord } from "../../prediction/forecast/accuracy.js";
import type { DayAhead } from "../../prediction/forecast/day-ahead.js";
import type { HorizonName } from "../../prediction/forecast/horizons.js";
import type { TotalHistory } from "../../prediction/forecast/total-history.js";
import type { LoadCurves } from "../../prediction/load/curves.js";

/** The forecast of one series and horizon, published after each slot. */
export interface SeriesNews {
  readonly fragment: FragmentId;
  readonly table: number;
  readonly group: string;
  /** Index into `horizonNames`. */
  readonly horizon: number;
  /** The last slot observed: the first step is the one after it. */
  readonly origin: number;
  /** Forecast queries per second, laid out as [step × quantile]. */
  readonly steps: Float32Array;
  /** Quantiles of the peak over all steps. */
  readonly max: Float32Array;
  /** The last observed values, the newest last; NaN = a gap. */
  readonly recent: Float32Array;
  /** The rank of the newest value within its forecasts (`cellsOf`), or the whole ring buffer of ranks. */
  readonly ranks: Uint8Array;
  /** The weight of each point model, in the order of the message's `models`. */
  readonly weights: readonly number[];
  readonly record: RecordNews;
  /** The load profiles that declare demand for this series, and the trust in each, from 0 to 1. */
  readonly profiles: readonly { readonly name: string; readonly trust: number }[];
  /** Sent with some forecasts of the long horizon. Ignored by earlier versions. */
  readonly dayAhead?: DayAhead | undefined;
}

export type RecordNews = Omit<SeriesRecord, "duplicate">;

/** Total load and node count over the last day. */
export interface DayNews {
  readonly slotMs: number;
  readonly first: number;
  /** Queries per second; NaN for slots without samples. */
  readonly loads: Float32Array;
  /** The node count, averaged over each slot. */
  readonly nodes: Float32Array;
}

/** A forecaster's health, included in replies to forecast queries. */
export interface ForecasterState {
  readonly id: string;
  readonly incarnation: string;
  readonly series: number;
  /** Histories (one per series and horizon) that are still being rebuilt. */
  readonly rebuilding: number;
  /** The number of series queued for model fitting, the longest wait, and the number of failed fits. */
  readonly fitsWaiting: number;
  readonly fitWaitMs: number;
  readonly fitsFailed: number;
  /** Messages of the load stream that were invalid, duplicated or unusable. */
  readonly foreign: number;
  readonly duplicates: number;
  readonly strays: number;
  /** The age of the load history, if it is stale. */
  readonly staleMs?: number | undefined;
}

/** The status of a forecaster that has nothing to report. */
export function quietForecaster(id: string, incarnation = ""): ForecasterState {
  const nothing = { rebuilding: 0, fitsWaiting: 0, fitWaitMs: 0, fitsFailed: 0, foreign: 0, duplicates: 0, strays: 0 };
  return { id, incarnation, series: 0, ...nothing };
}

export interface ForecastNews {
  readonly forecaster: ForecasterState;
  readonly slotMs: readonly number[];
  readonly models: readonly string[];
  readonly series: readonly SeriesNews[];
  readonly totalHistory?: TotalHistory | undefined;
  readonly day?: DayNews | undefined;
  /** The history of the forecaster's series, sent occasionally. Ignored by earlier versions. */
  readonly curves?: LoadCurves | undefined;
}

export interface ForecasterAlive {
  readonly id: string;
  readonly incarnation: string;
  /** Graceful shutdown: other forecasters take over the series immediately. */
  readonly leaving: boolean;
}

export interface ForecastQuery {
  readonly table: string;
  readonly fragments: readonly FragmentId[];
  readonly group: string | undefined;
  readonly horizon: HorizonName;
  readonly skip: number;
}
