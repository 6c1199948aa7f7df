// Detects a CSV file's separator and header from its first lines, allowing for a `sep=` line and title rows.

import { type CsvRecord, createCsvParser } from "./csv.js";
import { type Parsed, parsed, parseError } from "./parsed.js";

export interface CsvLayout {
  readonly separator: string;
  /** 1-based line number of the header. Earlier lines are titles. */
  readonly headLine: number;
}

/** Candidate separators. If several fit equally well, the first is used. */
const separators = [",", ";", "\t", "|"] as const;
/** Number of records examined, which is enough to get past the title rows of an export. */
const maxRecords = 30;

/** Excel's separator directive. Saving the file again may add trailing separators. */
const separatorLine = /^\s*"?sep=([^\r\n"])"?\1*[ \t]*(?:\r\n|\n|\r)/i;

/**
 * The header is the first line whose trimmed cells satisfy `isHead`, provided that all earlier lines have fewer
 * non-empty cells. Otherwise the first line is used, and the caller reports any missing columns.
 */
export function layoutOf(sample: string, isHead: (cells: readonly string[]) => boolean): Parsed<CsvLayout> {
  const named = separatorLine.exec(sample)?.[1];
  const tried = (named === undefined ? separators : [named]).map((separator) => {
    const records = firstRecords(sample, separator).slice(named === undefined ? 0 : 1);
    return { separator, records, head: headOf(records, isHead) };
  });
  const known = most(tried, ({ head }) => head?.cells.length ?? 0);
  if (known?.head !== undefined) return parsed({ separator: known.separator, headLine: known.head.line });
  const likely = most(tried, ({ records }) => evenness(records));
  const [first, ...more] = likely?.records ?? [];
  const wider = more.find(({ cells }) => cells.length > (first?.cells.length ?? 0));
  if (first !== undefined && wider !== undefined && first.cells.length === 1)
    return parseError(
      `line ${first.line} has 1 column, line ${wider.line} has ${wider.cells.length}: delete the lines above the header`,
    );
  return parsed({ separator: likely?.separator ?? ",", headLine: first?.line ?? 1 });
}

/** Column names are trimmed for comparison and display. */
export function headerCells({ cells }: CsvRecord): readonly string[] {
  return cells.map((cell) => cell.trim());
}

function firstRecords(sample: string, separator: string): readonly CsvRecord[] {
  const parser = createCsvParser({ separator, maxChars: sample.length });
  const begun = parser.push(sample);
  const rest = parser.end();
  return [...(begun.ok ? begun.value : []), ...(rest.ok ? rest.value : [])].slice(0, maxRecords);
}

function headOf(records: readonly CsvRecord[], isHead: (cells: readonly string[]) => boolean): CsvRecord | undefined {
  const at = records.findIndex((record) => isHead(headerCells(record)));
  const head = records[at];
  if (head === undefined) return undefined;
  return records.slice(0, at).every((above) => filled(above) < filled(head)) ? head : undefined;
}

function filled({ cells }: CsvRecord): number {
  return cells.filter((cell) => cell.trim() !== "").length;
}

/** Counts the records that are as wide as the first multi-column one. The width breaks ties. */
function evenness(records: readonly CsvRecord[]): number {
  const columns = records.find(({ cells }) => cells.length > 1)?.cells.length;
  if (columns === undefined) return 0;
  return records.filter(({ cells }) => cells.length === columns).length + columns / 1e6;
}

/** The first item with the highest score. */
function most<T>(items: readonly T[], score: (item: T) => number): T | undefined {
  let best: T | undefined;
  for (const item of items) if (best === undefined || score(item) > score(best)) best = item;
  return best;
}
