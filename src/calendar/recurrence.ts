// Expands iCalendar recurrence rules (RFC 5545) in local time.
// - The work for a file is bounded. ical.js alone searches forever for a date that a rule never reaches.

import ICAL from "ical.js";
import { dateTimeText } from "../text/time-zone.js";

/** Steps of all rules in a file: about a second. */
const maxSteps = 100_000;
const stepsPerYear = 10;
const maxInterval = 1000;

export class RuleExpander {
  private steps = 0;

  /** The occurrences from `startMs` to `endMs`, all in local time. The rule's UNTIL is left to the caller. Throws. */
  *expand(given: ICAL.Recur, startMs: number, endMs: number): Iterable<number> {
    if (!["YEARLY", "MONTHLY", "WEEKLY", "DAILY"].includes(given.freq))
      throw new Error("its RRULE must have FREQ=DAILY, WEEKLY, MONTHLY or YEARLY");
    if (given.interval > maxInterval)
      throw new Error(`its RRULE has an INTERVAL above ${maxInterval}; list the dates instead`);
    if (!isSupported(given))
      throw new Error("its RRULE uses BYWEEKNO or BYSETPOS in a way that is not supported; list the dates instead");
    const rule = given.clone();
    rule.until = timeOf(endMs);
    const spend = (steps: number): void => {
      this.steps += steps;
      if (this.steps > maxSteps)
        throw new Error("its RRULE takes too long to expand; correct it, or list the dates instead");
    };
    class Bounded extends ICAL.RecurIterator {
      override check_contracting_rules(): boolean {
        spend(rule.interval);
        // The full check computes and caches the week number of every candidate, which is slow.
        return (
          this.check_contract_restriction("BYMONTH", this.last.month) &&
          this.check_contract_restriction("BYMONTHDAY", this.last.day) &&
          super.check_contracting_rules()
        );
      }
      override increment_month(): void {
        spend(1);
        super.increment_month();
      }
      override expand_year_days(year: number): number {
        spend(stepsPerYear);
        return super.expand_year_days(year);
      }
    }
    const iterator = new Bounded({ rule, dtstart: timeOf(startMs) });
    for (let next = iterator.next(); next !== null; next = iterator.next()) {
      const localMs = Date.parse(`${next.toString()}Z`);
      // ical.js moves 29 February to 1 March in other years, whereas the RFC skips it.
      const isMoved =
        rule.freq === "YEARLY" && Object.keys(rule.parts).length === 0 && next.day !== new Date(startMs).getUTCDate();
      if (!isMoved) yield localMs;
    }
  }
}

/** ical.js returns wrong days for the other rules. */
function isSupported({ freq, parts: { BYSETPOS, BYDAY, BYMONTH, BYMONTHDAY, BYWEEKNO } }: ICAL.Recur): boolean {
  const isWithinMonth = freq === "MONTHLY" || (freq === "YEARLY" && BYMONTH?.length === 1);
  const isNthWeekday = isWithinMonth && BYDAY !== undefined && BYMONTHDAY === undefined;
  return BYWEEKNO === undefined && (BYSETPOS === undefined || isNthWeekday);
}

function timeOf(localMs: number): ICAL.Time {
  return ICAL.Time.fromDateTimeString(dateTimeText(localMs));
}
