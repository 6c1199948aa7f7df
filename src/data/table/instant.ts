// Parses timestamps: ISO-8601 with a time zone, or a bare date (midnight UTC). A time without a zone is ambiguous, so
// callers must accept it explicitly.

export interface InstantReading {
  readonly instant: Date;
  /** False if the time has no zone and was read as UTC. */
  readonly zoned: boolean;
  /** True if sub-millisecond digits were truncated. */
  readonly finer: boolean;
}

/** T or a space separates date and time. The zone (Z, UTC, +01, +0100 or +01:00) may follow a space. */
const spelling =
  /^(\d{4}|[+-]\d{6})-(\d\d)-(\d\d)(?:[Tt ](\d\d):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?))?)?$/i;

/** Returns undefined if the zone is missing. Digits beyond milliseconds are dropped. */
export function parseInstant(text: string): Date | undefined {
  const reading = readInstant(text);
  return reading?.zoned === true ? reading.instant : undefined;
}

/** Lenient parsing: accepts a missing zone, and reports that and excess precision. */
export function readInstant(text: string): InstantReading | undefined {
  const parts = spelling.exec(text);
  if (parts === null || parts[1] === "-000000") return undefined;
  const [year, month, day, hour, minute, second] = parts.slice(1, 7).map((part) => Number(part ?? 0)) as Six;
  const fraction = (parts[7] ?? "").padEnd(3, "0");
  const local = new Date(0);
  local.setUTCFullYear(year, month - 1, day);
  local.setUTCHours(hour, minute, second, Number(fraction.slice(0, 3)));
  if (local.getUTCMonth() !== month - 1 || local.getUTCDate() !== day) return undefined;
  if (hour > 23 || minute > 59 || second > 59) return undefined;
  const zoneMs = zoneOffsetMs(parts[8] ?? "Z");
  if (zoneMs === undefined) return undefined;
  const instant = new Date(local.getTime() - zoneMs);
  if (Number.isNaN(instant.getTime())) return undefined;
  const isBareDate = parts[4] === undefined;
  return { instant, zoned: isBareDate || parts[8] !== undefined, finer: /[1-9]/.test(fraction.slice(3)) };
}

type Six = [number, number, number, number, number, number];

function zoneOffsetMs(zone: string): number | undefined {
  if (!/^[+-]/.test(zone)) return 0;
  const hours = Number(zone.slice(1, 3));
  const minutes = Number(zone.slice(3).replace(":", "") || 0);
  if (hours > 23 || minutes > 59) return undefined;
  return (zone.startsWith("-") ? -1 : 1) * (hours * 60 + minutes) * 60_000;
}

/**
 * Converts a Unix timestamp in s, ms, µs or ns, inferring the unit from its magnitude. Returns undefined outside the
 * years 1973 to 5138.
 */
export function instantOfEpoch(value: number): Date | undefined {
  const unit = [1000, 1, 1e-3, 1e-6].find((ms) => value * ms >= 1e11 && value * ms < 1e14);
  return unit === undefined ? undefined : new Date(Math.floor(value * unit));
}
