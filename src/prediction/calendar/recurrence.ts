// Expands iCalendar recurrence rules (RFC 5545, section 3.3.10) in local time, by testing each day of each period.
// The iterator of ical.js is not used, because it returns wrong days for several valid rules.
// - The work for a file is bounded, even if a rule never matches.

import type ICAL from "ical.js";
import { dayMs } from "../../base/text/time-zone.js";

/** Days and times examined for all rules in a file: well under a second. */
const maxSteps = 600_000;
const maxInterval = 1000;
const weekdays = ["SU", "MO", "TU", "WE", "TH", "FR", "SA"];

/** A day's position in its month or year, from 1, and the number of days there. */
type Position = readonly [index: number, length: number];

export class RuleExpander {
  private steps = 0;

  /** The occurrences from `startMs` to `endMs`, all in local time. The rule's UNTIL is left to the caller. Throws. */
  *expand(rule: ICAL.Recur, startMs: number, endMs: number): Iterable<number> {
    check(rule);
    const start = new Date(startMs);
    const parts = partsOf(rule, start);
    const times = timesOf(parts, start);
    this.spend(times.length);
    // The start counts as the first occurrence, even if the rule does not match it.
    let left = (rule.count ?? Number.POSITIVE_INFINITY) - 1;
    let hasMatched = false;
    for (let index = 0; left > 0; index += rule.interval) {
      const [fromMs, toMs] = [periodStart(rule, start, index), periodStart(rule, start, index + 1)];
      if (fromMs > endMs && hasMatched) return;
      const days = this.daysIn(rule, parts, fromMs, toMs);
      this.spend(1 + days.length * times.length);
      const all = days.flatMap((midnight) => times.map((ms) => midnight + ms));
      for (const localMs of all.filter((_, at) => allows(parts.BYSETPOS, [at + 1, all.length]))) {
        hasMatched = true;
        if (localMs === startMs || (localMs > startMs && localMs <= endMs && left-- > 0)) yield localMs;
      }
    }
  }

  private daysIn({ freq }: ICAL.Recur, parts: Parts, fromMs: number, toMs: number): number[] {
    const days: number[] = [];
    for (let midnight = fromMs; midnight < toMs;) {
      this.spend(1);
      const day = new Date(midnight);
      const isInMonth = parts.BYMONTH?.includes(day.getUTCMonth() + 1) ?? true;
      if (isInMonth && matches(freq, parts, day)) days.push(midnight);
      midnight = isInMonth ? midnight + dayMs : monthStart(day, day.getUTCMonth() + 1);
    }
    return days;
  }

  private spend(steps: number): void {
    this.steps += steps;
    if (this.steps > maxSteps)
      throw new Error("its RRULE takes too long to expand; correct it, or list the dates instead");
  }
}

type Parts = ICAL.Recur["parts"];

function check({ freq, interval, parts }: ICAL.Recur): void {
  if (!["YEARLY", "MONTHLY", "WEEKLY", "DAILY"].includes(freq))
    throw new Error("its RRULE must have FREQ=DAILY, WEEKLY, MONTHLY or YEARLY");
  if (interval > maxInterval) throw new Error(`its RRULE has an INTERVAL above ${maxInterval}; list the dates instead`);
  if ((freq === "DAILY" || freq === "WEEKLY") && parts.BYDAY?.some((day) => day.length > 2))
    throw new Error("its RRULE has a numbered BYDAY, which needs FREQ=MONTHLY or YEARLY");
}

/** What a rule leaves open is taken from its start. */
function partsOf({ freq, parts }: ICAL.Recur, start: Date): Parts {
  if (freq === "DAILY" || parts.BYDAY || parts.BYMONTHDAY || parts.BYYEARDAY) return parts;
  if (freq === "WEEKLY") return { ...parts, BYDAY: [weekdays[start.getUTCDay()] ?? ""] };
  return {
    ...(freq === "YEARLY" && { BYMONTH: [start.getUTCMonth() + 1] }),
    ...parts,
    BYMONTHDAY: [start.getUTCDate()],
  };
}

/** Milliseconds after midnight, ascending. */
function timesOf(parts: Parts, start: Date): number[] {
  const {
    BYHOUR = [start.getUTCHours()],
    BYMINUTE = [start.getUTCMinutes()],
    BYSECOND = [start.getUTCSeconds()],
  } = parts;
  const within = (larger: readonly number[], smaller: readonly number[]): number[] =>
    [...new Set(larger)].flatMap((one) => [...new Set(smaller)].map((other) => 60 * one + other));
  return within(within(BYHOUR, BYMINUTE), BYSECOND)
    .map((second) => 1000 * second)
    .sort((a, b) => a - b);
}

/** The beginning of the year, month, week or day that is `index` of them after the one that contains `start`. */
function periodStart({ freq, wkst }: ICAL.Recur, start: Date, index: number): number {
  if (freq === "YEARLY") return monthStart(start, 12 * index);
  if (freq === "MONTHLY") return monthStart(start, start.getUTCMonth() + index);
  // ical.js numbers the weekdays from 1.
  const days = freq === "WEEKLY" ? 7 * index - ((start.getUTCDay() + 8 - wkst) % 7) : index;
  return (Math.floor(start.getTime() / dayMs) + days) * dayMs;
}

/** `month` counts from January of the year of `day`. */
function monthStart(day: Date, month: number): number {
  return new Date(0).setUTCFullYear(day.getUTCFullYear(), month);
}

function matches(freq: string, { BYMONTH, BYMONTHDAY, BYYEARDAY, BYDAY }: Parts, day: Date): boolean {
  const positionIn = (month: number, months: number): Position => {
    const firstMs = monthStart(day, month);
    return [(day.getTime() - firstMs) / dayMs + 1, (monthStart(day, month + months) - firstMs) / dayMs];
  };
  if (BYMONTHDAY && !allows(BYMONTHDAY, positionIn(day.getUTCMonth(), 1))) return false;
  if (BYYEARDAY && !allows(BYYEARDAY, positionIn(0, 12))) return false;
  const isWeekday = (name: string): boolean => {
    if (name.slice(-2) !== weekdays[day.getUTCDay()]) return false;
    const [index, length] = freq === "YEARLY" && !BYMONTH ? positionIn(0, 12) : positionIn(day.getUTCMonth(), 1);
    return [0, Math.ceil(index / 7), -Math.ceil((length + 1 - index) / 7)].includes(Number(name.slice(0, -2)));
  };
  return BYDAY?.some(isWeekday) ?? true;
}

/** Negative numbers count from the end. */
function allows(wanted: readonly number[] | undefined, [index, length]: Position): boolean {
  return wanted === undefined || wanted.includes(index) || wanted.includes(index - length - 1);
}
