// Turns a request to set or clear the calendar of special days into a ledger event.

import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";

export function setCalendar(view: ClusterView, calendar: SpecialCalendar | undefined): Result<readonly LedgerEvent[]> {
  if (view.partition !== 0)
    return fail("BAD_REQUEST", "the calendar is stored in the first control partition; send the request to its leader");
  // An event would make the forecasters rebuild every series.
  if (JSON.stringify(calendar) === JSON.stringify(view.calendar)) return ok([]);
  return ok([{ kind: "calendarChanged", ...(calendar && { calendar }) }]);
}
