// Keeps a forecaster working when its wall clock is set back.
// - Slots close only once, so without this every sample would be too old until the clock had caught up.
// - A jump forward needs no handling: it is a gap in the history.

import type { Context } from "../../src/base/kernel/context.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import type { Horizon } from "../../src/prediction/forecast/horizons.js";
import { createLoadAggregator, type LoadAggregator } from "../../src/prediction/load/aggregator.js";
import { dropEntry } from "./adopt.js";
import { reassignSeries } from "./ingest.js";
import type { ForecasterState } from "./state.js";

/** A slot stays open for the samples of its last interval, plus time for their delivery. */
export function createAggregators(horizons: readonly Horizon[], sampleIntervalMs: number): readonly LoadAggregator[] {
  return horizons.map(({ slotMs }) => createLoadAggregator(slotMs, Math.min(slotMs, sampleIntervalMs + 500)));
}

/** A smaller jump, in long-horizon slots, is waited out. */
const toleratedSlots = 2;

/** After a jump back, discards what was learned and reads the history again, without its part in the future. */
export function followClock(state: ForecasterState, context: Context): Effects {
  const { horizons, total } = state;
  const backMs = state.latestWallMs - context.wallMs;
  const hasJumped = backMs > toleratedSlots * (horizons.at(-1)?.slotMs ?? 0);
  state.latestWallMs = hasJumped ? context.wallMs : Math.max(state.latestWallMs, context.wallMs);
  if (!hasJumped) return none;
  state.aggregators = createAggregators(horizons, state.config.sampleIntervalMs);
  for (const key of state.entries.keys()) dropEntry(state, key, context.nowMs);
  state.pendingWork.slots = [];
  state.sampledUntilMs = undefined;
  state.forecastCache.sweep(context.nowMs, -1);
  total.means.clear();
  total.nodes.clear();
  const replay = state.settled ? reassignSeries(state, context, true) : none;
  return [{ kind: "log", level: "warn", event: "clockSetBack", fields: { backMs } }, ...replay];
}
