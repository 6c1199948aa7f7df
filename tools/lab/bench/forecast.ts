#!/usr/bin/env node
// Benchmarks forecast accuracy and cost on recorded traces, against reference results measured in the same way.

import { writeFile } from "node:fs/promises";
import { performance } from "node:perf_hooks";
import { report } from "../../../scripts/cli/failure.js";
import { timesOf } from "../../../scripts/cli/forecast-trace.js";
import { writeJson, writeTable } from "../../../scripts/cli/output.js";
import { fitSeries } from "../../../src/prediction/forecast/rebuild.js";
import { createSeries, forecast, isRefitDue, observe } from "../../../src/prediction/forecast/series.js";
import { meanScore, type Score, Tally } from "../comparison/forecast-score.js";
import { type Accuracy, type Forecasts, ratiosOf } from "../comparison/forecasts.js";
import { provenance } from "../comparison/provenance.js";
import { median } from "../live/figures.js";
import {
  type EvaluationSeries,
  readEvaluationSeries,
  readPeriods,
  readReferences,
  type TraceOptions,
  tracesCommand,
} from "./evaluation-series.js";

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
