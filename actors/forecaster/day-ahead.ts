// Computes a series' forecast for the next day, with its special days and declared demand.

import {
  type DayAhead,
  dayAheadHistorySteps,
  dayAheadSteps,
  forecastDayAhead,
} from "../../src/prediction/forecast/day-ahead.js";
import { initialTrust } from "../../src/prediction/forecast/declared-demand.js";
import { type History, lastSlot, lastValues } from "../../src/prediction/forecast/history.js";
import { daySlots } from "../../src/prediction/forecast/horizons.js";
import { declaredIn } from "./profiles.js";
import type { Entry, ForecasterState, Lane } from "./state.js";

export const slotsPerStep = daySlots / dayAheadSteps;

/** `lane` must be that of the long horizon. Undefined if the history is too short and no demand is declared. */
export function dayAheadOf(state: ForecasterState, entry: Entry, lane: Lane, history: History): DayAhead | undefined {
  const next = lastSlot(history) + 1;
  const first = Math.floor(next / slotsPerStep);
  const begunSlots = next - first * slotsPerStep;
  const { values } = lastValues(history, dayAheadHistorySteps * slotsPerStep + begunSlots);
  const past = stepMeans(values.subarray(0, Math.max(0, values.length - begunSlots)));
  const usual = forecastDayAhead(past);
  const special = lane.special?.expectedLoads(history, daySlots);
  let isDeclared = false;
  const slots = new Float32Array(daySlots).map((_, at) => {
    const expected = special?.[Math.max(0, at - begunSlots)] ?? Number.NaN;
    const base = expected >= 0 ? expected : (usual?.[Math.floor(at / slotsPerStep)] ?? past.at(-1) ?? 0);
    let load = base;
    for (const { name, rate } of declaredIn(state, entry, lane, first * slotsPerStep + at, base)) {
      load += rate * (lane.reliability.trust.get(name) ?? initialTrust);
      isDeclared = true;
    }
    return Math.max(0, load);
  });
  if (usual === undefined && !isDeclared) return undefined;
  return { stepMs: slotsPerStep * lane.horizon.slotMs, first, loads: stepMeans(slots) };
}

/** The last step ends with the last slot. */
function stepMeans(slots: Float32Array): Float32Array {
  const skipped = slots.length % slotsPerStep;
  return new Float32Array((slots.length - skipped) / slotsPerStep).map((_, step) => {
    let sum = 0;
    for (let at = 0; at < slotsPerStep; at++) sum += slots[skipped + step * slotsPerStep + at] ?? 0;
    return sum / slotsPerStep;
  });
}
