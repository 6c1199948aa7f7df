// What docs/operate/forecasts.md promises about parts of days in a calendar.

import assert from "node:assert/strict";
import { calendarOf } from "../../src/prediction/calendar/days.js";
import { CalendarIndex } from "../../src/prediction/forecast/calendar.js";
import { rebuildSeries } from "../../src/prediction/forecast/rebuild.js";
import { SpecialDays } from "../../src/prediction/forecast/special-days.js";

const hourMs = 3_600_000;
const startMs = Date.UTC(2026, 5, 1);
const slotOf = (time: string): number => (Date.parse(`2026-06-${time}:00Z`) - startMs) / hourMs;

/** The load to provide for from 17:00 on 15 June until 03:00, where the usual load is 100. */
function expected(kind: string): number[] {
  const days = [
    { from: "2026-06-09", kind: "holiday" },
    { from: "2026-06-11T18:00", to: "2026-06-12T02:00", kind: "party" },
    { from: "2026-06-15T18:00", to: "2026-06-16T02:00", kind },
  ];
  const calendar = calendarOf({ timeZone: "UTC", days });
  assert.ok(calendar.ok);
  const special = new SpecialDays({ calendar: new CalendarIndex(calendar.value), startMs, slotMs: hourMs });
  const values = new Float32Array(slotOf("15T17"))
    .fill(100)
    .fill(300, slotOf("09T00"), slotOf("10T00"))
    .fill(500, slotOf("11T18"), slotOf("12T00"))
    .fill(700, slotOf("12T00"), slotOf("12T02"));
  const learned = special.takeAll(0, values);
  assert.deepEqual(new Set(learned), new Set([100]), "no special load is learned as the usual one");
  const { history } = rebuildSeries({ intervalMs: hourMs, horizonSteps: 12 }, 0, learned);
  return Array.from(special.expectedLoads(history, 10), Math.round);
}

describe("the manual on parts of days", () => {
  it("forecasts them from the same hours of their kind, across midnight, and leaves the other hours alone", () => {
    assert.deepEqual(expected("party"), [Number.NaN, ...Array(6).fill(500), 700, 700, Number.NaN]);
  });

  it("starts a new kind from the usual load, although there is a holiday to borrow from", () => {
    assert.deepEqual(expected("concert"), [Number.NaN, ...Array(8).fill(100), Number.NaN]);
  });
});
