// Parses a CSV or JSON load trace incrementally into the series of a `TraceBuilder`.

import { linesOf, textOr } from "../../cluster/platform/text-file.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { parseError } from "../../src/base/text/parsed.js";
import { type AnswerSeries, cellOf, readAnswer } from "../../src/prediction/recorded/answers.js";
import { type CellFormat, type CellReader, createCellReader } from "../../src/prediction/recorded/cell-format.js";
import { isTimeName } from "../../src/prediction/recorded/columns.js";
import { readDocuments } from "../../src/prediction/recorded/documents.js";
import { createTableReader, type Row, type TableReader } from "../../src/prediction/recorded/table.js";
import type { TraceBuilder } from "../../src/prediction/recorded/trace-builder.js";
import { openCsv } from "./csv-file.js";

/** Number of rows used to classify the columns. */
const sampleRows = 200;
const maxRecordChars = 1 << 20;
/** A Prometheus response is a single line. */
const maxJsonChars = 64 * 1024 * 1024;
const jsonStart = /^\s*(?:\[|\{\s*["}])/;

/**
 * Fills the builder. Returns corrected format settings if the file must be reread. Throws a `FaultError` naming `name`.
 */
export async function fillBook(
  book: TraceBuilder,
  texts: AsyncGenerator<string>,
  name: string,
  spelling: CellFormat,
): Promise<CellFormat | undefined> {
  const first = withoutJsonComments((await firstText(texts)).replaceAll(influxAnnotation, ""));
  if (/^\s*[-+|]{3,}\s*$/m.test(first))
    textOr(parseError("the file is a formatted table; export it as CSV (psql --csv, mysql --batch)"), name);
  const all = isBlankSeparated(first) ? withCommas(andThen(first, texts), name) : andThen(first, texts);
  const cells = jsonStart.test(first)
    ? await fromJson(book, all, name, spelling)
    : await fromCsv(book, all, name, spelling);
  const corrected = cells.corrected();
  const doubt = corrected === undefined ? cells.ambiguity() : undefined;
  if (doubt !== undefined) textOr(parseError(doubt), name);
  return corrected;
}

async function fromCsv(
  book: TraceBuilder,
  texts: AsyncGenerator<string>,
  name: string,
  spelling: CellFormat,
): Promise<CellReader> {
  const isHead = (heads: readonly string[]): boolean => heads.length > 1 && heads.some(isTimeName);
  const { headRecord, records, separator } = await openCsv(texts, { name, isHead, maxRecordChars });
  const cells = createCellReader(separator === ";" ? "comma decimal" : "point decimal", spelling);
  if (headRecord === undefined) return textOr(parseError("it is empty"), name);
  const table = new Table(headRecord, cells, book, name);
  for await (const rows of records) {
    table.push(rows);
    if (cells.corrected() !== undefined) return cells;
  }
  table.end();
  return cells;
}

async function fromJson(
  book: TraceBuilder,
  texts: AsyncGenerator<string>,
  name: string,
  spelling: CellFormat,
): Promise<CellReader> {
  const cells = createCellReader("point decimal", { marks: "point decimal", ...spelling });
  let heads: readonly string[] = [];
  let table: Table | undefined;
  for await (const { line, value } of documentsOf(texts, name)) {
    const answer = textOr(readAnswer(value), name);
    if (answer.kind === "series") {
      for (const one of answer.series) pushSeries(one, cells, book, name);
    } else {
      if (table === undefined) {
        heads = [...new Set(answer.rows.flatMap((fields) => Object.keys(fields)))];
        table = new Table({ line: 0, cells: heads }, cells, book, name);
      }
      table.push(answer.rows.map((fields) => ({ line, cells: cellsOf(fields, heads, line, name) })));
    }
    if (cells.corrected() !== undefined) return cells;
  }
  table?.end();
  if (table === undefined && book.names().length === 0)
    textOr(parseError("the query matched no series: check its expression and time range"), name);
  return cells;
}

function cellsOf(fields: Fields, heads: readonly string[], line: number, name: string): string[] {
  const strange = Object.keys(fields).find((field) => !heads.includes(field));
  if (strange === undefined) return heads.map((head) => cellOf(fields[head]));
  return textOr(
    parseError(`line ${line} has a field ${JSON.stringify(strange)} that the first object lacks: add it there as null`),
    name,
  );
}

function pushSeries(
  { name: series, times, values }: AnswerSeries,
  cells: CellReader,
  book: TraceBuilder,
  name: string,
): void {
  const recording = book.recordingOf(series, "");
  const unit = {};
  times.forEach((time, at) => {
    const atMs = cells.moments.read(cellOf(time));
    const value = cells.amounts.read(cellOf(values[at]), unit);
    const where = `series ${JSON.stringify(series)}, value ${at + 1}`;
    if (Number.isNaN(atMs))
      textOr(parseError(`${where}: ${JSON.stringify(cellOf(time).slice(0, 80))} is not a timestamp`), name);
    if (value === undefined) textOr(parseError(`${where}: ${cells.amounts.lastError()}`), name);
    else if (recording !== undefined) book.push(recording, atMs, value);
  });
}

/** Buffers rows until there are enough to classify the columns. */
class Table {
  private held: Row[] = [];
  private reader: TableReader | undefined;

  constructor(
    private readonly head: Row,
    private readonly cells: CellReader,
    private readonly book: TraceBuilder,
    private readonly name: string,
  ) {}

  push(rows: readonly Row[]): void {
    if (this.reader !== undefined) return this.take(this.reader, rows);
    this.held = this.held.concat(rows);
    if (this.held.length >= sampleRows) this.open();
  }
  end(): void {
    if (this.reader === undefined) this.open();
  }
  private open(): void {
    const rows = this.held;
    this.held = [];
    this.reader = textOr(createTableReader(this.head, rows, this.cells, this.book), this.name);
    this.take(this.reader, [this.head, ...rows]);
  }
  private take(reader: TableReader, rows: readonly Row[]): void {
    for (const row of rows) {
      const why = reader.push(row);
      if (why !== undefined) textOr(parseError(why), this.name);
    }
    const excess = this.book.excess();
    if (excess !== undefined) textOr(parseError(excess), this.name);
  }
}

interface Document {
  readonly line: number;
  readonly value: unknown;
}

/** Yields JSON documents line by line. From the first one that spans several lines, the rest of the file is buffered. */
async function* documentsOf(texts: AsyncGenerator<string>, name: string): AsyncGenerator<Document> {
  let line = 0;
  let whole: string[] | undefined;
  let wholeChars = 0;
  let isFirst = true;
  for await (const lines of linesOf(texts, name, maxJsonChars)) {
    for (const text of lines) {
      line++;
      if (whole === undefined) {
        if (text.trim() === "") continue;
        const values = readDocuments(text);
        if (values.ok) {
          isFirst = false;
          for (const value of values.value) yield { line, value };
          continue;
        }
        if (!isFirst && !/[[{]\s*$/.test(text)) textOr(parseError(`line ${line}: ${values.why}`), name);
        whole = [];
      }
      whole.push(text);
      wholeChars += text.length;
      if (wholeChars > maxJsonChars)
        textOr(
          parseError(
            `a JSON document is limited to ${maxJsonChars} characters: write one object per line, for example with: jq -c '.[]'`,
          ),
          name,
        );
    }
  }
  if (whole === undefined) return;
  const first = line - whole.length + 1;
  // The leading line breaks keep the line numbers of errors right.
  for (const value of textOr(readDocuments("\n".repeat(first - 1) + whole.join("\n")), name))
    yield { line: first, value };
}

/** Detects lines separated only by spaces, such as `1772323200 1000` or `2026-03-01 08:00:00 1000`. */
function isBlankSeparated(text: string): boolean {
  const lines = text.split(/\r?\n/, 5).filter((line) => line.trim() !== "");
  return lines.length > 1 && lines.every((line) => /^\s*[^\s,;|"{[]+(?: +[^\s,;|"]+){1,3}\s*$/.test(line));
}

async function* withCommas(texts: AsyncGenerator<string>, name: string): AsyncGenerator<string> {
  for await (const lines of linesOf(texts, name, maxRecordChars))
    yield lines.map((line) => `${line.trim().replace(/ +/g, ",")}\n`).join("");
}

/** InfluxDB annotation rows, which precede the header and have the same width. */
const influxAnnotation = /^#(?:group|datatype|default),.*$/gm;

/** Blanks the comments above a JSON document, and keeps their line breaks for the line numbers of errors. */
function withoutJsonComments(text: string): string {
  const [comments = ""] = /^(?:\s*(?:(?:#|\/\/).*|\/\*[\s\S]*?\*\/))*/.exec(text) ?? [];
  const rest = text.slice(comments.length);
  return jsonStart.test(rest) ? comments.replace(/[^\n]/g, "") + rest : text;
}

async function firstText(texts: AsyncGenerator<string>): Promise<string> {
  for (;;) {
    const next = await texts.next();
    if (next.done === true || next.value.trim() !== "") return next.value ?? "";
  }
}

async function* andThen(first: string, rest: AsyncGenerator<string>): AsyncGenerator<string> {
  yield first;
  yield* rest;
}
