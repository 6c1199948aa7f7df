// Converts CSV records to rows. Column types are inferred before the first row is returned: from all records of a file,
// or from the first thousand of a stream.

import type { SourceRow } from "../../cluster/bulk/row-check.js";
import type { KeyTypeName, TableInfo } from "../../cluster/client/index.js";
import type { CsvRecord } from "../../src/base/text/csv.js";
import { pointFormat } from "../../src/base/text/number.js";
import type { Parsed } from "../../src/base/text/parsed.js";
import type { KeyValue } from "../../src/data/table/table.js";
import { createTimestampReader } from "../../src/prediction/recorded/timestamps.js";
import { type ColumnTypes, createColumnTypes, type DecidedTypes, type RequestedColumn } from "./column-types.js";
import { readExactCell } from "./csv-cells.js";
import { type Column, type Columns, columnsOf, headOf } from "./csv-columns.js";
import { type CsvFile, openCsv } from "./csv-file.js";
import { CsvNulls } from "./csv-nulls.js";
import { type CellFormat, type CellType, readCell, readKeyPart } from "./csv-typing.js";
import { badRow, keyOf, maxRecordChars, type Source, type SourceRows, type SourceShape } from "./source-rows.js";

/** Number of records used to infer the types of a stream. */
const sampleRecords = 1000;

export async function openCsvRows(source: Source, shape: SourceShape, table: TableInfo): Promise<SourceRows> {
  const open = (): Promise<CsvFile> =>
    openCsv(source.open(), { name: source.name, isHead: headOf(shape), maxRecordChars });
  const file = await open();
  if (file.headRecord === undefined) throw badRow(`${source.name} is empty: a header line is required`);
  const columns = columnsOf(file, shape, table);
  const types = typesOf(columns, file.separator, table);
  const seen = await (source.isFile ? allSeen : sampleSeen)(file, columns, types);
  const build = rowBuilder(columns, seen, table);
  return {
    get notes() {
      return [...columns.notes, ...seen.notes(), ...seen.nulls.notes];
    },
    async *rows() {
      yield* built(seen.records ?? (await open()).records, build, source.name);
    },
  };
}

interface Seen extends DecidedTypes {
  readonly nulls: CsvNulls;
  /** Set only for streams, which cannot be reopened. */
  readonly records?: AsyncGenerator<readonly CsvRecord[]>;
}

function typesOf({ names, keys, fields }: Columns, separator: string, table: TableInfo): ColumnTypes {
  const keyTypes = [table.key.partition, table.key.sort];
  const asked = names.map((name, at): RequestedColumn => {
    const column = [...keys, ...fields].find((one) => one.at === at);
    const isDateKey = keys.some((key, index) => key.at === at && keyTypes[index] === "date");
    // Unused columns need no type inference.
    return { name, type: column === undefined ? "string" : (column.asked ?? "auto"), isDateKey };
  });
  return createColumnTypes(asked, separator);
}

async function allSeen(file: CsvFile, columns: Columns, types: ColumnTypes): Promise<Seen> {
  const nulls = new CsvNulls(false);
  for await (const records of file.records)
    for (const record of columns.isExact ? [] : records) {
      types.see(record);
      nulls.see(record);
    }
  return { ...types.decide(), nulls };
}

async function sampleSeen(file: CsvFile, columns: Columns, types: ColumnTypes): Promise<Seen> {
  const sample: CsvRecord[] = [];
  const needsSample =
    !columns.isExact &&
    columns.fields.some(({ asked }) => asked === undefined || asked === "number" || asked === "string");
  while (needsSample && sample.length < sampleRecords) {
    const next = await file.records.next();
    if (next.done === true) break;
    sample.push(...next.value);
  }
  const nulls = new CsvNulls(sample.length >= sampleRecords);
  for (const record of sample) {
    types.see(record);
    nulls.see(record);
  }
  async function* records(): AsyncGenerator<readonly CsvRecord[]> {
    yield sample;
    for await (const later of file.records) {
      if (!columns.isExact) for (const record of later) types.see(record);
      yield later;
    }
  }
  return { ...types.decide(), nulls, records: records() };
}

type RowBuilder = (record: CsvRecord, number: number) => SourceRow;

async function* built(
  records: AsyncGenerator<readonly CsvRecord[]>,
  build: RowBuilder,
  name: string,
): AsyncGenerator<readonly SourceRow[]> {
  let number = 0;
  for await (const some of records)
    yield some.map((record) => {
      number++;
      try {
        return build(record, number);
      } catch (error) {
        if (!(error instanceof Misfit)) throw error;
        throw badRow(`${name}, row ${number} (line ${record.line}), column ${error.column}: ${error.message}`);
      }
    });
}

class Misfit extends Error {
  constructor(
    readonly column: string,
    why: string,
  ) {
    super(why);
  }
}

function rowBuilder(columns: Columns, decided: Seen, table: TableInfo): RowBuilder {
  const keyTypes = [table.key.partition, table.key.sort ?? "any"] as const;
  const { keys, fields, endAt, isExact } = columns;
  const moments = createTimestampReader(decided.dates);
  const formatOf = ({ at }: Column): CellFormat => ({ moments, numbers: decided.columns[at]?.numbers ?? pointFormat });
  const typed = fields.map((column) => {
    const type: CellType = decided.columns[column.at]?.type ?? "auto";
    return { ...column, type, format: formatOf(column) };
  });
  const keyParts = keys.map((column, index) => {
    const type = keyTypes[index] ?? "any";
    return { ...column, type, cellType: column.asked, format: formatOf(column) };
  });
  const endFormat: CellFormat = { moments, numbers: pointFormat };
  const readField = (text: string, isQuoted: boolean, column: (typeof typed)[number]): unknown => {
    const { name, asked, type, format } = column;
    if (isExact && asked === undefined) return readExactCell(text, isQuoted);
    if (!isExact && (type === "auto" || type === "string")) return decided.nulls.read(text, isQuoted, column);
    return fitting(readCell(text, type, format), name);
  };
  return ({ cells, quoted }, number) => {
    const key = keyParts.map((part): KeyValue => {
      const text = cells[part.at] ?? "";
      if (!isExact && text === "\\N" && quoted?.has(part.at) !== true) throw new Misfit(part.name, "the key is NULL");
      const own = isExact ? exactKeyPart(text, quoted?.has(part.at) === true, part.type) : undefined;
      return own ?? fitting(readKeyPart(text, part), part.name);
    });
    const doc: Record<string, unknown> = {};
    for (const column of typed) {
      const value = readField(cells[column.at] ?? "", quoted?.has(column.at) === true, column);
      if (value !== undefined) doc[column.name] = value;
    }
    const end = endAt === undefined ? "" : (cells[endAt] ?? "").trim();
    const row = { number, key: keyOf(key), doc };
    if (!isExact) return row;
    // An exported row without an expiry time never expires, whatever the table's default TTL.
    const expiresAt = fitting(readCell(end, "date", endFormat), "expiresAt");
    return { ...row, expiresAt: expiresAt instanceof Date ? expiresAt : null };
  };
}

/** Decodes an exported key part. Returns undefined if the cell must be parsed according to the table's schema. */
function exactKeyPart(text: string, isQuoted: boolean, type: KeyTypeName): KeyValue | undefined {
  const value = readExactCell(text, isQuoted);
  if (type === "number" || type === "date" || value === null) return undefined;
  return type === "string" && typeof value !== "string" ? undefined : (value as KeyValue | undefined);
}

function fitting<T>(read: Parsed<T>, column: string): T {
  if (read.ok) return read.value;
  throw new Misfit(column, read.why);
}
