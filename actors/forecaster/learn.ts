// Feeds the values of closed slots to the series, which update their forecasts.
// - A series learns its observations in slot order.
// - Observations are buffered while a series is being rebuilt.

import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { lastSlot, slotsPushed } from "../../src/prediction/forecast/history.js";
import { noteActual } from "../../src/prediction/forecast/ranks.js";
import { isRefitDue, observe } from "../../src/prediction/forecast/series.js";
import { rateIn, type Slot } from "../../src/prediction/load/aggregator.js";
import { enqueue } from "./fits.js";
import { undeclaredLoad } from "./profiles.js";
import { publishForecast } from "./publish.js";
import { usualValue } from "./special-days.js";
import type { Entry, ForecasterState, Lane, Observation } from "./state.js";
import { fitTuning } from "./tuning.js";

/** Bounds the gap around a split or merge, in case the clock is set back. */
const mixedSlots = 6;

/** The next pending observation; late corrections come first. */
export function nextObservation(state: ForecasterState): Observation | undefined {
  const { pendingWork } = state;
  const corrections = pendingWork.corrections.pop();
  if (corrections !== undefined) return corrections;
  for (let [job] = pendingWork.slots; job !== undefined; [job] = pendingWork.slots) {
    const { value: entry, done } = job.entries.next();
    const lane = done === true ? undefined : entry.lanes[job.index];
    if (lane !== undefined && done !== true)
      return { entry, lane, slot: job.slot.slot, value: rateOf(state, entry, lane, job.slot) };
    pendingWork.slots.shift();
  }
  return undefined;
}

export function rateOf(state: ForecasterState, entry: Entry, lane: Lane, slot: Slot): number {
  if (slot.slot <= lane.mixedUntil && slot.slot > lane.mixedUntil - mixedSlots) return Number.NaN;
  const view = state.tails[partitionOfFragment(entry.fragment)]?.view;
  const holders = (view?.fragments.get(entry.fragment)?.replicas ?? []).map(({ node }) => node);
  return rateIn(slot, lane.horizon.slotMs, entry.key, holders);
}

export function learn(state: ForecasterState, { entry, lane, slot, value }: Observation, context: Context): void {
  if (state.entries.get(entry.key) !== entry) return;
  if (lane.series === undefined) {
    lane.waiting.push({ slot, value });
    if (lane.waiting.length > limits.forecastSlotsWaiting) lane.waiting.shift();
    return;
  }
  noteActual(lane.ranks, slot, value);
  const known = lastSlot(lane.series.history);
  const undeclared = slot > known ? undeclaredLoad(state, entry, lane, slot, value) : value;
  if (observe(lane.series, slot, usualValue(lane, lane.series, slot, undeclared)) !== "learnt") return;
  publishForecast(state, entry, lane, lane.series);
  const isYoung = slotsPushed(lane.series.history) < fitTuning.coldStartSlots;
  const hasWaited = isYoung || context.nowMs - lane.fittedAtMs >= state.refitEveryMs;
  if (lane.fit === "none" && isRefitDue(lane.series) && hasWaited) enqueue(state, "refit", entry, lane, context);
}
