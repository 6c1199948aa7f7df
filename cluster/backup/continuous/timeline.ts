// Converts between the cluster's clock, which may jump, and backup time, which does not. Catalogs and files hold backup
// time; users and reports see clock time. The two are equal until the first jump.
// - A clock time is accepted only if it names exactly one moment.
// - A jump never moves the retention period.

import type { Catalog, Period } from "./catalog.js";

export interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** An interval of clock time, with the offset that converts it to backup time. */
export interface ClockRange extends Interval {
  readonly offsetMs: number;
}

/** How long a clock has to be corrected, before the time that passed while the backup was stopped is trusted. */
const maxProbationMs = 86_400_000;
/** The probation also ends after this many further stops, for a backup that runs only now and then. */
const probationStops = 24;

/** A catalog of release 0.3 has no periods. */
function periodsOf({ periods, coveredMs }: Catalog): readonly Period[] {
  return periods ?? [{ fromMs: 0, toMs: coveredMs, offsetMs: 0, isObserved: true }];
}

export function clockTimeOf(catalog: Catalog, backupMs: number): number {
  return backupMs - (catalog.periods?.find(({ toMs }) => backupMs <= toMs)?.offsetMs ?? catalog.offsetMs);
}

/** The clock times that can be trusted, from the backup time `fromMs` to the end of the backup, in ascending order. */
export function clockRanges(catalog: Catalog, fromMs: number): readonly ClockRange[] {
  const periods = crediblePeriods(catalog);
  const rivalsOf = rivalsIn(periods);
  return periods
    .flatMap((period) => {
      const kept = onClock({ ...period, ...intersection(period, { fromMs, toMs: catalog.coveredMs }) });
      return rivalsOf(period).reduce((parts, rival) => parts.flatMap((part) => without(part, rival)), [kept]);
    })
    .filter((range) => range.fromMs <= range.toMs)
    .sort((a, b) => a.fromMs - b.fromMs);
}

/** The backup time at which the retention period begins. Only time that is known to have passed counts. */
export function retentionStart(catalog: Catalog): number {
  const probationMs = Math.min(maxProbationMs, catalog.retentionMs);
  let leftMs = catalog.retentionMs;
  let ageMs = 0;
  for (const period of crediblePeriods(catalog).toReversed()) {
    const toMs = Math.min(period.toMs, catalog.coveredMs);
    const lengthMs = Math.max(0, toMs - period.fromMs);
    if (period.isObserved || ageMs >= probationMs) {
      if (lengthMs >= leftMs) return toMs - leftMs;
      leftMs -= lengthMs;
    }
    ageMs += period.isObserved ? lengthMs : Math.min(lengthMs, probationMs / probationStops);
  }
  return 0;
}

/** If the clock showed a time of an unobserved period on another occasion, that period may be a jump. */
function crediblePeriods(catalog: Catalog): readonly Period[] {
  const periods = periodsOf(catalog);
  const rivalsOf = rivalsIn(periods);
  return periods.filter((period) => period.isObserved || rivalsOf(period).length === 0);
}

/** Returns a function that finds the other periods with some of the same clock times. */
function rivalsIn(periods: readonly Period[]): (period: Period) => readonly ClockRange[] {
  if (new Set(periods.map(({ offsetMs }) => offsetMs)).size <= 1) return () => [];
  const ranges = periods.map(onClock);
  return (period) => {
    const own = onClock(period);
    return ranges.filter(
      ({ fromMs, toMs, offsetMs }) => offsetMs !== own.offsetMs && fromMs <= own.toMs && own.fromMs <= toMs,
    );
  };
}

function onClock({ fromMs, toMs, offsetMs }: Period): ClockRange {
  return { fromMs: fromMs - offsetMs, toMs: toMs - offsetMs, offsetMs };
}

function without(range: ClockRange, { fromMs, toMs }: Interval): ClockRange[] {
  const before = { ...range, toMs: Math.min(range.toMs, fromMs - 1) };
  const after = { ...range, fromMs: Math.max(range.fromMs, toMs + 1) };
  return [before, after].filter((part) => part.fromMs <= part.toMs);
}

/** Ends before it begins if the intervals are disjoint. */
export function intersection(a: Interval, b: Interval): Interval {
  return { fromMs: Math.max(a.fromMs, b.fromMs), toMs: Math.min(a.toMs, b.toMs) };
}
