// Reads a text as import would, without a cluster.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { SourceRow } from "../../../cluster/bulk/row-check.js";
import { FaultError, type TableInfo } from "../../../cluster/client/index.js";
import { textOfStream } from "../../../cluster/platform/text-file.js";
import { openCsvRows } from "../../../scripts/cli/csv-rows.js";
import { type CellType, typesArgument } from "../../../scripts/cli/csv-typing.js";
import { UsageError } from "../../../scripts/cli/failure.js";
import { openJsonRows } from "../../../scripts/cli/json-rows.js";
import type { Source, SourceShape } from "../../../scripts/cli/source-rows.js";

export const textKey: TableInfo = {
  name: "load",
  partitioning: "hash",
  key: { partition: "string" },
  replicas: 3,
  fragments: 1,
  serving: 1,
};
export const numberKey: TableInfo = { ...textKey, key: { partition: "number" } };
export const twoParts: TableInfo = { ...textKey, partitioning: "range", key: { partition: "string", sort: "date" } };

interface Read {
  readonly rows: readonly SourceRow[];
  readonly notes: readonly string[];
}

interface How extends Partial<SourceShape> {
  readonly table?: TableInfo;
  readonly isFile?: boolean;
}

/** Yields the text in chunks, like a file stream. */
export function sourceOf(text: string, isFile = true): Source {
  const bytes = Buffer.from(text);
  const pieces = Array.from({ length: Math.ceil(bytes.length / 4096) }, (_, at) =>
    bytes.subarray(at * 4096, (at + 1) * 4096),
  );
  return { name: "f", isFile, open: () => textOfStream(Readable.from(pieces), "f") };
}

export async function read(format: "csv" | "ndjson", text: string, how: How = {}): Promise<Read> {
  const { table = textKey, isFile = true, ...over } = how;
  const shape: SourceShape = { key: ["id"], types: new Map(), dropKey: true, ...over };
  const source = sourceOf(text, isFile);
  const opened = format === "csv" ? await openCsvRows(source, shape, table) : openJsonRows(source, shape, table);
  const rows: SourceRow[] = [];
  for await (const some of opened.rows()) rows.push(...some);
  return { rows, notes: opened.notes };
}

export async function docs(format: "csv" | "ndjson", text: string, how?: How): Promise<unknown> {
  return Object.fromEntries((await read(format, text, how)).rows.map(({ key, doc }) => [String(key), doc]));
}

export async function refused(format: "csv" | "ndjson", text: string, why: RegExp, how?: How): Promise<void> {
  await assert.rejects(read(format, text, how), (error: unknown) => {
    assert.ok(error instanceof FaultError || error instanceof UsageError, String(error));
    assert.match(error.message, why);
    return true;
  });
}

export const types = (text: string): ReadonlyMap<string, CellType> => typesArgument(text);
