// Streams a CSV file, detecting its layout. Every record returned has as many cells as the header.

import { textOr } from "../../cluster/platform/text-file.js";
import { type CsvRecord, createCsvParser } from "../../src/base/text/csv.js";
import { headerCells, layoutOf } from "../../src/base/text/csv-layout.js";
import { counted } from "./counted.js";

export interface CsvFile {
  readonly separator: string;
  /** Trimmed column names; empty for an empty file. */
  readonly head: readonly string[];
  /** The raw header record. */
  readonly headRecord: CsvRecord | undefined;
  /** Data records, one batch per input chunk. Can be iterated only once. */
  readonly records: AsyncGenerator<readonly CsvRecord[]>;
}

export interface CsvFileOptions {
  /** File name for error messages. */
  readonly name: string;
  /** Recognises the header by its trimmed cells. Earlier lines are skipped as titles. */
  isHead(cells: readonly string[]): boolean;
  readonly maxRecordChars: number;
}

/** Sample size for layout detection; sampling stops at whichever limit is reached first. */
const sampleChars = 64 * 1024;
const sampleLines = 40;

/** Throws a `FaultError` (BAD_DOCUMENT) that names file and line. */
export async function openCsv(texts: AsyncGenerator<string>, options: CsvFileOptions): Promise<CsvFile> {
  const { name, maxRecordChars: maxChars } = options;
  const sample = await sampleOf(texts);
  const { separator, headLine } = textOr(
    layoutOf(sample, (cells) => options.isHead(cells)),
    name,
  );
  const parser = createCsvParser({ separator, maxChars });
  const batches = parsedRecords(parser, sample, texts, name);
  for (let next = await batches.next(); next.done !== true; next = await batches.next()) {
    const at = next.value.findIndex(({ line }) => line >= headLine);
    const headRecord = next.value[at];
    if (headRecord === undefined) continue;
    const head = headerCells(headRecord);
    const fit = fitting(headRecord, name);
    const records = evenRecords(next.value.slice(at + 1), batches, fit);
    return { separator, head, headRecord, records };
  }
  return { separator, head: [], headRecord: undefined, records: batches };
}

async function sampleOf(texts: AsyncGenerator<string>): Promise<string> {
  let sample = "";
  while (sample.length < sampleChars && sample.split("\n", sampleLines).length < sampleLines) {
    const next = await texts.next();
    if (next.done === true) break;
    sample += next.value;
  }
  return sample;
}

async function* parsedRecords(
  parser: ReturnType<typeof createCsvParser>,
  first: string,
  more: AsyncGenerator<string>,
  name: string,
): AsyncGenerator<readonly CsvRecord[]> {
  yield textOr(parser.push(first), name);
  for await (const text of more) yield textOr(parser.push(text), name);
  yield textOr(parser.end(), name);
}

type Fit = (record: CsvRecord) => CsvRecord;

async function* evenRecords(
  first: readonly CsvRecord[],
  more: AsyncGenerator<readonly CsvRecord[]>,
  fit: Fit,
): AsyncGenerator<readonly CsvRecord[]> {
  yield first.map(fit);
  for await (const records of more) yield records.map(fit);
}

/** Drops surplus empty cells at the end of a record. Rejects any other difference from the header's width. */
function fitting(head: CsvRecord, name: string): Fit {
  const columns = head.cells.length;
  // If every separator in the header is followed by a space, treat the space as part of the separator.
  const isSpaced = columns > 1 && head.cells.every((cell, at) => at === 0 || cell.startsWith(" "));
  return (record) => {
    const { line, cells, quoted } = record;
    const isWide = cells.length > columns && cells.slice(columns).every((cell) => cell.trim() === "");
    if (cells.length !== columns && !isWide) {
      const why = `invalid CSV: line ${line} has ${counted(cells.length, "column")}, but the header has ${columns}`;
      return textOr({ ok: false, why }, name);
    }
    if (!isWide && !isSpaced) return record;
    const kept = isWide ? cells.slice(0, columns) : cells;
    return { line, cells: isSpaced ? kept.map((cell, at) => afterBlank(cell, at, quoted)) : kept, quoted };
  };
}

function afterBlank(cell: string, at: number, quoted: ReadonlySet<number> | undefined): string {
  return at > 0 && cell.startsWith(" ") && quoted?.has(at) !== true ? cell.slice(1) : cell;
}
