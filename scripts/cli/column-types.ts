// Infers the types of CSV columns. A type applies to a whole column, and surprising choices are reported.

import type { CsvRecord } from "../../src/base/text/csv.js";
import {
  createNumberColumn,
  isNumber,
  type NumberColumn,
  type NumberFormat,
  normalizeNumber,
  pointFormat,
  readNumber,
  roundsDigits,
} from "../../src/base/text/number.js";
import { readInstant } from "../../src/data/table/instant.js";
import { createTimestampReader, type DateOrder } from "../../src/prediction/recorded/timestamps.js";
import { counted } from "./counted.js";
import { type CellType, isMissing } from "./csv-typing.js";

export interface ColumnType {
  readonly type: CellType;
  readonly numbers: NumberFormat;
}

export interface DecidedTypes {
  readonly columns: readonly ColumnType[];
  /** Order of day and month, if an unambiguous date in the file reveals it. */
  readonly dates: DateOrder | undefined;
  /** Returns warnings about the chosen types, including those for records seen after the types were chosen. */
  notes(): readonly string[];
}

export interface ColumnTypes {
  see(record: CsvRecord): void;
  decide(): DecidedTypes;
}

interface Oddity {
  readonly row: number;
  readonly text: string;
}

interface Column {
  readonly name: string;
  readonly asked: CellType;
  readonly isDate: boolean;
  readonly numbers: NumberColumn;
  cells: number;
  numeric: number;
  missing: number;
  rounded: number;
  finer: number;
  /** The first non-numeric cell. `marked` is the first with a point or comma, `blank` the first missing value. */
  odd: Oddity | undefined;
  /** The first cell that counts as a number only if other cells have a decimal mark. */
  unsure: Oddity | undefined;
  marked: string | undefined;
  blank: string | undefined;
  /** The first spelling of each number. `merged` holds two spellings of one number, such as versions 1.1 and 1.10. */
  readonly spellings: Map<number, string>;
  merged: readonly [string, string] | undefined;
  /** Whether empty cells had quotes. */
  readonly emptyQuoting: Set<boolean>;
}

export interface RequestedColumn {
  readonly name: string;
  /** `auto` if no type was specified. */
  readonly type: CellType;
  /** The column supplies a key part of type date, regardless of its type in the document. */
  readonly isDateKey: boolean;
}

export function createColumnTypes(asked: readonly RequestedColumn[], separator: string): ColumnTypes {
  let row = 0;
  const moments = createTimestampReader();
  const columns = asked.map(
    ({ name, type, isDateKey }): Column => ({
      name,
      asked: type,
      isDate: isDateKey || type === "date" || type === "utc",
      numbers: createNumberColumn(),
      cells: 0,
      numeric: 0,
      missing: 0,
      rounded: 0,
      finer: 0,
      odd: undefined,
      unsure: undefined,
      marked: undefined,
      blank: undefined,
      spellings: new Map(),
      merged: undefined,
      emptyQuoting: new Set(),
    }),
  );
  return {
    see({ cells, quoted }) {
      row++;
      for (let at = 0; at < columns.length; at++) {
        const column = columns[at];
        if (column === undefined || (column.asked === "string" && !column.isDate)) continue;
        const cell = (cells[at] ?? "").trim();
        if (column.isDate && cell !== "" && readInstant(cell) === undefined) moments.read(cell);
        if (column.asked !== "string") observeCell(column, cell, row, quoted?.has(at) === true);
      }
    },
    decide() {
      const decimal = fileDecimal(columns) ?? (separator === "," ? "." : undefined);
      const decided = columns.map((column) => decideColumn(column, decimal));
      return {
        columns: decided.map(({ type }) => type),
        dates: moments.order(),
        notes: () => decided.flatMap(({ note }) => note?.() ?? []),
      };
    },
  };
}

function observeCell(column: Column, cell: string, row: number, isQuoted: boolean): void {
  if (cell === "") {
    column.emptyQuoting.add(isQuoted);
    return;
  }
  if (column.asked === "date" || column.asked === "utc") {
    if (readInstant(cell)?.finer === true) column.finer++;
    return;
  }
  if (isMissing(cell)) {
    column.missing++;
    column.blank ??= cell;
    return;
  }
  column.cells++;
  if (!column.numbers.fits()) {
    // This is a text column. The share of numeric cells decides whether to warn.
    if (isNumber(cell)) column.numeric++;
    return;
  }
  const { text, isSure } = normalizeNumber(cell);
  if (!isSure) column.unsure ??= { row, text: cell };
  // In a column declared as numeric, 007 means 7 and +5 means 5.
  column.numbers.see(column.asked === "number" ? text.replace(/^([-+]?)0+(?=\d)/, "$1").replace(/^\+/, "") : text);
  if (!column.numbers.fits()) {
    column.odd = { row, text: cell };
    return;
  }
  column.numeric++;
  if (text.includes(",") || text.includes(".")) column.marked ??= text;
  compareDigits(column, text);
}

/** Distinct numbers of one column whose spelling is remembered. */
const maxSpellings = 10_000;

function compareDigits(column: Column, text: string): void {
  const plain = Number(text);
  const value = Number.isNaN(plain) ? readNumber(text, column.numbers.formats()[0] ?? pointFormat) : plain;
  if (value !== undefined && roundsDigits(text, value)) column.rounded++;
  if (column.merged !== undefined || column.asked === "number" || Number.isNaN(plain)) return;
  const first = column.spellings.get(plain);
  if (first !== undefined && first !== text) column.merged = [first, text];
  else if (column.spellings.size < maxSpellings) column.spellings.set(plain, text);
}

/** The file's decimal mark, if all unambiguous columns agree on one. */
function fileDecimal(columns: readonly Column[]): "." | "," | undefined {
  const marks = columns.flatMap(({ numbers }) => {
    const decimals = new Set(numbers.formats().map(({ decimal }) => decimal));
    return numbers.marked() && decimals.size === 1 ? [...decimals] : [];
  });
  return new Set(marks).size === 1 ? marks[0] : undefined;
}

interface Decided {
  readonly type: ColumnType;
  note?(): string | undefined;
}

function decideColumn(column: Column, fileMark: "." | "," | undefined): Decided {
  const { asked, numbers, name } = column;
  if (asked !== "auto" && asked !== "number")
    return { type: { type: asked, numbers: pointFormat }, note: () => cutNote(column) };
  const formats = numbers.formats();
  const isDoubtful = numbers.marked() && new Set(formats.map(({ decimal }) => decimal)).size > 1;
  const format = isDoubtful ? formats.find(({ decimal }) => decimal === fileMark) : formats[0];
  const odd = column.odd ?? (numbers.marked() || asked === "number" ? undefined : column.unsure);
  if (format !== undefined && odd === undefined)
    return { type: { type: "number", numbers: format }, note: () => numberNote(column, format) };
  if (asked === "number")
    return { type: { type: "number", numbers: pointFormat }, note: () => numberNote(column, pointFormat) };
  const type: ColumnType = { type: "auto", numbers: pointFormat };
  if (isDoubtful)
    return {
      type,
      note: () =>
        `column ${name} is stored as text: ${JSON.stringify(column.marked)} has either a thousands separator or a decimal point; with --types ${name}:number the point is the decimal mark`,
    };
  // Warn only if most cells are numeric, since the column was then probably meant to be numeric.
  if (odd === undefined || column.numeric * 2 < column.cells) return { type };
  const { row, text } = odd;
  return {
    type,
    note: () => `column ${name} is stored as text, because row ${row} has ${JSON.stringify(text.slice(0, 40))}`,
  };
}

function numberNote(column: Column, { grouping }: NumberFormat): string | undefined {
  const { name, marked, missing, blank, rounded, merged, odd, asked, emptyQuoting } = column;
  const notes = [
    ...(grouping !== "" && marked !== undefined
      ? [`${JSON.stringify(marked)} read as a number with thousands separators`]
      : []),
    ...(missing === 0 ? [] : [`${counted(missing, "cell")} such as ${JSON.stringify(blank)} read as missing`]),
    ...(rounded === 0 ? [] : [`${counted(rounded, "number")} rounded to double precision`]),
    ...(emptyQuoting.size < 2 ? [] : ['empty cells and "" both read as missing']),
    ...(merged === undefined || grouping === "."
      ? []
      : [`${merged.join(" and ")} read as the same number (--types ${name}:string keeps them apart)`]),
    // This occurs only with streamed input, in a row after the sample from which the type was inferred.
    ...(odd === undefined || asked === "number"
      ? []
      : [`${JSON.stringify(odd.text)} in row ${odd.row} read as a number`]),
  ];
  return notes.length === 0 ? undefined : `column ${name}: ${notes.join("; ")}`;
}

function cutNote({ name, finer }: Column): string | undefined {
  if (finer === 0) return undefined;
  return `column ${name}: ${counted(finer, "time")} truncated to millisecond precision`;
}
