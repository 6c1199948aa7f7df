// Converts between a list of special days, as clients write it, and the stored calendar.
// - An entry that spans local midnight becomes one period per day.
// - Where entries overlap, the shorter one applies, and otherwise the one listed first.

import { quoted } from "../../base/kernel/quoted.js";
import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { dateText, dateTimeText, dayMs, type TimeZone, timeZoneNamed } from "../../base/text/time-zone.js";
import { maxKindLength, maxPeriods, type SpecialCalendar, type SpecialPeriod } from "../forecast/calendar.js";

/** One or more special days, or a part of a day. */
export interface SpecialDay {
  /** A date such as `2026-12-25`, or a time such as `2026-11-27T08:00`, which is local unless it has an offset. */
  readonly from: string;
  /** The last date, inclusive, or the time of the end. Required if `from` is a time. */
  readonly to?: string | undefined;
  /** Days of the same kind are forecast from each other. Default: `special`. */
  readonly kind?: string | undefined;
}

/** Special days in a time zone. */
export interface CalendarDays {
  readonly timeZone: string;
  readonly days: readonly SpecialDay[];
}

/** Receives a message about a part of a file that was left out or had to be guessed. */
export type Notice = (text: string) => void;

const defaultKind = "special";
export const tooManyDays = `the calendar has more than ${maxPeriods} special days; remove past or distant ones`;

export function readTimeZone(name: string): Parsed<TimeZone> {
  const zone = timeZoneNamed(name);
  return zone === undefined
    ? parseError(`unknown time zone ${quoted(name)}; use a name such as Europe/Oslo, America/New_York or UTC`)
    : parsed(zone);
}

export function calendarOf({ timeZone, days }: CalendarDays): Parsed<SpecialCalendar> {
  const zone = readTimeZone(timeZone);
  if (!zone.ok) return zone;
  const byDay = new Map<number, SpecialPeriod[]>();
  let count = 0;
  for (const entry of days) {
    const span = spanOf(entry, zone.value);
    if (!span.ok) return span;
    for (const [day, period] of byLocalDay(span.value, zone.value)) {
      if (++count > maxPeriods) return parseError(tooManyDays);
      byDay.set(day, [...(byDay.get(day) ?? []), period]);
    }
  }
  const periods = [...byDay.values()].flatMap(withoutOverlaps).sort((a, b) => a.fromMs - b.fromMs);
  return periods.length > maxPeriods ? parseError(tooManyDays) : parsed({ timeZone: zone.value.name, periods });
}

/** The inverse of `calendarOf`, with one entry per period. */
export function daysOf({ timeZone, periods }: SpecialCalendar): CalendarDays {
  const zone = timeZoneNamed(timeZone);
  const offsetAt = (atMs: number): number => zone?.offsetAt(atMs) ?? 0;
  const timeText = (atMs: number): string => {
    const offsetMs = offsetAt(atMs);
    return `${dateTimeText(atMs + offsetMs)}${offsetMs < 0 ? "-" : "+"}${dateTimeText(Math.abs(offsetMs)).slice(11, 16)}`;
  };
  const days = periods.map(({ kind, fromMs, toMs }): SpecialDay => {
    const midnight = Math.floor((fromMs + offsetAt(fromMs)) / dayMs) * dayMs;
    const isWhole = zone?.instantOf(midnight) === fromMs && zone.instantOf(midnight + dayMs) === toMs;
    return isWhole ? { from: dateText(midnight), kind } : { from: timeText(fromMs), to: timeText(toMs), kind };
  });
  return { timeZone, days };
}

export interface Moment {
  readonly localMs: number;
  readonly isDate: boolean;
  /** Undefined for a local time. */
  readonly offsetMs: number | undefined;
}

const momentForm = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d)?(?:\.\d+)?(Z|[+-]\d\d:\d\d)?)?$/;

/** Reads an ISO 8601 date or time. Returns undefined if it is malformed or does not exist. */
export function momentOf(text: string): Moment | undefined {
  const [, date, time, seconds = ":00", offset] = momentForm.exec(text) ?? [];
  const local = `${date}T${time ?? "00:00"}${seconds}`;
  const localMs = Date.parse(`${local}Z`);
  const offsetMs = offset === undefined ? undefined : localMs - Date.parse(`${local}${offset}`);
  if (Number.isNaN(localMs) || Number.isNaN(offsetMs) || dateTimeText(localMs) !== local) return undefined;
  return { localMs, isDate: time === undefined, offsetMs };
}

export function spanOf({ from, to, kind }: SpecialDay, zone: TimeZone): Parsed<SpecialPeriod> {
  const [start, end] = [momentOf(from), momentOf(to ?? from)];
  if (start === undefined || end === undefined) {
    const text = start === undefined ? from : (to ?? "");
    return parseError(`${quoted(text)} is not a valid date; write it as 2026-12-25 or 2026-11-27T08:00`);
  }
  if (to === undefined && !start.isDate)
    return parseError(`${quoted(from)} has a time but no end; add the end, or give only the date`);
  const instantOf = (localMs: number, offsetMs: number | undefined): number =>
    offsetMs === undefined ? zone.instantOf(localMs) : localMs - offsetMs;
  const fromMs = instantOf(start.localMs, start.offsetMs);
  const toMs = instantOf(end.localMs + (end.isDate ? dayMs : 0), end.offsetMs);
  if (toMs <= fromMs)
    return parseError(`the end ${quoted(to ?? from)} is not after the start ${quoted(from)}; correct one of them`);
  return parsed({ kind: kindOf(kind), fromMs, toMs });
}

/** Titles of events can be long and have several lines. */
export function kindOf(text = ""): string {
  const line = text
    .slice(0, 16 * maxKindLength)
    .normalize()
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim();
  return (
    line
      .slice(0, maxKindLength)
      .replace(/\p{Cs}/gu, "")
      .trim() || defaultKind
  );
}

function* byLocalDay({ kind, fromMs, toMs }: SpecialPeriod, zone: TimeZone): Iterable<[number, SpecialPeriod]> {
  for (let [day, startMs] = [Math.floor((fromMs + zone.offsetAt(fromMs)) / dayMs), fromMs]; startMs < toMs; day++) {
    const endMs = Math.min(toMs, zone.instantOf((day + 1) * dayMs));
    if (endMs <= startMs) continue;
    yield [day, { kind, fromMs: startMs, toMs: endMs }];
    startMs = endMs;
  }
}

function withoutOverlaps(periods: readonly SpecialPeriod[]): SpecialPeriod[] {
  const shortestFirst = periods.toSorted((a, b) => a.toMs - a.fromMs - (b.toMs - b.fromMs));
  const bounds = [...new Set(periods.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort((a, b) => a - b);
  const result: SpecialPeriod[] = [];
  for (const [at, toMs] of bounds.slice(1).entries()) {
    const fromMs = bounds[at] ?? toMs;
    const kind = shortestFirst.find((period) => period.fromMs <= fromMs && toMs <= period.toMs)?.kind;
    const last = result.at(-1);
    if (kind === undefined) continue;
    if (last?.kind === kind && last.toMs === fromMs) result[result.length - 1] = { ...last, toMs };
    else result.push({ kind, fromMs, toMs });
  }
  return result;
}
