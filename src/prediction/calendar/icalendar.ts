// Reads special days from the events of an iCalendar file (RFC 5545). Import it dynamically, because ical.js is large.
// - The kind of an event is its first category, or else its title.
// - Events that a holiday feed marks as observances are working days, and are skipped with a notice.
// - All-day events, and times without a zone, are in the calendar's time zone.
// - A yearly or monthly rule needs no end: it is expanded for the requested range.

import ICAL from "ical.js";
import { quoted } from "../../base/kernel/quoted.js";
import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { dateText, dateTimeText, dayMs, type TimeZone, timeZoneNamed } from "../../base/text/time-zone.js";
import { maxPeriods } from "../forecast/calendar.js";
import {
  type CalendarDays,
  kindOf,
  type Moment,
  momentOf,
  type Notice,
  readTimeZone,
  type SpecialDay,
  tooManyDays,
} from "./days.js";
import { RuleExpander } from "./recurrence.js";

/** Occurrences of recurring events outside this range are left out. */
export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

const ruleParts =
  /^(?:freq|until|count|interval|wkst|by(?:second|minute|hour|day|monthday|yearday|month|setpos)|x-.*)$/i;

type ToInstant = (localMs: number) => number;

interface Source extends TimeRange {
  readonly zone: TimeZone;
  readonly rules: RuleExpander;
  /** The VTIMEZONE components, and the zones in use, by TZID. */
  readonly definitions: ReadonlyMap<string, ICAL.Component>;
  readonly zones: Map<string, ToInstant>;
}

interface EventTime extends Moment {
  readonly instantOf: ToInstant;
  readonly atMs: number;
}

/** Without `timeZone`, the zone that the file names for its days applies, or else UTC. */
export function readICalendar(
  text: string,
  timeZone: string | undefined,
  range: TimeRange,
  notice?: Notice,
): Parsed<CalendarDays> {
  let where = "not a valid iCalendar file";
  let remedy = "; export it again";
  // ical.js reports errors by exceptions, and parses values only when they are read.
  try {
    const roots = rootsOf(text);
    const parts = (name: string): ICAL.Component[] => roots.flatMap((root) => root.getAllSubcomponents(name));
    const events = parts("vevent");
    const named = roots.map((root) => textOf(root, "x-wr-timezone")).find(Boolean) ?? zoneOfDays(events);
    const zone = readTimeZone(timeZone ?? named ?? "UTC");
    if (!zone.ok) return timeZone === undefined ? parseError(`the file has an ${zone.why} as --time-zone`) : zone;
    const definitions = new Map(parts("vtimezone").map((part) => [textOf(part, "tzid"), part]));
    const source: Source = { ...range, zone: zone.value, rules: new RuleExpander(), definitions, zones: new Map() };
    if (events.length === 0) return parseError("the calendar has no events; export one that has");
    if (events.length > maxPeriods) return parseError(tooManyDays);
    const changed = events.filter((event) => event.hasProperty("recurrence-id"));
    const days: SpecialDay[] = [];
    remedy = "";
    for (const [index, event] of events.entries()) {
      where = `event ${index + 1} (${quoted(textOf(event, "summary"))})`;
      const known = days.length;
      for (const day of daysOfEvent(source, event, changed))
        if (days.push(day) > maxPeriods) return parseError(`${where}: ${tooManyDays}`);
      if (days.length > known && rulesOf(event).some(lacksMonth))
        notice?.(
          `${where} repeats yearly on a day of the month but names no month, so it falls in every month; for once a year, add BYMONTH to its RRULE`,
        );
    }
    const observances = events.filter(isObservance).map((event) => quoted(textOf(event, "summary")));
    if (observances.length > 0)
      notice?.(
        `skipped ${observances.length} of ${events.length} events, which are marked as observances, such as ${[...new Set(observances)].slice(0, 3).join(", ")}; add CATEGORIES to an event to keep it`,
      );
    return parsed({ timeZone: zone.value.name, days });
  } catch (error) {
    return parseError(`${where}: ${(error instanceof Error ? error.message : String(error)).slice(0, 240)}${remedy}`);
  }
}

function rootsOf(text: string): ICAL.Component[] {
  if (!/END:VCALENDAR\s*$/i.test(text.slice(-1024))) throw new Error("it does not end with END:VCALENDAR");
  const jcal: unknown[] = ICAL.parse(repairedLines(text).join("\r\n"));
  return (typeof jcal[0] === "string" ? [jcal] : jcal).filter(Array.isArray).map((root) => new ICAL.Component(root));
}

/** Unfolds the lines and removes the harmless defects of public feeds: stray spaces, empty values, unfolded text. */
function repairedLines(text: string): string[] {
  const lines: string[] = [];
  for (const given of text
    .trim()
    .replace(/(?:\r\n|\n|\r)[ \t]/g, "")
    .split(/\r\n|\n|\r/)) {
    const line = given.trimEnd();
    const isEmpty = /^(?:[\w-]+(?:;[^:]*)?:)?$/.test(line);
    const continuesText =
      !/^[\w-]+(?::|;[\w-]+=)/.test(line) && /^(?:DESCRIPTION|LOCATION|X-)/i.test(lines.at(-1) ?? "");
    if (isEmpty || continuesText) continue;
    lines.push(
      /^RRULE:/i.test(line) ? line.toUpperCase().replace(/\s/g, "").split(";").filter(Boolean).join(";") : line,
    );
  }
  return lines;
}

function textOf(component: ICAL.Component, name: string): string {
  return String(component.getFirstPropertyValue(name) ?? "").trim();
}

/** `changed` holds the events that replace one occurrence of a recurring event. */
function* daysOfEvent(source: Source, event: ICAL.Component, changed: readonly ICAL.Component[]): Iterable<SpecialDay> {
  if (event.hasProperty("exrule") || event.getFirstProperty("recurrence-id")?.getFirstParameter("range"))
    throw new Error("EXRULE and RANGE are not supported; list the dates instead");
  if (textOf(event, "status").toUpperCase() === "CANCELLED" || isObservance(event)) return;
  const [start] = timesOf(source, event, "dtstart");
  if (start === undefined) throw new Error("it has no DTSTART; add one, or remove the event");
  const isMidnight = start.localMs % dayMs === 0;
  const isMarked = start.isDate || (isMidnight && isOutlookDay(event));
  const lengthMs = lengthOf(source, event, start, isMarked);
  const isAllDay = isMarked || (isMidnight && lengthMs === 0);
  if (!isAllDay && lengthMs === 0) throw new Error("it has a time but no length; add a DTEND, or remove the event");
  const kind = kindOf(textOf(event, "categories") || textOf(event, "summary"));
  const replaced = event.hasProperty("recurrence-id")
    ? []
    : changed.filter((other) => textOf(other, "uid") === textOf(event, "uid"));
  const excluded = [
    ...timesOf(source, event, "exdate"),
    ...replaced.flatMap((other) => timesOf(source, other, "recurrence-id")),
  ];
  const instants = new Set(excluded.filter(({ isDate }) => !isDate && !isAllDay).map(({ atMs }) => atMs));
  const dates = new Set(excluded.filter(({ isDate }) => isDate || isAllDay).map(({ localMs }) => dateText(localMs)));
  for (const { localMs, atMs } of occurrencesOf(source, event, start, lengthMs)) {
    if (instants.has(atMs) || dates.has(dateText(localMs))) continue;
    instants.add(atMs);
    if (isAllDay) yield { from: dateText(localMs), to: dateText(localMs + Math.max(dayMs, lengthMs) - 1), kind };
    else yield { from: `${dateTimeText(atMs)}Z`, to: `${dateTimeText(atMs + lengthMs)}Z`, kind };
  }
}

/** In other languages than English, Google's observances are recognised by their hint on how to hide them. */
function isObservance(event: ICAL.Component): boolean {
  const [label = "", hint = ""] = textOf(event, "description").split("\n");
  const isHolidayFeed = /^\d{8}_\w+@google\.com$/.test(textOf(event, "uid"));
  const isMarked = /^observance(?: in .*)?$/i.test(label.trim()) || (isHolidayFeed && hint.includes("Google"));
  return isMarked && !event.hasProperty("categories");
}

function isOutlookDay(event: ICAL.Component): boolean {
  return textOf(event, "x-microsoft-cdo-alldayevent").toUpperCase() === "TRUE";
}

/** Outlook writes no X-WR-TIMEZONE, but names the zone of its all-day events. */
function zoneOfDays(events: readonly ICAL.Component[]): string | undefined {
  const starts = events.filter(isOutlookDay).map((event) => event.getFirstProperty("dtstart"));
  return starts.map((start) => start?.getFirstParameter("tzid")).find(Boolean);
}

function lengthOf(source: Source, event: ICAL.Component, start: EventTime, isAllDay: boolean): number {
  const [end] = timesOf(source, event, "dtend");
  const duration = event.getFirstPropertyValue("duration");
  const givenMs = duration instanceof ICAL.Duration ? 1000 * duration.toSeconds() : 0;
  const lengthMs = end === undefined ? givenMs : isAllDay ? end.localMs - start.localMs : end.atMs - start.atMs;
  if (lengthMs < 0) throw new Error("it ends before it starts; correct its DTEND");
  if (lengthMs > maxPeriods * dayMs) throw new Error(`it lasts more than ${maxPeriods} days; correct its end`);
  return lengthMs;
}

function* occurrencesOf(
  source: Source,
  event: ICAL.Component,
  start: EventTime,
  lengthMs: number,
): Iterable<Pick<EventTime, "localMs" | "atMs">> {
  const isInRange = ({ atMs }: { atMs: number }): boolean =>
    atMs + lengthMs + dayMs > source.fromMs && atMs < source.toMs;
  const rules = rulesOf(event);
  if (rules.length === 0 || isInRange(start)) yield start;
  yield* timesOf(source, event, "rdate");
  for (const rule of rules) {
    if (!rule.isFinite() && (rule.freq === "DAILY" || rule.freq === "WEEKLY"))
      throw new Error(
        `it repeats ${rule.freq.toLowerCase()} without an end; add UNTIL or COUNT, or remove it, because regular load is learned anyway`,
      );
    const until = rule.until === null ? undefined : timeOf(rule.until.toString(), start.instantOf);
    const lastMs =
      until === undefined ? source.toMs : until.isDate ? start.instantOf(until.localMs + dayMs) - 1 : until.atMs;
    for (const localMs of source.rules.expand(rule, start.localMs, Math.min(lastMs, source.toMs) + dayMs)) {
      // Most occurrences of an old rule are skipped without the cost of a time zone lookup.
      if (!isInRange({ atMs: localMs + dayMs }) && localMs < source.fromMs) continue;
      const occurrence = { localMs, atMs: start.instantOf(localMs) };
      if (occurrence.atMs <= lastMs && isInRange(occurrence)) yield occurrence;
    }
  }
}

function rulesOf(component: ICAL.Component): ICAL.Recur[] {
  return component
    .getAllProperties("rrule")
    .map((property) => {
      const unknown = Object.keys(property.toJSON()[3]).find((name) => !ruleParts.test(name));
      if (unknown !== undefined)
        throw new Error(
          `its RRULE has ${quoted(unknown.toUpperCase())}, which is not supported; list the dates instead`,
        );
      return property.getFirstValue();
    })
    .filter((rule) => rule instanceof ICAL.Recur);
}

/** Some programs take the month of such a rule from the event's start, although the standard does not. */
function lacksMonth({ freq, parts }: ICAL.Recur): boolean {
  return freq === "YEARLY" && parts.BYMONTHDAY !== undefined && !parts.BYMONTH && !parts.BYYEARDAY;
}

/** Reads the raw values, because ical.js turns a date that does not exist into another one. */
function timesOf(source: Source, component: ICAL.Component, name: string): EventTime[] {
  return component.getAllProperties(name).flatMap((property) => {
    const id = property.getFirstParameter("tzid");
    const instantOf = id ? zoneOf(source, id) : source.zone.instantOf;
    const values: unknown[] = property.toJSON().slice(3);
    if (values.some(Array.isArray))
      throw new Error(`its ${name.toUpperCase()} is a period; make that a separate event`);
    return values.map((value) => timeOf(String(value), instantOf));
  });
}

function timeOf(text: string, local: ToInstant): EventTime {
  // ical.js appends an empty time to a date that lacks VALUE=DATE.
  const moment = momentOf(text.replace(/T::$/, ""));
  if (moment === undefined)
    throw new Error(`${quoted(text)} is not a valid date; write it as 20261225 or 20261127T080000`);
  const instantOf: ToInstant = moment.offsetMs === undefined ? local : (localMs) => localMs;
  return { ...moment, instantOf, atMs: instantOf(moment.localMs) };
}

function zoneOf(source: Source, id: string): ToInstant {
  const instantOf = source.zones.get(id) ?? timeZoneNamed(id)?.instantOf ?? definedZone(source, id);
  source.zones.set(id, instantOf);
  return instantOf;
}

/** A zone that only the file defines, such as Outlook's `W. Europe Standard Time`. */
function definedZone(source: Source, id: string): ToInstant {
  const secondsOf = (offset: unknown): number => (offset instanceof ICAL.UtcOffset ? offset.toSeconds() : Number.NaN);
  const changes = (source.definitions.get(id)?.getAllSubcomponents() ?? []).flatMap((part) => {
    const offsetMs = 1000 * secondsOf(part.getFirstPropertyValue("tzoffsetto"));
    const starts = ["dtstart", "rdate"]
      .flatMap((name) => part.getAllProperties(name))
      .flatMap((property) => property.toJSON().slice(3));
    const times = starts.map((text) => timeOf(String(text), Number).localMs);
    const repeats = rulesOf(part).flatMap((rule) => {
      const endMs = rule.until === null ? source.toMs : Math.min(source.toMs, 1000 * rule.until.toUnixTime());
      return [...source.rules.expand(rule, times[0] ?? 0, endMs + dayMs)];
    });
    return [...times, ...repeats].map((localMs) => ({ localMs, offsetMs }));
  });
  changes.sort((a, b) => a.localMs - b.localMs);
  const [first] = changes;
  if (first === undefined || changes.some(({ offsetMs }) => Number.isNaN(offsetMs)))
    throw new Error(`unknown time zone ${quoted(id)}; use a TZID such as Europe/Oslo, or include its VTIMEZONE`);
  return (localMs) => localMs - (changes.findLast((change) => change.localMs <= localMs) ?? first).offsetMs;
}
