// Keeps the history of the cluster's total load, from which the leader forecasts it and plans the node count.
// - Every forecaster keeps the history from the stream; only the owner of the series publishes it.
// - The owner also publishes the last day's load and node count for display.

import type { ForecastNews } from "../../src/api/protocol/forecast.js";
import { encodeNews } from "../../src/api/protocol/forecast-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import { daySlots, horizonNames } from "../../src/prediction/forecast/horizons.js";
import { type Slot, seriesKey, totalIn } from "../../src/prediction/load/aggregator.js";
import { nodesIn, type Past } from "../../src/prediction/load/past.js";
import type { ForecasterState, TotalMemory } from "./state.js";
import { stateNews } from "./status.js";
import { totalHistoryOf } from "./total-history.js";

export function createTotal(): TotalMemory {
  return { means: new Map(), nodes: new Map(), hasMissed: false };
}

const long = horizonNames.indexOf("long");
/** Key under which the total load is assigned to one forecaster. It identifies no real series. */
const key = seriesKey(0, "total");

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

/** Runs after each long-horizon slot, and when the calendar changes. */
export function publishTotal(state: ForecasterState, context: Context): Effects {
  const totalHistory = state.members.owns(key) ? totalHistoryOf(state, context.wallMs) : undefined;
  return totalHistory === undefined ? none : publish(state, context, { totalHistory });
}

function publish(
  state: ForecasterState,
  context: Context,
  content: Pick<ForecastNews, "totalHistory" | "day">,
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
