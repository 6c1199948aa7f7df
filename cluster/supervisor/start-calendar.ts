// Applies the start option `calendar`. The file is read before anything starts, and is stored once a leader runs.

import { setTimeout as pause } from "node:timers/promises";
import { faultIn } from "../../actors/router/faults.js";
import { ok, type Result } from "../../src/base/kernel/fault.js";
import { type CalendarDays, daysOf } from "../../src/prediction/calendar/days.js";
import { clusterRange, readCalendarFile } from "../platform/calendar-file.js";
import { askCluster } from "../runtime/ask-cluster.js";
import type { Inbox } from "../runtime/inbox.js";
import type { StartOptions } from "./options.js";

/** A cluster that was just upgraded needs a moment to raise its version. */
const maxAttempts = 10;
const pauseMs = 300;

export async function readStartCalendar(
  { calendar, timeZone }: StartOptions,
  notice: (text: string) => void,
): Promise<Result<CalendarDays | undefined>> {
  if (calendar === undefined) return ok(undefined);
  const read = await readCalendarFile(calendar, timeZone, clusterRange(Date.now()), notice);
  return read.ok ? ok(daysOf(read.value)) : read;
}

export async function storeCalendar(inbox: Inbox, days: CalendarDays, notice: (text: string) => void): Promise<void> {
  let why = "no leader answered";
  for (let tries = 0; tries < maxAttempts; tries++) {
    const answer = await askCluster(inbox, "setCalendar", days);
    if (answer !== undefined && faultIn(answer) === undefined) return;
    why = faultIn(answer)?.message ?? why;
    await pause(pauseMs);
  }
  notice(`the calendar was not set (${why}); set it with: foreshard calendar set FILE`);
}
