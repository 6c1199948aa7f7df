// Streaming CSV parser (RFC 4180, with any mix of LF, CRLF and CR). Skips blank lines and the separator-only rows that
// spreadsheets leave below a table. A custom parser is used because imports need line numbers and per-cell quoting
// information at full speed.

import { type Parsed, parsed, parseError } from "./parsed.js";

export interface CsvRecord {
  /** 1-based line number at which the record starts. */
  readonly line: number;
  readonly cells: readonly string[];
  /** Indexes of the quoted cells, or undefined if there are none. */
  readonly quoted: ReadonlySet<number> | undefined;
}

export interface CsvParser {
  push(text: string): Parsed<readonly CsvRecord[]>;
  /** Returns the last record if it has no line terminator. */
  end(): Parsed<readonly CsvRecord[]>;
}

export interface CsvOptions {
  readonly separator: string;
  /** Maximum record length. A longer record usually means an unclosed quote. */
  readonly maxChars: number;
}

const quote = 0x22;
const newline = 0x0a;
const carriageReturn = 0x0d;

export function createCsvParser({ separator, maxChars }: CsvOptions): CsvParser {
  const separatorCode = separator.charCodeAt(0);
  let text = "";
  let at = 0;
  let line = 1;

  /** Parses the record at `at`. Returns an error message, or undefined if more input is needed. */
  function record(whole: boolean): CsvRecord | string | undefined {
    const first = line;
    const cells: string[] = [];
    let quoted: Set<number> | undefined;
    let next = at;
    for (;;) {
      const opens = openingQuote(next);
      let end: number;
      if (opens < 0) {
        end = cellEnd(next);
        cells.push(text.slice(next, end));
      } else {
        const closes = closingQuote(opens + 1);
        if (closes < 0) return whole ? `line ${first}: a double quote is opened and never closed` : undefined;
        end = cellEnd(closes + 1);
        if (text.slice(closes + 1, end).trim() !== "")
          return `line ${first}: text follows a closing quote; a quote inside quotes is written twice`;
        quoted ??= new Set();
        quoted.add(cells.length);
        const inner = text.slice(opens + 1, closes);
        cells.push(inner.includes('"') ? inner.replaceAll('""', '"') : inner);
      }
      const code = text.charCodeAt(end);
      if (code === separatorCode && end < text.length) {
        next = end + 1;
        continue;
      }
      // The \n of a \r\n may be in the next chunk.
      if (!whole && end + (code === carriageReturn ? 1 : 0) >= text.length) return undefined;
      const after = code === carriageReturn && text.charCodeAt(end + 1) === newline ? end + 2 : end + 1;
      line += 1 + (quoted === undefined ? 0 : linesIn(cells));
      at = Math.min(after, text.length);
      return { line: first, cells, quoted };
    }
  }
  /** Spaces before an opening quote are ignored. */
  function openingQuote(from: number): number {
    let place = from;
    while (text.charCodeAt(place) === 0x20) place++;
    return text.charCodeAt(place) === quote ? place : -1;
  }
  function closingQuote(from: number): number {
    for (let place = text.indexOf('"', from); place >= 0; place = text.indexOf('"', place + 2))
      if (text.charCodeAt(place + 1) !== quote) return place;
    return -1;
  }
  function cellEnd(from: number): number {
    for (let place = from; place < text.length; place++) {
      const code = text.charCodeAt(place);
      if (code === separatorCode || code === newline || code === carriageReturn) return place;
    }
    return text.length;
  }
  function read(whole: boolean): Parsed<readonly CsvRecord[]> {
    const records: CsvRecord[] = [];
    while (at < text.length) {
      const found = record(whole);
      if (found === undefined) break;
      if (typeof found === "string") return parseError(found);
      if (found.quoted !== undefined || found.cells.some((cell) => cell.trim() !== "")) records.push(found);
    }
    if (text.length - at > maxChars)
      return parseError(`line ${line}: a record has more than ${maxChars} characters; is a double quote not closed?`);
    return parsed(records);
  }
  return {
    push(more) {
      text = text.slice(at) + more;
      at = 0;
      return read(false);
    },
    end: () => read(true),
  };
}

function linesIn(cells: readonly string[]): number {
  let lines = 0;
  for (const cell of cells) if (/[\r\n]/.test(cell)) lines += cell.split(/\r\n|\n|\r/).length - 1;
  return lines;
}
