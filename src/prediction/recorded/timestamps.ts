// Parses timestamps as written by monitoring tools, databases and spreadsheets. Times without a zone are UTC, and
// precision is truncated to milliseconds.
// In dates such as 3/4/2026, the first unambiguous date determines the order of day and month for the whole file.

import { instantOfEpoch, readInstant } from "../../data/table/instant.js";

export type DateOrder = "day first" | "month first";

export interface TimestampReader {
  /** Milliseconds since 1970, or NaN if `text` is not a timestamp. */
  read(text: string): number;
  /** An ambiguous date that was read as month first, while that order is unconfirmed. */
  doubtful(): string | undefined;
  /** The date order established so far. */
  order(): DateOrder | undefined;
  /** Set once a date shows that earlier ones were misparsed. The caller must then reparse with this order. */
  corrected(): DateOrder | undefined;
}

/** `order` is the date order, if already known. */
export function createTimestampReader(order?: DateOrder): TimestampReader {
  let known = order;
  let doubtful: string | undefined;
  let corrected: DateOrder | undefined;
  let lastText = "";
  let lastMs = Number.NaN;

  function dayAndMonth(text: string, first: string, second: string): readonly [string, string] {
    const only = Number(first) > 12 ? "day first" : Number(second) > 12 ? "month first" : undefined;
    if (only !== undefined && known === undefined) {
      known = only;
      if (doubtful !== undefined && only === "day first") corrected = only;
      doubtful = undefined;
    } else if (known === undefined && first !== second) doubtful ??= text;
    return known === "day first" ? [first, second] : [second, first];
  }
  function numericDate(text: string): number {
    const parts = slashed.exec(text);
    if (parts === null) return Number.NaN;
    const [, first = "", mark, second = "", year = "", clock] = parts;
    const [day, month] = mark === "." ? [first, second] : dayAndMonth(text, first, second);
    return instantMs(`${year}-${padded(month)}-${padded(day)}${clockOf(clock)}`);
  }
  function parse(text: string): number {
    const digits = digitsMs(text);
    if (digits !== undefined) return digits;
    const iso = instantMs(text.replace(yearFirst, "$1-$2-$3").replace(/^\d{4}-\d\d$/, "$&-01"));
    return Number.isNaN(iso) ? firstNumber(numericDate(text), namedMonth(text)) : iso;
  }
  return {
    read(text) {
      // Cache the last result: in most files, consecutive rows share a timestamp.
      if (text !== lastText) [lastText, lastMs] = [text, parse(text.replace(/[\u00a0\u202f]/g, " "))];
      return lastMs;
    },
    doubtful: () => doubtful,
    order: () => known,
    corrected: () => corrected,
  };
}

/** Matches spreadsheet serial dates (days since 1900). */
export function isSerialDate(text: string): boolean {
  return /^[2-6]\d{4}(?:[.,]\d+)?$/.test(text);
}

/** `2026/03/01`, as CloudWatch writes it. */
const yearFirst = /^(\d{4})\/(\d\d)\/(\d\d)/;
const clock = String.raw`(?:,? +@? *|T)(\d{1,2}:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[AP]M)?(?: ?(?:Z|UTC|GMT|[+-]\d\d:?\d\d).*)?)`;
const slashed = new RegExp(String.raw`^(\d{1,2})([/.-])(\d{1,2})\2(\d{4})(?:${clock})?$`, "i");
const dayMonthYear = new RegExp(
  String.raw`^(?:[a-z]{3,9},? )?(\d{1,2})[ -]([a-z]{3,9})\.?[ -](\d{4})(?:${clock})?$`,
  "i",
);
const monthDayYear = new RegExp(String.raw`^(?:[a-z]{3,9},? )?([a-z]{3,9})\.? (\d{1,2}),? (\d{4})(?:${clock})?$`, "i");
const compact = /^((?:19|20)\d\d)([01]\d)([0-3]\d)(?:T?(\d\d)(\d\d)(\d\d)?Z?)?$/;
const months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"] as const;

/** Parses Unix times in any unit, and `20260301T080000Z`. Returns undefined for other formats. */
function digitsMs(text: string): number | undefined {
  if (!/^\d/.test(text)) return undefined;
  const [, year, month, day, hour = "00", minute = "00", second = "00"] = compact.exec(text) ?? [];
  if (year !== undefined) {
    const whole = instantMs(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    if (!Number.isNaN(whole)) return whole;
  }
  if (!/^\d+(?:[.,]\d+)?$/.test(text)) return undefined;
  const value = Number(text.replace(",", "."));
  // Small values are seconds since the start of the recording, which is placed at 1970.
  return instantOfEpoch(value)?.getTime() ?? (value < 1e8 ? Math.floor(value * 1000) : Number.NaN);
}

function namedMonth(text: string): number {
  const [, day = "", month = "", year, time] = dayMonthYear.exec(text) ?? reordered(monthDayYear.exec(text)) ?? [];
  const at = months.findIndex((name) => month.toLowerCase().startsWith(name));
  if (at < 0 || year === undefined) return Number.NaN;
  return instantMs(`${year}-${padded(String(at + 1))}-${padded(day)}${clockOf(time)}`);
}

function reordered(parts: RegExpExecArray | null): readonly (string | undefined)[] | undefined {
  return parts === null ? undefined : [parts[0], parts[2], parts[1], parts[3], parts[4]];
}

/** Converts `1:00:00 PM` to `T13:00:00`, keeping the zone. */
function clockOf(text: string | undefined): string {
  if (text === undefined) return "";
  const [, hour = "", rest = "", half, zone = ""] =
    /^(\d{1,2})(:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?([AP])M)?(?: ?(Z|UTC|GMT)?([+-]\d\d:?\d\d)?.*)?$/i.exec(text) ?? [];
  const offset = /[+-]\d\d:?\d\d/.exec(text.slice(hour.length + rest.length))?.[0] ?? (zone === "" ? "" : "Z");
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half.toUpperCase() === "P" ? 12 : 0);
  return `T${padded(String(hours))}${rest}${offset}`;
}

function padded(part: string): string {
  return part.padStart(2, "0");
}

function instantMs(text: string): number {
  return readInstant(text)?.instant.getTime() ?? Number.NaN;
}

function firstNumber(one: number, other: number): number {
  return Number.isNaN(one) ? other : one;
}
