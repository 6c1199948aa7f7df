// Converts table rows into samples of named series.

import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import type { UnitHolder } from "./amounts.js";
import type { CellReader } from "./cell-format.js";
import { isTimeName, type TraceColumns, traceColumnsOf } from "./columns.js";
import type { Recording } from "./recording.js";
import { createTimestampReader, isSerialDate } from "./timestamps.js";
import type { TraceBuilder } from "./trace-builder.js";

export interface Row {
  /** Line number in the file, starting at 1. */
  readonly line: number;
  readonly cells: readonly string[];
}

export interface TableReader {
  /** Returns an error message, or undefined if the row was accepted. */
  push(row: Row): string | undefined;
}

/** `head` is the first line. `sample` holds some following rows, which the caller must still push like all others. */
export function createTableReader(
  head: Row,
  sample: readonly Row[],
  cells: CellReader,
  book: TraceBuilder,
): Parsed<TableReader> {
  const { names, from } = headOf(head, sample);
  const body = sample.filter(({ line }) => line >= from);
  const columns = traceColumnsOf(
    names,
    body.map((row) => row.cells.map((cell) => cell.trim())),
  );
  if (!columns.ok) return columns;
  const twice = nameTwice(columns.value);
  if (twice !== undefined) return parseError(`two columns are named ${JSON.stringify(twice)}: rename one`);
  const push = rowReader(columns.value, names, cells, book);
  return parsed({ push: (row) => (row.line < from ? undefined : push(row)) });
}

interface Head {
  readonly names: readonly string[];
  /** First line of data. */
  readonly from: number;
}

/** Determines the column names. Also handles headerless tables and CloudWatch's label, unit and period rows. */
function headOf(head: Row, sample: readonly Row[]): Head {
  const names = head.cells.map((cell) => cell.trim());
  if (names.some(isTimeName)) return { names, from: head.line + 1 };
  const moments = createTimestampReader();
  const isData = ({ cells: [first = ""] }: Row): boolean => !Number.isNaN(moments.read(first.trim()));
  if (isData(head))
    return { names: names.map((_, column) => (column === 0 ? "time" : `column ${column + 1}`)), from: head.line };
  // Graphite writes series, time and value without a header.
  const [, second = "", third = ""] = names;
  if (names.length === 3 && second.includes(":") && !third.includes(":") && !Number.isNaN(moments.read(second)))
    return { names: ["series", "time", "value"], from: head.line };
  const from = sample.find(isData)?.line;
  const above = [head, ...sample.filter(({ line }) => from !== undefined && line < from)];
  const [label, ...others] = ["label", "full label", "id"].map((title) =>
    above
      .find(({ cells: [first = ""] }) => first.trim().toLowerCase() === title)
      ?.cells.slice(1)
      .map((cell) => cell.trim()),
  );
  if (label === undefined || from === undefined) return { names, from: head.line + 1 };
  // Prefer a header row with distinct names, because the same metric of several resources has the same label.
  const distinct = [label, ...others].find((row) => row?.every((name, at) => name === "" || row.indexOf(name) === at));
  return { names: ["time", ...(distinct ?? label)], from };
}

function nameTwice({ loads }: TraceColumns): string | undefined {
  const names = loads.map(({ name }) => name);
  return names.find((name, at) => names.indexOf(name) < at);
}

function rowReader(
  { time, series, parts, loads }: TraceColumns,
  heads: readonly string[],
  { moments, amounts }: CellReader,
  book: TraceBuilder,
): (row: Row) => string | undefined {
  const units = new Map<Recording, UnitHolder>();
  const isWide = series.length === 0;
  const fixed: (Recording | undefined)[] = isWide ? loads.map(({ name }) => book.recordingOf(name, "")) : [];
  let isFirst = true;

  function timeOf({ line, cells }: Row): number | string {
    const text = textOf(cells, time);
    const atMs = moments.read(text);
    const isSerial = isFirst && isSerialDate(text);
    isFirst = false;
    if (isSerial)
      return `line ${line}: ${JSON.stringify(text)} is a spreadsheet serial date: format the column as yyyy-mm-dd hh:mm:ss and save it again`;
    if (Number.isNaN(atMs))
      return `line ${line}: ${JSON.stringify(text.slice(0, 80))} is not a timestamp; use the format 2026-01-31T08:00:00Z`;
    return atMs;
  }
  /** Detects a row of units below the header. */
  function isUnits({ cells }: Row): boolean {
    return textOf(cells, time) === "" && loads.every(({ column }) => !/\d/.test(cells[column] ?? ""));
  }
  return (row) => {
    const { line, cells } = row;
    if (isFirst && isUnits(row)) return undefined;
    // InfluxDB repeats its annotations above each table.
    if (/^#(?:group|datatype|default)$/.test(cells[0] ?? "")) return undefined;
    // Concatenated files repeat the header.
    if (time.every((column) => (cells[column] ?? "").trim() === heads[column])) return undefined;
    const atMs = timeOf(row);
    if (typeof atMs === "string") return atMs;
    const name = isWide ? "" : textOf(cells, series);
    const part = parts.length === 0 ? "" : textOf(cells, parts);
    for (let at = 0; at < loads.length; at++) {
      const load = loads[at];
      if (load === undefined) break;
      const recording = isWide ? fixed[at] : book.recordingOf(load.name === "" ? name : `${name} ${load.name}`, part);
      if (recording === undefined) continue;
      const unit = units.get(recording) ?? {};
      if (unit.unit === undefined) units.set(recording, unit);
      const value = amounts.read((cells[load.column] ?? "").trim(), unit);
      if (value === undefined) return `line ${line}: ${amounts.lastError()}`;
      book.push(recording, atMs, value);
    }
    return undefined;
  };
}

function textOf(cells: readonly string[], places: readonly number[]): string {
  const [only = 0] = places;
  if (places.length === 1) return (cells[only] ?? "").trim();
  return places
    .map((place) => (cells[place] ?? "").trim())
    .filter((cell) => cell !== "")
    .join(" ");
}
