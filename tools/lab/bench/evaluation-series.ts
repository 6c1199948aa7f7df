// Loads the inputs of the forecast benchmarks: recorded series, forecast origins and reference results.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Command } from "commander";
import { parse } from "csv-parse/sync";
import * as z from "zod";
import { readOrigins } from "../../../scripts/cli/origins-file.js";
import { readTrace } from "../../../scripts/cli/trace-file.js";
import { intervalOf, slotOf } from "../../../src/prediction/forecast/replay.js";
import { typicalError } from "../comparison/forecast-score.js";

export interface TraceOptions {
  readonly traces: string;
  readonly origins: string;
  readonly config: string;
  readonly reference?: string;
  readonly only?: string;
  readonly json?: true;
}

export interface EvaluationSeries {
  readonly trace: string;
  readonly intervalMs: number;
  /** One value per sampling interval; NaN means missing. */
  readonly values: readonly number[];
  /** Indexes of the intervals at which forecasts are made, ascending. */
  readonly origins: readonly number[];
  readonly typicalError: number;
}

/** Fraction of a series that precedes its first origin and is used to compute the error scale. */
const early = 0.7;
const fallbackIntervalMs = 60_000;
const configForm = z.record(z.string(), z.object({ periods: z.array(z.number().int().positive()).min(1) }));
const referenceForm = z.array(z.object({ trace: z.string(), model: z.string(), pinball: z.coerce.number() }));

export function tracesCommand(name: string, description: string): Command {
  return new Command(name)
    .description(description)
    .requiredOption("--traces <folder>", "NAME.csv with timestamp_iso,series,value on a regular grid")
    .requiredOption("--origins <folder>", "NAME.csv with trace,series,origin_index,timestamp_iso")
    .requiredOption("--config <file>", 'JSON {NAME: {"periods": [slots of the main season, …]}}')
    .option("--reference <file>", "CSV with trace,model,pinball of other forecasters, measured the same way")
    .option("--only <names>", "these traces only, comma-separated")
    .option("--json", "print the results as JSON");
}

/** Reads the season lengths of each selected trace, in sampling intervals. */
export async function readPeriods({ config, only }: TraceOptions): Promise<ReadonlyMap<string, readonly number[]>> {
  const known = configForm.parse(JSON.parse(await readFile(config, "utf8")));
  const names = only?.split(",") ?? Object.keys(known);
  return new Map(names.map((name) => [name, known[name]?.periods ?? [1]]));
}

/** Reads the series that have origins. Errors are scaled by the seasonal naive forecast with this `period`. */
export async function readEvaluationSeries(
  trace: string,
  { traces, origins: originsFolder }: TraceOptions,
  period: number,
): Promise<EvaluationSeries[]> {
  const path = join(traces, `${trace}.csv`);
  const [series, origins] = [await readTrace(path), await readOrigins(join(originsFolder, `${trace}.csv`), path)];
  return [...series].flatMap(([name, { samples }]) => {
    const own = origins.filter((origin) => origin.series === name).map(({ atMs }) => atMs);
    if (own.length === 0) return [];
    const firstMs = samples.timesMs[0] ?? 0;
    const intervalMs = intervalOf(samples, own[0] ?? 0) ?? fallbackIntervalMs;
    const found: number[] = [];
    samples.timesMs.forEach((atMs, row) => {
      found[slotOf(atMs, firstMs, intervalMs)] ??= samples.values[row] ?? Number.NaN;
    });
    const values = Array.from(found, (value) => value ?? Number.NaN);
    const error = typicalError(values.slice(0, Math.ceil(values.length * early)), period);
    const slots = own.map((atMs) => slotOf(atMs, firstMs, intervalMs));
    return [{ trace, intervalMs, values, origins: slots, typicalError: error }];
  });
}

/** Reference pinball losses, by trace and then by model. */
export async function readReferences(path: string | undefined): Promise<Map<string, Map<string, number>>> {
  const found = new Map<string, Map<string, number>>();
  if (path === undefined) return found;
  const rows = referenceForm.parse(parse(await readFile(path, "utf8"), { columns: true, skip_empty_lines: true }));
  for (const { trace, model, pinball } of rows)
    found.set(trace, (found.get(trace) ?? new Map<string, number>()).set(model, pinball));
  return found;
}
