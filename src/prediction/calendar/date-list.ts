// Reads special days from a list of dates: one per line, or CSV with or without a header.
// - Without a known header, a line has a date, optionally an end, and optionally a kind, in any order.
// - A cell that may be the end or the kind is never ignored. If its meaning is unclear, the file is rejected.
// - Every row or column that is left out, and a header that is not understood, is reported.
// - Dates such as 3/4/2026 are accepted only if another one in the file shows which number is the month.

import { quoted } from "../../base/kernel/quoted.js";
import { type CsvRecord, createCsvParser } from "../../base/text/csv.js";
import { headerCells, layoutOf } from "../../base/text/csv-layout.js";
import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { dateText, dateTimeText, dayMs, type TimeZone } from "../../base/text/time-zone.js";
import { maxPeriods } from "../forecast/calendar.js";
import { createTimestampReader, type TimestampReader } from "../recorded/timestamps.js";
import { type Notice, type SpecialDay, spanOf, tooManyDays } from "./days.js";
import { plainName, Qualifiers } from "./qualifiers.js";

/** Column names without case or punctuation, in the order of preference. */
const columns = {
  from: ["from", "start", "startdate", "begin", "date", "dates", "day", "ds"],
  fromTime: ["starttime"],
  to: ["to", "end", "enddate", "lastdate", "lastday", "finish", "until"],
  toTime: ["endtime"],
  kind: ["kind", "category", "categories", "type", "name", "holiday", "event", "subject", "summary", "title"],
} as const;

interface Cells {
  readonly from: string;
  readonly to: string;
  readonly kind: string;
}

interface Table {
  readonly header: readonly string[] | undefined;
  /** Without a known header, the cells of the line above the first date. */
  readonly unknownHeader: readonly string[];
  readonly records: readonly CsvRecord[];
}

const sampleChars = 16_384;
/** Replaces the title of a column that `Qualifiers` reads. */
const qualifierTitle = "\0";

export function readDateList(given: string, zone: TimeZone, notice: Notice): Parsed<SpecialDay[]> {
  const table = tableOf(given);
  if (!table.ok) return table;
  const { header, unknownHeader, records } = table.value;
  const qualifiers = new Qualifiers(header ?? [], records.map(headerCells));
  const rows = records.filter((row) => !qualifiers.excludes(headerCells(row)));
  if (rows.length === 0 && records.length > 0) return parseError("every row is marked as an ordinary or cancelled day");
  if (rows.length > maxPeriods) return parseError(tooManyDays);
  const titles = titlesOf(
    header?.map((title, at) => (qualifiers.has(at) ? qualifierTitle : title)),
    rows,
  );
  if (!titles.ok) return titles;
  const days = daysIn(rows, titles.value, qualifiers, zone);
  if (!days.ok) return days;
  const guessed = header?.find((title, at) => titles.value?.[at] === "kind" && title !== "kind");
  if (guessed !== undefined) notice(`the column ${quoted(guessed)} was read as the kind of day`);
  if (rows.length < records.length)
    notice(
      `skipped ${records.length - rows.length} of ${records.length} rows, which are marked as ordinary or cancelled days`,
    );
  const ignored = ignoredTitles(titles.value ?? [], rows).map((title) => quoted(title));
  if (ignored.length > 0)
    notice(
      `ignored ${ignored.length === 1 ? "the column" : "the columns"} ${ignored.slice(0, 8).join(", ")}; every row counts as a special day in ${zone.name}`,
    );
  if (unknownHeader.length > 1)
    notice(
      `the header ${quoted(unknownHeader.join(","))} is not known, so each row was read as a first day, an optional last day and a kind; name the columns Start, End and Kind`,
    );
  return days;
}

function tableOf(given: string): Parsed<Table> {
  const text = given.replace(/^[ \t]*#.*$/gm, "");
  const isHead = (cells: readonly string[]): boolean =>
    cells.some((cell) => isNamed(cell, columns.from)) && !cells.some(isDateLike);
  const layout = layoutOf(text.slice(0, sampleChars), isHead);
  // Only some lines may have a kind, which `layoutOf` takes for lines above a header.
  const separator = layout.ok ? layout.value.separator : (/[,;\t|]/.exec(text)?.[0] ?? ",");
  const parser = createCsvParser({ separator, maxChars: sampleChars });
  const [begun, rest] = [parser.push(text), parser.end()];
  if (!begun.ok) return begun;
  if (!rest.ok) return rest;
  const records = [...begun.value, ...rest.value];
  const headAt = records.findIndex((record) => isHead(headerCells(record)));
  const firstAt = records.findIndex(({ cells }) => cells.some(isDateLike));
  if (firstAt < 0)
    return parseError("no dates were found; give an iCalendar file, or one date such as 2026-12-25 per line");
  const hasHead =
    headAt >= 0 &&
    records.slice(0, headAt).every(({ cells }) => !cells.some((cell) => momentIn(cell, createTimestampReader())));
  const start = hasHead ? headAt + 1 : firstAt;
  const above = records.slice(Math.max(0, start - 1), start).flatMap(headerCells);
  return parsed({
    header: hasHead ? above : undefined,
    unknownHeader: hasHead ? [] : above,
    records: records.slice(start),
  });
}

function daysIn(
  rows: readonly CsvRecord[],
  head: readonly string[] | undefined,
  qualifiers: Qualifiers,
  zone: TimeZone,
): Parsed<SpecialDay[]> {
  // A first pass establishes the order of day and month.
  const survey = createTimestampReader();
  for (const row of rows) for (const cell of Object.values(cellsOf(row, head))) momentIn(cell, survey);
  const doubtful = survey.doubtful();
  if (doubtful !== undefined)
    return parseError(`${quoted(doubtful)} may have the day or the month first; write dates as 2026-12-25`);
  const reader = createTimestampReader(survey.order());
  const days: SpecialDay[] = [];
  for (const row of rows) {
    const day = qualifiers.extend(dayOf(cellsOf(row, head), reader), headerCells(row));
    if (!day.ok) return parseError(`line ${row.line}: ${day.why}`);
    const span = spanOf(day.value, zone);
    if (!span.ok) return parseError(`line ${row.line}: ${span.why}`);
    days.push({ ...day.value, kind: span.value.kind });
  }
  return parsed(days);
}

function isNamed(cell: string, names: readonly string[]): boolean {
  return names.includes(plainName(cell));
}

/** Named columns with values that are not read. Of several columns for the kind, any may be read. */
function ignoredTitles(titles: readonly string[], rows: readonly CsvRecord[]): string[] {
  const preferred = Object.values(columns).map((names) =>
    names.map((name) => titles.findIndex((title) => isNamed(title, [name]))).find((at) => at >= 0),
  );
  return titles.filter(
    (title, at) =>
      !["", qualifierTitle].includes(title) &&
      !preferred.includes(at) &&
      !isNamed(title, columns.kind) &&
      rows.some(({ cells }) => cells[at]?.trim()),
  );
}

/** Whether the cell is meant as a date, even an invalid one. */
function isDateLike(cell: string): boolean {
  return /^\s*(?:\d{8}|\d+[-./]\d+[-./]\d|(?:\p{L}+,? )?(?:\d\d?[ -]\p{L}+\.?[ -]|\p{L}+\.? \d\d?,? )\d{4})/u.test(
    cell,
  );
}

/** The column names, in which a single unknown text column becomes the kind. Undefined without a header. */
function titlesOf(
  titles: readonly string[] | undefined,
  rows: readonly CsvRecord[],
): Parsed<readonly string[] | undefined> {
  if (titles === undefined) {
    const unclear = rows.find((row) => !isClear(partsOf(headerCells(row))));
    const remedy = "write a start, an optional end and one kind, or add a header such as Start,End,Kind";
    return unclear === undefined ? parsed(undefined) : parseError(`line ${unclear.line} is ambiguous; ${remedy}`);
  }
  const has = (names: readonly string[]): boolean => titles.some((title) => isNamed(title, names));
  const unknownWith = (holds: (cell: string) => boolean): string[] =>
    titles.filter(
      (title, at) =>
        title !== qualifierTitle &&
        !isNamed(title, Object.values(columns).flat()) &&
        rows.some(({ cells }) => holds(cells[at] ?? "")),
    );
  const [dates] = has(columns.to) ? [] : unknownWith(isDateLike);
  if (dates !== undefined) return parseError(`column ${quoted(dates)} holds dates; name it End, or remove it`);
  const texts = has(columns.kind) ? [] : unknownWith((cell) => /\p{L}/u.test(cell) && !isDateLike(cell));
  if (texts.length > 1)
    return parseError(`the kind may be in ${texts.map((one) => quoted(one)).join(" or ")}; name one column Kind`);
  return parsed(titles.map((title) => (texts.includes(title) ? "kind" : title)));
}

/** Splits a range such as `2026-12-24 to 2026-12-26`, and a kind that follows its date after a space. */
function partsOf(cells: readonly string[]): string[] {
  return cells
    .flatMap((cell) => cell.split(/(?<=\d)\s+(?:to|[-–])\s+(?=\d+[-./]\d+[-./]\d)/))
    .flatMap((cell) => /^([\d./-]{8,10})\s+(\D.*)$/.exec(cell)?.slice(1) ?? [cell]);
}

/** Whether at most one part is left for the kind, and that is no time and contains no date. */
function isClear(parts: readonly string[]): boolean {
  const [kind = "", ...more] = parts.filter((part) => part !== "" && !isDateLike(part));
  return !parts.some(isDateLike) || (more.length === 0 && !/^\d\d?:\d\d|\d[-./]\d\d?[-./]\d/.test(kind));
}

function cellsOf(row: CsvRecord, head: readonly string[] | undefined): Cells {
  const cells = headerCells(row);
  if (head === undefined) {
    const parts = partsOf(cells);
    const [from = parts[0] ?? "", to = "", ...more] = parts.filter(isDateLike);
    const kind = parts.find((cell) => cell !== "" && !isDateLike(cell)) ?? "";
    // More than two dates are not a range, and fail as one invalid date.
    return asDates({ from: more.length > 0 ? cells.join(" ") : from, to, kind });
  }
  const cell = (names: readonly string[]): string =>
    names.map((name) => cells[head.findIndex((title) => isNamed(title, [name]))] ?? "").find(Boolean) ?? "";
  const [from, toTime] = [cell(columns.from), cell(columns.toTime)];
  const to = cell(columns.to) || (toTime === "" ? "" : from);
  if (toTime === "" && cell(columns.fromTime) === "") return asDates({ from, to, kind: cell(columns.kind) });
  return { from: `${from} ${cell(columns.fromTime)}`.trim(), to: `${to} ${toTime}`.trim(), kind: cell(columns.kind) };
}

/** A range that a spreadsheet or database wrote as two midnights includes its last day. */
function asDates(cells: Cells): Cells {
  const midnight = / 0?0:00:00(?:\.0+)?$/;
  if (!midnight.test(cells.from) || !midnight.test(cells.to)) return cells;
  return { ...cells, from: cells.from.replace(midnight, ""), to: cells.to.replace(midnight, "") };
}

function dayOf(cells: Cells, reader: TimestampReader): SpecialDay {
  const [from = cells.from, to = cells.to] = [momentIn(cells.from, reader), momentIn(cells.to, reader)];
  const { kind } = cells;
  // Spreadsheets and databases write a date as its midnight.
  return to === "" || to === from ? { from: from.replace(/T00:00:00Z?$/, ""), kind } : { from, to, kind };
}

/** The cell in ISO 8601; undefined if it is not a date. */
function momentIn(cell: string, reader: TimestampReader): string | undefined {
  const atMs = isDateLike(cell) ? reader.read(cell.trim()) : Number.NaN;
  if (Number.isNaN(atMs)) return undefined;
  // Digits that are not a date are read as seconds since 1970.
  if (!/\d:\d|\dT\d/.test(cell)) return atMs % dayMs === 0 ? dateText(atMs) : undefined;
  return `${dateTimeText(atMs)}${/[:T]\d.*(?:Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)$/i.test(cell) ? "Z" : ""}`;
}
