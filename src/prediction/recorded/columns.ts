// Infers a table's time, series and load columns from their names and contents.
// - Long format: one row per time and series. Without a `series` column, all text columns form the name.
// - Wide format: one row per time, one column per series.

import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { createAmountReader } from "./amounts.js";
import { createTimestampReader } from "./timestamps.js";

export interface TraceColumns {
  /** One column, or two for date and time of day. */
  readonly time: readonly number[];
  /** Columns that name the series; none in a wide table. */
  readonly series: readonly number[];
  /** Columns that divide a series into parts whose loads are added up, such as its hosts. */
  readonly parts: readonly number[];
  /** Load columns, each with the suffix that it adds to the series name. */
  readonly loads: readonly { readonly column: number; readonly name: string }[];
}

/** Recognised headers of the timestamp column, in order of preference. */
const timeNames: readonly string[] = [
  ...["timestamp iso", "timestamp", "time", "datetime", "date time", "date", "ts", "ds", "epoch", "unix time"],
  ...["timestamp utc", "time utc", "date utc", "timegenerated", "timegenerated utc", "event time"],
];
/** Headers of the row-number columns that tools add automatically. */
const rowNumbers: ReadonlySet<string> = new Set(["", "id", "index", "unnamed 0", "row"]);
/** Metadata columns added by InfluxDB and Splunk. */
const influxHeads: ReadonlySet<string> = new Set(["_start", "_stop", "result", "table"]);
const splunkHeads: ReadonlySet<string> = new Set(["_span", "_spandays"]);
/** This many columns named after hours indicate one row per day. */
const minHourColumns = 12;

type Content = "nothing" | "times" | "dates" | "epochs" | "times of day" | "numbers" | "text";

interface Column {
  readonly column: number;
  readonly head: string;
  readonly words: string;
  readonly content: Content;
}

export function isTimeName(head: string): boolean {
  return timeNames.includes(wordsOf(head));
}

/** `rows` is a sample from the top of the table, used to classify the columns. */
export function traceColumnsOf(heads: readonly string[], rows: readonly (readonly string[])[]): Parsed<TraceColumns> {
  const columns = heads.map(
    (head, column): Column => ({
      column,
      head,
      words: wordsOf(head),
      content: contentOf(rows.map((row) => row[column] ?? "")),
    }),
  );
  const time = timeOf(columns);
  if (time === undefined)
    return parseError(
      `no timestamp column was found; ${heading(heads)}. Add a column "timestamp" with values such as 2026-01-31T08:00:00Z`,
    );
  const isInflux = heads.includes("_time") && heads.includes("_value");
  const isIdle = ({ head }: Column): boolean => (isInflux && influxHeads.has(head)) || splunkHeads.has(head);
  const rest = columns.filter((one) => !time.includes(one) && !isIdle(one));
  const series = rest.find(({ words }) => words === "series");
  const texts = rest.filter((one) => one.content === "text" && one !== series && one.words !== "value");
  const isLong = series !== undefined || texts.length > 0;
  const loads = loadsOf(
    rest.filter((one) => one !== series && !texts.includes(one)),
    isLong,
  );
  if (loads.length === 0)
    return parseError(`no numeric column was found; ${heading(heads)}. ${numberAdvice(texts, rows)}`);
  if (loads.filter(({ head }) => /^\d{1,2}(?::00)?$/.test(head)).length >= minHourColumns)
    return parseError(
      `the file has a column per hour and a row per day: convert it to one row per timestamp; ${heading(heads)}`,
    );
  const places = (some: readonly Column[]): number[] => some.map(({ column }) => column);
  return parsed({
    time: places(time),
    series: places(series === undefined ? texts : [series]),
    parts: places(series === undefined ? [] : texts),
    loads: loads.map(({ column, head }) => ({ column, name: isLong && loads.length === 1 ? "" : head })),
  });
}

/** Normalises headers such as `_time`, `@timestamp` and `Time (UTC)` to lower-case words. */
function wordsOf(head: string): string {
  return head
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]+/gu, " ")
    .trim();
}

/** Names a cell that looks like a formatted number. */
function numberAdvice(texts: readonly Column[], rows: readonly (readonly string[])[]): string {
  const amounts = createAmountReader("point decimal");
  const isUnreadable = (cell: string): boolean => /^\W{0,2}\d/.test(cell) && amounts.read(cell, {}) === undefined;
  for (const { column, head } of texts) {
    if (rows.some((row) => isUnreadable(row[column] ?? "")))
      return `In column ${JSON.stringify(head)}, ${amounts.lastError()}`;
  }
  return "If each row is one event, count them by the minute first";
}

function heading(heads: readonly string[]): string {
  return `the header is ${JSON.stringify(heads.join(",").slice(0, 200))}`;
}

function timeOf(columns: readonly Column[]): readonly Column[] | undefined {
  const named = timeNames.flatMap((name) => columns.filter(({ words }) => words === name));
  const holding = (content: Content): Column | undefined => columns.find((one) => one.content === content);
  const chosen =
    named.find(({ content }) => content !== "text") ??
    named[0] ??
    holding("times") ??
    holding("dates") ??
    holding("epochs");
  const clock = holding("times of day");
  const date = chosen === clock ? holding("dates") : chosen;
  if (date?.content === "dates" && clock !== undefined) return [date, clock];
  return chosen === undefined ? undefined : [chosen];
}

/** In a long table, a `value` column takes precedence over other numeric columns. */
function loadsOf(columns: readonly Column[], isLong: boolean): readonly Column[] {
  const value = columns.filter(({ words }) => words === "value");
  if (isLong && value.length === 1) return value;
  const numbers = columns.filter(({ content }) => content === "numbers" || (!isLong && content === "nothing"));
  const own = numbers.filter(({ words }) => !rowNumbers.has(words));
  return own.length > 0 ? own : value;
}

/** The type of the majority of the cells. */
function contentOf(cells: readonly string[]): Content {
  const filled = cells.filter((cell) => cell !== "");
  const mostly = (is: (cell: string) => boolean): boolean => filled.filter(is).length > filled.length / 2;
  if (filled.length === 0) return "nothing";
  if (mostly((cell) => /^\d{1,2}:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[AP]M)?$/i.test(cell))) return "times of day";
  const amounts = createAmountReader("point decimal");
  if (mostly((cell) => amounts.read(cell, {}) !== undefined)) return mostly(isEpoch) ? "epochs" : "numbers";
  const moments = createTimestampReader();
  if (!mostly((cell) => !Number.isNaN(moments.read(cell)))) return "text";
  return mostly((cell) => cell.includes(":")) ? "times" : "dates";
}

/** Matches Unix times in this century, in seconds or a finer unit. */
function isEpoch(cell: string): boolean {
  return /^(?:9[5-9]\d{7}|[1-4]\d{9})(?:\d{3}){0,3}(?:\.\d+)?$/.test(cell);
}
