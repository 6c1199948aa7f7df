// Implements `foreshard forecast --trace FILE`, which runs the production forecaster on a recorded trace, from given
// origins or from its end. No data after an origin affects its forecast, not even the sampling interval.

import { writeFile } from "node:fs/promises";
import { performance } from "node:perf_hooks";
import { stringify } from "csv-stringify/sync";
import { FaultError } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";
import { highIndex, lowIndex, medianIndex, quantileLevels } from "../../src/prediction/forecast/quantiles.js";
import { intervalOf, replay } from "../../src/prediction/forecast/replay.js";
import { forecast, partNames, refit, type SeriesForecast, unpackSeries } from "../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import { maxHorizonSteps } from "../../src/prediction/forecast/shape.js";
import { listArgument } from "./arguments.js";
import { type CalendarFlags, calendarFor } from "./calendar-options.js";
import { UsageError } from "./failure.js";
import { type Origin, readOrigins } from "./origins-file.js";
import { writeJson, writeTable } from "./output.js";
import { startShare } from "./progress.js";
import { type RecordedSeries, readTraces, repeatsOf, seriesArgument } from "./trace-file.js";

export interface TraceOptions extends CalendarFlags {
  readonly trace?: string;
  readonly series?: string;
  readonly repeats?: string;
  readonly origins?: string;
  readonly horizon?: string;
  readonly out?: string;
  readonly maxOut?: string;
  readonly models?: string;
  readonly timing?: string;
  readonly json?: boolean;
}

const defaultHorizonSteps = 12;
/** Used if a series has only one sample before its first origin. */
const fallbackIntervalMs = 60_000;

/** The forecast made at one origin. */
interface RecordedForecast {
  readonly origin: Origin;
  readonly intervalMs: number;
  readonly said: SeriesForecast;
  /** Duration of a full refit and a forecast, if timing was requested. */
  readonly cost: { readonly refitMs: number; readonly forecastMs: number } | undefined;
}

interface Shape {
  readonly horizonSteps: number;
  readonly only: readonly string[] | undefined;
  readonly isTimed: boolean;
  readonly calendar: SpecialCalendar | undefined;
}

export async function forecastTrace(path: string, options: TraceOptions): Promise<void> {
  const { origins: originsPath, series, timing } = options;
  const shape = {
    horizonSteps: horizonOf(options.horizon),
    only: onlyOf(options.models),
    isTimed: timing !== undefined,
  };
  const given = originsPath === undefined ? undefined : await readOrigins(originsPath, path);
  const chosen = series === undefined ? given?.map((origin) => origin.series) : seriesArgument(series);
  const repeats = repeatsOf(options.repeats);
  const recorded = await readTraces([path], { ...repeats, ...(chosen === undefined ? {} : { series: chosen }) });
  const calendar = await calendarFor(options, recorded);
  const byName = new Map(recorded.map((one) => [one.name, one]));
  const asked = [...bySeries(given ?? recorded.map(endOf))];
  const progress = startShare(options.json !== true, "forecast");
  const recordedForecasts = asked.flatMap(([name, origins], at) => {
    const one = byName.get(name);
    const onProgress = (share: number): void => progress.update((at + share) / asked.length);
    return one === undefined ? [] : forecastSeries(one, origins, { ...shape, calendar }, onProgress);
  });
  progress.end();
  await writeFiles(recordedForecasts, options);
  if (options.out === undefined) await show(recordedForecasts, options.json === true);
}

/** Groups forecast origins by series, in time order. */
function bySeries(origins: readonly Origin[]): ReadonlyMap<string, readonly Origin[]> {
  const found = new Map<string, Origin[]>();
  for (const origin of [...origins].sort((one, other) => one.atMs - other.atMs)) {
    const own = found.get(origin.series) ?? [];
    if (own.length === 0) found.set(origin.series, own);
    own.push(origin);
  }
  return found;
}

function endOf({ name, path, samples }: RecordedSeries): Origin {
  return { trace: path, series: name, index: "0", atMs: samples.timesMs.at(-1) ?? 0 };
}

function forecastSeries(
  { samples }: RecordedSeries,
  origins: readonly Origin[],
  { horizonSteps, only, isTimed, calendar }: Shape,
  onProgress: (share: number) => void,
): readonly RecordedForecast[] {
  const [first] = origins;
  if (first === undefined) return [];
  if (first.atMs < (samples.timesMs[0] ?? 0))
    throw new FaultError(
      fault(
        "BAD_DOCUMENT",
        `origin ${first.index} of series ${JSON.stringify(first.series)} is before its first sample`,
      ),
    );
  const intervalMs = intervalOf(samples, first.atMs) ?? fallbackIntervalMs;
  const shape = { intervalMs, horizonSteps, calendar, ...(only === undefined ? {} : { only }) };
  const recordedForecasts: RecordedForecast[] = [];
  replay(
    samples,
    origins.map(({ atMs }) => atMs),
    shape,
    (at, said, state) => {
      const origin = origins[at];
      if (origin !== undefined)
        recordedForecasts.push({ origin, intervalMs, said, cost: isTimed ? timesOf(state) : undefined });
    },
    (rows) => onProgress(rows / samples.timesMs.length),
  );
  return recordedForecasts;
}

async function writeFiles(
  recordedForecasts: readonly RecordedForecast[],
  { out, maxOut, timing }: TraceOptions,
): Promise<void> {
  const write = async (
    path: string | undefined,
    heads: string,
    rows: (one: RecordedForecast) => (string | number)[][],
  ) => {
    if (path === undefined) return;
    const named = recordedForecasts.flatMap((one) =>
      rows(one).map((row) => [one.origin.trace, one.origin.series, one.origin.index, ...row]),
    );
    await writeFile(path, stringify([["trace", "series", "origin_index", ...heads.split(",")], ...named]));
  };
  await write(out, "step,quantile,value", ({ said }) =>
    Array.from(said.steps, (value, at) => [
      Math.floor(at / quantileLevels.length) + 1,
      quantileLevels[at % quantileLevels.length] ?? 0,
      rounded(value),
    ]),
  );
  await write(maxOut, "quantile,value", ({ said }) => quantileLevels.map((level, q) => [level, rounded(said.max[q])]));
  await write(timing, "ms,refit_ms,forecast_ms", ({ cost }) => {
    const { refitMs = 0, forecastMs = 0 } = cost ?? {};
    return [[refitMs + forecastMs, refitMs, forecastMs].map((ms) => Number(ms.toFixed(3)))];
  });
}

async function show(recordedForecasts: readonly RecordedForecast[], json: boolean): Promise<void> {
  const rows = recordedForecasts.map(({ origin, intervalMs, said }) => {
    const steps = Array.from({ length: said.steps.length / quantileLevels.length }, (_, step) =>
      quantileLevels.map((_level, q) => rounded(said.steps[step * quantileLevels.length + q])),
    );
    return { series: origin.series, atMs: origin.atMs, stepMs: intervalMs, steps };
  });
  if (json) return writeJson({ levels: quantileLevels, series: rows });
  await writeTable(
    ["SERIES", "UNTIL", "5 %", "50 %", "95 %"],
    rows.flatMap(({ series, atMs, stepMs, steps }) =>
      steps.map((row, step) => [
        series,
        new Date(atMs + (step + 1) * stepMs).toISOString(),
        ...[lowIndex, medianIndex, highIndex].map((q) => shortened(row[q])),
      ]),
    ),
  );
}

function rounded(value: number | undefined): number {
  return Number((value ?? 0).toPrecision(9));
}

function shortened(value = 0): string {
  return String(Number(value.toPrecision(4)));
}

/** Times a full refit and a forecast. Works on a copy, so that timing does not affect the results. */
export function timesOf(state: SeriesState): { readonly refitMs: number; readonly forecastMs: number } {
  const { intervalMs, horizonSteps, historySlots } = state.shape;
  const copy = unpackSeries({
    version: state.version,
    shape: { intervalMs, horizonSteps, historySlots },
    buffers: [state.block.slice(0)],
  });
  if (copy === undefined) throw new Error("could not decode a series that was just encoded");
  const began = performance.now();
  refit(copy, true);
  const refitted = performance.now();
  forecast(copy);
  return { refitMs: refitted - began, forecastMs: performance.now() - refitted };
}

function horizonOf(text: string | undefined): number {
  if (text === undefined) return defaultHorizonSteps;
  const steps = Number(text);
  if (Number.isInteger(steps) && steps >= 1 && steps <= maxHorizonSteps) return steps;
  throw new UsageError(
    `--horizon of a trace must be a number of steps from 1 to ${maxHorizonSteps}, not ${JSON.stringify(text)}`,
  );
}

function onlyOf(text: string | undefined): readonly string[] | undefined {
  if (text === undefined) return undefined;
  const only = listArgument(text);
  const known = [...new Set(partNames.map((name) => name.split(".")[0] ?? name))];
  const unknown = only.find((name) => !partNames.some((part) => part === name || part.startsWith(`${name}.`)));
  if (unknown !== undefined || only.length === 0)
    throw new UsageError(`--models accepts ${known.join(", ")}, not ${JSON.stringify(unknown ?? text)}`);
  return only;
}
