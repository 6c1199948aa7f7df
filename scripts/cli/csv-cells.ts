// Encodes values as CSV cells that round-trip exactly and remain readable by other programs.
// - Null, booleans, numbers, dates and plain strings are unquoted. A string that looks like another type is quoted.
// - Arrays, objects and bytes are JSON with a trailing space. A string that already has this form gets one more space.
// The format is recognised by its first header cell, "key", which is quoted although it need not be.

import type { CsvRecord } from "../../src/base/text/csv.js";
import { readJson } from "../../src/base/text/json.js";
import { isNumber } from "../../src/base/text/number.js";
import { fromJson, toExactJson } from "../../src/data/query/json.js";
import { isFields } from "../../src/data/query/value.js";
import { readInstant } from "../../src/data/table/instant.js";

const special = /^\s|\s$|[",;\t|\r\n]/;

/** Encodes a value, quoting it if necessary. */
export function writeCell(value: unknown): string {
  if (value === undefined) return "";
  if (typeof value === "string") return writeText(value);
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value) || value instanceof Uint8Array || isFields(value))
    return quoted(`${JSON.stringify(toExactJson(value))} `);
  return String(value);
}

function writeText(text: string): string {
  if (looksLikeJson(text)) return quoted(`${text} `);
  return special.test(text) || readBare(text) !== text ? quoted(text) : text;
}

function quoted(text: string): string {
  return `"${text.replaceAll('"', '""')}"`;
}

/** The inverse of `writeCell`. Edited cells are parsed on a best-effort basis. */
export function readExactCell(text: string, isQuoted: boolean): unknown {
  if (!isQuoted) return readBare(text);
  if (!looksLikeJson(text)) return text;
  const inner = text.slice(0, -1);
  if (inner.endsWith(" ")) return inner;
  const json = readJson(inner);
  const value = json.ok ? fromJson(json.value) : undefined;
  return value?.ok === true ? value.value : text;
}

const words: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ["", undefined],
  ["null", null],
  ["true", true],
  ["false", false],
]);

function readBare(text: string): unknown {
  if (words.has(text)) return words.get(text);
  const first = text.charCodeAt(0);
  // Numbers and dates begin with a digit, a sign or a point.
  if (first > 0x39 || first < 0x2b) return text;
  if (isNumber(text)) return Number(text);
  const reading = text.endsWith("Z") ? readInstant(text) : undefined;
  // An exported date has only milliseconds, so a finer time was a string.
  return reading?.finer === false ? reading.instant : text;
}

/** Matches an array or object followed by at least one space. */
function looksLikeJson(text: string): boolean {
  if (!text.endsWith(" ") || !/^[[{]/.test(text)) return false;
  return /[\]}]$/.test(text.trimEnd());
}

/** Writes the header: key columns, the optional expiry column, then the fields. */
export function writeHead({ isPair, hasEnds }: ExportHead, fields: readonly string[], separator: string): string {
  const [first = "", ...more] = isPair ? pairKeyColumns : singleKeyColumn;
  return [quoted(first), ...more, ...(hasEnds ? [quoted(expiryColumn)] : []), ...fields.map(headCell)].join(separator);
}

export interface ExportHead {
  /** The key has two columns. */
  readonly isPair: boolean;
  /** An expiry column follows the key. */
  readonly hasEnds: boolean;
}

function headCell(name: string): string {
  return name === "" || special.test(name) ? quoted(name) : name;
}

const singleKeyColumn = ["key"];
const pairKeyColumns = ["key.partition", "key.sort"];
const expiryColumn = "expiresAt";

/** Parses the header of an exported file. Returns undefined for any other header. */
export function exportHead({ cells, quoted: between }: CsvRecord): ExportHead | undefined {
  const isPair = pairKeyColumns.every((name, at) => cells[at] === name);
  if (between?.has(0) !== true || (!isPair && cells[0] !== singleKeyColumn[0])) return undefined;
  const keys = isPair ? 2 : 1;
  const hasEnds = cells[keys] === expiryColumn && between.has(keys);
  const isOwn = cells.every(
    (name, at) => at === 0 || (hasEnds && at === keys) || between.has(at) === (headCell(name) !== name),
  );
  return isOwn ? { isPair, hasEnds } : undefined;
}
