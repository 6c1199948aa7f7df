// A calendar of special days, such as holidays and sales, and the lookup of its periods by time.
// - Periods are sorted and do not overlap. Each lies within one local day.

import { dayMs, type TimeZone, timeZoneNamed } from "../../base/text/time-zone.js";

export interface SpecialPeriod {
  /** Periods of the same kind are expected to have a similar load. Case is ignored. */
  readonly kind: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface SpecialCalendar {
  readonly timeZone: string;
  readonly periods: readonly SpecialPeriod[];
}

/** These keep a calendar within one ledger record. */
export const maxPeriods = 2000;
export const maxKindLength = 64;

/** The shortest local day, when the clocks go forward. */
const minDayMs = 23 * 3_600_000;
const commercialKind =
  /(?<![a-z])(?:sales?|black.?friday|cyber|prime.?day|promo|promotion|campaign|launch|release)(?![a-z])/i;

/** Feeds name each holiday differently, so every whole day counts as one unless its kind names a commercial event. */
export function isHoliday({ kind, fromMs, toMs }: SpecialPeriod): boolean {
  return toMs - fromMs >= minDayMs && !commercialKind.test(kind);
}

export class CalendarIndex {
  /** Undefined if this machine's time zone database lacks the zone. The periods are valid nonetheless. */
  private readonly zone: TimeZone | undefined;

  constructor(readonly calendar: SpecialCalendar) {
    this.zone = timeZoneNamed(calendar.timeZone);
  }

  offsetAt(atMs: number): number {
    return this.zone?.offsetAt(atMs) ?? 0;
  }

  /** The first period that covers half of the interval, or of which the interval covers half. */
  periodIn(fromMs: number, toMs: number): SpecialPeriod | undefined {
    const { periods } = this.calendar;
    let [low, high] = [0, periods.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((periods[middle]?.toMs ?? 0) <= fromMs) low = middle + 1;
      else high = middle;
    }
    for (let period = periods[low]; period !== undefined && period.fromMs < toMs; period = periods[++low]) {
      const overlapMs = Math.min(toMs, period.toMs) - Math.max(fromMs, period.fromMs);
      if (2 * overlapMs >= Math.min(toMs - fromMs, period.toMs - period.fromMs)) return period;
    }
    return undefined;
  }

  /** Local noon of the period's day. It aligns times of day, even if the clocks changed in the night. */
  noonOf({ toMs }: SpecialPeriod): number {
    const offsetMs = this.offsetAt(toMs - 1);
    return (Math.floor((toMs - 1 + offsetMs) / dayMs) + 0.5) * dayMs - offsetMs;
  }
}
