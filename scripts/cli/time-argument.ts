// Parses a point in time on the command line.

import { readDuration } from "../../src/text/duration.js";
import { UsageError } from "./failure.js";

export const atHelp = "for a continuous backup: a time such as 2026-03-01T09:30:00Z or '10m ago' (default: the latest)";

const iso = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d(?::?\d\d)?)?$/i;

/** Accepts ISO 8601 (local time if it has no zone), milliseconds since 1970, `now` and `DURATION ago`. */
export function pastTime(name: string): (text: string) => number {
  return (text) => {
    const timeMs = readTime(text.trim());
    if (Number.isFinite(timeMs) && timeMs >= 0) return Math.floor(timeMs);
    throw new UsageError(
      `${name} must be a time such as 2026-03-01T09:30:00Z, '10m ago', now, or milliseconds since 1970, not ${JSON.stringify(text)}`,
    );
  };
}

function readTime(text: string): number {
  if (text === "now") return Date.now();
  if (text.endsWith(" ago")) return Date.now() - readDuration(text.slice(0, -" ago".length));
  if (/^\d{12,14}$/.test(text)) return Number(text);
  const [, day, clock, zone = ""] = iso.exec(text) ?? [];
  // `Date` would turn 30 February into a day in March.
  if (day === undefined || new Date(day).toJSON()?.startsWith(day) !== true) return Number.NaN;
  const offset =
    zone.length > 1 ? `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : "00"}` : zone.toUpperCase();
  return Date.parse(`${day}T${clock}${offset}`);
}
