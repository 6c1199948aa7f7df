// The forecaster follows the calendar in the ledger.

import assert from "node:assert/strict";
import { calendarOf } from "../../../src/prediction/calendar/days.js";
import { assertNear, dayMs, hourMs, Office, officeLoad, startMs, stepOf } from "./office.js";

const dateOf = (day: number): string => new Date(startMs + day * dayMs).toISOString().slice(0, 10);

function setHolidays(office: Office, days: readonly number[]): void {
  const calendar = calendarOf({ timeZone: "UTC", days: days.map((day) => ({ from: dateOf(day), kind: "holiday" })) });
  assert.ok(calendar.ok);
  office.append({ kind: "calendarChanged", calendar: calendar.value });
  office.pass(10_000);
}

describe("a forecaster with a calendar", function () {
  this.timeout(60_000);

  it("applies it when it is set, changed or cleared, and after a restart", () => {
    const isHoliday = (atMs: number): boolean => [16, 24].includes(Math.floor((atMs - startMs) / dayMs));
    const office = new Office(1, (atMs) => officeLoad(atMs, isHoliday(atMs)))
      .runUntil(24, 5.5)
      .restart()
      .runUntil(24, 6);
    const noon = (): number => office.total?.expected?.[6 * 12] ?? Number.NaN;
    assertNear(office.totalIn(12), 1000, 0.2);
    setHolidays(office, [24]);
    assert.equal(office.total?.isGuess, true);
    assertNear(noon(), 1000, 0.2);
    setHolidays(office, [16, 24]);
    assert.equal(office.total?.isGuess, false);
    assertNear(noon(), 155, 0.2);
    office.append({ kind: "calendarChanged" });
    office.pass(10_000);
    assert.deepEqual([noon(), office.total?.usual], [Number.NaN, undefined]);
    setHolidays(office, [16, 24]);
    for (const hour of [8, 8.25]) {
      office.runUntil(24, hour);
      assertNear(stepOf(office.series, 12).median, officeLoad(office.wallMs + hourMs, true), 0.2);
      assertNear(office.series?.recent.at(-1) ?? 0, officeLoad(office.wallMs, true), 0.15);
      office.restart();
    }
  });
});
