// Schedules refits and rebuilds of series on worker threads, one batch at a time.
// - A fit never delays a sample: the live series continues, and the fitted copy catches up afterwards.
// - If a batch fails or times out, its series miss one fit and keep forecasting.
// - Under overload, series are fitted less often. Each is queued at most once, and the queue length is reported.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { inheritRecord } from "../../src/prediction/forecast/accuracy.js";
import { createReliability, replayDeclared } from "../../src/prediction/forecast/declared-demand.js";
import { isSeen, lastSlot, valueAt } from "../../src/prediction/forecast/history.js";
import { copyPrior, type PooledPrior } from "../../src/prediction/forecast/pooled-prior.js";
import { forgetRanks, noteActual, type RankRing, takeRanks } from "../../src/prediction/forecast/ranks.js";
import {
  createSeriesIn,
  observe,
  type PackedSeries,
  packSeries,
  record,
  type SeriesShape,
  unpackSeries,
} from "../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import type { PastStretch } from "../../src/prediction/load/past.js";
import { onPooled, priorFor, pumpPools, type TableRef } from "./priors.js";
import { declaredIn, profilesOf, undeclaredLoad } from "./profiles.js";
import { publish, publishDeclared, publishForecast } from "./publish.js";
import { hasOldCalendar, observedHistory, specialDaysFor, usualValue } from "./special-days.js";
import type { Entry, FitBatch, FitJob, ForecasterState, Lane } from "./state.js";
import { storedHistory } from "./stored-history.js";
import { fitTuning } from "./tuning.js";

export interface RefitInput {
  readonly series: readonly PackedSeries[];
}
export interface RebuildInput {
  readonly series: readonly {
    readonly shape: SeriesShape;
    readonly first: number;
    readonly values: ArrayBuffer;
    readonly prior?: PooledPrior;
    /** The memory in which to build the series; by default a new block. */
    readonly block?: ArrayBuffer;
  }[];
}
/** Results of a fitting job, in input order; null for a series that could not be fitted. */
export interface FitOutput {
  readonly series: readonly (PackedSeries | null)[];
  /** Ranks of the actual values in the replayed forecasts; null if none were replayed. */
  readonly ranks: readonly (RankRing | null)[];
}

export interface Fitted {
  readonly series: SeriesState;
  readonly ranks: RankRing | undefined;
}

export function enqueue(
  state: ForecasterState,
  kind: FitBatch["kind"],
  entry: Entry,
  lane: Lane,
  { nowMs }: Context,
): void {
  lane.fit = "queued";
  const queue = kind === "refit" ? state.fits.refits : state.fits.rebuilds;
  if (kind === "rebuild") priorFor(state, lane, entry);
  queue.push({ entry, lane, queuedAtMs: nowMs });
}

/** Queues the series that were built with an earlier calendar, or inherited a history while they were being fitted. */
export function rebuildOutdated(state: ForecasterState, context: Context): void {
  for (const entry of state.entries.values())
    for (const lane of entry.lanes)
      if (lane.series !== undefined && lane.fit === "none" && (lane.past !== undefined || hasOldCalendar(state, lane)))
        enqueue(state, "rebuild", entry, lane, context);
}

/** Sends the next batch unless one is running. Rebuilds go first, because their series have no forecast yet. */
export function pump(state: ForecasterState, context: Context): Effects {
  const { fits } = state;
  for (const [ticket, batch] of fits.running) {
    if (context.nowMs - batch.sentAtMs <= fitTuning.batchTimeoutMs) return none;
    fits.running.delete(ticket);
    giveUp(state, batch, context);
  }
  if (state.pools.running !== undefined && context.nowMs - state.pools.running.sentAtMs <= fitTuning.batchTimeoutMs)
    return none;
  state.pools.running = undefined;
  const pooling = pumpPools(state, context);
  if (pooling.length > 0) return pooling;
  const kind = fits.rebuilds.length > 0 ? "rebuild" : "refit";
  const jobs = take(state, kind).map((job) => ({ ...job, past: job.lane.past }));
  if (jobs.length === 0) return none;
  const ticket = state.tickets.next();
  fits.running.set(ticket, { kind, jobs, sentAtMs: context.nowMs });
  for (const { lane } of jobs) lane.fit = "running";
  const input = kind === "refit" ? refitInput(state, jobs) : rebuildInput(state, jobs);
  return [{ kind: "compute", job: kind === "refit" ? "refitSeries" : "rebuildSeries", input, ticket }];
}

function take(state: ForecasterState, kind: FitBatch["kind"]): FitJob[] {
  const { fits } = state;
  const queue = kind === "refit" ? fits.refits : fits.rebuilds;
  const jobs: FitJob[] = [];
  let looked = 0;
  while (looked < queue.length && jobs.length < fitTuning.batchSize) {
    const next = queue[looked++];
    if (next !== undefined && state.entries.get(next.entry.key) === next.entry) jobs.push(next);
  }
  queue.splice(0, looked);
  return jobs;
}

function refitInput({ blocks }: ForecasterState, jobs: readonly FitJob[]): RefitInput {
  return {
    series: jobs.flatMap(({ lane }) => {
      if (lane.series === undefined) return [];
      const copy = blocks.take(shapeOf(lane));
      new Uint8Array(copy).set(new Uint8Array(lane.series.block));
      return [{ ...packSeries(lane.series), buffers: [copy] }];
    }),
  };
}

function rebuildInput(state: ForecasterState, jobs: readonly FitJob[]): RebuildInput {
  return {
    series: jobs.map(({ entry, lane }) => {
      const { first, values: observed } = historyOf(state, entry, lane);
      lane.special = specialDaysFor(state, lane);
      const values = lane.special?.takeAll(first, observed) ?? observed;
      const prior = priorFor(state, lane, entry);
      const shape = shapeOf(lane);
      const whole = { shape, first, values: values.slice().buffer, block: state.blocks.take(shape) };
      return prior === undefined ? whole : { ...whole, prior: copyPrior(prior) };
    }),
  };
}

/** The load to rebuild a series from, without declared demand. */
function historyOf(state: ForecasterState, entry: Entry, lane: Lane): PastStretch {
  return lane.past ?? (lane.series && observedHistory(lane, lane.series)) ?? undeclaredHistory(state, entry, lane);
}

/** The replayed history of a series, without declared demand. */
export function undeclaredHistory(state: ForecasterState, entry: Entry, lane: Lane): PastStretch {
  const stretch = storedHistory(state, entry, lane);
  const first = stretch?.first ?? 0;
  return { first, values: withoutDeclaredDemand(state, entry, lane, first, stretch?.values ?? new Float32Array(0)) };
}

/** Subtracts the demand declared in load profiles from a history, and recomputes the reliability of each profile. */
export function withoutDeclaredDemand(
  state: ForecasterState,
  entry: Entry,
  lane: Lane,
  first: number,
  values: Float32Array,
): Float32Array {
  if (profilesOf(state).length === 0) return values;
  const mean = values.reduce((sum, value) => sum + (value || 0), 0) / Math.max(1, values.length);
  const relived = replayDeclared(first, values, (slot) => declaredIn(state, entry, lane, slot, mean));
  lane.reliability = createReliability(new Map(relived.trust));
  return relived.values;
}

export function shapeOf({ horizon }: Lane): SeriesShape {
  return { intervalMs: horizon.slotMs, horizonSteps: horizon.steps, historySlots: horizon.historySlots };
}

export function emptySeries(state: ForecasterState, lane: Lane, table: TableRef): SeriesState {
  const shape = shapeOf(lane);
  return createSeriesIn(state.blocks.take(shape), shape, priorFor(state, lane, table));
}

export function onComputed(
  state: ForecasterState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
  context: Context,
): Effects {
  const newborn = onPooled(state, { kind: "computed", ticket, outcome }, context);
  if (newborn !== undefined) {
    for (const { entry, lane } of newborn) {
      if (lane.series !== undefined) lane.past = observedHistory(lane, lane.series);
      enqueue(state, "rebuild", entry, lane, context);
    }
    return pump(state, context);
  }
  const batch = state.fits.running.get(ticket);
  if (batch === undefined) return none;
  state.fits.running.delete(ticket);
  const output = outcome.ok ? readOutput(outcome.output) : undefined;
  if (output === undefined) {
    giveUp(state, batch, context);
    const fields = {
      kind: batch.kind,
      series: batch.jobs.length,
      why: outcome.ok ? "no result" : outcome.fault.message,
    };
    return [{ kind: "log", level: "warn", event: "fitFailed", fields }, ...pump(state, context)];
  }
  for (const [index, fitOrder] of batch.jobs.entries()) {
    const fitted = output[index];
    settle(state, batch.kind, fitOrder, fitted, context);
    if (fitted !== undefined && fitOrder.lane.series !== fitted.series)
      state.blocks.release(fitted.series, context.nowMs);
  }
  const isAdopting = state.pendingWork.adoptions.some(({ start }) => start === "past");
  if (state.fits.rebuilds.length === 0 && !isAdopting) state.pasts = [];
  return [...publish(state, context), ...pump(state, context)];
}

function giveUp(state: ForecasterState, batch: FitBatch, context: Context): void {
  for (const fitOrder of batch.jobs) settle(state, batch.kind, fitOrder, undefined, context);
}

function settle(
  state: ForecasterState,
  kind: FitBatch["kind"],
  { entry, lane, past }: FitJob,
  fitted: Fitted | undefined,
  context: Context,
): void {
  if (state.entries.get(entry.key) !== entry) return;
  lane.fit = "none";
  lane.fittedAtMs = context.nowMs;
  if (fitted === undefined) {
    state.fits.failed++;
    lane.failures++;
    if (kind === "rebuild" && lane.failures < fitTuning.maxRebuildAttempts)
      enqueue(state, "rebuild", entry, lane, context);
    else if (kind === "rebuild") {
      const kept = lane.past === undefined ? lane.series : undefined;
      lane.past = undefined;
      begin(state, entry, lane, kept ?? emptySeries(state, lane, entry), context);
    }
    return;
  }
  lane.failures = 0;
  // A history that arrived during the fit needs another rebuild.
  if (kind === "rebuild" && lane.past === past) lane.past = undefined;
  const { series, ranks } = fitted;
  const before = lane.series === undefined ? lane.record : record(lane.series);
  if (kind === "rebuild" && before !== undefined) inheritRecord(series.accuracy, before);
  // Error correlations from before the season was detected do not apply to later forecasts.
  if (ranks !== undefined || series.past.period(0) !== lane.series?.past.period(0)) {
    if (ranks === undefined) forgetRanks(lane.ranks);
    else takeRanks(lane.ranks, ranks);
    lane.said = false;
  }
  if (kind === "rebuild")
    begin(state, entry, lane, lane.series === undefined ? series : caughtUp(series, lane.series), context);
  else if (lane.series !== undefined) state.blocks.assign(lane, caughtUp(series, lane.series), context.nowMs);
}

/** Installs a series and feeds it the observations that arrived while it was being built. */
function begin(state: ForecasterState, entry: Entry, lane: Lane, series: SeriesState, context: Context): void {
  state.blocks.assign(lane, series, context.nowMs);
  lane.record = undefined;
  for (const { slot, value } of lane.waiting.splice(0)) {
    noteActual(lane.ranks, slot, value);
    const undeclared = slot > lastSlot(series.history) ? undeclaredLoad(state, entry, lane, slot, value) : value;
    observe(series, slot, usualValue(lane, series, slot, undeclared));
  }
  if (profilesOf(state).some(({ group }) => group === entry.group)) publishDeclared(state, entry, lane, context.wallMs);
  else publishForecast(state, entry, lane, series);
}

function caughtUp(fitted: SeriesState, present: SeriesState): SeriesState {
  const from = lastSlot(fitted.history) + 1;
  const last = lastSlot(present.history);
  if (last - from >= fitTuning.maxLagSlots) return present;
  for (let slot = from; slot <= last; slot++)
    observe(fitted, slot, isSeen(present.history, slot) ? valueAt(present.history, slot) : Number.NaN);
  return fitted;
}

export function readOutput(output: unknown): readonly (Fitted | undefined)[] | undefined {
  if (typeof output !== "object" || output === null || !("series" in output) || !Array.isArray(output.series))
    return undefined;
  const all: readonly unknown[] = output.series;
  const rings: readonly unknown[] = "ranks" in output && Array.isArray(output.ranks) ? output.ranks : [];
  return all.map((packed, at) => {
    const series = isPacked(packed) ? unpackSeries(packed) : undefined;
    const ring = rings[at];
    return series === undefined ? undefined : { series, ranks: isRing(ring) ? ring : undefined };
  });
}

function isRing(given: unknown): given is RankRing {
  return typeof given === "object" && given !== null && "cells" in given && given.cells instanceof Uint8Array;
}

/** The output comes from our own worker. Only its outer structure can be wrong, if versions are mixed. */
function isPacked(given: unknown): given is PackedSeries {
  if (typeof given !== "object" || given === null || !("buffers" in given) || !("shape" in given)) return false;
  return Array.isArray(given.buffers) && given.buffers.every((buffer) => buffer instanceof ArrayBuffer);
}
