// Handles the operations that set and show the calendar of special days.

import type { BodyOf } from "../../src/api/protocol/operations.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { calendarOf, daysOf } from "../../src/prediction/calendar/days.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";

export function decodeCalendar({ timeZone, days }: BodyOf<"setCalendar">): Result<SpecialCalendar> {
  const calendar = calendarOf({
    timeZone: timeZone ?? "UTC",
    days: days.map((day) => (typeof day === "string" ? { from: day } : day)),
  });
  return calendar.ok ? ok(calendar.value) : fail("BAD_REQUEST", calendar.why);
}

export function calendarReply(view: ClusterView | undefined): object {
  return { calendar: view?.calendar === undefined ? null : daysOf(view.calendar) };
}
