#!/usr/bin/env node
// Scores the forecast that the node count is planned with, on the total load of each trace. It is compared with the model
// of the fragments' forecasts, and with the previous day. All predict the means of half hours.

import { Command } from "commander";
import { daySlots, horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import {
  highIndex,
  lowIndex,
  medianIndex,
  pinball,
  quantileCount,
} from "../../../src/prediction/forecast/quantiles.js";
import { fitSeries } from "../../../src/prediction/forecast/rebuild.js";
import { createSeries, forecast, isRefitDue, observe } from "../../../src/prediction/forecast/series.js";
import { LoadRegression } from "../../../src/prediction/scaling/regression.js";
import { slotsPerStep, totalForecastOf } from "../../../src/prediction/scaling/total-forecast.js";
import { totalLoadsOf, traceFilesIn } from "../comparison/total-loads.js";
import { runTrial } from "../live/cleanup.js";
import { percent, printProgress, printTable } from "../live/figures.js";
import { sum } from "../load/statistics.js";

const { traces } = new Command("bench total-forecast")
  .description("Scores the autoscaler's forecast on days 8 to 28 of each trace of two weeks or more.")
  .requiredOption("--traces <folder>", "folder of load traces, including subfolders")
  .parse()
  .opts<{ traces: string }>();

const levels = [0.05, 0.5, 0.95];
const daySteps = daySlots / slotsPerStep;
/** Not a divisor of a day, so that forecasts are made at all times of day. */
const originStride = 7;
const leads = [
  ["half an hour", 0],
  ["2 hours", 3],
  ["6 hours", horizonSteps - 1],
] as const;

/** Sums of pinball losses, and counts of values. */
type Tally = Record<"own" | "fragments" | "yesterday" | "covered" | "count", number>;

/** One tally for each of `leads`. */
function scored(loads: Float64Array): Tally[] {
  const means = Array.from(
    { length: Math.floor(loads.length / slotsPerStep) },
    (_, step) => sum([...loads.subarray(step * slotsPerStep, (step + 1) * slotsPerStep)]) / slotsPerStep,
  );
  const tallies = leads.map((): Tally => ({ own: 0, fragments: 0, yesterday: 0, covered: 0, count: 0 }));
  const [regression, series] = [new LoadRegression(), createSeries({ intervalMs: 1_800_000, horizonSteps })];
  for (const [origin, mean] of means.slice(0, -horizonSteps).entries()) {
    for (const load of loads.subarray(origin * slotsPerStep, (origin + 1) * slotsPerStep))
      regression.observe(load, load);
    observe(series, origin, mean);
    const { steps } = forecast(series);
    if (isRefitDue(series)) fitSeries(series);
    const isScored = origin >= 7 * daySteps && origin % originStride === 0;
    const band = isScored ? totalForecastOf(regression, [], horizonSteps) : undefined;
    for (const [at, [, step]] of leads.entries()) {
      const [tally, actual = 0] = [tallies[at], means[origin + 1 + step]];
      if (band === undefined || tally === undefined) continue;
      const lossOf = (row: readonly (number | undefined)[]): number =>
        sum(levels.map((level, q) => pinball(actual, row[q] ?? 0, level)));
      const [low = 0, middle, high = 0] = [band.low[step], band.middle[step], band.high[step]];
      tally.own += lossOf([low, middle, high]);
      tally.fragments += lossOf([lowIndex, medianIndex, highIndex].map((q) => steps[step * quantileCount + q]));
      tally.yesterday += lossOf(levels.map(() => means[origin + 1 + step - daySteps]));
      tally.covered += Number(low <= actual && actual <= high);
      tally.count++;
    }
  }
  return tallies;
}

await runTrial(async () => {
  const all: Tally[][] = [];
  for (const path of await traceFilesIn(traces))
    for (const { name, values } of await totalLoadsOf(path, { days: 28 })) {
      if (values.length < 14 * daySlots) continue;
      all.push(scored(values));
      printProgress(name);
    }
  if (all.length === 0) throw new Error(`${traces} has no trace of two weeks or more`);
  const rows = leads.map(([lead], at) => {
    const tallies = all.flatMap((one) => one[at] ?? []);
    const ratioTo = (other: keyof Tally): string =>
      Math.exp(sum(tallies.map((one) => Math.log(one.own / one[other]))) / tallies.length).toFixed(2);
    const covered = sum(tallies.map((one) => one.covered / one.count)) / tallies.length;
    return [lead, ratioTo("fragments"), ratioTo("yesterday"), percent(covered), tallies.length];
  });
  printTable(
    ["ahead", "loss / the fragments' model", "loss / the previous day", "in the 90 % interval", "loads"],
    rows,
  );
  return true;
});
