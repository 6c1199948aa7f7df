// Request and reply types for forecasts and profiles.

export interface ForecastOptions {
  readonly table: string;
  readonly fragment?: number;
  /** A client group, or `tenant:NAME` for one of the largest tenants. */
  readonly group?: string;
  /** `short` (default): twelve steps of a minute; `long`: twelve of five minutes, at the default sample interval. */
  readonly horizon?: "short" | "long";
  readonly skip?: number;
  readonly deadlineMs?: number;
}

/** Accuracy of past forecasts. Values are null until a forecast has been evaluated. */
export interface ForecastAccuracy {
  /** Number of forecasts evaluated against the actual load. */
  readonly matured: number;
  /** Share of values at or below each quantile in `levels`; `maxCoverage` is the same for peaks. */
  readonly coverage: readonly (number | null)[];
  readonly maxCoverage: readonly (number | null)[];
  /** Mean pinball loss; `naivePinball` is that of the seasonal naive forecast. */
  readonly pinball: number | null;
  readonly naivePinball: number | null;
  /** Number of series whose recent coverage deviates significantly. */
  readonly drifting: number;
  readonly observed: number;
  readonly missing: number;
  readonly late: number;
}

interface ForecastQuantiles {
  /** Start of the first step, in milliseconds since 1970. */
  readonly atMs: number;
  /** Queries per second, by forecast step and quantile. */
  readonly steps: readonly (readonly number[])[];
  /** Quantiles of the peak, by level. */
  readonly max: readonly number[];
  /** Recent observations, oldest first; null where there is no sample. */
  readonly recent: readonly (number | null)[];
  readonly record: ForecastAccuracy;
}

export interface SeriesForecastInfo extends ForecastQuantiles {
  readonly fragment: number;
  readonly group: string;
  /** Weight of each model. */
  readonly models: Readonly<Record<string, number>>;
  readonly profiles: readonly { readonly name: string; readonly trust: number }[];
}

/** Demand that a client group declares in advance. */
export interface ProfileOptions {
  readonly name: string;
  /** A client group, `tenant:NAME`, or `*` for a `factor` that applies to all groups. */
  readonly group: string;
  readonly tables: readonly (string | { readonly table: string; readonly keys: readonly unknown[] })[];
  /** Five cron fields, or six with seconds first. */
  readonly schedule: string;
  /** Default `UTC`. */
  readonly timeZone?: string;
  /** How long each occurrence lasts, such as `30m`. */
  readonly duration: string;
  /** Queries per second by operation, all tables together. */
  readonly rates?: Readonly<Record<string, number>>;
  /** Instead of `rates`: a multiple of the group's usual load. */
  readonly factor?: number;
  readonly expires: string;
  readonly deadlineMs?: number;
}

/** A single event, such as a tenant's launch. It needs either `rate` or `factor`. */
export interface ExpectOptions {
  readonly tenant?: string;
  /** Instead of a tenant: a client group. Without either, `factor` applies to all load. */
  readonly group?: string;
  /** The tables that share the load equally. Default: all in which the tenant has rows. */
  readonly table?: string | readonly string[];
  /** The start: a date, a time such as `2027-03-01 09:00`, a delay such as `+5m`, or `now`. */
  readonly at: Date | string;
  /** The zone of a time without an offset. Default `UTC`. */
  readonly timeZone?: string;
  /** How long the event lasts, such as `2h`. */
  readonly for: string;
  /** Requests per second, in addition to the usual load. */
  readonly rate?: number;
  /** A multiple of the usual load. */
  readonly factor?: number;
  /** The share of writes in `rate`, from 0 (default) to 1. */
  readonly writes?: number;
  /** Replaces the event or profile of this name. By default, a name is generated. */
  readonly name?: string;
  /** Returns the answer without announcing anything. */
  readonly dryRun?: boolean;
  readonly deadlineMs?: number;
}

export type { ExpectedLoad, PreparationStep } from "../../actors/router/expected-load.js";
export type { ProfileLine as ProfileInfo } from "../../actors/router/profile-lines.js";
export type { QuotaConflict } from "../../actors/router/quota-conflicts.js";

export interface ForecasterInfo {
  readonly id: string;
  readonly series: number;
  readonly rebuilding: number;
  readonly fitsWaiting: number;
  readonly fitWaitMs: number;
  readonly fitsFailed: number;
  readonly foreign: number;
  readonly duplicates: number;
  readonly strays: number;
  /** The age of its load history, if that is stale. */
  readonly staleMs?: number | undefined;
}

export interface ForecastResult {
  readonly table: string;
  readonly horizon: "short" | "long";
  readonly stepMs: number;
  readonly levels: readonly number[];
  /** Sum of all series, using their recent correlation. */
  readonly total: ForecastQuantiles & { readonly series: number; readonly summed: number };
  /** The tenant behind the peak and its share of the load then, if one stands out. */
  readonly peakTenant?: { readonly tenant: string; readonly share: number };
  readonly series: readonly SeriesForecastInfo[];
  /** Pass as `skip` to get more series; null after the last page. */
  readonly next: number | null;
  readonly forecasters: readonly ForecasterInfo[];
}
