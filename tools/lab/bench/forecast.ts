#!/usr/bin/env node

// Benchmarks forecast accuracy and cost on recorded traces, against reference results measured in the same way.

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { Command } from "commander";
import { parse } from "csv-parse/sync";
import * as z from "zod";
import { report } from "../../../scripts/cli/failure.js";
import { timesOf } from "../../../scripts/cli/forecast-trace.js";
import { readOrigins } from "../../../scripts/cli/origins-file.js";
import { writeJson, writeTable } from "../../../scripts/cli/output.js";
import { readTrace } from "../../../scripts/cli/trace-file.js";
import { fitSeries } from "../../../src/prediction/forecast/rebuild.js";
import { intervalOf, slotOf } from "../../../src/prediction/forecast/replay.js";
import { createSeries, forecast, isRefitDue, observe } from "../../../src/prediction/forecast/series.js";
import { meanScore, type Score, Tally, typicalError } from "../comparison/forecast-score.js";
import { type Accuracy, type Forecasts, ratiosOf } from "../comparison/forecasts.js";
import { provenance } from "../comparison/provenance.js";
import { median } from "../live/figures.js";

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

function tracesCommand(name: string, description: string): Command {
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
async function readPeriods({ config, only }: TraceOptions): Promise<ReadonlyMap<string, readonly number[]>> {
  const known = configForm.parse(JSON.parse(await readFile(config, "utf8")));
  const names = only?.split(",") ?? Object.keys(known);
  return new Map(names.map((name) => [name, known[name]?.periods ?? [1]]));
}

/** Reads the series that have origins. Errors are scaled by the seasonal naive forecast with this `period`. */
async function readEvaluationSeries(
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
async function readReferences(path: string | undefined): Promise<Map<string, Map<string, number>>> {
  const found = new Map<string, Map<string, number>>();
  if (path === undefined) return found;
  const rows = referenceForm.parse(parse(await readFile(path, "utf8"), { columns: true, skip_empty_lines: true }));
  for (const { trace, model, pinball } of rows)
    found.set(trace, (found.get(trace) ?? new Map<string, number>()).set(model, pinball));
  return found;
}

const horizonSteps = 12;
const commandLine = "npm run bench -- forecast --traces DIR --origins DIR --config FILE --reference FILE";

interface Options extends TraceOptions {
  readonly save?: string;
}

interface Measured extends Accuracy {
  readonly updateMs: number;
  readonly refitMs: number;
}

async function bench(choice: Options): Promise<void> {
  const references = await readReferences(choice.reference);
  const measured: Measured[] = [];
  for (const [name, [period = 1]] of await readPeriods(choice)) {
    const one = measure(name, await readEvaluationSeries(name, choice, period), references.get(name) ?? new Map());
    measured.push(one);
    if (choice.json !== true) process.stderr.write(`${name}: pinball ${one.pinball.toFixed(4)}\n`);
  }
  if (choice.save !== undefined) {
    const results: Forecasts = { command: commandLine, ...(await provenance()), accuracy: measured };
    await writeFile(choice.save, `${JSON.stringify(results)}\n`);
  }
  if (choice.json === true) await writeJson(measured);
  else await print(measured, choice.reference);
}

function measure(
  trace: string,
  series: readonly EvaluationSeries[],
  references: ReadonlyMap<string, number>,
): Measured {
  const updateMs: number[] = [];
  const refitMs: number[] = [];
  const scores = series.map((one) => run(one, updateMs, refitMs));
  const times = { updateMs: median(updateMs) ?? 0, refitMs: median(refitMs) ?? 0 };
  return { trace, ...meanScore(scores), ...times, references: Object.fromEntries(references) };
}

/** Like `replay`, but times every update, and a full refit of a throwaway copy at each origin. */
function run(
  { intervalMs, values, origins, typicalError }: EvaluationSeries,
  updateMs: number[],
  refitMs: number[],
): Score {
  const at = (slot: number): number => values[slot] ?? Number.NaN;
  const tally = new Tally(typicalError);
  const state = createSeries({ intervalMs, horizonSteps });
  let next = 0;
  for (const origin of origins) {
    for (; next <= origin; next++) {
      const began = performance.now();
      observe(state, next, at(next));
      const predicted = forecast(state);
      updateMs.push(performance.now() - began);
      if (isRefitDue(state)) fitSeries(state);
      if (next === origin)
        tally.add(
          predicted,
          Array.from({ length: horizonSteps }, (_, step) => at(origin + 1 + step)),
        );
    }
    refitMs.push(timesOf(state).refitMs);
  }
  return tally.score();
}

async function print(measured: readonly Measured[], reference: string | undefined): Promise<void> {
  const ratios = ratiosOf(measured);
  const models = ratios.map(({ model }) => model);
  const figure = (value: number | undefined, digits = 3): string => (value === undefined ? "-" : value.toFixed(digits));
  await writeTable(
    ["trace", "Foreshard", ...models, "90 %", "95 %", "99 %", "max 95 %", "update ms", "refit ms"],
    measured.map((one) => [
      one.trace,
      figure(one.pinball, 4),
      ...models.map((model) => figure(one.references[model], 4)),
      figure(one.cover90),
      figure(one.cover95),
      figure(one.cover99),
      figure(one.maxCover95),
      figure(one.updateMs, 2),
      figure(one.refitMs, 1),
    ]),
  );
  const mean = meanScore(measured);
  process.stdout.write(
    `mean coverage: 90 % ${figure(mean.cover90)}, 95 % ${figure(mean.cover95)}, 99 % ${figure(mean.cover99)}, maximum 95 % ${figure(mean.maxCover95)}\n`,
  );
  if (reference === undefined) process.stdout.write("no --reference file was given: nothing to compare with\n");
  for (const { model, ratio, traces } of ratios)
    process.stdout.write(`Foreshard / ${model}: ${figure(ratio)} (geometric mean over ${traces} traces)\n`);
}

const options = tracesCommand("bench forecast", "pinball loss, coverage and cost over recorded traces")
  .option("--save <file>", "also save the results as JSON, with the commit and the hardware")
  .parse()
  .opts<Options>();
try {
  await bench(options);
} catch (error) {
  process.exitCode = report(error, options.json === true);
}
