// Applies the cluster's calendar of special days to the forecaster's series.
// - Only the long horizon uses it. The short one has too little history for a daily cycle, and follows the load.
// - When the calendar changes, each series is rebuilt from its observed load.

import { CalendarIndex } from "../../src/prediction/forecast/calendar.js";
import { stretchOf } from "../../src/prediction/forecast/history.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import { SpecialDays } from "../../src/prediction/forecast/special-days.js";
import type { PastStretch } from "../../src/prediction/load/past.js";
import type { ForecasterState, Lane } from "./state.js";

/** Takes the calendar from the ledger. Returns whether it has changed. */
export function refreshCalendar(state: ForecasterState): boolean {
  const stored = state.tails[0]?.view.calendar;
  if (stored === state.specialCalendar?.calendar) return false;
  state.specialCalendar = stored && new CalendarIndex(stored);
  return true;
}

/** Returns undefined if there is no calendar. */
export function specialDaysFor(
  { specialCalendar: calendar }: ForecasterState,
  { horizon }: Pick<Lane, "horizon">,
): SpecialDays | undefined {
  return horizon.name === "long"
    ? calendar && new SpecialDays({ calendar, startMs: 0, slotMs: horizon.slotMs })
    : undefined;
}

export function hasOldCalendar({ specialCalendar }: ForecasterState, { horizon, special }: Lane): boolean {
  return horizon.name === "long" && special?.grid.calendar !== specialCalendar;
}

/** The series' history with the load that special days really had. */
export function observedHistory({ special }: Lane, { history }: SeriesState): PastStretch {
  const stretch = stretchOf(history);
  special?.restore(stretch.first, stretch.values);
  return stretch;
}

/** The value that the series should learn for the slot. */
export function usualValue({ special }: Lane, { history }: SeriesState, slot: number, value: number): number {
  return special?.take(history, slot, value) ?? value;
}
