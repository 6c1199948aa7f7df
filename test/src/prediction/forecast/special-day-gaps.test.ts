import assert from "node:assert/strict";
import { calendarOf } from "../../../../src/prediction/calendar/days.js";
import { CalendarIndex } from "../../../../src/prediction/forecast/calendar.js";
import { SpecialDays } from "../../../../src/prediction/forecast/special-days.js";

describe("a gap on a special day", () => {
  it("stays a gap, while the usual load replaces the observed one", () => {
    const calendar = calendarOf({ timeZone: "UTC", days: [{ from: "2026-01-03" }] });
    assert.ok(calendar.ok);
    const grid = { calendar: new CalendarIndex(calendar.value), startMs: Date.UTC(2026, 0, 1), slotMs: 43_200_000 };
    const learned = new SpecialDays(grid).takeAll(0, Float32Array.of(5, 9, 5, 9, 1, Number.NaN));
    assert.deepEqual([...learned], [5, 9, 5, 9, 5, Number.NaN]);
  });
});
