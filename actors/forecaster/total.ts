// Tracks and forecasts the cluster's total load, which drives the node count.
// - Every forecaster keeps the history from the stream; only the owner of the series publishes the forecast.
// - The owner also publishes the last day's load and node count for display.
// - Slots are long, so the series is rebuilt from its full history for each one, on a worker thread. A restart
//   therefore needs no other state.

import type { ForecastNews, TotalNews } from "../../src/api/protocol/forecast.js";
import { encodeNews } from "../../src/api/protocol/forecast-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import { dependsOnGap } from "../../src/prediction/forecast/gaps.js";
import { daySlots, horizonNames, horizonSteps } from "../../src/prediction/forecast/horizons.js";
import { forecast, record } from "../../src/prediction/forecast/series.js";
import { type Slot, seriesKey, totalIn } from "../../src/prediction/load/aggregator.js";
import { nodesIn, type Past } from "../../src/prediction/load/past.js";
import { rememberedHorizons } from "../../src/prediction/scaling/settings.js";
import { type RebuildInput, readOutput } from "./fits.js";
import { specialDaysOf } from "./special-days.js";
import type { ForecasterState, TotalMemory } from "./state.js";
import { stateNews } from "./status.js";
import { totalHistoryOf } from "./total-history.js";

export function createTotal(): TotalMemory {
  return { means: new Map(), nodes: new Map(), running: undefined, said: undefined, hasMissed: false };
}

const long = horizonNames.indexOf("long");
/** Key under which the total load is assigned to one forecaster. It identifies no real series. */
const key = seriesKey(0, "total");
const minSlots = 2;
const minCoverage = 0.5;
/** Long-horizon slots per step if the policy sets no horizon: half an hour of 5-minute slots. */
const defaultSlots = 6;

/** Records a closed or corrected slot. */
export function noteTotal({ total, horizons }: ForecasterState, index: number, slot: Slot): void {
  const horizon = horizons[long];
  if (index !== long || horizon === undefined) return;
  const mean = totalIn(slot, horizon.slotMs);
  if (!Number.isNaN(mean)) total.means.set(slot.slot, mean);
  total.nodes.set(slot.slot, nodesIn(slot.heardMs));
  if (total.nodes.size <= horizon.historySlots + daySlots) return;
  for (const column of [total.means, total.nodes])
    for (const old of column.keys()) if (old <= slot.slot - horizon.historySlots) column.delete(old);
}

/** Merges in replayed history; values observed live take precedence. */
export function restoreTotal({ total }: ForecasterState, pasts: readonly Past[]): void {
  const stretch = pasts[long]?.total();
  stretch?.values.forEach((mean, at) => {
    const slot = stretch.first + at;
    if (!Number.isNaN(mean) && !total.means.has(slot)) total.means.set(slot, mean);
    if (!total.nodes.has(slot)) total.nodes.set(slot, stretch.nodes[at] ?? 0);
  });
}

/** Publishes the last day for display, if this forecaster is the owner. */
export function publishDay(state: ForecasterState, context: Context): Effects {
  const { total, horizons, members } = state;
  const slotMs = horizons[long]?.slotMs ?? 0;
  const last = Math.max(...total.nodes.keys());
  if (!members.owns(key) || !Number.isFinite(last)) return none;
  const first = Math.max(last - daySlots + 1, Math.min(...total.nodes.keys()));
  const column = (of: ReadonlyMap<number, number>): Float32Array =>
    Float32Array.from({ length: last - first + 1 }, (_, at) => of.get(first + at) ?? Number.NaN);
  return publish(state, context, { day: { slotMs, first, loads: column(total.means), nodes: column(total.nodes) } });
}

/**
 * Runs after each long-horizon slot. Republishes the latest forecast, so that a new leader gets it soon, and starts a
 * fit if another step has completed.
 */
export function publishTotal(state: ForecasterState, context: Context): Effects {
  const { total, tails, horizons, members, tickets } = state;
  const horizonMs = tails[0]?.view.policy?.policy.scaling?.horizonMs;
  const eachMs = horizons[long]?.slotMs ?? 0;
  if (eachMs === 0 || !members.owns(key)) return none;
  const each = horizonMs === undefined ? defaultSlots : Math.max(1, Math.round(horizonMs / horizonSteps / eachMs));
  const slotMs = each * eachMs;
  const { said, running } = total;
  const known = publishWithHistory(state, context, said?.slotMs === slotMs ? said : undefined);
  const peaks = peaksOf(total.means, each, horizons[long]?.historySlots ?? 0);
  const origin = peaks.first + peaks.values.length - 1;
  const isPublished = said?.slotMs === slotMs && said.origin >= origin;
  // If every step replaced the running fit, a slow worker would never deliver one.
  const isRunning = running?.slotMs === slotMs && running.origin > origin - horizonSteps;
  if (isPublished || isRunning || peaks.values.length < minSlots) return known;
  const ticket = tickets.next();
  const special = specialDaysOf(state, slotMs);
  const values = special?.takeAll(peaks.first, peaks.values) ?? peaks.values;
  const peak = Math.max(0, ...peaks.values.slice(-rememberedHorizons * horizonSteps).filter(Number.isFinite));
  total.running = { ticket, slotMs, origin, special, peak };
  const shape = {
    intervalMs: slotMs,
    horizonSteps,
    historySlots: Math.ceil((horizons[long]?.historySlots ?? 0) / each),
  };
  const input: RebuildInput = { series: [{ shape, first: peaks.first, values: values.slice().buffer }] };
  return [...known, { kind: "compute", job: "rebuildSeries", input, ticket }];
}

/** Discards the forecast, whose calendar has changed, and computes it again. */
export function refitTotal(state: ForecasterState, context: Context): Effects {
  state.total.running = undefined;
  state.total.said = undefined;
  return state.settled && state.replay === undefined ? publishTotal(state, context) : none;
}

/** The highest slot mean within each completed step; NaN if too few slots were observed. */
function peaksOf(
  means: ReadonlyMap<number, number>,
  each: number,
  historySlots: number,
): { readonly first: number; readonly values: Float32Array } {
  let [first, last] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
  for (const slot of means.keys()) {
    first = Math.min(first, slot);
    last = Math.max(last, slot);
  }
  if (means.size === 0) return { first: 0, values: new Float32Array(0) };
  const from = Math.floor(Math.max(first, last - historySlots) / each);
  const values = new Float32Array(Math.max(0, Math.floor((last + 1) / each) - from)).fill(Number.NaN);
  const seen = new Uint32Array(values.length);
  for (const [slot, mean] of means) {
    const at = Math.floor(slot / each) - from;
    if (at < 0 || at >= values.length) continue;
    seen[at] = (seen[at] ?? 0) + 1;
    values[at] = Math.max(values[at] || 0, mean);
  }
  seen.forEach((count, at) => {
    if (count < minCoverage * each) values[at] = Number.NaN;
  });
  return { first: from, values };
}

/** Returns undefined if the result belongs to another job. A failed fit is retried at the next slot. */
export function onTotalFitted(
  state: ForecasterState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
  context: Context,
): Effects | undefined {
  const { total } = state;
  const { running } = total;
  if (running?.ticket !== ticket) return undefined;
  total.running = undefined;
  const packed = outcome.ok ? readOutput(outcome.output)?.[0] : undefined;
  if (packed === undefined) return [{ kind: "log", level: "warn", event: "totalFitFailed" }];
  const predicted = forecast(packed.series);
  const { origin, steps } = predicted;
  if (origin < 0) return none;
  const isUnknownDay = running.special?.correct(packed.series.history, predicted) ?? false;
  const guess = isUnknownDay ? "specialDay" : dependsOnGap(packed.series) ? "gap" : undefined;
  const { duplicate: _duplicate, ...news } = record(packed.series);
  total.said = {
    slotMs: running.slotMs,
    origin,
    steps: Float32Array.from(steps),
    record: news,
    peak: running.peak,
    ...(guess && { guess }),
  };
  return publishWithHistory(state, context, total.said);
}

/** Autoscaling needs only the history, which therefore does not wait for a fit. */
function publishWithHistory(state: ForecasterState, context: Context, total: TotalNews | undefined): Effects {
  const history = totalHistoryOf(state, context.wallMs);
  if (total !== undefined) return publish(state, context, { total: { ...total, history } });
  return history === undefined ? none : publish(state, context, { totalHistory: history });
}

function publish(
  state: ForecasterState,
  context: Context,
  content: Pick<ForecastNews, "total" | "totalHistory" | "day">,
): Effects {
  const news: ForecastNews = {
    forecaster: stateNews(state, context),
    slotMs: state.horizons.map(({ slotMs }) => slotMs),
    models: [],
    series: [],
    ...content,
  };
  return [{ kind: "publish", subject: subjects.forecasts, body: encodeNews(news) }];
}
