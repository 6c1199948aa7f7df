// Implements `foreshard calendar set|show|clear`, which manage the special days that forecasts take into account.

import type { Command } from "commander";
import { clusterRange, readCalendarFile } from "../../cluster/platform/calendar-file.js";
import { daysOf } from "../../src/prediction/calendar/days.js";
import { timeZoneHelp } from "./calendar-options.js";
import { UsageError } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";

const example = `
The file is iCalendar (.ics), or a list of dates with an optional last date and kind:
  2026-11-27,sale
  2026-12-24,2026-12-26,holiday`;

export function addCalendarCommands(program: Command): void {
  const calendar = program.command("calendar").description("manage special days, such as holidays and sales");
  withCommon(commandOf(calendar, "setCalendar").argument("<file>").option("--time-zone <name>", timeZoneHelp))
    .addHelpText("after", example)
    .action(acting(set));
  withCommon(commandOf(calendar, "calendar")).action(acting(show));
  withCommon(commandOf(calendar, "clearCalendar")).action(acting(clear));
}

async function set(file: string, options: CommonOptions & { readonly timeZone?: string }): Promise<void> {
  const read = await readCalendarFile(file, options.timeZone, clusterRange(Date.now()), note);
  if (!read.ok) throw new UsageError(read.fault.message);
  const { timeZone, days } = daysOf(read.value);
  await withClient(options, (client) => client.admin.setCalendar({ timeZone, days, ...deadlineOf(options) }));
  if (options.json === true) return writeJson({ timeZone, days: days.length });
  const range = days.length === 0 ? "" : ` from ${days[0]?.from.slice(0, 10)} to ${days.at(-1)?.from.slice(0, 10)}`;
  await write(
    `the calendar has ${days.length} special ${days.length === 1 ? "day" : "days"}${range}, in the time zone ${timeZone}\n`,
  );
}

async function show(options: CommonOptions): Promise<void> {
  const calendar = await withClient(options, (client) => client.cluster.calendar());
  if (options.json === true) return writeJson({ calendar });
  if (calendar === null) return note("no calendar is set");
  await write(`time zone: ${calendar.timeZone}\n`);
  await writeTable(
    ["FROM", "TO", "KIND"],
    calendar.days.map(({ from, to = "", kind = "" }) => [from, to, kind]),
  );
}

async function clear(options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.clearCalendar());
  await (options.json === true ? writeJson({ done: true }) : write("the calendar is cleared\n"));
}
