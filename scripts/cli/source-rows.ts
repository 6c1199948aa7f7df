// Types and functions shared by the import readers (`csv-rows.ts`, `json-rows.ts`), which turn a file or stream into
// numbered `{key, doc}` rows in input order.

import type { SourceRow } from "../../cluster/bulk/row-check.js";
import { FaultError, type TableInfo } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import type { KeyValue } from "../../src/data/table/table.js";
import type { CellType } from "./csv-typing.js";
import { UsageError } from "./failure.js";

export type SourceFormat = "csv" | "ndjson";

export interface SourceShape {
  /** Columns or fields of which the key is made. */
  readonly key: readonly string[] | undefined;
  readonly types: ReadonlyMap<string, CellType>;
  /** Leave the key columns out of the document. */
  readonly dropKey: boolean;
}

export interface Source {
  /** Name for error messages. */
  readonly name: string;
  /** Streams the text from the start. */
  open(): AsyncGenerator<string>;
  /** Whether the source can be reopened: true for a file, false for a stream. */
  readonly isFile: boolean;
}

export interface SourceRows {
  /** Yields all rows in batches. For a file, each call starts from the beginning. */
  rows(): AsyncGenerator<readonly SourceRow[]>;
  /** Warnings about how the input was interpreted. Complete after one full pass. */
  readonly notes: readonly string[];
}

/** Allows for a maximum-size document plus JSON and quoting overhead. */
export const maxRecordChars = 4 * 1024 * 1024;

/** The names of the columns or fields that make the key. */
export function keyNames(key: readonly string[] | undefined, table: TableInfo): readonly string[] {
  const wanted = table.key.sort === undefined ? 1 : 2;
  if (key?.length === wanted) return key;
  const example = wanted === 1 ? "--key id" : "--key series,time";
  throw new UsageError(
    `the key of table ${table.name} has ${wanted === 1 ? "one part" : "two parts"}: name the column${wanted === 1 ? "" : "s"}, as in ${example}`,
  );
}

export function keyOf(parts: readonly KeyValue[]): KeyValue {
  const [only] = parts;
  return parts.length === 1 && only !== undefined && !Array.isArray(only) ? only : parts;
}

/** An error in the input data, as opposed to a usage error. */
export function badRow(message: string): FaultError {
  return new FaultError(fault("BAD_DOCUMENT", message));
}
