// The options `--calendar` and `--time-zone` of the commands that read a recorded load.

import type { Command } from "commander";
import { readCalendarFile } from "../../cluster/platform/calendar-file.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";
import type { Samples } from "../../src/prediction/forecast/replay.js";
import { UsageError } from "./failure.js";
import { note } from "./output.js";

export interface CalendarFlags {
  readonly calendar?: string;
  readonly timeZone?: string;
}

export const timeZoneHelp =
  "time zone of the calendar, such as Europe/Oslo (default: that of an iCalendar file, or UTC)";

export function withCalendar(command: Command): Command {
  return command
    .option("--calendar <file>", "special days of the trace: an iCalendar file or a list of dates")
    .option("--time-zone <name>", timeZoneHelp);
}

/** Forecasts reach beyond the end of a trace. */
const marginMs = 31 * dayMs;

/** Reads the calendar for the time that the traces span. Returns undefined if none is given. */
export async function calendarFor(
  { calendar, timeZone }: CalendarFlags,
  traces: readonly { readonly samples: Samples }[],
): Promise<SpecialCalendar | undefined> {
  if (calendar === undefined) {
    if (timeZone !== undefined) throw new UsageError("--time-zone applies to a calendar; add --calendar FILE");
    return undefined;
  }
  const fromMs = traces.reduce(
    (min, { samples }) => Math.min(min, samples.timesMs[0] ?? min),
    Number.POSITIVE_INFINITY,
  );
  const toMs = traces.reduce((max, { samples }) => Math.max(max, samples.timesMs.at(-1) ?? max), 0) + marginMs;
  const read = await readCalendarFile(calendar, timeZone, { fromMs, toMs }, note);
  if (!read.ok) throw new UsageError(read.fault.message);
  if (!read.value.periods.some((period) => period.toMs > fromMs && period.fromMs < toMs))
    note(`${calendar}: no special day falls within the trace, which begins at ${new Date(fromMs).toISOString()}`);
  return read.value;
}
