// Formats rows as flat CSV, with key columns followed by fields. Cells round-trip through `import`.

import type { Row, TableInfo } from "../../cluster/client/index.js";
import { counted } from "./counted.js";
import { writeCell, writeHead } from "./csv-cells.js";

export interface Lines {
  next(row: Row<object>): string;
  end(): string;
  /** Describes the data that was omitted because it had no column. */
  leftOut(): readonly string[];
  /** What is needed to continue the file. Call only after `next` has returned text. */
  state?(): CsvState;
}

export interface CsvState {
  readonly fields: readonly string[];
  readonly hasEnds: boolean;
  /** How many expiry times, and how many values of each field, had no column. */
  readonly endsLeft: number;
  readonly left: readonly (readonly [string, number])[];
}

export interface CsvShape {
  /** Fields to export. Defaults to those of the first rows. */
  readonly fields?: readonly string[];
  /** Whether to write an expiry column. Defaults to true if the table or one of the first rows has a TTL. */
  readonly hasEnds?: boolean;
  readonly separator: "," | "\t";
}

export interface CsvLines extends Lines {
  /** Returns a layout with columns for everything seen so far. */
  wider(): CsvShape;
  /** Whether an expiry time was omitted for lack of a column. */
  lacksExpiry(): boolean;
}

const lookAheadRows = 1000;
/** Limit on tracked field names, since documents may use arbitrary data as names. */
const maxNames = 10_000;

export function csvLines(
  { key, ttlMs }: TableInfo,
  { fields: named, hasEnds: asked, separator }: CsvShape,
  saved?: CsvState,
): CsvLines {
  const isPair = key.sort !== undefined;
  let early: Row<object>[] = [];
  let begun = saved !== undefined;
  let fields = saved?.fields ?? named ?? [];
  let hasEnds = saved?.hasEnds ?? asked === true;
  let endsLeft = saved?.endsLeft ?? 0;
  const left = new Map<string, number>(saved?.left);

  function line({ key: rowKey, doc, expiresAt }: Row<object>): string {
    const cells = new Map<string, unknown>(Object.entries(doc));
    // A single key part of type tuple is nested inside the key array.
    const parts = isPair && Array.isArray(rowKey) ? rowKey : [Array.isArray(rowKey) ? rowKey[0] : rowKey];
    const values = [...parts, ...(hasEnds ? [expiresAt] : []), ...fields.map((name) => take(cells, name))];
    if (expiresAt !== undefined && !hasEnds) endsLeft++;
    for (const name of cells.keys())
      if (left.has(name) || left.size < maxNames) left.set(name, (left.get(name) ?? 0) + 1);
    return `${values.map(writeCell).join(separator)}\n`;
  }
  function begin(): string {
    begun = true;
    if (named === undefined) fields = [...new Set(early.flatMap(({ doc }) => Object.keys(doc)))];
    hasEnds = asked ?? (ttlMs !== undefined || early.some(({ expiresAt }) => expiresAt !== undefined));
    const rows = early;
    early = [];
    return `${writeHead({ isPair, hasEnds }, fields, separator)}\n${rows.map(line).join("")}`;
  }
  return {
    next(row) {
      if (begun) return line(row);
      early.push(row);
      return early.length >= lookAheadRows ? begin() : "";
    },
    end: () => (begun ? "" : begin()),
    leftOut: () => [
      ...[...left].map(([name, rows]) => `${JSON.stringify(name)} of ${counted(rows, "row")}`),
      ...(endsLeft === 0 ? [] : [endsLeft === 1 ? "the expiry time of 1 row" : `the expiry times of ${endsLeft} rows`]),
    ],
    state: () => ({ fields, hasEnds, endsLeft, left: [...left] }),
    lacksExpiry: () => endsLeft > 0,
    wider: () => ({ fields: [...fields, ...left.keys()], hasEnds: hasEnds || endsLeft > 0, separator }),
  };
}

function take(cells: Map<string, unknown>, name: string): unknown {
  const value = cells.get(name);
  cells.delete(name);
  return value;
}
