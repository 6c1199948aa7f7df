// Implements `foreshard forecast TABLE[/FRAGMENT]`, which shows a running cluster's forecast and its accuracy so far.

import asciichart from "asciichart";
import type {
  ForecastAccuracy,
  ForecastOptions,
  ForecastResult,
  SeriesForecastInfo,
} from "../../cluster/client/forecasts.js";
import { FaultError, type PlanInfo } from "../../cluster/client/index.js";
import {
  forecastSentences,
  learningMs,
  plannedColumn,
  plannerSentences,
  staleText,
} from "../../cluster/monitoring/messages/forecast.js";
import { UsageError } from "./failure.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { type CommonOptions, deadlineOf, withClient } from "./session.js";
import { hasColour, visible } from "./terminal.js";

export interface LiveOptions extends CommonOptions {
  readonly group?: string;
  readonly horizon?: string;
}

/** Parses a table or fragment argument, such as `users` or `users/64`. */
export function targetOf(text: string): { readonly table: string; readonly fragment?: number } {
  const [table = "", fragment, ...more] = text.split("/");
  if (fragment === undefined) return { table };
  const id = Number(fragment);
  if (more.length > 0 || fragment === "" || !Number.isSafeInteger(id) || id < 0)
    throw new UsageError(
      `${JSON.stringify(text)} is not a table or fragment; use the form users, or users/64 (see foreshard fragments)`,
    );
  return { table, fragment: id };
}

export async function showForecast(target: string, options: LiveOptions): Promise<void> {
  const { group, horizon = "short" } = options;
  if (horizon !== "short" && horizon !== "long")
    throw new UsageError(`--horizon must be short or long, not ${JSON.stringify(horizon)}`);
  const request: ForecastOptions = {
    ...targetOf(target),
    ...deadlineOf(options),
    ...(group === undefined ? {} : { group }),
    horizon,
  };
  const [answer, plans] = await withClient(options, ({ cluster }) =>
    Promise.all([cluster.forecast(request), cluster.plan().catch(withoutPlans)]),
  );
  const plan = planFor(answer, plans);
  // The plan has no figures for single groups.
  const planned = plan === undefined || group !== undefined ? [] : plannedColumn(answer, plan, request.fragment);
  if (options.json === true) return writeJson({ ...answer, planned: planned.map((load) => load ?? null) });
  const remarks = plan === undefined ? [] : plannerSentences(answer, plan, planned, group);
  const sentences = [...(answer.total.series === 0 ? [] : forecastSentences(answer)), ...remarks];
  const stale = staleText(answer.forecasters);
  if (stale !== undefined) await write(`This forecast is outdated: ${visible(stale)}. See foreshard doctor.\n`);
  for (const sentence of sentences) await write(`${visible(sentence)}\n`);
  if (answer.total.series === 0)
    return note("no forecast yet: there have been no requests, or no load samples have arrived");
  await write("\n");
  await write(plotOf(answer));
  await steps(answer, planned);
  await series(answer);
  await records(answer);
}

/** Forecasters answer without a leader, and to users who may not read the plan. */
function withoutPlans(error: unknown): readonly PlanInfo[] {
  if (error instanceof FaultError) return [];
  throw error;
}

/** The plan of the table's control partition, with the events of all partitions. */
function planFor({ table }: ForecastResult, plans: readonly PlanInfo[]): PlanInfo | undefined {
  const plan = plans.find(({ loads }) => loads?.tables.some((one) => one.table === table)) ?? plans[0];
  return plan && { ...plan, events: plans.flatMap(({ events = [] }) => events) };
}

const plotRows = 12;
const median = 3;
const low = 0;
const high = 6;

/** Plots recent load, followed by the forecast median and 90 % interval. */
export function plotOf({
  total,
  stepMs,
  horizon,
  table,
}: Pick<ForecastResult, "total" | "stepMs" | "horizon" | "table">): string {
  const known = withoutGaps(total.recent);
  // asciichart cannot draw gaps, so each forecast line starts with the history, which is then drawn over it.
  const line = (level: number): number[] => [...known, ...total.steps.map((row) => row[level] ?? 0)];
  const chart = asciichart.plot([line(low), line(high), line(median), ...(known.length > 0 ? [known] : [])], {
    height: plotRows,
    min: 0,
    ...(hasColour() ? { colors: [asciichart.blue, asciichart.blue, asciichart.green, asciichart.lightgray] } : {}),
    format: (value) => value.toFixed(1).padStart(9),
  });
  const where = `${table}: ${known.length} past values, then ${total.steps.length} steps of ${stepMs / 1000} s (${horizon})`;
  return `${chart}\n${where}: 5 %, 50 % and 95 % quantiles of queries per second\n\n`;
}

/** Drops leading gaps and fills later ones with the previous value. */
function withoutGaps(recent: readonly (number | null)[]): number[] {
  const known: number[] = [];
  for (const value of recent) if (value !== null || known.length > 0) known.push(value ?? known.at(-1) ?? 0);
  return known;
}

async function steps(
  { total, stepMs, levels }: ForecastResult,
  planned: readonly (number | undefined)[],
): Promise<void> {
  const known = planned.filter((load) => load !== undefined);
  const last = (cell: string): string[] => (known.length === 0 ? [] : [cell]);
  await writeTable(
    ["FROM", ...levels.map((level) => `${level * 100} %`), ...last("PLANNER")],
    [
      ...total.steps.map((row, step) => [
        timeOf(total.atMs + step * stepMs),
        ...row.map(short),
        ...last(short(planned[step])),
      ]),
      ["highest", ...total.max.map(short), ...last(short(Math.max(...known)))],
    ],
  );
  await write("\n");
}

async function series({ series: all, next, total, stepMs }: ForecastResult): Promise<void> {
  const rows = [...all].sort((a, b) => (b.max[median] ?? 0) - (a.max[median] ?? 0));
  await writeTable(
    ["FRAGMENT", "GROUP", "NOW", "PEAK 50 %", "PEAK 95 %", "COVERS 90 %", "LOSS/NAIVE", "DRIFTS", "MODELS", "PROFILES"],
    rows.map((one) => [
      one.fragment,
      one.group,
      short(one.recent.at(-1) ?? undefined),
      short(one.max[median]),
      short(one.max[high]),
      ...accuracyCells(one.record, stepMs),
      modelsOf(one),
      one.profiles.map(({ name, trust }) => `${name} (trusted ${Math.round(trust * 100)} %)`).join(" "),
    ]),
  );
  if (next !== null) await write(`… and ${total.series - all.length} more series: see --json\n`);
  await write("\n");
}

async function records({ total, forecasters, levels }: ForecastResult): Promise<void> {
  const { record } = total;
  if (record.matured > 0) {
    const promised = levels.map((level, q) => `${level * 100} %: ${percent(record.coverage[q] ?? null)}`);
    await write(`coverage of ${record.matured} evaluated forecasts (nominal: actual): ${promised.join(", ")}\n`);
  } else await write("no forecast has been evaluated yet\n");
  for (const { id, series: count, rebuilding, fitsWaiting, fitWaitMs, fitsFailed } of forecasters)
    await write(
      `forecaster ${id}: ${count} series, ${rebuilding} being rebuilt, ${fitsWaiting} fits waiting (oldest for ${fitWaitMs} ms), ${fitsFailed} failed\n`,
    );
}

/** The columns `COVERS 90 %`, `LOSS/NAIVE` and `DRIFTS`. */
export function accuracyCells(record: ForecastAccuracy, stepMs: number): readonly string[] {
  const isLearning = learningMs(record.matured, stepMs) > 0;
  return [...(isLearning ? ["learning", ""] : [insideOf(record), ratioOf(record)]), record.drifting > 0 ? "yes" : "no"];
}

function insideOf({ coverage }: ForecastAccuracy): string {
  const upper = coverage[high];
  const lower = coverage[low];
  return upper === null || upper === undefined || lower === null || lower === undefined ? "" : percent(upper - lower);
}

function ratioOf({ pinball, naivePinball }: ForecastAccuracy): string {
  return pinball === null || naivePinball === null || naivePinball === 0 ? "" : (pinball / naivePinball).toFixed(2);
}

/** Lists the models with the highest weights. */
function modelsOf({ models }: SeriesForecastInfo): string {
  return Object.entries(models)
    .sort(([, a], [, b]) => b - a)
    .slice(0, 3)
    .filter(([, weight]) => weight >= 0.05)
    .map(([name, weight]) => `${name} ${weight.toFixed(2)}`)
    .join(" ");
}

function short(value: number | undefined): string {
  return value === undefined ? "" : value >= 100 ? value.toFixed(0) : value.toFixed(1);
}

function percent(share: number | null): string {
  return share === null ? "?" : `${(share * 100).toFixed(1)} %`;
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString().slice(11, 19);
}
