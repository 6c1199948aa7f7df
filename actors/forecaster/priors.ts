// Maintains priors for new series, learned on a worker thread from the table's mature series and cached for a day.
// - A series never waits for a prior. It starts without one, and is rebuilt if one arrives within its first slots.
// - Computing a prior replays a bounded number of slots, however many series exist, and costs nothing per sample.
// - The same series in the same state give the same prior.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import {
  firstSlot,
  historyCount,
  isSeen,
  lastSlot,
  slotsPushed,
  valueAt,
} from "../../src/prediction/forecast/history.js";
import type { PooledPrior } from "../../src/prediction/forecast/pooled-prior.js";
import type { SeriesShape } from "../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import type { Entry, ForecasterState, Lane } from "./state.js";
import { priorTuning } from "./tuning.js";

export interface PoolInput {
  readonly shape: SeriesShape;
  /** Segments of load history, each the buffer of a Float32Array in which NaN is a missing value. */
  readonly stretches: readonly ArrayBuffer[];
}
export interface PoolOutput {
  readonly prior: PooledPrior | null;
}

/** Identifies a table. Its id is unique only within the control partition, which the fragment gives. */
export type TableRef = Pick<Entry, "fragment" | "table">;

/** Returns the table's cached prior, if any, and requests that it be computed or refreshed. */
export function priorFor({ pools }: ForecasterState, { index }: Lane, table: TableRef): PooledPrior | undefined {
  const name = poolName(index, table);
  if (pools.wanted.size < priorTuning.maxPools) pools.wanted.add(name);
  return pools.made.get(name)?.prior;
}

function poolName(index: number, { fragment, table }: TableRef): string {
  return `${index}/${partitionOfFragment(fragment)}/${table}`;
}

/** Starts computing the next requested prior that is missing or stale. Called only when no job is running. */
export function pumpPools(state: ForecasterState, { nowMs }: Context): Effects {
  const { pools } = state;
  for (const name of pools.wanted) {
    pools.wanted.delete(name);
    const known = pools.made.get(name);
    const keptMs = (known?.prior === undefined ? 1 : priorTuning.fitsPerPool) * state.refitEveryMs;
    if (known !== undefined && nowMs - known.madeAtMs < keptMs) continue;
    const [index = 0, partition = 0, table = 0] = name.split("/").map(Number);
    const donors = donorsOf(state, index, partition, table);
    const [first] = donors;
    put(state, name, known?.prior, nowMs);
    if (first === undefined) continue;
    const ticket = state.tickets.next();
    pools.running = { ticket, name, sentAtMs: nowMs };
    const { intervalMs, horizonSteps, historySlots } = first.shape;
    const input: PoolInput = {
      shape: { intervalMs, horizonSteps, historySlots },
      stretches: donors.flatMap(stretchesOf),
    };
    return [{ kind: "compute", job: "poolSeries", input, ticket }];
  }
  return none;
}

/** Returns the forecasts to rebuild with the new prior, or undefined if the result belongs to another job. */
export function onPooled(
  state: ForecasterState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
  { nowMs }: Context,
): readonly { readonly entry: Entry; readonly lane: Lane }[] | undefined {
  const { pools } = state;
  if (pools.running?.ticket !== ticket) return undefined;
  const { name } = pools.running;
  pools.running = undefined;
  const prior = outcome.ok ? priorIn(outcome.output) : undefined;
  const before = pools.made.get(name)?.prior;
  if (prior === undefined) return [];
  put(state, name, prior, nowMs);
  if (before !== undefined) return [];
  return [...state.entries.values()].flatMap((entry) =>
    entry.lanes
      .filter((lane) => poolName(lane.index, entry) === name && lane.fit === "none" && isNewborn(lane.series))
      .map((lane) => ({ entry, lane })),
  );
}

function isNewborn(series: SeriesState | undefined): boolean {
  return series !== undefined && slotsPushed(series.history) < priorTuning.newbornSlots;
}

function put({ pools }: ForecasterState, name: string, prior: PooledPrior | undefined, madeAtMs: number): void {
  pools.made.delete(name);
  pools.made.set(name, { prior, madeAtMs });
  if (pools.made.size > priorTuning.maxPools) pools.made.delete(pools.made.keys().next().value ?? "");
}

/** Mature series of the table, or of all tables if it has too few, oldest first. */
function donorsOf(state: ForecasterState, index: number, partition: number, table: number): readonly SeriesState[] {
  const own: SeriesState[] = [];
  const others: SeriesState[] = [];
  for (const entry of state.entries.values()) {
    const series = entry.lanes[index]?.series;
    if (series === undefined || slotsPushed(series.history) < priorTuning.matureSlots) continue;
    if (entry.table === table && partitionOfFragment(entry.fragment) === partition) own.push(series);
    else if (others.length < priorTuning.maxDonors) others.push(series);
    if (own.length >= priorTuning.maxDonors) break;
  }
  return own.length >= priorTuning.minDonors ? own : [...own, ...others].slice(0, priorTuning.maxDonors);
}

/** Segments at one third, two thirds and the end of the history. */
function stretchesOf({ history }: SeriesState): ArrayBuffer[] {
  const span = historyCount(history) - priorTuning.stretchSlots;
  return Array.from({ length: priorTuning.stretchesEach }, (_, at) => {
    const from = firstSlot(history) + Math.floor((span * (at + 1)) / priorTuning.stretchesEach);
    const length = Math.min(priorTuning.stretchSlots, lastSlot(history) - from + 1);
    return Float32Array.from({ length }, (_, slot) =>
      isSeen(history, from + slot) ? valueAt(history, from + slot) : Number.NaN,
    ).buffer;
  });
}

function priorIn(output: unknown): PooledPrior | undefined {
  if (typeof output !== "object" || output === null || !("prior" in output)) return undefined;
  return isPrior(output.prior) ? output.prior : undefined;
}

/** The output comes from our own worker, so a shallow check suffices. */
function isPrior(given: unknown): given is PooledPrior {
  if (typeof given !== "object" || given === null) return false;
  const cells: unknown[] = ["models", "bands", "shifts", "ratios"].map((name) => Reflect.get(given, name));
  return cells.every((one) => one instanceof Float64Array);
}
