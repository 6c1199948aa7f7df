// Rounds times down to the start of a minute, hour, day, week, month or year in a time zone.
// Weeks start on Monday. An hour that the end of daylight saving time repeats is two buckets.

import { dayMs, type TimeZone } from "../../base/text/time-zone.js";
import { readInstant } from "../table/instant.js";
import type { TimeUnit, Value } from "./query.js";

const clockUnitsMs: { readonly [Unit in TimeUnit]?: number } = { minute: 60_000, hour: 3_600_000 };
/** The range of `Date`, less a margin for rounding. */
const maxTimeMs = 8.64e15 - 400 * dayMs;
/** 1970-01-01 was a Thursday. */
const daysSinceMonday = 3;
const plausible = { fromMs: Date.UTC(1990, 0), toMs: Date.UTC(2100, 0) };

/** Accepts a date, a Unix timestamp, or ISO 8601 text with a zone. Returns undefined for other values. */
export function bucketOf(value: Value | undefined, unit: TimeUnit, zone: TimeZone): Date | undefined {
  const atMs = timeOf(value);
  if (atMs === undefined || Math.abs(atMs) > maxTimeMs) return undefined;
  const localMs = atMs + zone.offsetAt(atMs);
  const lengthMs = clockUnitsMs[unit];
  if (lengthMs !== undefined) return new Date(atMs - modulo(localMs, lengthMs));
  return new Date(zone.instantOf(firstDay(Math.floor(localMs / dayMs), unit) * dayMs));
}

function timeOf(value: Value | undefined): number | undefined {
  if (value instanceof Date) return value.getTime();
  if (typeof value === "number") return Math.floor(millisecondsOf(value));
  const reading = typeof value === "string" ? readInstant(value) : undefined;
  return reading?.zoned === true ? reading.instant.getTime() : undefined;
}

/** A number is in milliseconds, unless it is a time between 1990 and 2100 in seconds, microseconds or nanoseconds. */
function millisecondsOf(value: number): number {
  return [value * 1e3, value / 1e3, value / 1e6].find((ms) => ms >= plausible.fromMs && ms < plausible.toMs) ?? value;
}

/** Days are counted from 1970-01-01. */
function firstDay(day: number, unit: TimeUnit): number {
  if (unit === "day") return day;
  if (unit === "week") return day - modulo(day + daysSinceMonday, 7);
  const date = new Date(day * dayMs);
  return date.setUTCMonth(unit === "year" ? 0 : date.getUTCMonth(), 1) / dayMs;
}

function modulo(value: number, divisor: number): number {
  return ((value % divisor) + divisor) % divisor;
}
