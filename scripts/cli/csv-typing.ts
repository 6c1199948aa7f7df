// Defines the types accepted by `--types` and parses CSV cells into key parts and document fields.
// - A cell that does not match its type is rejected with a description of the expected format.
// - A number that would lose digits is rejected.

import type { KeyTypeName } from "../../cluster/client/index.js";
import { readBoolean } from "../../src/base/text/boolean.js";
import { readJson } from "../../src/base/text/json.js";
import {
  losesDigits,
  type NumberFormat,
  normalizeNumber,
  readNumber,
  roundsDigits,
} from "../../src/base/text/number.js";
import { type Parsed, parsed, parseError } from "../../src/base/text/parsed.js";
import { readInstant } from "../../src/data/table/instant.js";
import type { KeyValue } from "../../src/data/table/table.js";
import type { TimestampReader } from "../../src/prediction/recorded/timestamps.js";
import { listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";

/** `auto`: a number if the whole column is numeric, else a string. `utc`: a date whose time zone defaults to UTC. */
export type CellType = "auto" | "string" | "number" | "boolean" | "date" | "utc" | "json";
export type Cell = string | number | boolean | Date | object | null | undefined;

export const cellTypes: readonly CellType[] = ["auto", "string", "number", "boolean", "date", "utc", "json"];

/** Parses a list of column types, such as `value:number,when:date`. */
export function typesArgument(text: string): ReadonlyMap<string, CellType> {
  const types = new Map<string, CellType>();
  for (const pair of listArgument(text)) {
    const at = pair.lastIndexOf(":");
    const type = cellTypes.find((known) => known === pair.slice(at + 1));
    if (at < 1 || type === undefined)
      throw new UsageError(
        `--types takes comma-separated column:type pairs, where type is one of ${cellTypes.join(", ")}; not ${JSON.stringify(pair)}`,
      );
    types.set(pair.slice(0, at), type);
  }
  return types;
}

/** Missing-value markers of databases, spreadsheets and statistics programs. Not applied to text columns. */
const missing = new Set(["na", "n/a", "#n/a", "nan", "null", "none", "\\n", "-"]);
/** Spreadsheet formula errors. */
const failedFormula = /^#(?:DIV\/0!|VALUE!|REF!|NAME\?|NUM!|NULL!)$/;

export function isMissing(text: string): boolean {
  return text.length <= 8 && (missing.has(text.toLowerCase()) || (text.startsWith("#") && failedFormula.test(text)));
}

/** How the numbers of a column and the dates of a file are written. */
export interface CellFormat {
  readonly numbers: NumberFormat;
  readonly moments: TimestampReader;
}

/** An empty cell is an absent field, except where the column is text. */
export function readCell(text: string, type: CellType, format: CellFormat): Parsed<Cell> {
  if (type === "string" || type === "auto") return parsed(text === "" && type === "auto" ? undefined : text);
  const trimmed = text.trim();
  if (trimmed === "" || (type === "json" ? trimmed === "\\N" || trimmed === "NULL" : isMissing(trimmed)))
    return parsed(undefined);
  return readers[type](trimmed, format);
}

const readers: {
  readonly [T in Exclude<CellType, "auto" | "string">]: (text: string, format: CellFormat) => Parsed<Cell>;
} = {
  number: readNumberCell,
  boolean(text) {
    const value = readBoolean(text);
    return value === undefined ? misfit(text, "boolean (such as true, false, 1 or 0)") : parsed(value);
  },
  date: (text, { moments }) => readDateCell(text, moments, false),
  utc: (text, { moments }) => readDateCell(text, moments, true),
  json(text) {
    const value = readJson(text);
    return value.ok ? parsed(value.value as Cell) : parseError(`invalid JSON: ${value.why}`);
  },
};

function misfit(text: string, what: string): Parsed<never> {
  return parseError(`${shown(text)} is not a ${what}`);
}

function shown(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text);
}

function readNumberCell(cell: string, { numbers }: Pick<CellFormat, "numbers">): Parsed<number> {
  const { text } = normalizeNumber(cell);
  const value = readNumber(text, numbers);
  if (value === undefined) return misfit(cell, "number");
  return losesDigits(text) ? parseError(`${text} exceeds double precision; store it as a string`) : parsed(value);
}

/**
 * Truncates to milliseconds; callers can detect this with `readInstant`. A time without a zone is accepted only if
 * `isUtc` is set.
 */
function readDateCell(text: string, moments: TimestampReader, isUtc: boolean): Parsed<Date> {
  const reading = readInstant(text);
  const atMs = reading?.instant.getTime() ?? writtenMs(text, moments);
  if (Number.isNaN(atMs)) return misfit(text, "date; write it as 2026-03-01T12:00:00Z");
  if (reading === undefined && moments.doubtful() !== undefined)
    return parseError(`${shown(text)} is ambiguous: the day or the month could come first; write it as 2026-03-01`);
  if (isUtc || (reading?.zoned ?? !clockOnly.test(text))) return parsed(new Date(atMs));
  return parseError(
    `${shown(text)} has no time zone; use the form 2026-03-01T12:00:00Z, or pass --types COLUMN:utc if it is UTC`,
  );
}

/** Matches a time of day without a zone. */
const clockOnly = /\d:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[AP]M)?$/i;
/** Smaller numbers are not Unix timestamps: 46082, for example, is a spreadsheet day number. */
const minEpochMs = 1e11;

/** Parses dates such as 31.1.2026, 1/31/2026 8:00 PM and 31 Jan 2026, and Unix timestamps. */
function writtenMs(text: string, moments: TimestampReader): number {
  const atMs = moments.read(text);
  return /^[\d.,]+$/.test(text) && !text.includes(".", 1) && atMs < minEpochMs ? Number.NaN : atMs;
}

export interface KeyPartType {
  /** The type in the table's schema. */
  readonly type: KeyTypeName;
  /** The type declared for the column. */
  readonly cellType?: CellType | undefined;
  readonly format: CellFormat;
}

/** Parses a key cell according to the table's schema. */
export function readKeyPart(text: string, { type, cellType, format }: KeyPartType): Parsed<KeyValue> {
  if (text.trim() === "") return parseError("the key is empty");
  if (type === "string" || type === "any") return parsed(text);
  const trimmed = text.trim();
  if (type === "number") {
    const value = readNumberCell(trimmed, format);
    // A double printed with 17 digits, as many programs do, does not count as rounded.
    const isRounded =
      value.ok && roundsDigits(normalizeNumber(trimmed).text, value.value) && value.value.toPrecision(17) !== trimmed;
    return !isRounded && !losesDigits(trimmed)
      ? value
      : parseError(`${trimmed} exceeds double precision; use a table whose key is a string`);
  }
  if (type !== "date") return parseError(`a CSV cell cannot hold a ${type}; import such keys from NDJSON`);
  if (readInstant(trimmed)?.finer === true)
    return parseError(`${shown(trimmed)} exceeds the millisecond precision of date keys; use a key of type string`);
  return readDateCell(trimmed, format.moments, cellType === "utc");
}
