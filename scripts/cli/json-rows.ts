// Converts JSON (NDJSON, an array, or concatenated objects) to rows. Without `--key`, each object must have the export
// format `{"key": …, "doc": {…}}` or a MongoDB `_id`.

import type { SourceRow } from "../../cluster/bulk/row-check.js";
import type { TableInfo } from "../../cluster/client/index.js";
import { textOr } from "../../cluster/platform/text-file.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { readJsonWithBigInts } from "../../src/base/text/json.js";
import { createJsonSplitter } from "../../src/base/text/json-values.js";
import { createLineSplitter } from "../../src/base/text/lines.js";
import { pointFormat } from "../../src/base/text/number.js";
import type { Parsed } from "../../src/base/text/parsed.js";
import { isFields } from "../../src/data/query/value.js";
import { parseInstant } from "../../src/data/table/instant.js";
import type { KeyValue } from "../../src/data/table/table.js";
import { createTimestampReader } from "../../src/prediction/recorded/timestamps.js";
import { type CellFormat, readCell } from "./csv-typing.js";
import { attributeTypes } from "./json-dynamodb.js";
import { isScanOutput, ScanSplitter, scanHeadChars } from "./json-dynamodb-scan.js";
import { createObjectReader } from "./json-objects.js";
import {
  badRow,
  keyNames,
  keyOf,
  maxRecordChars,
  type Source,
  type SourceRows,
  type SourceShape,
} from "./source-rows.js";

/** Notes are per field, and the number of fields is unbounded. */
const maxNotes = 50;

export function openJsonRows(source: Source, shape: SourceShape, table: TableInfo): SourceRows {
  const names = shape.key === undefined ? undefined : keyNames(shape.key, table);
  const format: CellFormat = { numbers: pointFormat, moments: createTimestampReader() };
  const notes: string[] = [];
  const note = (text: string): void => {
    if (notes.length < maxNotes && !notes.includes(text)) notes.push(text);
  };
  const readObject = createObjectReader(shape, note);
  return {
    notes,
    async *rows() {
      let number = 0;
      for await (const texts of valuesOf(source, note))
        yield texts.map((text) => {
          number++;
          const where = `${source.name}, row ${number}`;
          return rowOf(readObject(text, where), { where, number, names, shape, table, format });
        });
    },
  };
}

interface Splitter {
  push(text: string): Parsed<readonly string[]>;
  end(): Parsed<readonly string[]>;
}

/** If the first line is a complete value, splits by line, so that a malformed line does not affect the others. */
async function* valuesOf({ name, open }: Source, note: (text: string) => void): AsyncGenerator<readonly string[]> {
  let splitter: Splitter | undefined;
  let buffered = "";
  const choose = (first: string): Splitter =>
    isScanOutput(buffered) ? new ScanSplitter(maxRecordChars, note) : splitterFor(first);
  for await (const text of open()) {
    buffered += text;
    if (splitter === undefined) {
      // An array may be one line of any length.
      const first = /^\s*(\[|\S[^\r\n]*[\r\n])/.exec(buffered)?.[1];
      if (first === undefined && buffered.length < maxRecordChars) continue;
      if (buffered.length < scanHeadChars && first !== "[" && !readJsonWithBigInts(first ?? "").ok) continue;
      splitter = choose(first ?? buffered);
    }
    yield textOr(splitter.push(buffered), name);
    buffered = "";
  }
  splitter ??= choose(/^\s*.*/.exec(buffered)?.[0] ?? buffered);
  yield textOr(splitter.push(buffered), name);
  yield textOr(splitter.end(), name);
}

function splitterFor(first: string): Splitter {
  if (first.trimStart().startsWith("[") || !readJsonWithBigInts(first).ok) return createJsonSplitter(maxRecordChars);
  const lines = createLineSplitter(maxRecordChars);
  const filled = (texts: readonly string[]): readonly string[] => texts.filter((line) => line.trim() !== "");
  return {
    push(text) {
      const read = lines.push(text);
      return read.ok ? { ok: true, value: filled(read.value) } : read;
    },
    end: () => ({ ok: true, value: filled(lines.end()) }),
  };
}

interface RowContext {
  /** Names the row in errors. */
  readonly where: string;
  readonly number: number;
  /** Fields that make the key. */
  readonly names: readonly string[] | undefined;
  readonly shape: SourceShape;
  readonly table: TableInfo;
  readonly format: CellFormat;
}

function rowOf(fields: Fields, context: RowContext): SourceRow {
  const { where, number, shape, table } = context;
  const isExported = "key" in fields && isFields(fields.doc);
  const names = (context.names ?? ("_id" in fields && !isExported ? keyNames(["_id"], table) : undefined))?.map(
    (name) => (Object.hasOwn(fields, name) ? name : name.replace(typeWrapper, "")),
  );
  if (names === undefined) {
    const { key, doc } = fields;
    if (key === undefined || !isFields(doc))
      throw badRow(`${where} is not {"key": …, "doc": {…}}; for other objects name the key fields with --key`);
    // The key is validated later, against the table's schema.
    return { number, key: key as KeyValue, doc: typed(doc, context, where), ...expiryOf(fields.expiresAt, where) };
  }
  const keyTypes = [table.key.partition, table.key.sort];
  const parts = names.map((field, index) => {
    const part = fields[field] ?? nested(fields, field);
    if (part === undefined || part === null || part === "")
      throw badRow(`${where} has no field ${field}, which is part of the key`);
    // A string key accepts a number as its digits, as in a CSV file.
    const isDigits = keyTypes[index] === "string" && (typeof part === "number" || typeof part === "bigint");
    return (isDigits ? String(part) : part) as KeyValue;
  });
  const doc = shape.dropKey
    ? Object.fromEntries(Object.entries(fields).filter(([field]) => !names.includes(field)))
    : fields;
  return { number, key: keyOf(parts), doc: typed(doc, context, where) };
}

/** `--key` may name a field as the file spells it: `_id.$oid`, `Item.id.S`. */
const typeWrapper = new RegExp(String.raw`^Item\.|\.(?:\$\w+|${attributeTypes.join("|")})$`, "g");

function nested(fields: Fields, path: string): unknown {
  return path.split(".").reduce<unknown>((value, name) => (isFields(value) ? value[name] : undefined), fields);
}

/** The row's expiry, as export writes it beside key and document. */
function expiryOf(given: unknown, where: string): Pick<SourceRow, "expiresAt"> {
  if (given === undefined) return {};
  if (given === null) return { expiresAt: null };
  const expiresAt = typeof given === "string" ? parseInstant(given) : given;
  if (expiresAt instanceof Date) return { expiresAt };
  throw badRow(`${where}: expiresAt must be a timestamp, such as "2027-01-31T12:00:00Z"`);
}

/** Converts the fields named in `--types`, using the rules for CSV cells. */
function typed(doc: object, { shape: { types }, format }: RowContext, where: string): object {
  if (types.size === 0) return doc;
  const copy: Record<string, unknown> = { ...doc };
  for (const [field, type] of types) {
    const value = copy[field];
    if (typeof value !== "string" && typeof value !== "number" && typeof value !== "bigint") continue;
    if (typeof value === "string" && type === "auto") continue;
    const read = readCell(String(value), type === "auto" ? "number" : type, format);
    if (!read.ok) throw badRow(`${where}, field ${field}: ${read.why}`);
    copy[field] = read.value;
  }
  return copy;
}
