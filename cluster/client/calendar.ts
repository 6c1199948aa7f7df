// Types of the calendar of special days, and the conversion of a file's text into a request.

import { fault } from "../../src/base/kernel/fault.js";
import type { CalendarDays, SpecialDay } from "../../src/prediction/calendar/days.js";
import { FaultError } from "../platform/fault-error.js";

export type { SpecialDay };

/** A calendar of special days. Give either `days` or `text`. */
export interface CalendarOptions {
  /** Dates such as `2026-12-25`, or entries with an end or a kind. */
  readonly days?: readonly (string | SpecialDay)[];
  /** The contents of an iCalendar file, or of a list of dates. */
  readonly text?: string;
  /** A name such as `Europe/Oslo`. Default: the zone that an iCalendar file names for its days, or else `UTC`. */
  readonly timeZone?: string;
  readonly deadlineMs?: number;
}

/** The cluster's calendar, with one entry per special day or part of one. */
export type CalendarInfo = CalendarDays;

/** Replaces `text` with `days`. Files are parsed by the client, so that routers never expand recurrence rules. */
export async function withDays(options: CalendarOptions): Promise<CalendarOptions> {
  if (options?.text === undefined) return options;
  const { text, ...rest } = options;
  if (typeof text !== "string" || rest.days !== undefined || typeof (rest.timeZone ?? "") !== "string")
    throw new FaultError(
      fault("BAD_REQUEST", "setCalendar takes either days or text; text and timeZone must be strings"),
    );
  const [{ clusterRange, readCalendarText }, { daysOf }] = await Promise.all([
    import("../platform/calendar-file.js"),
    import("../../src/prediction/calendar/days.js"),
  ]);
  const calendar = await readCalendarText(text, rest.timeZone, clusterRange(Date.now()), (what) =>
    process.emitWarning(`calendar: ${what}`, "ForeshardWarning"),
  );
  if (!calendar.ok) throw new FaultError(fault("BAD_REQUEST", calendar.why));
  return { ...rest, ...daysOf(calendar.value) };
}
