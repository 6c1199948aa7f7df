// Reads a calendar of special days from a file or text, which is either iCalendar or a list of dates.

import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { type Parsed, parsed } from "../../src/base/text/parsed.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import { readDateList } from "../../src/prediction/calendar/date-list.js";
import { type CalendarDays, calendarOf, type Notice, readTimeZone } from "../../src/prediction/calendar/days.js";
import type { TimeRange } from "../../src/prediction/calendar/icalendar.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";
import { readWholeText } from "./text-file.js";

const maxFileBytes = 4 * 1024 * 1024;
const yearMs = 366 * dayMs;

/** The range for which a cluster's recurring events are expanded. */
export function clusterRange(nowMs: number): TimeRange {
  return { fromMs: nowMs - yearMs, toMs: nowMs + 10 * yearMs };
}

/** Fails with CONFIG. */
export async function readCalendarFile(
  path: string,
  timeZone: string | undefined,
  range: TimeRange,
  notice: Notice = () => undefined,
): Promise<Result<SpecialCalendar>> {
  const text = await readWholeText(path, maxFileBytes);
  if (!text.ok) return text;
  const calendar = await readCalendarText(text.value, timeZone, range, (what) => notice(`${path}: ${what}`));
  return calendar.ok ? ok(calendar.value) : fail("CONFIG", `${path}: ${calendar.why}`);
}

export async function readCalendarText(
  text: string,
  timeZone: string | undefined,
  range: TimeRange,
  notice: Notice = () => undefined,
): Promise<Parsed<SpecialCalendar>> {
  const days = await daysIn(text.replace(/^\uFEFF/, ""), timeZone, range, notice);
  return days.ok ? calendarOf(days.value) : days;
}

async function daysIn(
  text: string,
  timeZone: string | undefined,
  range: TimeRange,
  notice: Notice,
): Promise<Parsed<CalendarDays>> {
  if (/^\s*BEGIN:/i.test(text))
    return (await import("../../src/prediction/calendar/icalendar.js")).readICalendar(text, timeZone, range, notice);
  const zone = readTimeZone(timeZone ?? "UTC");
  if (!zone.ok) return zone;
  const days = readDateList(text, zone.value, notice);
  return days.ok ? parsed({ timeZone: zone.value.name, days: days.value }) : days;
}
