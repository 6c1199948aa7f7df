// Converts between instants and local times. A local time is the number of milliseconds that the same clock reading
// would have in UTC.

export const dayMs = 86_400_000;

export interface TimeZone {
  /** The canonical name, such as `Europe/Oslo`. */
  readonly name: string;
  /** Local time minus UTC. */
  offsetAt(atMs: number): number;
  /** A skipped or repeated local time is read with the offset before the change, as in RFC 5545. */
  instantOf(localMs: number): number;
}

/** Offsets are cached by day, because a lookup takes microseconds. */
const cachedDays = 4096;

/** Returns undefined if the name is not in the time zone database. */
export function timeZoneNamed(name: string): TimeZone | undefined {
  const format = formatOf(name);
  if (format === undefined) return undefined;
  const byDay = new Map<number, number>();
  const lookUp = (atMs: number): number => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(atMs)) ?? [];
    return (sign === "-" ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
  };
  const atStartOf = (day: number): number => {
    if (byDay.size > cachedDays) byDay.clear();
    const offsetMs = byDay.get(day) ?? lookUp(day * dayMs);
    byDay.set(day, offsetMs);
    return offsetMs;
  };
  const offsetAt = (atMs: number): number => {
    const day = Math.floor(atMs / dayMs);
    return atStartOf(day) === atStartOf(day + 1) ? atStartOf(day) : lookUp(atMs);
  };
  return {
    name: format.resolvedOptions().timeZone,
    offsetAt,
    instantOf(localMs) {
      const [before, after] = [offsetAt(localMs - dayMs), offsetAt(localMs + dayMs)];
      const isAfter = offsetAt(localMs - before) !== before && offsetAt(localMs - after) === after;
      return localMs - (isAfter ? after : before);
    },
  };
}

function formatOf(timeZone: string): Intl.DateTimeFormat | undefined {
  try {
    return new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset", year: "numeric" });
  } catch {
    return undefined;
  }
}

/** Formats a local time as `2026-12-25`. */
export function dateText(localMs: number): string {
  return new Date(localMs).toISOString().slice(0, 10);
}

/** Formats a local time as `2026-12-25T08:00:00`. */
export function dateTimeText(localMs: number): string {
  return new Date(localMs).toISOString().slice(0, 19);
}
